# For promtool: a member with every trouble raises every alert but overload, and a healthy one beside it none.
rule_files: [monitoring/alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="raftkv-sick",instance="a"}', values: 0x30 }
      - { series: 'etcd_server_has_leader{job="raftkv-sick",instance="a"}', values: 0x30 }
      - { series: 'etcd_server_leader_changes_seen_total{job="raftkv-sick",instance="a"}', values: 0+1x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="raftkv-sick",instance="a",le="0.064"}', values: 0+10x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="raftkv-sick",instance="a",le="0.512"}', values: 0+100x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="raftkv-sick",instance="a",le="+Inf"}', values: 0+100x30 }
      - { series: 'etcd_server_proposals_committed_total{job="raftkv-sick",instance="a"}', values: 9000+100x30 }
      - { series: 'etcd_server_proposals_applied_total{job="raftkv-sick",instance="a"}', values: 0+100x30 }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="raftkv-sick",instance="a"}', values: 90x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="raftkv-sick",instance="a"}', values: 100x30 }
      - { series: 'process_open_fds{job="raftkv-sick",instance="a"}', values: 90x30 }
      - { series: 'process_max_fds{job="raftkv-sick",instance="a"}', values: 100x30 }
      - { series: 'raftkv_backup_age_seconds{job="raftkv-sick",instance="a"}', values: 0+60x30 }
      - { series: 'raftkv_backup_age_seconds{job="raftkv-well",instance="b"}', values: 8x30 }
      - { series: 'raftkv_backup_age_seconds{job="raftkv-well",instance="cut-off"}', values: 0+60x30 }
      - { series: 'up{job="raftkv-well",instance="b"}', values: 1 1 0 1x27 }
      - { series: 'etcd_server_has_leader{job="raftkv-well",instance="b"}', values: 1x30 }
      - { series: 'etcd_server_leader_changes_seen_total{job="raftkv-well",instance="b"}', values: 1x10 4x19 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="raftkv-well",instance="b",le="0.064"}', values: 0+100x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="raftkv-well",instance="b",le="+Inf"}', values: 0+100x30 }
      - { series: 'etcd_server_proposals_committed_total{job="raftkv-well",instance="b"}', values: 10+100x30 }
      - { series: 'etcd_server_proposals_applied_total{job="raftkv-well",instance="b"}', values: 0+100x30 }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="raftkv-well",instance="b"}', values: 90x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="raftkv-well",instance="b"}', values: 0x30 }
      - { series: 'process_open_fds{job="raftkv-well",instance="b"}', values: 50x30 }
      - { series: 'process_max_fds{job="raftkv-well",instance="b"}', values: 100x30 }
      - { series: 'etcd_debugging_server_alarms{job="raftkv-sick",instance="a",alarm_type="NOSPACE"}', values: 1x30 }
      - { series: 'etcd_debugging_server_alarms{job="raftkv-well",instance="b",alarm_type="NOSPACE"}', values: 0x30 }
      - { series: 'raftkv_backup_failing{job="raftkv-sick",instance="a"}', values: 1x30 }
      - { series: 'raftkv_backup_failing{job="raftkv-well",instance="b"}', values: 0 1 1 0x27 }
      - { series: 'etcd_server_proposals_failed_total{job="raftkv-well",instance="b"}', values: 0x10 5000x19 }
      - { series: 'etcd_server_proposals_pending{job="raftkv-well",instance="b"}', values: 20x10 9000 20x18 }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertstate="firing"})
        eval_time: 25m
        exp_samples: [{ labels: '{job="raftkv-sick"}', value: 10 }]
      - expr: count_over_time(ALERTS{alertstate="firing",job="raftkv-well"}[30m])
        eval_time: 30m
        exp_samples: []
  # A pod that is deleted leaves no series behind. A member that was removed on purpose raises nothing.
  - interval: 1m
    input_series:
      - { series: 'up{job="raftkv-pod-gone",instance="a"}', values: 1x40 }
      - { series: 'up{job="raftkv-pod-gone",instance="b"}', values: 1x10 stale }
      - { series: 'etcd_network_known_peers{job="raftkv-pod-gone",instance="a",Remote="a"}', values: 1x40 }
      - { series: 'etcd_network_known_peers{job="raftkv-pod-gone",instance="a",Remote="b"}', values: 1x40 }
      - { series: 'up{job="raftkv-all-gone",instance="a"}', values: 1x10 stale }
      - { series: 'up{job="raftkv-scaled-in",instance="a"}', values: 1x40 }
      - { series: 'up{job="raftkv-scaled-in",instance="b"}', values: 1x10 stale }
      - { series: 'etcd_network_known_peers{job="raftkv-scaled-in",instance="a",Remote="a"}', values: 1x40 }
      - { series: 'etcd_network_known_peers{job="raftkv-scaled-in",instance="a",Remote="b"}', values: 1x10 stale }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="RaftKvMemberDown",alertstate="firing"})
        eval_time: 30m
        exp_samples: [{ labels: '{job="raftkv-pod-gone"}', value: 1 }, { labels: '{job="raftkv-all-gone"}', value: 1 }]
  # Refused writes and a long queue each count as overload, but not without a leader.
  - interval: 30s
    input_series:
      - { series: 'etcd_server_proposals_failed_total{job="raftkv-busy",instance="refuses"}', values: 0+300x30 }
      - { series: 'etcd_server_proposals_pending{job="raftkv-busy",instance="queues"}', values: 5000x30 }
      - { series: 'etcd_server_proposals_failed_total{job="raftkv-busy",instance="cut-off"}', values: 0+300x30 }
      - { series: 'etcd_server_has_leader{job="raftkv-busy",instance="cut-off"}', values: 0x30 }
      - { series: 'etcd_server_has_leader{job="raftkv-busy",instance="queues"}', values: 1x30 }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="RaftKvOverloaded",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="refuses"}', value: 1 }, { labels: '{instance="queues"}', value: 1 }]
