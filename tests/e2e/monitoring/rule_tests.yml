# Unit tests of the alert rules, for `promtool test rules`. They use the real durations, which test_alerts.py must shorten.
# Each check lists all alerts that fire at its time. The series have one sample a minute.
rule_files: [../../../packaging/monitoring/truss-alerts.yml]
evaluation_interval: 1m
tests:
  - name: A member that is down is remembered, and other targets are ignored
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1 0x120}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1 stale}
      - {series: 'up{job="j", instance="rebooted"}', values: 1 0 0 1x120}
      - {series: 'truss_member_info{job="j", instance="rebooted"}', values: 1 stale _ 1x120}
      - {series: 'up{job="j", instance="etcd"}', values: 1 0x120}
      - {series: 'up{job="j", instance="archiver"}', values: 1 0x120}
      - {series: 'truss_archiver_healthy{job="j", instance="archiver"}', values: 1 stale}
    promql_expr_test:
      - expr: &firing count by (alertname, instance, site) (ALERTS{alertstate="firing"})
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 4m
        exp_samples:
          - {labels: '{alertname="TrussMemberDown", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 2h
        exp_samples:
          - {labels: '{alertname="TrussMemberDown", instance="a"}', value: 1}
          - {labels: '{alertname="TrussArchiverDown", instance="archiver"}', value: 1}

  - name: A target that was removed is forgotten
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="removed"}', values: 1 0x5 stale}
      - {series: 'truss_member_info{job="j", instance="removed"}', values: 1 stale}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="TrussMemberDown", instance="removed"}', value: 1}
      - expr: *firing
        eval_time: 10m
        exp_samples: []

  - name: Clusters with the same job and instance labels stay apart
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a", site="east"}', values: 1x10}
      - {series: 'truss_member_info{job="j", instance="a", site="east"}', values: 1x10}
      - {series: 'up{job="j", instance="a", site="west"}', values: 1x10}
      - {series: 'truss_member_info{job="j", instance="a", site="west"}', values: 1x10}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="j", instance="a", site="east"}', values: 90x10}
      - {series: 'etcd_server_quota_backend_bytes{job="j", instance="a", site="east"}', values: 100x10}
      - {series: 'etcd_mvcc_db_total_size_in_bytes{job="j", instance="a", site="west"}', values: 90x10}
      - {series: 'etcd_server_quota_backend_bytes{job="j", instance="a", site="west"}', values: 1000x10}
      - {series: 'etcd_server_has_leader{job="j", instance="a", site="east"}', values: 1x10}
      - {series: 'etcd_server_has_leader{job="j", instance="a", site="west"}', values: 0x10}
      - {series: 'up{job="j", instance="etcd"}', values: 1x10}
      - {series: 'etcd_server_has_leader{job="j", instance="etcd"}', values: 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="TrussDatabaseNearQuota", instance="a", site="east"}', value: 1}
          - {labels: '{alertname="TrussNoLeader", instance="a", site="west"}', value: 1}

  - name: A rolling restart of seven members fires nothing
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1x60}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x60}
      - {series: 'etcd_server_leader_changes_seen_total{job="j", instance="a"}', values: 1x15 2 3 4 5 6 7 1 1x40}
      - {series: 'process_start_time_seconds{job="j", instance="a"}', values: 0x21 1300x40}
      - {series: 'etcd_server_proposals_failed_total{job="j", instance="a"}', values: 0x15 1 1 2 2 3 3 0x40}
      - {series: 'etcd_network_active_peers{job="j", instance="a", Remote="b"}', values: 1x15 0 0 0 1x40}
    promql_expr_test:
      - expr: max_over_time(ALERTS{alertstate="firing"}[1h])
        eval_time: 1h
        exp_samples: []

  - name: Lasting trouble with leaders, peers, writes and restarts
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1x60}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x60}
      - {series: 'etcd_server_leader_changes_seen_total{job="j", instance="a"}', values: 0+1x40}
      - {series: 'process_start_time_seconds{job="j", instance="a"}', values: 0+60x40}
      - {series: 'etcd_server_proposals_failed_total{job="j", instance="a"}', values: 0+1x40}
      - {series: 'etcd_network_active_peers{job="j", instance="a", Remote="b"}', values: 0x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TrussMemberRestarting", instance="a"}', value: 1}
          - {labels: '{alertname="TrussFailedWrites", instance="a"}', value: 1}
          - {labels: '{alertname="TrussPeerUnreachable", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TrussMemberRestarting", instance="a"}', value: 1}
          - {labels: '{alertname="TrussFailedWrites", instance="a"}', value: 1}
          - {labels: '{alertname="TrussPeerUnreachable", instance="a"}', value: 1}
          - {labels: '{alertname="TrussFrequentElections", instance="a"}', value: 1}

  - name: A disk that stays slow, and one that was slow once
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1x20}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x20}
      - {series: 'up{job="j", instance="once"}', values: 1x20}
      - {series: 'truss_member_info{job="j", instance="once"}', values: 1x20}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="j", instance="a", le="0.128"}', values: 0x20}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="j", instance="a", le="+Inf"}', values: 0+9x20}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="j", instance="once", le="0.128"}', values: 0x20}
      - {series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="j", instance="once", le="+Inf"}', values: 0x4 1x15}
      - {series: 'truss_local_fault{job="j", instance="a", fault="slow_wal"}', values: 2x20}
      - {series: 'truss_serving_state{job="j", instance="a", state="not_serving"}', values: 1x20}
      - {series: 'truss_serving_state{job="j", instance="once", state="serving"}', values: 1x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples: []
      - expr: *firing
        eval_time: 8m
        exp_samples:
          - {labels: '{alertname="TrussNotServing", instance="a"}', value: 1}
          - {labels: '{alertname="TrussLocalFault", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TrussNotServing", instance="a"}', value: 1}
          - {labels: '{alertname="TrussLocalFault", instance="a"}', value: 1}
          - {labels: '{alertname="TrussSlowDisk", instance="a"}', value: 1}

  - name: Disk space and alarms
    interval: 1m
    input_series:
      - {series: 'truss_disk_free_bytes{job="j", instance="full"}', values: 0x10}
      - {series: 'truss_disk_low{job="j", instance="full"}', values: 1x10}
      - {series: 'truss_disk_full{job="j", instance="full"}', values: 1x10}
      - {series: 'truss_alarm_active{job="j", instance="full", type="NOSPACE"}', values: 1x10}
      - {series: 'truss_alarm_active{job="j", instance="full", type="CORRUPT"}', values: 0x10}
      - {series: 'truss_disk_free_bytes{job="j", instance="tight"}', values: 900x10}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="j", instance="tight"}', values: 1000x10}
      - {series: 'truss_disk_free_bytes{job="j", instance="ample"}', values: 1100x10}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="j", instance="ample"}', values: 1000x10}
      - {series: 'truss_disk_low{job="j", instance="ample"}', values: 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="TrussLowDiskSpace", instance="full"}', value: 1}
          - {labels: '{alertname="TrussDiskFull", instance="full"}', value: 1}
          - {labels: '{alertname="TrussAlarmActive", instance="full"}', value: 1}
          - {labels: '{alertname="TrussLowDiskSpace", instance="tight"}', value: 1}

  - name: Corruption is reported for an hour, even if it was found at startup
    interval: 1m
    input_series:
      - {series: 'truss_db_corrupt_pages_total{job="j", instance="running"}', values: 0 0 1x70}
      - {series: 'truss_db_corrupt_pages_total{job="j", instance="starting"}', values: 1x70}
      - {series: 'process_start_time_seconds{job="j", instance="starting"}', values: 0x70}
      - {series: 'truss_storage_last_repair_timestamp_seconds{job="j", instance="starting"}', values: 1x70}
      - {series: 'truss_diverging_keys{job="j", instance="leader", server_id="b"}', values: 3x70}
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TrussCorruptDatabase", instance="running"}', value: 1}
          - {labels: '{alertname="TrussCorruptDatabase", instance="starting"}', value: 1}
          - {labels: '{alertname="TrussStorageRepaired", instance="starting"}', value: 1}
          - {labels: '{alertname="TrussDataDiffers", instance="leader"}', value: 1}
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - {labels: '{alertname="TrussDataDiffers", instance="leader"}', value: 1}

  - name: Lost writes are reported at once
    interval: 1m
    input_series:
      - {series: 'truss_lost_commit_members{job="j", instance="notified"}', values: 0 0 1}
      - {series: 'truss_lost_commit_members{job="j", instance="other"}', values: 0 0 0}
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - {labels: '{alertname="TrussWritesLost", instance="notified"}', value: 1}

  - name: Memory, with and without a limit
    interval: 1m
    input_series:
      - {series: 'truss_memory_used_bytes{job="j", instance="a"}', values: 95x20}
      - {series: 'truss_memory_limit_bytes{job="j", instance="a"}', values: 100x20}
      - {series: 'truss_memory_rejections_total{job="j", instance="a"}', values: 0 0 1x20}
      - {series: 'truss_memory_used_bytes{job="j", instance="unlimited"}', values: 95x20}
      - {series: 'truss_memory_limit_bytes{job="j", instance="unlimited"}', values: 0x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="TrussMemoryRejections", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TrussMemoryNearLimit", instance="a"}', value: 1}

  - name: A certificate that lasts an hour and has two uses
    interval: 1m
    input_series:
      - {series: 'truss_certificate_expiry_timestamp_seconds{job="j", instance="a", use="client"}', values: 3600x70}
      - {series: 'truss_certificate_start_timestamp_seconds{job="j", instance="a", use="client"}', values: 0x70}
      - {series: 'truss_certificate_expiry_timestamp_seconds{job="j", instance="a", use="peer"}', values: 3600x70}
      - {series: 'truss_certificate_start_timestamp_seconds{job="j", instance="a", use="peer"}', values: 0x70}
    promql_expr_test:
      - expr: *firing
        eval_time: 48m
        exp_samples: []
      - expr: *firing
        eval_time: 49m
        exp_samples:
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 58m
        exp_samples:
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="a"}', value: 1}
          - {labels: '{alertname="TrussCertificateExpiryImminent", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="a"}', value: 1}
          - {labels: '{alertname="TrussCertificateExpiryImminent", instance="a"}', value: 1}

  - name: Certificates that last a year, with 30 and with 7 days left
    interval: 1m
    input_series:
      - {series: 'truss_certificate_expiry_timestamp_seconds{job="j", instance="a"}', values: 2592000x2}
      - {series: 'truss_certificate_start_timestamp_seconds{job="j", instance="a"}', values: -28944000x2}
      - {series: 'truss_certificate_expiry_timestamp_seconds{job="j", instance="b"}', values: 604800x2}
      - {series: 'truss_certificate_start_timestamp_seconds{job="j", instance="b"}', values: -30931200x2}
    promql_expr_test:
      - expr: *firing
        eval_time: 0m
        exp_samples:
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="b"}', value: 1}
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="a"}', value: 1}
          - {labels: '{alertname="TrussCertificateExpiresSoon", instance="b"}', value: 1}
          - {labels: '{alertname="TrussCertificateExpiryImminent", instance="b"}', value: 1}

  - name: Backups and drills
    interval: 1m
    input_series:
      - {series: 'truss_archiver_healthy{job="j", instance="a"}', values: 0x20}
      - {series: 'truss_archiver_healthy{job="j", instance="starting"}', values: 0x5 1x15}
      - {series: 'truss_archiver_destination_changes_total{job="j", instance="a"}', values: 0x8 1x12}
      - {series: 'truss_archive_drill_success{job="j", instance="d"}', values: 1x8 0x12}
      - {series: 'truss_archive_drill_timestamp_seconds{job="j", instance="d"}', values: -172200x20}
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TrussBackupUnhealthy", instance="a"}', value: 1}
          - {labels: '{alertname="TrussBackupDestinationChanged", instance="a"}', value: 1}
          - {labels: '{alertname="TrussDrillFailed", instance="d"}', value: 1}
          - {labels: '{alertname="TrussDrillOverdue", instance="d"}', value: 1}

  - name: Slow and failing requests, but not those of a nearly idle member or of clients' mistakes
    interval: 1m
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1x40}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x40}
      - {series: 'grpc_server_started_total{job="j", instance="a", grpc_type="unary", grpc_method="Put"}', values: 0+1000x40}
      - {series: 'truss_slow_requests_total{job="j", instance="a", type="write"}', values: 0+20x20 400x20}
      - {series: 'grpc_server_handled_total{job="j", instance="a", grpc_type="unary", grpc_code="OK"}', values: 0+900x40}
      - {series: 'grpc_server_handled_total{job="j", instance="a", grpc_type="unary", grpc_code="Unavailable"}', values: 0+100x20 2000x20}
      - {series: 'grpc_server_handled_total{job="j", instance="a", grpc_type="unary", grpc_code="NotFound"}', values: 0+200x40}
      - {series: 'up{job="j", instance="idle"}', values: 1x40}
      - {series: 'truss_member_info{job="j", instance="idle"}', values: 1x40}
      - {series: 'grpc_server_started_total{job="j", instance="idle", grpc_type="unary", grpc_method="Put"}', values: 0+2x40}
      - {series: 'truss_slow_requests_total{job="j", instance="idle", type="write"}', values: 0+1x40}
      - {series: 'grpc_server_handled_total{job="j", instance="idle", grpc_type="unary", grpc_code="Unavailable"}', values: 0+1x40}
      - {series: 'grpc_server_started_total{job="j", instance="busy", grpc_type="unary", grpc_method="Put"}', values: 0+100000x40}
      - {series: 'truss_slow_requests_total{job="j", instance="busy", type="write"}', values: 0+20x40}
      - {series: 'grpc_server_handled_total{job="j", instance="etcd", grpc_type="unary", grpc_code="Unavailable"}', values: 0+100x40}
    promql_expr_test:
      - expr: *firing
        eval_time: 9m
        exp_samples: []
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="TrussSlowRequests", instance="a"}', value: 1}
          - {labels: '{alertname="TrussRequestErrors", instance="a"}', value: 1}
      - expr: *firing
        eval_time: 30m
        exp_samples: []

  - name: Lasting throttling and traffic, but no burst
    interval: 1m
    input_series:
      - {series: 'truss_admission_throttled_seconds_total{job="j", instance="delaying"}', values: 0+600x30}
      - {series: 'truss_admission_rejected_requests_total{job="j", instance="rejecting"}', values: 0+1x30}
      - {series: 'truss_admission_throttled_seconds_total{job="j", instance="a"}', values: 0+5x30}
      - {series: 'truss_admission_rejected_requests_total{job="j", instance="a"}', values: 0x10 500x20}
      - {series: 'up{job="j", instance="a"}', values: 1x30}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x30}
      - {series: 'etcd_network_client_grpc_sent_bytes_total{job="j", instance="a"}', values: 0+2880000000x30}
      - {series: 'etcd_network_client_grpc_received_bytes_total{job="j", instance="a"}', values: 0+1000x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="TrussClientsThrottled", instance="delaying"}', value: 1}
          - {labels: '{alertname="TrussClientsThrottled", instance="rejecting"}', value: 1}
      - expr: *firing
        eval_time: 22m
        exp_samples:
          - {labels: '{alertname="TrussClientsThrottled", instance="delaying"}', value: 1}
          - {labels: '{alertname="TrussClientsThrottled", instance="rejecting"}', value: 1}
          - {labels: '{alertname="TrussHighClientTraffic", instance="a"}', value: 1}

  - name: A database that keeps growing, but not one after an import, and the base URL of the runbook
    interval: 1m
    external_labels: {truss_docs: "https://git.example.com/truss/docs"}
    input_series:
      - {series: 'up{job="j", instance="a"}', values: 1x90}
      - {series: 'truss_member_info{job="j", instance="a"}', values: 1x90}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="j", instance="a"}', values: 200+4x90}
      - {series: 'etcd_server_quota_backend_bytes{job="j", instance="a"}', values: 1000x90}
      - {series: 'up{job="j", instance="import"}', values: 1x90}
      - {series: 'truss_member_info{job="j", instance="import"}', values: 1x90}
      - {series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="j", instance="import"}', values: 10x15 600x75}
      - {series: 'etcd_server_quota_backend_bytes{job="j", instance="import"}', values: 1000x90}
    alert_rule_test:
      - {alertname: TrussDatabaseGrowing, eval_time: 25m, exp_alerts: []}
      - alertname: TrussDatabaseGrowing
        eval_time: 45m
        exp_alerts:
          - exp_labels: {severity: warning, job: j, instance: a}
            exp_annotations:
              summary: At its current growth, the database of a reaches its quota within four hours.
              runbook_url: https://git.example.com/truss/docs/guides/alerts.md#trussdatabasegrowing

  - name: Without a base URL, the runbook is the installed file
    interval: 1m
    input_series:
      - {series: 'truss_disk_full{job="j", instance="a"}', values: 1x5}
    alert_rule_test:
      - alertname: TrussDiskFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, job: j, instance: a}
            exp_annotations:
              summary: The disk of a is full, so the member rejects puts.
              runbook_url: file:///usr/share/doc/truss/docs/guides/alerts.md#trussdiskfull
