# promtool test rules: who fires, and who keeps quiet.
rule_files:
  - avow-alerts.yml
evaluation_interval: 5s
tests:
  # All is well.
  - interval: 5s
    input_series:
      - {series: 'up{job="avow",instance="a"}', values: "1x100"}
      - {series: 'up{job="avow",instance="b"}', values: "1x100"}
      - {series: 'up{job="avow",instance="c"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="a",role="leader"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="b",role="leader"}', values: "0x100"}
      - {series: 'avow_raft_voters{job="avow",instance="a"}', values: "3x100"}
      - {series: 'avow_raft_role{job="avow",instance="b",role="follower"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="c",role="follower"}', values: "1x100"}
      - {series: 'avow_max_memory_bytes{job="avow",instance="a"}', values: "0x100"}
      - {series: 'avow_dataset_bytes{job="avow",instance="a"}', values: "100x100"}
      - {series: 'avow_disk_free_bytes{job="avow",instance="a"}', values: "5000x100"}
      - {series: 'avow_disk_reserve_bytes{job="avow",instance="a"}', values: "1000x100"}
      - {series: 'avow_raft_is_ready{job="avow",instance="a"}', values: "1x100"}
      - {series: 'avow_raft_is_behind{job="avow",instance="a"}', values: "0x100"}
    alert_rule_test:
      - {eval_time: 5m, alertname: AvowNodeIsBehind}
      - {eval_time: 5m, alertname: AvowNodeDown}
      - {eval_time: 5m, alertname: AvowAllDown}
      - {eval_time: 5m, alertname: AvowNoLeader}
      - {eval_time: 5m, alertname: AvowNoNodeToLose}
      - {eval_time: 5m, alertname: AvowBackupIsOld}
      - {eval_time: 5m, alertname: AvowMemoryIsFull}
      - {eval_time: 5m, alertname: AvowDiskFillsUp}
      - {eval_time: 5m, alertname: AvowNotReady}
  # One node of three is down, and the leader with it; that others do not reach it is no wonder.
  - interval: 5s
    input_series:
      - {series: 'up{job="avow",instance="a"}', values: "1x100"}
      - {series: 'up{job="avow",instance="b"}', values: "1x100"}
      - {series: 'up{job="avow",instance="c"}', values: "0x100"}
      - {series: 'avow_raft_role{job="avow",instance="a",role="leader"}', values: "0x100"}
      - {series: 'avow_raft_role{job="avow",instance="b",role="leader"}', values: "0x100"}
      - {series: 'avow_raft_voters{job="avow",instance="a"}', values: "3x100"}
      - {series: 'avow_raft_role{job="avow",instance="a",role="pre-candidate"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="b",role="follower"}', values: "1x100"}
      - {series: 'avow_raft_node_id{job="avow",instance="b"}', values: "2x100"}
      - {series: 'avow_raft_peer_connected{job="avow",instance="a",peer="3"}', values: "0x100"}
      - {series: 'avow_max_memory_bytes{job="avow",instance="a"}', values: "100x100"}
      - {series: 'avow_dataset_bytes{job="avow",instance="a"}', values: "95x100"}
      - {series: 'avow_disk_space_level{job="avow",instance="a"}', values: "1x100"}
      - {series: 'avow_raft_is_ready{job="avow",instance="a"}', values: "0x100"}
      - {series: 'avow_raft_is_behind{job="avow",instance="b"}', values: "1x100"}
      - {series: 'avow_scrub_failed{job="avow",instance="a"}', values: "0x100"}
      - {series: 'avow_scrub_failed{job="avow",instance="b"}', values: "1x100"}
    alert_rule_test:
      - eval_time: 5m
        alertname: AvowStateIsDamaged
        exp_alerts:
          - exp_labels: {job: avow, instance: b, severity: critical}
            exp_annotations:
              summary: A scrub found a fault in the state of b
              description: RAFT DOCTOR there tells the fault, and how to rebuild the state from the other nodes.
      - eval_time: 5m
        alertname: AvowNodeIsBehind
        exp_alerts:
          - exp_labels: {job: avow, instance: b, severity: warning}
            exp_annotations:
              summary: b is behind the others, and answers -LOADING
              description: If it does not catch up, give it as much processor, disk and cache-size as the others have.
      - {eval_time: 5m, alertname: AvowAllDown}
      - eval_time: 5m
        alertname: AvowNodeDown
        exp_alerts:
          - exp_labels: {job: avow, instance: c, severity: warning}
            exp_annotations:
              summary: c does not answer
              description: The others serve on as long as a majority is left. Start it; its directory knows all it needs.
      - eval_time: 5m
        alertname: AvowNoLeader
        exp_alerts:
          - exp_labels: {job: avow, severity: critical}
            exp_annotations:
              summary: No node leads
              description: Nothing is acknowledged. A majority of the voters must run and reach each other.
      - eval_time: 5m
        alertname: AvowNoNodeToLose
        exp_alerts:
          - exp_labels: {job: avow, severity: critical}
            exp_annotations:
              summary: Only just a majority is left
              description: One more node lost, and nothing is acknowledged. Start the missing one, or RAFT REPLACE it.
      - {eval_time: 5m, alertname: AvowPeerUnreachable}
      - eval_time: 5m
        alertname: AvowMemoryIsFull
        exp_alerts:
          - exp_labels: {job: avow, instance: a, severity: warning}
            exp_annotations:
              summary: Keys and values take more than nine tenths of maxmemory
              description: Beyond it what grows is refused (-OOM), since maxmemory-policy finds too little to evict.
      - eval_time: 5m
        alertname: AvowDiskFull
        exp_alerts:
          - exp_labels: {job: avow, instance: a, severity: critical}
            exp_annotations:
              summary: Less than disk-reserve is free on a
              description: Writes are refused (-MISCONF) here, or everywhere if a majority has no room. Make room.
      - eval_time: 5m
        alertname: AvowNotReady
        exp_alerts:
          - exp_labels: {job: avow, instance: a, severity: warning}
            exp_annotations:
              summary: a answers -LOADING
              description: It waits for a majority, for a snapshot, or to be introduced by RAFT ADD.
  # A full cache; from the fifth minute on it refuses writes.
  - interval: 1m
    input_series:
      - {series: 'avow_max_memory_bytes{job="avow",instance="a"}', values: "100x10"}
      - {series: 'avow_dataset_bytes{job="avow",instance="a"}', values: "100x10"}
      - {series: 'avow_evictable_keys{job="avow",instance="a"}', values: "1x10"}
      - {series: 'avow_errors_total{job="avow",instance="a",code="OOM"}', values: "_x5 1+9x5"}
    alert_rule_test:
      - {eval_time: 4m, alertname: AvowMemoryIsFull}
      - eval_time: 9m
        alertname: AvowMemoryIsFull
        exp_alerts:
          - exp_labels: {job: avow, instance: a, severity: warning}
            exp_annotations:
              summary: Keys and values take more than nine tenths of maxmemory
              description: Beyond it what grows is refused (-OOM), since maxmemory-policy finds too little to evict.
  # All run, but one does not reach another.
  - interval: 5s
    input_series:
      - {series: 'up{job="avow",instance="a"}', values: "1x100"}
      - {series: 'up{job="avow",instance="b"}', values: "1x100"}
      - {series: 'up{job="avow",instance="c"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="a",role="leader"}', values: "1x100"}
      - {series: 'avow_raft_role{job="avow",instance="b",role="leader"}', values: "0x100"}
      - {series: 'avow_raft_voters{job="avow",instance="a"}', values: "3x100"}
      - {series: 'avow_raft_node_id{job="avow",instance="b"}', values: "2x100"}
      - {series: 'avow_raft_node_id{job="avow",instance="c"}', values: "3x100"}
      - {series: 'avow_raft_peer_connected{job="avow",instance="a",peer="2"}', values: "0x100"}
      - {series: 'avow_raft_peer_connected{job="avow",instance="a",peer="3"}', values: "1x100"}
    alert_rule_test:
      - eval_time: 5m
        alertname: AvowPeerUnreachable
        exp_alerts:
          - exp_labels: {job: avow, instance: a, peer: "2", severity: warning}
            exp_annotations:
              summary: a does not reach node 2, though that runs
              description: Look at the network between them, at the peer ports, and at announce-host.
  # The archive of a gets a gap; b has an old one.
  - interval: 1m
    input_series:
      - {series: 'avow_archive_gaps_total{job="avow",instance="a"}', values: "0x10 1x80"}
      - {series: 'avow_archive_gaps_total{job="avow",instance="b"}', values: "1x90"}
    alert_rule_test:
      - {eval_time: 5m, alertname: AvowArchiveHasGap}
      - eval_time: 15m
        alertname: AvowArchiveHasGap
        exp_alerts:
          - exp_labels: {job: avow, instance: a, severity: warning}
            exp_annotations:
              summary: The archive of a has got a gap
              description: Points in time within it are lost, unless the archive of another node has them. Make a backup. RAFT DOCTOR there names the entries.
      - {eval_time: 80m, alertname: AvowArchiveHasGap}
  # A certificate has a week left.
  - interval: 1m
    input_series:
      - {series: 'avow_tls_certificate_expires_seconds{job="avow",instance="a",certificate="server"}', values: "604800x10"}
      - {series: 'avow_tls_certificate_expires_seconds{job="avow",instance="a",certificate="ca"}', values: "60480000x10"}
    alert_rule_test:
      - eval_time: 5m
        alertname: AvowCertificateExpires
        exp_alerts:
          - exp_labels: {job: avow, instance: a, certificate: server, severity: warning}
            exp_annotations:
              summary: The server certificate of a expires within 14 days
              description: Replace the file; the node sees it by itself.
  # All are down: none of their own figures is there any more.
  - interval: 5s
    input_series:
      - {series: 'up{job="avow",instance="a"}', values: "1x10 0x100"}
      - {series: 'up{job="avow",instance="b"}', values: "1x10 0x100"}
      - {series: 'up{job="avow",instance="c"}', values: "1x10 0x100"}
      - {series: 'avow_raft_role{job="avow",instance="a",role="leader"}', values: "1x10 stale"}
      - {series: 'avow_raft_voters{job="avow",instance="a"}', values: "3x10 stale"}
    alert_rule_test:
      - {eval_time: 45s, alertname: AvowAllDown}
      - eval_time: 5m
        alertname: AvowAllDown
        exp_alerts:
          - exp_labels: {job: avow, severity: critical}
            exp_annotations:
              summary: No node answers
              description: Nothing is served. Start them; their directories know all they need. Or Prometheus does not reach them.
  # Their pods are gone, and with them the targets.
  - interval: 5s
    input_series: []
    alert_rule_test:
      - eval_time: 5m
        alertname: AvowAllDown
        exp_alerts:
          - exp_labels: {job: avow, severity: critical}
            exp_annotations:
              summary: No node answers
              description: Nothing is served. Start them; their directories know all they need. Or Prometheus does not reach them.
