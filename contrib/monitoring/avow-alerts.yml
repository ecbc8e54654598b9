# What somebody should look at. RAFT DOCTOR on any node says the same in words, and what to do.
# critical: clients are refused, or will be with the next small thing. warning: look at it in daylight.
groups:
  - name: avow
    rules:
      - alert: AvowNodeDown
        expr: up{job="avow"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: The others serve on as long as a majority is left. Start it; its directory knows all it needs.
      - alert: AvowAllDown
        expr: sum by (job) (up{job="avow"}) == 0 or absent(up{job="avow"})
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: No node answers
          description: Nothing is served. Start them; their directories know all they need. Or Prometheus does not reach them.
      - alert: AvowNoLeader
        expr: sum by (job) (avow_raft_role{job="avow",role="leader"}) == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: No node leads
          description: Nothing is acknowledged. A majority of the voters must run and reach each other.
      - alert: AvowNoNodeToLose
        expr: >
          sum by (job) (avow_raft_role{job="avow",role=~"leader|follower|candidate|pre-candidate"})
          <= floor(max by (job) (avow_raft_voters{job="avow"}) / 2) + 1
          and max by (job) (avow_raft_voters{job="avow"}) > 2
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Only just a majority is left
          description: One more node lost, and nothing is acknowledged. Start the missing one, or RAFT REPLACE it.
      - alert: AvowNotReady
        expr: avow_raft_is_ready{job="avow"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} answers -LOADING"
          description: It waits for a majority, for a snapshot, or to be introduced by RAFT ADD.
      - alert: AvowNodeIsBehind
        expr: avow_raft_is_behind{job="avow"} == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is behind the others, and answers -LOADING"
          description: If it does not catch up, give it as much processor, disk and cache-size as the others have.
      - alert: AvowStateDiffers
        expr: avow_raft_quarantined{job="avow"} == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has a state that differs from the majority's"
          description: It serves nothing until it is replaced (auto-heal does that by itself). Look at its memory and disk.
      - alert: AvowStateIsDamaged
        expr: avow_scrub_failed{job="avow"} == 1
        labels: {severity: critical}
        annotations:
          summary: "A scrub found a fault in the state of {{ $labels.instance }}"
          description: RAFT DOCTOR there tells the fault, and how to rebuild the state from the other nodes.
      - alert: AvowPeerUnreachable
        expr: >
          avow_raft_peer_connected{job="avow"} == 0
          and on (job, peer) count_values by (job) ("peer", avow_raft_node_id{job="avow"})
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not reach node {{ $labels.peer }}, though that runs"
          description: Look at the network between them, at the peer ports, and at announce-host.
      - alert: AvowPeerLags
        expr: avow_raft_peer_lag_entries{job="avow"} > 50000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.peer }} is far behind the leader"
          description: It catches up by the log, or by a snapshot. If it does not, its disk or its network is too slow.
      - alert: AvowElections
        expr: increase(avow_raft_elections_total{job="avow"}[10m]) > 3
        labels: {severity: warning}
        annotations:
          summary: Leadership does not stay where it is
          description: Slow disks, a slow network (raise tick-ms on all nodes), or machines that are paused.
      - alert: AvowDiskFull
        expr: avow_disk_space_level{job="avow"} > 0
        labels: {severity: critical}
        annotations:
          summary: "Less than disk-reserve is free on {{ $labels.instance }}"
          description: Writes are refused (-MISCONF) here, or everywhere if a majority has no room. Make room.
      - alert: AvowDiskFillsUp
        expr: avow_disk_free_bytes{job="avow"} < 4 * avow_disk_reserve_bytes{job="avow"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} fills up"
      - alert: AvowDiskHangs
        expr: avow_raft_log_write_age_seconds{job="avow"} > 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "A write of the log takes more than a second on {{ $labels.instance }}"
          description: A leader hands over by itself. Look at the disk.
      - alert: AvowStateStoreFails
        expr: avow_flush_failed{job="avow"} == 1 or avow_rocksdb_background_error{job="avow"} > 0
        labels: {severity: critical}
        annotations:
          summary: "The state store of {{ $labels.instance }} cannot write"
      - alert: AvowArchiveFails
        expr: avow_archive_failing_seconds{job="avow"} > 60
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot write its archive"
          description: The log is held for a while, then the archive gets a gap. Afterwards make a backup.
      - alert: AvowArchiveHasGap
        expr: increase(avow_archive_gaps_total{job="avow"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The archive of {{ $labels.instance }} has got a gap"
          description: Points in time within it are lost, unless the archive of another node has them. Make a backup. RAFT DOCTOR there names the entries.
      # A cache is meant to be full, as long as it has keys to evict and refuses nothing.
      - alert: AvowMemoryIsFull
        expr: >
          avow_dataset_bytes{job="avow"} > 0.9 * (avow_max_memory_bytes{job="avow"} > 0)
          unless (avow_evictable_keys{job="avow"} > 0
                  unless ignoring (code) increase(avow_errors_total{job="avow",code="OOM"}[5m]) > 0)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Keys and values take more than nine tenths of maxmemory
          description: Beyond it what grows is refused (-OOM), since maxmemory-policy finds too little to evict.
      - alert: AvowClientsRefused
        expr: increase(avow_connections_rejected_total{job="avow"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has refused clients: by maxclients, or by protected-mode"
      - alert: AvowCertificateExpires
        expr: avow_tls_certificate_expires_seconds{job="avow"} < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within 14 days"
          description: Replace the file; the node sees it by itself.
      - alert: AvowCertificateRefused
        expr: avow_tls_reload_failed{job="avow"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "New certificate files of {{ $labels.instance }} cannot be used"
          description: Those before are still in use. RAFT DOCTOR there tells what is wrong.
  # A node knows the time of its last backup; of older versions there is only the count since the start.
  # Prometheus remembers those of nodes that are gone. Weeks of samples are read, so seldom.
  # Once it fires it holds itself: else it would end when Prometheus drops the last sample of a backup.
  - name: avow-backups
    interval: 2m
    rules:
      - alert: AvowBackupIsOld
        expr: >
          (max by (job) (max_over_time(avow_backups_total{job="avow"}[30d] offset 2d)) > 0
            or max by (job) (max_over_time(avow_last_backup_time_seconds{job="avow"}[2d])) > 0
            or max by (job) (max_over_time(ALERTS{job="avow",alertname="AvowBackupIsOld"}[1d])))
          unless sum by (job) (increase(avow_backups_total{job="avow"}[2d])) > 0
          unless time() - max by (job) (max_over_time(avow_last_backup_time_seconds{job="avow"}[2d])) < 172800
        labels: {severity: warning}
        annotations:
          summary: The newest backup is older than two days
