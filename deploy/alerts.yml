# Prometheus alerting rules (`rule_files:`), for members of Keelson and of etcd. They include every alert of etcd's mixin,
# with its name and severity. docs/monitoring.md describes the metrics.
#
# - Members are selected by job name. If yours contains neither "etcd" nor "keelson", change every `job=~` below.
# - Targets with equal `cluster`, `namespace`, `service` and `job` labels (any may be absent) count as one cluster; other
#   labels, such as `pod` or `node`, may differ between members. If another label separates your clusters, add it to
#   every `by (...)` and `on (...)` below.
# - One cause usually fires one critical alert. A rule for a consequence therefore ends in `unless`, with the alert or the
#   condition of its cause.
# - `runbook_url` is a path in Keelson's repository. Prefix it with the address of your copy.
groups:
  - name: etcd
    rules:
      # --- Cluster
      # A pod that is Pending is no scrape target, so `up` does not count it. The members that remain still know of it.
      # The counts include the learners and spares that are down. A voter that has a leader proves the quorum. A learner
      # proves nothing, because it never campaigns, and so never forgets its leader.
      - alert: etcdInsufficientMembers
        expr: |
          (
            sum by (cluster, namespace, service, job) (up{job=~".*(etcd|keelson).*"} unless on (cluster, namespace, service, job, instance) etcd_server_is_learner{job=~".*(etcd|keelson).*"} == 1)
              < (count by (cluster, namespace, service, job) (up{job=~".*(etcd|keelson).*"} unless on (cluster, namespace, service, job, instance) etcd_server_is_learner{job=~".*(etcd|keelson).*"} == 1) + 1) / 2
            or
            sum by (cluster, namespace, service, job) (up{job=~".*(etcd|keelson).*"})
              < (min by (cluster, namespace, service, job) (sum without (Remote) (etcd_network_known_peers{job=~".*(etcd|keelson).*"})) + 1) / 2
              and on (cluster, namespace, service, job) etcd_server_has_leader{job=~".*(etcd|keelson).*"} == 0
          ) unless on (cluster, namespace, service, job) (
            etcd_server_has_leader{job=~".*(etcd|keelson).*"} == 1 unless on (cluster, namespace, service, job, instance) etcd_server_is_learner{job=~".*(etcd|keelson).*"} == 1
          )
        # etcdNoLeader yields while this alert is pending, so this one must not wait longer.
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: quorum is lost, members up: {{ $value }}"
          description: "Start the missing members. If their data is permanently lost, `keelson recover` builds a new cluster from a surviving member; add `--archive URL` if there is a backup."

      - alert: etcdNoLeader
        expr: |
          etcd_server_has_leader{job=~".*(etcd|keelson).*"} == 0
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertname="etcdInsufficientMembers"}
            unless on (cluster, namespace, service, job) keelson_condition{job=~".*(etcd|keelson).*", code="BELOW_FLOOR"}
            unless on (cluster, namespace, service, job, instance) (keelson_autopilot_conflict{job=~".*(etcd|keelson).*"} == 1 or keelson_forked_peers{job=~".*(etcd|keelson).*"} > 0)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: "This member cannot serve writes. Its /readyz?verbose endpoint lists the members that it cannot reach."

      # A member lists itself as a known peer, but not as an active one. etcd 3.5 reports only failures to send.
      - alert: etcdMembersDown
        expr: |
          sum by (cluster, namespace, service, job) (up{job=~".*(etcd|keelson).*"} == bool 0) > 0
          or
          max by (cluster, namespace, service, job) (count without (Remote) (
            etcd_network_known_peers{job=~".*(etcd|keelson).*"} > 0 unless etcd_network_active_peers{job=~".*(etcd|keelson).*"} > 0
          )) - 1 > 0
          or
          count by (cluster, namespace, service, job) (
            sum by (cluster, namespace, service, job, To) (rate(etcd_network_peer_sent_failures_total{job=~".*(etcd|keelson).*"}[2m])) > 0.01
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: members down or unreachable: {{ $value }}"
          description: "The cluster stays available while it has a quorum. Start the members, or replace them: `keelson member remove`, then start a new member with --join."

      # For a cluster that you have removed, this resolves after an hour.
      - alert: KeelsonNoTargets
        expr: |
          group by (cluster, namespace, service, job) (last_over_time(up{job=~".*(etcd|keelson).*"}[1h]))
            unless on (cluster, namespace, service, job) up{job=~".*(etcd|keelson).*"}
          or
          absent(up{job=~".*(etcd|keelson).*"}) unless on () last_over_time(up{job=~".*(etcd|keelson).*"}[1h])
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: no member is a scrape target"
          description: "On Kubernetes, all pods are Pending or deleted. Otherwise check the service discovery of Prometheus."

      # Per cluster, because a replaced pod starts a new series. A rolling restart may change the leader once per member, so
      # the rule pauses while several members are newly started, unless one of them has restarted repeatedly.
      - alert: etcdHighNumberOfLeaderChanges
        expr: |
          (
            max by (cluster, namespace, service, job) (increase(etcd_server_leader_changes_seen_total{job=~".*(etcd|keelson).*"}[15m])) >= 4
            or
            increase(max by (cluster, namespace, service, job) (etcd_server_leader_changes_seen_total{job=~".*(etcd|keelson).*"})[15m:1m]) >= 4
          )
          unless (
            count by (cluster, namespace, service, job) (time() - process_start_time_seconds{job=~".*(etcd|keelson).*"} < 20 * 60) > 1
              unless on (cluster, namespace, service, job) changes(process_start_time_seconds{job=~".*(etcd|keelson).*"}[20m]) > 1
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value | humanize }} leader changes in 15 minutes"
          description: "Likely causes are crashes, slow disks, CPU starvation and packet loss. Check whether members restart, for example for lack of memory, and then WAL fsync latency and peer round-trip time."

      # Members are scraped at different times, so their latest samples differ on any busy cluster. A member is therefore
      # compared with the commit index of three minutes ago. That holds for scrape intervals of up to two minutes.
      - alert: etcdFollowerBehind
        expr: |
          min_over_time(max by (cluster, namespace, service, job) (etcd_server_proposals_committed_total{job=~".*(etcd|keelson).*"})[3m:30s])
            - on (cluster, namespace, service, job) group_right () etcd_server_proposals_applied_total{job=~".*(etcd|keelson).*"} > 1000
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has not applied {{ $value }} entries that were committed minutes ago"
          description: "Linearizable reads on this member are delayed. Check its CPU, its disk and its connection to the leader."

      - alert: etcdSnapshotApplying
        expr: etcd_server_snapshot_apply_in_progress_total{job=~".*(etcd|keelson).*"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is applying a snapshot from the leader"
          description: "The member is new, or needs entries that the leader no longer keeps. If this recurs, raise --snapshot-catchup-entries."

      - alert: etcdMemberCommunicationSlow
        expr: |
          histogram_quantile(0.99, rate(etcd_network_peer_round_trip_time_seconds_bucket{job=~".*(etcd|keelson).*"}[5m])) > 0.15
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: p99 round-trip time to {{ $labels.To }} is {{ $value | humanizeDuration }}"
          description: "Peer latency adds to write latency. Distant members need a longer --heartbeat-interval and --election-timeout."

      # --- Disk

      - alert: etcdSlowFsync
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|keelson).*"}[5m])) > 0.01
        for: 10m
        labels: { severity: info }
        annotations:
          summary: "{{ $labels.instance }}: p99 WAL fsync latency is {{ $value | humanizeDuration }}"
          description: "A suitable disk stays below 10 ms. On Keelson this time includes waiting for the CPU, so first rule out a CPU limit or a busy machine. Then put the WAL on a dedicated disk (--wal-dir)."

      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|keelson).*"}[5m])) > 0.5
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: p99 WAL fsync latency is {{ $value | humanizeDuration }}"
          description: "This latency can trigger elections. On Keelson this time includes waiting for the CPU, so first rule out a CPU limit or a busy machine. Then look for other writers on the disk, and for I/O errors in the system log."

      - alert: etcdHighFsyncDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job=~".*(etcd|keelson).*"}[5m])) > 1
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: p99 WAL fsync latency is {{ $value | humanizeDuration }}"
          description: "The member is too slow to take part in the cluster. On Keelson this time includes waiting for the CPU, so first rule out a CPU limit or a busy machine. Then replace the disk or the member."

      - alert: etcdHighCommitDurations
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_backend_commit_duration_seconds_bucket{job=~".*(etcd|keelson).*"}[5m])) > 0.25
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: p99 database commit latency is {{ $value | humanizeDuration }}"
          description: "Check the disk. Slow database commits compete with WAL writes on the same device."

      # --- Space. etcd's quota counts the file's size, and Keelson's the bytes in use.

      - alert: etcdDatabaseQuotaFilling
        expr: |
          (
            etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|keelson).*"} unless on (cluster, namespace, service, job, instance) keelson_build_info{job=~".*(etcd|keelson).*"}
            or etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|keelson).*"}
          ) / etcd_server_quota_backend_bytes{job=~".*(etcd|keelson).*"} > 0.8
            unless on (cluster, namespace, service, job) keelson_condition{job=~".*(etcd|keelson).*", code="ALARM_NOSPACE"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: "Writes are rejected at 100%. Compact the history (--auto-compaction-retention), delete keys, or raise --quota-backend-bytes. The server log's warning about the space quota names the largest prefixes."

      - alert: etcdDatabaseQuotaLowSpace
        expr: |
          (
            etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|keelson).*"} unless on (cluster, namespace, service, job, instance) keelson_build_info{job=~".*(etcd|keelson).*"}
            or etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|keelson).*"}
          ) / etcd_server_quota_backend_bytes{job=~".*(etcd|keelson).*"} > 0.95
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its quota"
          description: "Writes are rejected at 100%, and those of namespaces sooner. Delete keys and run `keelson compaction`, or raise --quota-backend-bytes. Then run `keelson alarm disarm` if the NOSPACE alarm was raised."

      # With --quota-auto-compaction, the history is meant to grow. etcdDatabaseQuotaFilling then reports too many live keys.
      - alert: etcdExcessiveDatabaseGrowth
        expr: |
          (
            predict_linear(etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|keelson).*"}[4h], 4 * 3600)
              unless on (cluster, namespace, service, job, instance) keelson_build_info{job=~".*(etcd|keelson).*"}
            or predict_linear(etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|keelson).*"}[4h], 4 * 3600)
          ) > (etcd_server_quota_backend_bytes{job=~".*(etcd|keelson).*"} > 0)
            unless keelson_quota_auto_compaction{job=~".*(etcd|keelson).*"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is predicted to exceed its quota within four hours"
          description: "The prediction extrapolates the last four hours. Compact the history (--auto-compaction-retention). If live keys grow, the console shows which prefixes use the quota."

      - alert: KeelsonDiskSpaceLow
        expr: |
          (
            keelson_disk_capacity_bytes{job=~".*(etcd|keelson).*"} < keelson_disk_needed_bytes{job=~".*(etcd|keelson).*"}
            or keelson_disk_capacity_bytes{job=~".*(etcd|keelson).*"} and on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code="DISK_LOW"}
          ) unless keelson_disk_full{job=~".*(etcd|keelson).*"} == 1
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has too little disk space to keep rewriting its database"
          description: "The file will grow until puts are rejected. Enlarge the volume, or delete keys and compact."

      - alert: KeelsonDiskFull
        expr: keelson_disk_full{job=~".*(etcd|keelson).*"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} has a nearly full disk, and rejects puts or soon will"
          description: "Enlarge the volume, or remove other files from it. Deleting keys and compacting helps only if `keelson status` advises it: deletes do not reach a member that has fallen behind."

      - alert: KeelsonPutsRefused
        expr: |
          keelson_puts_refused{job=~".*(etcd|keelson).*"} == 1
            unless keelson_disk_full{job=~".*(etcd|keelson).*"} == 1
            unless on (cluster, namespace, service, job, instance) (keelson_condition{job=~".*(etcd|keelson).*", code="NO_QUORUM_SPACE"} and on (cluster, namespace, service, job) keelson_disk_full{job=~".*(etcd|keelson).*"} == 1)
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertstate="firing", alertname="etcdInsufficientMembers"}
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} rejects puts, because it or a quorum lacks memory or disk space"
          description: "`keelson status` names the members and the remedy."

      - alert: KeelsonMemoryFilling
        expr: |
          (
            keelson_unevictable_bytes{job=~".*(etcd|keelson).*"} / keelson_unevictable_limit_bytes{job=~".*(etcd|keelson).*"} > 0.75
            or keelson_unevictable_bytes{job=~".*(etcd|keelson).*"} / keelson_unevictable_limit_bytes{job=~".*(etcd|keelson).*"}
              and on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code="MEMORY_LOW"}
          ) unless on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"MEMORY_FULL|MEMBER_FULL|FALLING_BEHIND"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} has used {{ $value | humanizePercentage }} of its memory for keys and history"
          description: "Puts are rejected at 100%. Compact the history (--auto-compaction-retention), delete keys, or raise the memory limit."

      # Only for members of etcd. Keelson rewrites its file by itself.
      - alert: etcdDatabaseHighFragmentationRatio
        expr: |
          etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|keelson).*"} / etcd_mvcc_db_total_size_in_bytes{job=~".*(etcd|keelson).*"} < 0.5
            and etcd_mvcc_db_total_size_in_use_in_bytes{job=~".*(etcd|keelson).*"} > 100 * 1024 * 1024
            unless on (cluster, namespace, service, job, instance) keelson_build_info{job=~".*(etcd|keelson).*"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses only {{ $value | humanizePercentage }} of its database file"
          description: "etcd's quota counts the free pages too. Run `keelson defrag` against this member."

      - alert: KeelsonNamespaceQuotaFilling
        expr: keelson_namespace_quota_ratio{job=~".*(etcd|keelson).*"} > 0.9
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: namespace {{ $labels.name }} {{ $labels.prefix }} has used {{ $value | humanizePercentage }} of its quota"
          description: "Its writes are rejected at 100%. `keelson namespace list` shows the usage. Delete keys, or raise the limit with `keelson namespace update`."

      - alert: KeelsonNamespaceHistoryFull
        expr: keelson_namespaces_history_full{job=~".*(etcd|keelson).*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} rejects the puts of {{ $value }} tenants for their --history-bytes"
          description: "`keelson status` names them. Run `keelson compaction`, set --auto-compaction-retention, or raise the limit."

      - alert: KeelsonNamespaceIgnored
        expr: keelson_namespaces_ignored{job=~".*(etcd|keelson).*"} > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} ignores {{ $value }} namespace definitions"
          description: "Their limits are not enforced. `keelson namespace list` gives the reason. Delete them and create them again."

      # --- Requests

      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*(etcd|keelson).*", grpc_code=~"Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m]))
            / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*(etcd|keelson).*"}[5m])) > 0.01
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of {{ $labels.grpc_method }} requests fail"
          description: "grpc_server_handled_total shows the status codes. ResourceExhausted and FailedPrecondition usually mean that a client or a tenant is at its own limit, which is not logged: see keelson_client_refusals_total and `keelson namespace list`. For other codes, see `keelson status` and the server log."

      # ResourceExhausted and FailedPrecondition count only for etcd, which alone has etcd_server_go_version. Keelson also
      # refuses a tenant at its own limit with these codes, and reports its own lack of space as a condition.
      - alert: etcdHighNumberOfFailedGRPCRequests
        expr: |
          sum without (grpc_type, grpc_code) (
            rate(grpc_server_handled_total{job=~".*(etcd|keelson).*", grpc_code=~"Unknown|Internal|Unavailable|DataLoss|DeadlineExceeded"}[5m])
            or rate(grpc_server_handled_total{job=~".*(etcd|keelson).*", grpc_code=~"FailedPrecondition|ResourceExhausted"}[5m])
              and on (cluster, namespace, service, job, instance) etcd_server_go_version{job=~".*(etcd|keelson).*"}
          ) / sum without (grpc_type, grpc_code) (rate(grpc_server_handled_total{job=~".*(etcd|keelson).*"}[5m])) > 0.05
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertstate="firing", severity="critical", alertname!~"etcd.*GRPC.*|KeelsonBackup.*", code!="LOGINS_DISABLED"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanizePercentage }} of {{ $labels.grpc_method }} requests fail"
          description: "grpc_server_handled_total shows the status codes. `keelson status` and the server log give the causes."

      # Requires --metrics=extensive.
      - alert: etcdGRPCRequestsSlow
        expr: |
          histogram_quantile(0.99, sum without (grpc_type) (rate(grpc_server_handling_seconds_bucket{job=~".*(etcd|keelson).*", grpc_type="unary", grpc_method!="Defragment"}[5m]))) > 0.15
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertstate="firing", severity="critical", alertname!~"etcd.*GRPC.*|KeelsonBackup.*", code!="LOGINS_DISABLED"}
        for: 10m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: p99 latency of {{ $labels.grpc_method }} is {{ $value | humanizeDuration }}"
          description: "The server log lists slow requests. If all methods are slow, check the disk and the CPU first."

      - alert: etcdHighNumberOfFailedProposals
        expr: rate(etcd_server_proposals_failed_total{job=~".*(etcd|keelson).*"}[15m]) > 5
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $value | humanize }} proposals fail per second"
          description: "They were not committed in time, usually because of elections or slow members."

  - name: keelson
    rules:
      - alert: KeelsonDiskStalled
        expr: keelson_disk_stalled_seconds{job=~".*(etcd|keelson).*"} > 1
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: a disk write has been stalled for {{ $value | humanizeDuration }}"
          description: "A leader transfers leadership automatically. Check the disk or, for a network volume, the network."

      - alert: KeelsonAutopilotWaiting
        expr: |
          keelson_autopilot_waiting{job=~".*(etcd|keelson).*"} == 1
            unless keelson_autopilot_spare{job=~".*(etcd|keelson).*"} == 1
            unless keelson_autopilot_conflict{job=~".*(etcd|keelson).*"} == 1
            unless on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"NO_LEADER|FALLING_BEHIND|QUARANTINED|WAL_MISSING"}
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} waits, and may not be serving"
          description: "`keelson status` against this member, and its server log, give the reasons."

      - alert: KeelsonHistoryConflict
        expr: keelson_autopilot_conflict{job=~".*(etcd|keelson).*"} == 1 or keelson_forked_peers{job=~".*(etcd|keelson).*"} > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} sees data that cannot serve together: a held, forked or copied disk"
          description: "A disk was reverted or cloned, or has returned after a restore. Delete nothing: `keelson status` names the member, and the commands that keep either side."

      - alert: KeelsonQuarantine
        expr: keelson_quarantine{job=~".*(etcd|keelson).*"} > 0
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is quarantined: its data is damaged or differs from the other members'"
          description: "The member serves no clients. It rebuilds its data once all other members are up. If keelson_quarantine is 2, it waits for you: /readyz?verbose says why."

      # Damage that lasts is critical, by KeelsonProblem or KeelsonQuarantine.
      - alert: KeelsonDatabaseDamaged
        expr: |
          (increase(keelson_damaged_files_total{job=~".*(etcd|keelson).*"}[1h]) > 0 or keelson_data_damaged{job=~".*(etcd|keelson).*"} > keelson_quarantine{job=~".*(etcd|keelson).*"})
            unless on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code="DAMAGED"}
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} found damage in its database file"
          description: "The server log names it. The member repairs the file by itself, but the disk may be failing."

      # Requires --backup-to. A backup stands still without a leader, and needs a moment to catch up afterwards.
      - alert: KeelsonBackupLate
        expr: |
          keelson_backup_lag_seconds{job=~".*(etcd|keelson).*"} > 300
            unless on (cluster, namespace, service, job)
              min_over_time(max by (cluster, namespace, service, job) (etcd_server_has_leader{job=~".*(etcd|keelson).*"})[3m:30s]) == 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }}: the backup is {{ $value | humanizeDuration }} behind"
          description: "The server log shows the object store's error. Meanwhile the member retains the missing WAL on disk, up to --backup-hold-bytes."

      # Requires --backup-to. Only the member that stores the backup reports a time. Raise the limit if --backup-interval
      # is longer than a few minutes.
      - alert: KeelsonBackupNotRestorable
        expr: |
          time() - max by (cluster, namespace, service, job) (keelson_backup_restorable_timestamp_seconds{job=~".*(etcd|keelson).*"}) > 600
            unless on (cluster, namespace, service, job) max by (cluster, namespace, service, job) (etcd_server_has_leader{job=~".*(etcd|keelson).*"}) == 0
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertname="KeelsonBackupLate"}
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: the backup cannot restore any moment of the last 10 minutes"
          description: "The object store is unreachable, a new base is failing or still uploading, no archiver is running, or another cluster owns the backup. See `keelson status`, the leader's server log and `keelson backup list`."

      # A certificate that has expired is reported by KeelsonProblem or KeelsonWarning.
      - alert: KeelsonCertificateExpires
        expr: |
          keelson_tls_certificate_remaining_days{job=~".*(etcd|keelson).*"} < 30
            unless (keelson_tls_certificate_remaining_days{job=~".*(etcd|keelson).*"} < 0 and on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"CERTIFICATE_EXPIRED|CA_EXPIRED"})
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: {{ $labels.file }} expires in {{ $value | humanize }} days"
          description: "Replace the file. The member reloads it without a restart."

      - alert: KeelsonWatchersBehind
        expr: keelson_watch_lag_revisions{job=~".*(etcd|keelson).*"} > 100000
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }}: a watcher is {{ $value }} revisions behind"
          description: "Its client reads too slowly. Once the revisions it needs are compacted, the watch is canceled and the client has to list again."

      - alert: KeelsonClientMemory
        expr: keelson_buffered_bytes{job=~".*(etcd|keelson).*"} / keelson_buffered_limit_bytes{job=~".*(etcd|keelson).*"} > 0.8
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit for client buffers"
          description: "Requests are rejected at the limit. keelson_client_buffered_bytes shows which clients request much and read slowly."

      # --- Conditions. These two rules cover every code, including future ones, except those that a rule above reports.
      # They fire once for each cluster and code, because most causes affect all members.

      # A member that sees a conflict, or whose disk is stalled, may report several problems for that one cause. A
      # learner, or a member that installs a snapshot, is expected to lag.
      - alert: KeelsonProblem
        expr: |
          count by (cluster, namespace, service, job, code) (
            keelson_condition{job=~".*(etcd|keelson).*", severity="problem", code!~"NO_LEADER|DISK_FULL|MEMORY_FULL|NO_QUORUM_SPACE|BACKLOG_FULL|FALLING_BEHIND|DISK_STALLED|QUARANTINED|FORKED|BACKUP_LATE"}
              unless on (cluster, namespace, service, job, instance) keelson_autopilot_conflict{job=~".*(etcd|keelson).*"} == 1
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="DAMAGED"} and on (cluster, namespace, service, job, instance) keelson_quarantine{job=~".*(etcd|keelson).*"} > 0)
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="ALARM_NOSPACE"} and on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertname="etcdDatabaseQuotaLowSpace"})
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="MEMBER_FULL"} and on (cluster, namespace, service, job, instance) keelson_disk_full{job=~".*(etcd|keelson).*"} == 1)
              unless (keelson_condition{job=~".*(etcd|keelson).*", code=~"DISK_.*"} and on (cluster, namespace, service, job, instance) keelson_disk_stalled_seconds{job=~".*(etcd|keelson).*"} > 1)
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="DISK_LAGGING"} and on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"DISK_TOO_SLOW|INSTALLING_SNAPSHOT|LEARNER"})
          )
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} member(s) report {{ $labels.code }}"
          description: "`keelson status` names the members and the remedy. So does /readyz?format=json at each member."
          runbook_url: "docs/reference/conditions.md#{{ $labels.code | toLower }}"

      # KeelsonAutopilotWaiting reports a member whose autopilot waits. A member that does not serve has a critical alert.
      - alert: KeelsonWarning
        expr: |
          count by (cluster, namespace, service, job, code) (
            keelson_condition{job=~".*(etcd|keelson).*", severity="warning", code!~"DISK_LOW|MEMORY_LOW|QUOTA_LOW|CERTIFICATE_EXPIRING|INSTALLING_SNAPSHOT"}
              unless on (cluster, namespace, service, job, instance) keelson_autopilot_waiting{job=~".*(etcd|keelson).*"} == 1
              unless on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"NO_LEADER|FALLING_BEHIND|QUARANTINED"}
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="APPLY_BACKLOG"} and on (cluster, namespace, service, job, instance) ALERTS{job=~".*(etcd|keelson).*", alertname="etcdFollowerBehind"})
              unless (keelson_condition{job=~".*(etcd|keelson).*", code="CLIENT_MEMORY_LOW"} and on (cluster, namespace, service, job, instance) ALERTS{job=~".*(etcd|keelson).*", alertname="KeelsonClientMemory"})
          )
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.job }}: {{ $value }} member(s) report {{ $labels.code }}"
          description: "`keelson status` names the members and the remedy. So does /readyz?format=json at each member."
          runbook_url: "docs/reference/conditions.md#{{ $labels.code | toLower }}"

      # Members that wait to start are up, and report no missing leader. Members that keep crashing alternate between the
      # states of several rules, none of which then lasts long enough.
      - alert: KeelsonNotServing
        expr: |
          group by (cluster, namespace, service, job) (up{job=~".*(etcd|keelson).*"})
            unless on (cluster, namespace, service, job) (
              up{job=~".*(etcd|keelson).*"} == 1
                unless on (cluster, namespace, service, job, instance) etcd_server_is_learner{job=~".*(etcd|keelson).*"} == 1
                unless on (cluster, namespace, service, job, instance) keelson_condition{job=~".*(etcd|keelson).*", code=~"OPENING|STARTING"}
                unless on (cluster, namespace, service, job, instance) etcd_server_has_leader{job=~".*(etcd|keelson).*"} == 0
            )
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertstate="firing", alertname=~"etcdInsufficientMembers|etcdNoLeader|KeelsonHistoryConflict"}
            unless on (cluster, namespace, service, job) ALERTS{job=~".*(etcd|keelson).*", alertstate="firing", code=~"WAL_MISSING|BELOW_FLOOR"}
        for: 3m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.job }}: no member serves clients"
          description: "Every member is down, starting, or waiting for something. `keelson status`, /readyz?verbose and the server log say what for, and what to do."
