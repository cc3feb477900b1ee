# Prometheus alert rules. Scrape /metrics of every host, with one job per cluster.
# Unit tests: promtool test rules alerts.test.yaml
groups:
  - name: holdfast
    rules:
      # `up` of the jobs that scrape Holdfast: those named after it, and those that have served its
      # metrics. The rule reads its own history, so a job still counts when all its targets are down.
      - record: holdfast:up
        expr: >-
          up{job=~".*holdfast.*"}
          or up and on (job) (holdfast_quarantined or last_over_time(holdfast:up[1d]))
      - alert: HoldfastMemberDown
        expr: holdfast:up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is down"
          description: Prometheus cannot scrape this host. Run holdfast health, and read the end of the host's log.
      - alert: HoldfastClusterDown
        expr: count by (job) (holdfast:up) unless on (job) etcd_server_has_leader == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has no quorum"
          description: The members are down or have no leader. Start them, or see docs/operating/recovery.md.
      - alert: HoldfastTargetsMissing
        expr: count by (job) (last_over_time(holdfast:up[1d])) unless on (job) up
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "All targets of {{ $labels.job }} have disappeared"
          description: Check the pods and service discovery. If you removed the cluster, silence this for a day.
      - alert: HoldfastNoLeader
        expr: etcd_server_has_leader == 0 unless on (job, instance) holdfast_replica_lag_seconds
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: The member is cut off from its peers, or the cluster has no quorum. Run holdfast health.
      - alert: HoldfastReplicaLag
        expr: holdfast_replica_lag_seconds > 10
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "The replica {{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          description: A recovery from this replica would lose the newer writes. Check its link to the leader, its disk and its CPU.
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
          description: The cluster loses its quorum if another voter fails. Bring a host back, or start a new one.
      - alert: HoldfastForeignHost
        expr: holdfast_fleet_foreign_hosts > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} reaches hosts of another cluster"
          description: Clients may be using both clusters. Run holdfast ctl fleet status to list the hosts.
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
      - alert: HoldfastPeerDisconnected
        expr: etcd_network_active_peers == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot reach member {{ $labels.Remote }}"
          description: If that member is running, check the peer port, the firewall and the peer certificates.
      - alert: HoldfastLeaderChanges
        expr: increase(etcd_server_leader_changes_seen_total[15m]) >= 4
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} saw many elections"
          description: Writes pause during each election. Check the network, the disks and the CPU.
      - alert: HoldfastLateHeartbeats
        expr: rate(etcd_server_heartbeat_send_failures_total[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sends heartbeats late"
          description: The host is short of CPU, which can cause elections. Give the member more CPU time.
      - alert: HoldfastRepeatedSnapshots
        expr: increase(etcd_network_snapshot_send_success[1h]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps sending snapshots to member {{ $labels.To }}"
          description: That member cannot keep up. Check its disk and network.
      - alert: HoldfastFailedProposals
        expr: rate(etcd_server_proposals_failed_total[5m]) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "Writes through {{ $labels.instance }} keep failing"
          description: Run holdfast health to find the cause.
      - alert: HoldfastPendingProposals
        expr: etcd_server_proposals_pending > 1000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Writes are queuing on {{ $labels.instance }}"
          description: Clients write faster than the disks can sync. Find them with holdfast ctl top --by client.
      - alert: HoldfastSlowDisk
        expr: >-
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "WAL syncs on {{ $labels.instance }} are slow"
          description: Every write waits for a WAL sync. Stop other heavy users of the disk, or move the WAL to a faster disk.
      - alert: HoldfastSlowNetwork
        expr: >-
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m])) > 0.15
          unless
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket[5m]))
          <= on (job, instance) group_left () (0.15 * holdfast_election_timeout_seconds)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A peer link of {{ $labels.instance }} is slow"
          description: Writes may wait for this link. If the members are far apart, set the timeouts that "holdfast health" advises.
      - alert: HoldfastAlarm
        expr: etcd_debugging_server_alarms == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has an active alarm"
          description: Writes may be rejected. Run holdfast health, which shows the alarm and how to clear it.
      - alert: HoldfastQuotaNear
        expr: >-
          (holdfast_server_quota_backend_used_bytes or etcd_mvcc_db_total_size_in_use_in_bytes)
          / etcd_server_quota_backend_bytes > 0.8
          unless on (job, instance) holdfast_replica_lag_seconds
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} uses over 80% of its quota"
          description: Writes are rejected at 100%. Set --auto-compaction-mode=space, delete keys, or raise --quota-backend-bytes.
      - alert: HoldfastDiskNearlyFull
        expr: holdfast_disk_free_bytes < etcd_mvcc_db_total_size_in_bytes + 2 * holdfast_disk_reserve_bytes
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has too little free disk for a defragmentation or a snapshot from the leader"
          description: Free space or enlarge the disk.
      - alert: HoldfastQuotaExceedsDisk
        expr: etcd_server_quota_backend_bytes > holdfast_disk_size_bytes
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The quota of {{ $labels.instance }} is larger than its disk"
          description: Enlarge the disk, or lower --quota-backend-bytes to 40% of it.
      - alert: HoldfastMemoryNear
        expr: >-
          holdfast_memory_used_bytes / holdfast_memory_limit_bytes > 0.7
          or increase(holdfast_memory_refused_total[15m]) > 0
          or increase(holdfast_memory_closed_connections_total[15m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is near its memory limit"
          description: Find heavy clients with holdfast ctl top --by client, or raise the memory limit.
      - alert: HoldfastKeyIndexNear
        expr: holdfast_memory_state_bytes / holdfast_memory_state_limit_bytes > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Keys, revisions and leases use over 80% of their memory on {{ $labels.instance }}"
          description: Delete keys and compact, or raise the memory limit. Writes are rejected at 100%.
      - alert: HoldfastQuarantined
        expr: holdfast_quarantined == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has not finished repairing itself"
          description: The member is quarantined and does not serve its own data. Run holdfast health to see why.
      - alert: HoldfastDivergence
        expr: increase(holdfast_digest_mismatch_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found members whose data differs"
          description: Run holdfast ctl repair log, and check the hardware.
      # The series appears with the first event, which increase() alone would miss.
      - alert: HoldfastCorruption
        expr: >-
          increase(holdfast_repair_events_total{kind="damage"}[1h]) > 0
          or holdfast_repair_events_total{kind="damage"}
          unless last_over_time(holdfast_repair_events_total{kind="damage"}[1h] offset 1h)
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} found corrupt data"
          description: Run holdfast ctl repair log, and check the hardware.
      - alert: HoldfastPrefixQuotaNear
        expr: max by (job) (holdfast_quota_prefix_usage_max_ratio) >= 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A prefix in {{ $labels.job }} uses 90% or more of its quota"
          description: Run holdfast ctl quota list. Delete keys, or raise the limit.
      - alert: HoldfastQuotaRefusals
        expr: max by (job, limit) (increase(holdfast_quota_exceeded_total{action="refused"}[10m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "A quota on {{ $labels.limit }} refuses requests in {{ $labels.job }}"
          description: Run holdfast ctl quota list. The members' logs show the prefix or user.
      - alert: HoldfastFileDescriptors
        expr: >-
          os_fd_used / os_fd_limit > 0.8
          or increase(holdfast_connections_refused_total[10m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is short of file descriptors"
          description: Raise LimitNOFILE, or find the client that leaks connections.
      - alert: HoldfastSlowWatchers
        expr: etcd_debugging_mvcc_slow_watcher_total > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "Watchers on {{ $labels.instance }} are not catching up"
          description: A client reads its watch too slowly, and receives events late. Check the clients of this member.
      - alert: HoldfastClockSkew
        expr: abs(holdfast_peer_clock_difference_seconds) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The clock of {{ $labels.instance }} differs from a peer's by over 1 s"
          description: Check time synchronization.
      - alert: HoldfastCertificateExpiry
        expr: holdfast_tls_certificate_expiry_seconds - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: "A certificate of {{ $labels.instance }} expires within a week"
          description: Replace the files; no restart is needed.
      - alert: HoldfastClientCertificateExpiry
        expr: min_over_time(holdfast_tls_client_certificate_expiry_seconds[15m]) - time() < 7 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The certificate of a client of {{ $labels.instance }} expires within a week"
          description: Run holdfast health, which identifies the client. Renew the certificate and restart the client.
      - alert: HoldfastBackupOld
        expr: >-
          time() - max by (job) (holdfast_backup_last_snapshot_timestamp_seconds)
          > 3 * max by (job) (holdfast_backup_period_seconds)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has made no backup for three backup periods"
          description: Check --backup-location and the logs.
      - alert: HoldfastBackupFailing
        expr: holdfast_backup_failing == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot back up, or shares its backup location with a clone"
          description: Run holdfast health, which shows the error.
      - alert: HoldfastFork
        expr: max by (job) (holdfast_health_findings{code=~"history-fork|incarnation-conflict|diverged|diverged-no-quorum|rolled-back-forked|fenced"}) > 0
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has split into two timelines"
          description: Each side may have writes that the other lacks. Run holdfast health to compare them, then holdfast disaster on the side to keep.
      - alert: HoldfastFinding
        expr: max by (job, code) (holdfast_health_findings{code!="settings-changing"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has the finding {{ $labels.code }}"
          description: Run holdfast health, which shows the host and the remedy.
      - alert: HoldfastAuditLogFailing
        expr: holdfast_audit_failing == 1 or increase(holdfast_audit_lost_lines_total[15m]) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot write or rotate its audit log, or has lost audit records"
          description: Run holdfast health, which shows the error and what to do.
      - alert: HoldfastWalArchiveStalled
        expr: >-
          time() - holdfast_backup_log_timestamp_seconds > 300
          and increase(etcd_mvcc_put_total[5m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has stopped archiving its WAL"
          description: Check --backup-location and the logs.
      - alert: HoldfastWalArchiveGaps
        expr: increase(holdfast_backup_log_gaps_total[1h]) >= 3
        labels:
          severity: warning
        annotations:
          summary: "The WAL archive of {{ $labels.instance }} has repeated gaps"
          description: The backup location is too slow, and revisions in a gap cannot be restored. Check its storage and network.
      - alert: HoldfastBackupMismatch
        expr: increase(holdfast_backup_snapshot_mismatches_total[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: "A backup of {{ $labels.instance }} differed from its store"
          description: The hardware may be faulty. Check the host's memory and disks.
