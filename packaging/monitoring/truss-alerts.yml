# Prometheus alert rules for Truss members and their backups. The manual explains how to install them (docs/guides/monitoring.md)
# and how to respond to each alert (docs/guides/alerts.md).
#
# The rules recognize Truss by its metrics, so they work under any job name and ignore etcd members. Each alert keeps the labels of
# its target, so one Prometheus can monitor several clusters. The ranges need a scrape interval of at most one minute.
#
# Each runbook_url begins with the external label `truss_docs`, which is the URL of your copy of the manual's `docs` directory. Without
# that label, the links lead to the installed files, which a pager cannot open.
#
# A failed scrape ends all series of its target, which would reset the `for` of their alerts. A process that keeps restarting could
# then hide any fault, so the rules use last_over_time to keep the last sample until the target's own down alert has fired.
groups:
  - name: truss-members
    rules:
      # This is `up` for the targets that are Truss members. The rule refers to itself to remember a member while it is down.
      - record: truss:member:up
        expr: |
          up and on (job, instance) truss_member_info
          or (up == 0 and last_over_time(truss:member:up[1d]))

      # The number of recent restarts, if there were any. Faults that a restart may end are remembered only for such a member, so
      # that one slow reboot does not fire their alerts.
      - record: truss:member:restarts
        expr: changes(process_start_time_seconds[30m]) > 0 and on (job, instance) truss:member:up

      # The second condition covers a member that is down most of the time, but never for long.
      - alert: TrussMemberDown
        expr: |
          truss:member:up == 0
          or (avg_over_time(truss:member:up[10m]) < 0.5 and changes(truss:member:up[10m]) > 2)
        for: 3m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach the member {{ $labels.instance }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussmemberdown'

      - alert: TrussMemberRestarting
        expr: truss:member:restarts > 3
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} has restarted {{ $value }} times in 30 minutes.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussmemberrestarting'

      - alert: TrussNoLeader
        expr: |
          (etcd_server_has_leader or last_over_time(etcd_server_has_leader[5m]) and on (job, instance) truss:member:restarts) == 0
          and on (job, instance) truss:member:up
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The member {{ $labels.instance }} has no leader.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussnoleader'

      - alert: TrussPeerUnreachable
        expr: |
          (etcd_network_active_peers or last_over_time(etcd_network_active_peers[5m]) and on (job, instance) truss:member:restarts) == 0
          and on (job, instance) truss:member:up
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} has no connection to the member with the ID {{ $labels.Remote }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusspeerunreachable'

      # `for` is longer than the range, so that the leader changes of one rolling restart do not fire the alert.
      - alert: TrussFrequentElections
        expr: increase(etcd_server_leader_changes_seen_total[15m]) >= 4 and on (job, instance) truss:member:up
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} keeps seeing new leaders.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussfrequentelections'

      - alert: TrussNotServing
        expr: |
          truss_serving_state{state="not_serving"} == 1
          or last_over_time(truss_serving_state{state="not_serving"}[5m]) == 1 and on (job, instance) truss:member:restarts
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The member {{ $labels.instance }} is turning its clients away.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussnotserving'

      - alert: TrussLocalFault
        expr: |
          (truss_local_fault or last_over_time(truss_local_fault[5m]) and on (job, instance) truss:member:restarts) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} has the local fault {{ $labels.fault }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusslocalfault'

      - alert: TrussSlowDisk
        expr: histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1 and on (job, instance) truss:member:up
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 latency of WAL syncs on {{ $labels.instance }} is {{ $value | humanizeDuration }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussslowdisk'

      - alert: TrussFailedWrites
        expr: rate(etcd_server_proposals_failed_total[5m]) > 0 and on (job, instance) truss:member:up
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Writes through the member {{ $labels.instance }} keep failing.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussfailedwrites'

      # Both shares count only if at least ten requests were affected, so that a nearly idle member stays quiet.
      - alert: TrussSlowRequests
        expr: |
          sum without (type) (rate(truss_slow_requests_total{type!="other"}[5m]))
          / sum without (grpc_service, grpc_method, grpc_type) (rate(grpc_server_started_total{grpc_type="unary"}[5m])) > 0.01
          and sum without (type) (increase(truss_slow_requests_total{type!="other"}[5m])) >= 10
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: On the member {{ $labels.instance }}, {{ $value | humanizePercentage }} of the requests are slow.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussslowrequests'

      - alert: TrussRequestErrors
        expr: |
          (
            sum without (grpc_service, grpc_method, grpc_type, grpc_code) (
              increase(grpc_server_handled_total{grpc_type="unary", grpc_code=~"Unavailable|DeadlineExceeded|ResourceExhausted|Internal|DataLoss"}[5m])
            ) >= 10
          )
          / sum without (grpc_service, grpc_method, grpc_type, grpc_code) (increase(grpc_server_handled_total{grpc_type="unary"}[5m])) > 0.05
          and on (job, instance) truss:member:up
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: On the member {{ $labels.instance }}, {{ $value | humanizePercentage }} of the requests fail.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussrequesterrors'

      # The first condition means that, on average, more than one request is waiting.
      - alert: TrussClientsThrottled
        expr: rate(truss_admission_throttled_seconds_total[5m]) > 1 or rate(truss_admission_rejected_requests_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} keeps delaying or rejecting requests because of its load.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussclientsthrottled'

      - alert: TrussHighClientTraffic
        expr: |
          rate(etcd_network_client_grpc_sent_bytes_total[5m]) + rate(etcd_network_client_grpc_received_bytes_total[5m]) > 32 * 1024 * 1024
          and on (job, instance) truss:member:up
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} exchanges {{ $value | humanize1024 }}B per second with its clients.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusshighclienttraffic'

      # A repair or a received snapshot needs space for a second copy of the database.
      - alert: TrussLowDiskSpace
        expr: |
          last_over_time(truss_disk_free_bytes[5m]) < last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes[5m])
          or (last_over_time(truss_disk_free_bytes[5m]) and last_over_time(truss_disk_low[5m]) == 1)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} has only {{ $value | humanize1024 }}B free.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusslowdiskspace'

      - alert: TrussDiskFull
        expr: last_over_time(truss_disk_full[5m]) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is full, so the member rejects puts.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdiskfull'

      - alert: TrussDatabaseNearQuota
        expr: |
          last_over_time(etcd_mvcc_db_total_size_in_bytes[5m]) / (last_over_time(etcd_server_quota_backend_bytes[5m]) > 0) > 0.8
          and on (job, instance) truss:member:up
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The database of {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its quota.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdatabasenearquota'

      # The trend of the last hour reaches the quota in four hours. The other conditions ignore a small database and a past import.
      - alert: TrussDatabaseGrowing
        expr: |
          predict_linear(etcd_mvcc_db_total_size_in_use_in_bytes[1h], 4 * 3600) > (last_over_time(etcd_server_quota_backend_bytes[5m]) > 0)
          and last_over_time(etcd_mvcc_db_total_size_in_use_in_bytes[5m]) > last_over_time(etcd_server_quota_backend_bytes[5m]) / 4
          and delta(etcd_mvcc_db_total_size_in_use_in_bytes[15m]) > 0
          and on (job, instance) truss:member:up
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: At its current growth, the database of {{ $labels.instance }} reaches its quota within four hours.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdatabasegrowing'

      - alert: TrussAlarmActive
        expr: last_over_time(truss_alarm_active[5m]) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The cluster of {{ $labels.instance }} has a {{ $labels.type }} alarm.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussalarmactive'

      # The second condition covers pages that the member found before the first scrape of its process.
      - alert: TrussCorruptDatabase
        expr: |
          increase(truss_db_corrupt_pages_total[1h]) > 0
          or (last_over_time(truss_db_corrupt_pages_total[5m]) > 0 and time() - last_over_time(process_start_time_seconds[5m]) < 3600)
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} has found corrupt pages in its database.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusscorruptdatabase'

      - alert: TrussStorageRepaired
        expr: time() - last_over_time(truss_storage_last_repair_timestamp_seconds[5m]) < 3600
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} repaired corrupt files {{ $value | humanizeDuration }} ago.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussstoragerepaired'

      - alert: TrussDataDiffers
        expr: |
          (truss_diverging_keys or last_over_time(truss_diverging_keys[5m]) and on (job, instance) truss:member:restarts) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The leader {{ $labels.instance }} reports different data on the member with the ID {{ $labels.server_id }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdatadiffers'

      - alert: TrussWritesLost
        expr: last_over_time(truss_lost_commit_members[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: The cluster of {{ $labels.instance }} has lost committed writes, which another member still holds.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusswriteslost'

      - alert: TrussMemoryNearLimit
        expr: last_over_time(truss_memory_used_bytes[5m]) / (last_over_time(truss_memory_limit_bytes[5m]) > 0) > 0.9
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussmemorynearlimit'

      # The second condition covers requests that the member rejected before the first scrape of its process.
      - alert: TrussMemoryRejections
        expr: |
          increase(truss_memory_rejections_total[10m]) > 0
          or (last_over_time(truss_memory_rejections_total[5m]) > 0 and time() - last_over_time(process_start_time_seconds[5m]) < 600)
        labels: {severity: warning}
        annotations:
          summary: The member {{ $labels.instance }} has rejected requests for lack of memory.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussmemoryrejections'

      # Less than 30 days are left, and less than a fifth of the lifetime.
      - alert: TrussCertificateExpiresSoon
        expr: |
          min without (use) (truss_certificate_expiry_timestamp_seconds - time())
          < min without (use) (
            clamp_max((truss_certificate_expiry_timestamp_seconds - truss_certificate_start_timestamp_seconds) / 5, 30 * 86400)
          )
        labels: {severity: warning}
        annotations:
          summary: The certificate {{ $labels.subject }} in {{ $labels.file }} on {{ $labels.instance }} expires soon.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusscertificateexpiressoon'

      # Less than 7 days are left, and less than a twentieth of the lifetime.
      - alert: TrussCertificateExpiryImminent
        expr: |
          min without (use) (truss_certificate_expiry_timestamp_seconds - time())
          < min without (use) (
            clamp_max((truss_certificate_expiry_timestamp_seconds - truss_certificate_start_timestamp_seconds) / 20, 7 * 86400)
          )
        labels: {severity: critical}
        annotations:
          summary: The certificate {{ $labels.subject }} in {{ $labels.file }} on {{ $labels.instance }} is about to expire or has expired.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trusscertificateexpiryimminent'

  - name: truss-backups
    rules:
      # This is `up` for the targets that are archivers.
      - record: truss:archiver:up
        expr: |
          up and on (job, instance) truss_archiver_healthy
          or (up == 0 and last_over_time(truss:archiver:up[1d]))

      # The second condition covers an archiver that is down most of the time, but never for long.
      - alert: TrussArchiverDown
        expr: |
          truss:archiver:up == 0
          or (avg_over_time(truss:archiver:up[10m]) < 0.5 and changes(truss:archiver:up[10m]) > 2)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus cannot reach the archiver {{ $labels.instance }}.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussarchiverdown'

      - alert: TrussBackupUnhealthy
        expr: last_over_time(truss_archiver_healthy[7m]) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: The continuous backup of the archiver {{ $labels.instance }} is not current.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussbackupunhealthy'

      # An archiver that starts on an emptied destination counts no change, but its archive begins with timeline 1 again. The
      # second condition finds that, unless the archive never had another timeline.
      - alert: TrussBackupDestinationChanged
        expr: |
          increase(truss_archiver_destination_changes_total[1h]) > 0
          or (truss_archiver_timeline > 0) < max_over_time(truss_archiver_timeline[1h])
        labels: {severity: warning}
        annotations:
          summary: The destination of the archiver {{ $labels.instance }} was emptied or replaced.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussbackupdestinationchanged'

      - alert: TrussDrillFailed
        expr: truss_archive_drill_success == 0
        labels: {severity: critical}
        annotations:
          summary: The last test restore on {{ $labels.instance }} failed.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdrillfailed'

      - alert: TrussDrillOverdue
        expr: time() - truss_archive_drill_timestamp_seconds > 2 * 86400
        labels: {severity: warning}
        annotations:
          summary: The last test restore on {{ $labels.instance }} ran {{ $value | humanizeDuration }} ago.
          runbook_url: '{{ or $externalLabels.truss_docs "file:///usr/share/doc/truss/docs" }}/guides/alerts.md#trussdrilloverdue'
