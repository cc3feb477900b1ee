# Prometheus alert rules. Scrape /metrics of every host, with one job per cluster.
groups:
  - name: holdfast
    rules:
      - alert: HoldfastNoLeader
        expr: etcd_server_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: It is cut off, or the cluster has no quorum. Run holdfast ctl fleet status.
      - alert: HoldfastVoterDown
        expr: >-
          holdfast_fleet_healthy_voters < holdfast_fleet_voters
          and on (job, instance) etcd_server_is_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A voter of {{ $labels.job }} is down and was not replaced"
          description: Run holdfast ctl fleet plan to see which rule blocks the replacement.
      - alert: HoldfastNoFailureTolerance
        expr: >-
          holdfast_fleet_failure_tolerance == 0 and holdfast_fleet_size >= 3
          and on (job, instance) etcd_server_is_leader == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "One more failure stops {{ $labels.job }}"
          description: Bring a host back, or start a new one.
      - alert: HoldfastForeignHost
        expr: holdfast_fleet_foreign_hosts > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches hosts of another cluster"
          description: Clients may be using both. holdfast ctl fleet status names the hosts.
      - alert: HoldfastRestartStopped
        expr: >-
          holdfast_fleet_restart_stopped == 1
          and on (job, instance) etcd_server_is_leader == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A fleet restart of {{ $labels.job }} stopped early"
          description: Fix the host that did not come back, and run holdfast ctl fleet restart again.
      - alert: HoldfastLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} saw many elections"
          description: Check the network, the disks and the CPU.
      - alert: HoldfastSlowDisk
        expr: >-
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "WAL syncs on {{ $labels.instance }} are slow"
          description: Every write waits for them.
      - alert: HoldfastSlowNetwork
        expr: >-
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A peer link of {{ $labels.instance }} is slow"
          description: Every write waits for it.
      - alert: HoldfastAlarm
        expr: etcd_debugging_server_alarms == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has an active alarm"
          description: Run holdfast health.
      - alert: HoldfastQuotaNear
        expr: etcd_mvcc_db_total_size_in_use_in_bytes / etcd_server_quota_backend_bytes > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its quota"
          description: Compact, or raise --quota-backend-bytes.
      - alert: HoldfastQuarantined
        expr: holdfast_quarantined == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not finished repairing itself"
          description: Run holdfast health.
      - alert: HoldfastDivergence
        expr: increase(holdfast_digest_mismatch_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found members whose data differs"
          description: Run holdfast ctl care log, and check the hardware.
      - alert: HoldfastCertificateExpiry
        expr: holdfast_tls_certificate_expiry_seconds - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within a week"
          description: Replace the files; no restart is needed.
      - alert: HoldfastBackupOld
        expr: time() - max by (job) (holdfast_backup_last_image_timestamp_seconds) > 3 * 900
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has made no backup for three default periods"
          description: Check --backup-location and the logs.
