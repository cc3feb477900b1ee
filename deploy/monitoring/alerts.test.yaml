# Unit tests of the alert rules: promtool test rules alerts.test.yaml
# Each check lists every alert that fires. Where there are two hosts, h2 is the healthy one.
rule_files: [alerts.yaml]
tests:
  - name: one member is down
    interval: 1m
    input_series:
      - { series: 'up{job="a", instance="h1"}', values: 1x9 0x20 }
      - { series: 'up{job="a", instance="h2"}', values: 1x30 }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x9 stale }
      - { series: 'etcd_server_has_leader{job="a", instance="h2"}', values: 1x30 }
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 0x9 stale }
      - { series: 'holdfast_quarantined{job="a", instance="h2"}', values: 0x30 }
    promql_expr_test:
      - expr: &firing count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 13m
        exp_samples: []
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastMemberDown", instance="h1"}', value: 1 }

  - name: all members are down
    interval: 1m
    input_series:
      - { series: 'up{job="a", instance="h1"}', values: 1x9 0x60 }
      - { series: 'up{job="a", instance="h2"}', values: 1x9 0x60 }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x9 stale }
      - { series: 'etcd_server_has_leader{job="a", instance="h2"}', values: 1x9 stale }
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 0x9 stale }
      - { series: 'holdfast_quarantined{job="a", instance="h2"}', values: 0x9 stale }
    promql_expr_test:
      - { expr: *firing, eval_time: 11m, exp_samples: [] }
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - { labels: '{alertname="HoldfastClusterDown"}', value: 1 }
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - { labels: '{alertname="HoldfastClusterDown"}', value: 1 }
          - { labels: '{alertname="HoldfastMemberDown", instance="h1"}', value: 1 }
          - { labels: '{alertname="HoldfastMemberDown", instance="h2"}', value: 1 }

  - name: the majority is down
    interval: 1m
    input_series:
      - { series: 'up{job="a", instance="h1"}', values: 1x9 0x20 }
      - { series: 'up{job="a", instance="h2"}', values: 1x30 }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x9 stale }
      - { series: 'etcd_server_has_leader{job="a", instance="h2"}', values: 1x9 0x20 }
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 0x9 stale }
      - { series: 'holdfast_quarantined{job="a", instance="h2"}', values: 0x30 }
    promql_expr_test:
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastClusterDown"}', value: 1 }
          - { labels: '{alertname="HoldfastMemberDown", instance="h1"}', value: 1 }
          - { labels: '{alertname="HoldfastNoLeader", instance="h2"}', value: 1 }

  - name: a job named after Holdfast was never up
    interval: 1m
    input_series:
      - { series: 'up{job="prod/holdfast", instance="h1"}', values: 0x30 }
    promql_expr_test:
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="HoldfastClusterDown"}', value: 1 }
          - { labels: '{alertname="HoldfastMemberDown", instance="h1"}', value: 1 }

  - name: another program is down
    interval: 1m
    input_series:
      - { series: 'up{job="node", instance="h1"}', values: 1x9 0x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 30m, exp_samples: [] }

  - name: all pods are deleted
    interval: 1m
    input_series:
      - { series: 'up{job="a", instance="h1"}', values: 1x9 stale }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x9 stale }
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 0x9 stale }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastTargetsMissing"}', value: 1 }

  - name: one member is cut off
    interval: 1m
    input_series:
      - { series: 'up{job="a", instance="h1"}', values: 1x30 }
      - { series: 'up{job="a", instance="h2"}', values: 1x30 }
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 0x30 }
      - { series: 'holdfast_quarantined{job="a", instance="h2"}', values: 0x30 }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x9 0x20 }
      - { series: 'etcd_server_has_leader{job="a", instance="h2"}', values: 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 10m, exp_samples: [] }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="HoldfastNoLeader", instance="h1"}', value: 1 }

  - name: a voter of five is down, and only the leader reports it
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_leader{job="a", instance="h1"}', values: 1x30 }
      - { series: 'etcd_server_is_leader{job="a", instance="h2"}', values: 0x30 }
      - { series: 'holdfast_fleet_voters{job="a", instance="h1"}', values: 5x30 }
      - { series: 'holdfast_fleet_voters{job="a", instance="h2"}', values: 5x30 }
      - { series: 'holdfast_fleet_healthy_voters{job="a", instance="h1"}', values: 5x9 4x20 }
      - { series: 'holdfast_fleet_healthy_voters{job="a", instance="h2"}', values: 5x9 4x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastVoterDown", instance="h1"}', value: 1 }

  - name: a fleet of three tolerates no failure
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_leader{job="a", instance="h1"}', values: 1x30 }
      - { series: 'etcd_server_is_leader{job="a", instance="h2"}', values: 0x30 }
      - { series: 'holdfast_fleet_size{job="a", instance="h1"}', values: 3x30 }
      - { series: 'holdfast_fleet_size{job="a", instance="h2"}', values: 3x30 }
      - { series: 'holdfast_fleet_failure_tolerance{job="a", instance="h1"}', values: 1x9 0x20 }
      - { series: 'holdfast_fleet_failure_tolerance{job="a", instance="h2"}', values: 1x9 0x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastNoFailureTolerance", instance="h1"}', value: 1 }

  - name: a fleet of one tolerates no failure
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_leader{job="a", instance="h1"}', values: 1x30 }
      - { series: 'holdfast_fleet_size{job="a", instance="h1"}', values: 1x30 }
      - { series: 'holdfast_fleet_failure_tolerance{job="a", instance="h1"}', values: 0x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 30m, exp_samples: [] }

  - name: a host reaches another cluster
    interval: 1m
    input_series:
      - { series: 'holdfast_fleet_foreign_hosts{job="a", instance="h1"}', values: 0x9 1x20 }
      - { series: 'holdfast_fleet_foreign_hosts{job="a", instance="h2"}', values: 0x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastForeignHost", instance="h1"}', value: 1 }

  - name: a fleet restart stops
    interval: 1m
    input_series:
      - { series: 'etcd_server_is_leader{job="a", instance="h1"}', values: 1x30 }
      - { series: 'etcd_server_is_leader{job="a", instance="h2"}', values: 0x30 }
      - { series: 'holdfast_fleet_restart_stopped{job="a", instance="h1"}', values: 0x9 1x20 }
      - { series: 'holdfast_fleet_restart_stopped{job="a", instance="h2"}', values: 0x9 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastRestartStopped", instance="h1"}', value: 1 }

  - name: a peer is disconnected
    interval: 1m
    input_series:
      - { series: 'etcd_network_active_peers{job="a", instance="h1"}', values: 1x9 0x20 }
      - { series: 'etcd_network_active_peers{job="a", instance="h2"}', values: 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 18m, exp_samples: [] }
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - { labels: '{alertname="HoldfastPeerDisconnected", instance="h1"}', value: 1 }

  - name: elections repeat
    interval: 1m
    input_series:
      - { series: 'etcd_server_leader_changes_seen_total{job="a", instance="h1"}', values: 1+1x30 }
      - { series: 'etcd_server_leader_changes_seen_total{job="a", instance="h2"}', values: 1x9 2x20 }
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HoldfastLeaderChanges", instance="h1"}', value: 1 }

  - name: heartbeats are late
    interval: 1m
    input_series:
      - { series: 'etcd_server_heartbeat_send_failures_total{job="a", instance="h1"}', values: 0+1x30 }
      - { series: 'etcd_server_heartbeat_send_failures_total{job="a", instance="h2"}', values: 0x9 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="HoldfastLateHeartbeats", instance="h1"}', value: 1 }

  - name: snapshots repeat
    interval: 1m
    input_series:
      - { series: 'etcd_network_snapshot_send_success{job="a", instance="h1"}', values: 0x9 1x9 2x9 3x9 }
      - { series: 'etcd_network_snapshot_send_success{job="a", instance="h2"}', values: 0x9 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 25m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="HoldfastRepeatedSnapshots", instance="h1"}', value: 1 }

  - name: writes fail
    interval: 1m
    input_series:
      - { series: 'etcd_server_proposals_failed_total{job="a", instance="h1"}', values: 0+1x30 }
      - { series: 'etcd_server_proposals_failed_total{job="a", instance="h2"}', values: 0x9 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - expr: *firing
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="HoldfastFailedProposals", instance="h1"}', value: 1 }

  - name: writes queue
    interval: 1m
    input_series:
      - { series: 'etcd_server_proposals_pending{job="a", instance="h1"}', values: 2000x30 }
      - { series: 'etcd_server_proposals_pending{job="a", instance="h2"}', values: 50x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastPendingProposals", instance="h1"}', value: 1 }

  - name: a disk is slow
    interval: 1m
    input_series:
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h1", le="0.064"}', values: 0x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h2", le="0.064"}', values: 0+60x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h1", le="0.512"}', values: 0+60x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h2", le="0.512"}', values: 0+60x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h1", le="+Inf"}', values: 0+60x30 }
      - { series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="a", instance="h2", le="+Inf"}', values: 0+60x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="HoldfastSlowDisk", instance="h1"}', value: 1 }

  - name: a link is slow
    interval: 1m
    input_series:
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h1", le="0.064"}', values: 0x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h2", le="0.064"}', values: 0+60x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h1", le="0.512"}', values: 0+60x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h2", le="0.512"}', values: 0+60x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h1", le="+Inf"}', values: 0+60x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h2", le="+Inf"}', values: 0+60x30 }
      # The link of h3 is as slow as that of h1, and its election timeout suits it.
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h3", le="0.512"}', values: 0+60x30 }
      - { series: 'etcd_network_peer_round_trip_time_seconds_bucket{job="a", instance="h3", le="+Inf"}', values: 0+60x30 }
      - { series: 'holdfast_election_timeout_seconds{job="a", instance="h3"}', values: 5x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - { labels: '{alertname="HoldfastSlowNetwork", instance="h1"}', value: 1 }

  - name: an alarm is raised
    interval: 1m
    input_series:
      - { series: 'etcd_debugging_server_alarms{job="a", instance="h1", alarm_type="NOSPACE"}', values: _x10 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 13m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastAlarm", instance="h1"}', value: 1 }

  - name: the quota is near
    interval: 1m
    input_series:
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="a", instance="h1"}', values: 81x30 }
      - { series: 'etcd_mvcc_db_total_size_in_use_in_bytes{job="a", instance="h2"}', values: 79x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="a", instance="h1"}', values: 100x30 }
      - { series: 'etcd_server_quota_backend_bytes{job="a", instance="h2"}', values: 100x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastQuotaNear", instance="h1"}', value: 1 }

  - name: a repair does not finish
    interval: 1m
    input_series:
      - { series: 'holdfast_quarantined{job="a", instance="h1"}', values: 1x30 }
      - { series: 'holdfast_quarantined{job="a", instance="h2"}', values: 1x5 0x24 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastQuarantined", instance="h1"}', value: 1 }

  - name: digests differ
    interval: 1m
    input_series:
      - { series: 'holdfast_digest_mismatch_total{job="a", instance="h1"}', values: 0x9 1x90 }
      - { series: 'holdfast_digest_mismatch_total{job="a", instance="h2"}', values: 0x100 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastDivergence", instance="h1"}', value: 1 }
      - { expr: *firing, eval_time: 80m, exp_samples: [] }

  - name: corruption is found, twice
    interval: 1m
    input_series:
      - { series: 'holdfast_repair_events_total{job="a", instance="h1", kind="damage"}', values: _x10 1x89 2x20 }
      - { series: 'holdfast_repair_events_total{job="a", instance="h2", kind="space recovered"}', values: _x10 1x110 }
    promql_expr_test:
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastCorruption", instance="h1"}', value: 1 }
      - { expr: *firing, eval_time: 80m, exp_samples: [] }
      - expr: *firing
        eval_time: 101m
        exp_samples:
          - { labels: '{alertname="HoldfastCorruption", instance="h1"}', value: 1 }

  - name: a prefix fills up, and its quota refuses writes
    interval: 1m
    input_series:
      - { series: 'holdfast_quota_prefix_usage_max_ratio{job="a", instance="h1", mode="enforced"}', values: 0.89x9 0.95x19 0.5x30 }
      - { series: 'holdfast_quota_exceeded_total{job="a", instance="h1", action="refused", limit="keys"}', values: 0x19 3x40 }
      - { series: 'holdfast_quota_exceeded_total{job="a", instance="h1", action="warned", limit="rate"}', values: 0+5x60 }
    promql_expr_test:
      - { expr: *firing, eval_time: 12m, exp_samples: [] }
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - { labels: '{alertname="HoldfastPrefixQuotaNear"}', value: 1 }
      - expr: *firing
        eval_time: 22m
        exp_samples:
          - { labels: '{alertname="HoldfastPrefixQuotaNear"}', value: 1 }
          - { labels: '{alertname="HoldfastQuotaRefusals"}', value: 1 }
      - { expr: *firing, eval_time: 40m, exp_samples: [] }

  - name: descriptors run out
    interval: 1m
    input_series:
      - { series: 'os_fd_used{job="a", instance="h1"}', values: 81x30 }
      - { series: 'os_fd_used{job="a", instance="h2"}', values: 79x30 }
      - { series: 'os_fd_limit{job="a", instance="h1"}', values: 100x30 }
      - { series: 'os_fd_limit{job="a", instance="h2"}', values: 100x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 4m, exp_samples: [] }
      - expr: *firing
        eval_time: 6m
        exp_samples:
          - { labels: '{alertname="HoldfastFileDescriptors", instance="h1"}', value: 1 }

  - name: connections are refused
    interval: 1m
    input_series:
      - { series: 'holdfast_connections_refused_total{job="a", instance="h1"}', values: 0+1x30 }
      - { series: 'holdfast_connections_refused_total{job="a", instance="h2"}', values: 5x30 }
    promql_expr_test:
      - expr: *firing
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="HoldfastFileDescriptors", instance="h1"}', value: 1 }

  - name: a watcher stays behind
    interval: 1m
    input_series:
      - { series: 'etcd_debugging_mvcc_slow_watcher_total{job="a", instance="h1"}', values: 1x40 }
      - { series: 'etcd_debugging_mvcc_slow_watcher_total{job="a", instance="h2"}', values: 1x9 0x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 29m, exp_samples: [] }
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="HoldfastSlowWatchers", instance="h1"}', value: 1 }

  - name: a clock is behind
    interval: 1m
    input_series:
      - { series: 'holdfast_peer_clock_difference_seconds{job="a", instance="h1"}', values: -2x30 }
      - { series: 'holdfast_peer_clock_difference_seconds{job="a", instance="h2"}', values: 0.5x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastClockSkew", instance="h1"}', value: 1 }

  - name: a certificate expires in six days
    interval: 1m
    input_series:
      - { series: 'holdfast_tls_certificate_expiry_seconds{job="a", instance="h1"}', values: 518400x5 }
      - { series: 'holdfast_tls_certificate_expiry_seconds{job="a", instance="h2"}', values: 691200x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 1m
        exp_samples:
          - { labels: '{alertname="HoldfastCertificateExpiry", instance="h1"}', value: 1 }

  - name: the certificate of a client that has just disconnected expires in six days
    interval: 1m
    input_series:
      - { series: 'holdfast_tls_client_certificate_expiry_seconds{job="a", instance="h1"}', values: 518400 stale }
      - { series: 'holdfast_tls_client_certificate_expiry_seconds{job="a", instance="h2"}', values: 691200x5 }
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="HoldfastClientCertificateExpiry", instance="h1"}', value: 1 }

  - name: no member makes backups
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_last_snapshot_timestamp_seconds{job="a", instance="h1"}', values: 0x70 }
      - { series: 'holdfast_backup_last_snapshot_timestamp_seconds{job="a", instance="h2"}', values: 0x70 }
      - { series: 'holdfast_backup_period_seconds{job="a", instance="h1"}', values: 900x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 55m, exp_samples: [] }
      - expr: *firing
        eval_time: 65m
        exp_samples:
          - { labels: '{alertname="HoldfastBackupOld"}', value: 1 }

  - name: one member makes backups
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_last_snapshot_timestamp_seconds{job="a", instance="h1"}', values: 0x70 }
      - { series: 'holdfast_backup_last_snapshot_timestamp_seconds{job="a", instance="h2"}', values: 0+60x70 }
      - { series: 'holdfast_backup_period_seconds{job="a", instance="h1"}', values: 900x70 }
    promql_expr_test:
      - { expr: *firing, eval_time: 65m, exp_samples: [] }

  - name: a large store has a longer backup period
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_last_snapshot_timestamp_seconds{job="a", instance="h1"}', values: 0x200 }
      - { series: 'holdfast_backup_period_seconds{job="a", instance="h1"}', values: 3600x200 }
    promql_expr_test:
      - { expr: *firing, eval_time: 190m, exp_samples: [] }
      - expr: *firing
        eval_time: 200m
        exp_samples:
          - { labels: '{alertname="HoldfastBackupOld"}', value: 1 }

  - name: the backup location fails, for long or briefly
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_failing{job="a", instance="h1"}', values: 0 1x9 0x5 }
      - { series: 'holdfast_backup_failing{job="a", instance="h2"}', values: 0 1x2 0 1x2 0x8 }
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [] }
      - expr: *firing
        eval_time: 7m
        exp_samples:
          - { labels: '{alertname="HoldfastBackupFailing", instance="h1"}', value: 1 }
      - { expr: *firing, eval_time: 12m, exp_samples: [] }

  - name: a fork is reported at once
    interval: 1m
    input_series:
      - { series: 'holdfast_health_findings{job="a", instance="h1", code="history-fork"}', values: 0 0 1 0 }
    promql_expr_test:
      - expr: *firing
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="HoldfastFork"}', value: 1 }
      - { expr: *firing, eval_time: 3m, exp_samples: [] }

  - name: a finding lasts, and a rolling change goes on
    interval: 1m
    input_series:
      - { series: 'holdfast_health_findings{job="a", instance="h1", code="standby-missing"}', values: 0 1x20 0x9 }
      - { series: 'holdfast_health_findings{job="a", instance="h1", code="settings-changing"}', values: 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 10m, exp_samples: [] }
      - expr: *firing
        eval_time: 18m
        exp_samples:
          - { labels: '{alertname="HoldfastFinding"}', value: 1 }
      - { expr: *firing, eval_time: 25m, exp_samples: [] }

  - name: the audit log cannot be written, or loses lines once
    interval: 1m
    input_series:
      - { series: 'holdfast_audit_failing{job="a", instance="h1"}', values: 0 1x5 0x20 }
      - { series: 'holdfast_audit_failing{job="a", instance="h2"}', values: 0 1 0x24 }
      - { series: 'holdfast_audit_lost_lines_total{job="a", instance="h3"}', values: 0 7x25 }
    promql_expr_test:
      - expr: *firing
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="HoldfastAuditLogFailing", instance="h1"}', value: 1 }
          - { labels: '{alertname="HoldfastAuditLogFailing", instance="h3"}', value: 1 }
      - { expr: *firing, eval_time: 20m, exp_samples: [] }

  - name: the WAL archive stalls during writes
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_log_timestamp_seconds{job="a", instance="h1"}', values: 0x30 }
      - { series: 'holdfast_backup_log_timestamp_seconds{job="a", instance="h2"}', values: 0+60x30 }
      - { series: 'etcd_mvcc_put_total{job="a", instance="h1"}', values: 0+9x30 }
      - { series: 'etcd_mvcc_put_total{job="a", instance="h2"}', values: 0+9x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 14m, exp_samples: [] }
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - { labels: '{alertname="HoldfastWalArchiveStalled", instance="h1"}', value: 1 }

  - name: the WAL archive is idle without writes
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_log_timestamp_seconds{job="a", instance="h1"}', values: 0x30 }
      - { series: 'etcd_mvcc_put_total{job="a", instance="h1"}', values: 9x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 30m, exp_samples: [] }

  - name: the WAL archive has gaps
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_log_gaps_total{job="a", instance="h1"}', values: 0x9 1x9 2x9 3x9 }
      - { series: 'holdfast_backup_log_gaps_total{job="a", instance="h2"}', values: 0x9 1x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 25m, exp_samples: [] }
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - { labels: '{alertname="HoldfastWalArchiveGaps", instance="h1"}', value: 1 }

  - name: a backup differs from the store
    interval: 1m
    input_series:
      - { series: 'holdfast_backup_snapshot_mismatches_total{job="a", instance="h1"}', values: 0x9 1x20 }
      - { series: 'holdfast_backup_snapshot_mismatches_total{job="a", instance="h2"}', values: 0x30 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastBackupMismatch", instance="h1"}', value: 1 }

  - name: the disk has no space for a copy of the store
    interval: 1m
    input_series:
      - { series: 'holdfast_disk_free_bytes{job="a", instance="h1"}', values: 119x40 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="a", instance="h1"}', values: 100x40 }
      - { series: 'holdfast_disk_reserve_bytes{job="a", instance="h1"}', values: 10x40 }
      - { series: 'holdfast_disk_free_bytes{job="a", instance="h2"}', values: 121x40 }
      - { series: 'etcd_mvcc_db_total_size_in_bytes{job="a", instance="h2"}', values: 100x40 }
      - { series: 'holdfast_disk_reserve_bytes{job="a", instance="h2"}', values: 10x40 }
    promql_expr_test:
      - { expr: *firing, eval_time: 29m, exp_samples: [] }
      - expr: *firing
        eval_time: 31m
        exp_samples:
          - { labels: '{alertname="HoldfastDiskNearlyFull", instance="h1"}', value: 1 }

  - name: the quota is larger than the disk
    interval: 1m
    input_series:
      - { series: 'holdfast_disk_size_bytes{job="a", instance="h1"}', values: 99x20 }
      - { series: 'etcd_server_quota_backend_bytes{job="a", instance="h1"}', values: 100x20 }
      - { series: 'holdfast_disk_size_bytes{job="a", instance="h2"}', values: 101x20 }
      - { series: 'etcd_server_quota_backend_bytes{job="a", instance="h2"}', values: 100x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastQuotaExceedsDisk", instance="h1"}', value: 1 }

  - name: memory is near the limit, or was short
    interval: 1m
    input_series:
      - { series: 'holdfast_memory_used_bytes{job="a", instance="h1"}', values: 71x20 }
      - { series: 'holdfast_memory_limit_bytes{job="a", instance="h1"}', values: 100x20 }
      - { series: 'holdfast_memory_used_bytes{job="a", instance="h2"}', values: 69x20 }
      - { series: 'holdfast_memory_limit_bytes{job="a", instance="h2"}', values: 100x20 }
      - { series: 'holdfast_memory_refused_total{job="a", instance="h2"}', values: 5x20 }
      - { series: 'holdfast_memory_refused_total{job="a", instance="h3"}', values: 0 5x20 }
      - { series: 'holdfast_memory_closed_connections_total{job="a", instance="h4"}', values: 0 1x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - { labels: '{alertname="HoldfastMemoryNear", instance="h1"}', value: 1 }
          - { labels: '{alertname="HoldfastMemoryNear", instance="h3"}', value: 1 }
          - { labels: '{alertname="HoldfastMemoryNear", instance="h4"}', value: 1 }

  - name: the key index nears its share of the memory limit
    interval: 1m
    input_series:
      - { series: 'holdfast_memory_state_bytes{job="a", instance="h1"}', values: 81x20 }
      - { series: 'holdfast_memory_state_limit_bytes{job="a", instance="h1"}', values: 100x20 }
      - { series: 'holdfast_memory_state_bytes{job="a", instance="h2"}', values: 79x20 }
      - { series: 'holdfast_memory_state_limit_bytes{job="a", instance="h2"}', values: 100x20 }
      - { series: 'holdfast_memory_state_bytes{job="a", instance="h3"}', values: 500x20 }
    promql_expr_test:
      - { expr: *firing, eval_time: 9m, exp_samples: [] }
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="HoldfastKeyIndexNear", instance="h1"}', value: 1 }

  - name: a replica is cut off
    interval: 1m
    input_series:
      - { series: 'holdfast_replica_lag_seconds{job="a", instance="h1"}', values: 0.4x4 60+60x10 }
      - { series: 'etcd_server_has_leader{job="a", instance="h1"}', values: 1x4 0x10 }
      - { series: 'holdfast_replica_lag_seconds{job="a", instance="h2"}', values: 0.4x15 }
      - { series: 'etcd_server_has_leader{job="a", instance="h2"}', values: 1x15 }
    promql_expr_test:
      - { expr: *firing, eval_time: 5m, exp_samples: [] }
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - { labels: '{alertname="HoldfastReplicaLag", instance="h1"}', value: 1 }
