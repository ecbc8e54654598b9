# promtool test rules: what takes weeks, in steps of hours.
rule_files:
  - avow-alerts.yml
evaluation_interval: 6h
tests:
  # A backup on day 1, a restart on day 2, the next backup on day 40.
  - interval: 6h
    input_series:
      - {series: 'avow_backups_total{job="avow",instance="a"}', values: "0x3 1x3 0x151 1x20"}
    alert_rule_test:
      - {eval_time: 2d, alertname: AvowBackupIsOld}
      - eval_time: 4d
        alertname: AvowBackupIsOld
        exp_alerts: &old
          - exp_labels: {job: avow, severity: warning}
            exp_annotations:
              summary: The newest backup is older than two days
      - {eval_time: 39d, alertname: AvowBackupIsOld, exp_alerts: *old}
      - {eval_time: 40d, alertname: AvowBackupIsOld}
      - {eval_time: 41d, alertname: AvowBackupIsOld}
      - {eval_time: 43d, alertname: AvowBackupIsOld, exp_alerts: *old}
  # A restart next to each nightly backup, between two scrapes: no counter rises. The last backup is on day 3.
  - interval: 1d
    input_series:
      - {series: 'avow_backups_total{job="avow",instance="a"}', values: "1x7"}
      - {series: 'avow_last_backup_time_seconds{job="avow",instance="a"}', values: "1 86400+86400x2 259200x3"}
    alert_rule_test:
      - {eval_time: 4d, alertname: AvowBackupIsOld}
      - {eval_time: 6d, alertname: AvowBackupIsOld, exp_alerts: *old}
  # The node was restarted after its last backup, before Prometheus saw it.
  - interval: 6h
    input_series:
      - {series: 'avow_backups_total{job="avow",instance="a"}', values: "0x16"}
      - {series: 'avow_last_backup_time_seconds{job="avow",instance="a"}', values: "1x16"}
    alert_rule_test:
      - {eval_time: 1d, alertname: AvowBackupIsOld}
      - {eval_time: 3d, alertname: AvowBackupIsOld, exp_alerts: *old}
