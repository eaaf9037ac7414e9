# Prometheus rules for servers. They expect one job for each cluster, with "raftkv" in its name.
groups:
  - name: raftkv
    rules:
      - alert: RaftKvMemberDown
        # A pod that is gone has no "up" series, so the targets are also counted and compared with the members. If no member reports
        # the membership, they are compared with the most targets that the job had in the last day.
        expr: |
          up{job=~".*raftkv.*"} == 0
          or (
            max by (job) (count by (job, instance) (etcd_network_known_peers{job=~".*raftkv.*"}))
            or max_over_time(count by (job) (up{job=~".*raftkv.*"})[1d:5m])
          ) > (
            count by (job) (up{job=~".*raftkv.*"})
            or 0 * group by (job) (last_over_time(up{job=~".*raftkv.*"}[1d]))
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A member of {{ $labels.job }} is {{ with $labels.instance }}down ({{ . }}){{ else }}missing{{ end }}. Start or replace it."
      - alert: RaftKvNoLeader
        expr: etcd_server_has_leader{job=~".*raftkv.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader and takes no writes. Its log names the members that it cannot reach."
      - alert: RaftKvFrequentElections
        expr: max by (job) (increase(etcd_server_leader_changes_seen_total{job=~".*raftkv.*"}[15m])) > 5
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} keeps changing its leader. Look for slow flushes, lost packets and CPU throttling."
      - alert: RaftKvSlowFlushes
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*raftkv.*"}[5m]))) > 0.1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "Flushes of {{ $labels.instance }} take over 100 ms, and writes wait for them. Give it a faster disk, or one of its own."
      - alert: RaftKvApplyLag
        expr: etcd_server_proposals_committed_total{job=~".*raftkv.*"} - etcd_server_proposals_applied_total > 5000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} applies writes slower than they come. Give it more CPU or memory."
      - alert: RaftKvOverloaded
        # Writes also fail and wait without a leader, which has its own alert.
        expr: |
          (
            rate(etcd_server_proposals_failed_total{job=~".*raftkv.*"}[2m]) > 1
            or avg_over_time(etcd_server_proposals_pending{job=~".*raftkv.*"}[2m]) > 1000
          ) unless on (job, instance) etcd_server_has_leader == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} keeps refusing or queuing writes. Limit the clients' concurrency, or give it more CPU or a faster disk."
      - alert: RaftKvAlarm
        expr: max by (job, alarm_type) (etcd_debugging_server_alarms{job=~".*raftkv.*"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }} has the alarm {{ $labels.alarm_type }}. Run raftkv doctor for the cause and the next step."
      - alert: RaftKvQuotaNearlyUsed
        expr: etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*raftkv.*"} / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its quota, beyond which puts are refused. Compact, or raise --quota-backend-bytes."
      - alert: RaftKvDescriptorsNearlyUsed
        expr: process_open_fds{job=~".*raftkv.*"} / process_max_fds > 0.8
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its file descriptors. Look for clients that leak connections, or raise the limit."
      - alert: RaftKvBackupFailing
        expr: max by (job) (raftkv_backup_failing{job=~".*raftkv.*"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The backups of {{ $labels.job }} fail or cannot be restored. The leader's log says why."
      # For the default --backup-interval. Raise it for one of over five minutes.
      - alert: RaftKvBackupOld
        expr: min by (job) (raftkv_backup_age_seconds{job=~".*raftkv.*"}) > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }} has saved no backup for {{ $value | humanizeDuration }}. The leader's log says why."
