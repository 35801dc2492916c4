# Alerts for Sundial. Severity "page" means that clients are or will soon be affected.
# Severity "look" means that an operator should investigate today.
# The name of the job that scrapes the servers must start with "sundial".
# Clusters that share a job must differ in the label "cluster".
groups:
  - name: sundial
    interval: 15s
    rules:
      # A server that is not a member pages only if no other server of its cluster has a leader.
      - alert: SundialNoLeader
        expr: >-
          sundial_has_leader == 0
          unless (sundial_is_member == 0 and on (job, cluster) sundial_has_leader == 1)
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has no leader and can serve only serializable reads"
          action: "Start the servers that are down; kv_client status lists them."
      - alert: SundialServerWaits
        expr: sundial_is_member == 0 and on (job, cluster) sundial_has_leader == 1
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} is running, but is not a member of the cluster"
          action: "Its log shows what it is waiting for. The other servers still serve clients."
      - alert: SundialNoTargets
        expr: absent(up{job=~"sundial.*"})
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "Prometheus has no Sundial server to scrape, so no other alert can fire"
          action: 'Check the scrape configuration and its service discovery. The job name must start with "sundial".'
      - alert: SundialNobodyAnswers
        expr: max by (job, cluster) (up{job=~"sundial.*"}) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "No server of {{ $labels.job }}{{ with $labels.cluster }} ({{ . }}){{ end }} can be scraped"
          action: "Start the servers. If they are running, check the network path from Prometheus to their --http ports."
      - alert: SundialServerNotScraped
        expr: up{job=~"sundial.*"} == 0
        for: 1m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          action: "Run kv_client status. If the server is running, check the network path from Prometheus to its --http port."
      # Uses the leader's view. If there is no leader, and for gateways, uses the view of all servers.
      - alert: SundialServerDown
        expr: >-
          max by (job, cluster, to) (sundial_peer_reachable and on (job, cluster, instance) sundial_is_leader == 1) == 0
          or max by (job, cluster, to) (sundial_peer_reachable) == 0
        for: 1m
        labels: { severity: look }
        annotations:
          summary: "Server {{ $labels.to }} is unreachable from the leader"
          action: "Restart the server, or replace it if it is permanently lost."
      - alert: SundialTwoVoters
        expr: max by (job, cluster) (sundial_voters and sundial_has_leader == 1) == 2
        for: 1h
        labels: { severity: look }
        annotations:
          summary: "The cluster has only two voters, and stops if either fails"
          action: "Add a third server with kv_client member add."
      - alert: SundialLeaderChanges
        expr: increase(sundial_leader_changes_total[15m]) >= 4
        labels: { severity: look }
        annotations:
          summary: "The leader has changed {{ $value }} times in 15 minutes"
          action: "Look for a slow disk, a busy machine, or a network that loses packets or has a wrong MTU; then raise --election-timeout-ms."
      # One failure keeps the rate above 0 for the whole window, so the window is less than half of the wait.
      # Clients retry on another server what a server that is not a member rejects.
      - alert: SundialWritesFail
        expr: rate(sundial_proposals_failed_total[2m]) > 0 unless sundial_is_member == 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} is failing {{ $value | humanize }} writes per second"
          action: "Run kv_client status to find the cause."
      - alert: SundialFaults
        expr: increase(sundial_calls_total{status="FAILED"}[5m]) > 0
        labels: { severity: look }
        annotations:
          summary: "Calls of {{ $labels.procedure }} fail with an internal error on {{ $labels.instance }}"
          action: "Find the error in the server log and report it as a bug."
      - alert: SundialAlarm
        expr: sundial_alarm{alarm=~"disk_full|disk_reserve|out_of_files|memory_full|quota_full|sessions_full|tls_off"} == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses writes: {{ $labels.alarm }}"
          action: "Run kv_client status for instructions. If the store is full, kv_client du shows what uses the space."
      - alert: SundialStoresDiffer
        expr: sundial_alarm{alarm="store_differs"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has data that differs from another server"
          action: 'The server log describes the difference; see "STORE DIFFERS" in docs/operations/troubleshooting.md.'
      - alert: SundialWorkStalled
        expr: sundial_alarm{alarm="stalled"} == 1
        labels: { severity: look }
        annotations:
          summary: "Background work on {{ $labels.instance }} makes no progress"
          action: 'The server log names the task; see "makes no progress" in docs/operations/troubleshooting.md.'
      - alert: SundialVoterLags
        expr: sundial_alarm{alarm="voter_lags"} == 1
        for: 5m
        labels: { severity: look }
        annotations:
          summary: "A voter does not keep up with the leader {{ $labels.instance }}"
          action: "Run kv_client status to find the voter. Do not stop any other server."
      - alert: SundialWriteUndecided
        expr: sundial_alarm{alarm="fault"} == 1
        labels: { severity: look }
        annotations:
          summary: "An internal error made a write fail on {{ $labels.instance }}"
          action: "Find the error in the server log and report it as a bug."
      - alert: SundialQuotaSoonUsed
        expr: sundial_live_bytes / sundial_quota_bytes > 0.8
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the quota is used on {{ $labels.instance }}"
          action: "Delete keys (kv_client du shows what uses the space), or raise the quota with kv_client settings quota=…"
      - alert: SundialHistoryShort
        expr: max by (job, cluster) (sundial_alarm{alarm="history_short"}) == 1
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "The size limit keeps the history shorter than history-age"
          action: "Raise the limit with kv_client settings history-size=…, or lower history-age."
      - alert: SundialKeyMemorySoonUsed
        expr: sundial_key_memory_bytes / sundial_key_memory_limit_bytes > 0.8
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "Keys use {{ $value | humanizePercentage }} of their memory limit on {{ $labels.instance }}"
          action: "Delete keys (kv_client du counts them by prefix), or restart the servers one at a time with a larger --key-memory-mib."
      # The quota and the memory for keys have their own alerts above.
      - alert: SundialResourceSoonUsed
        expr: sundial_resource_usage_ratio{resource!~"data|key_memory"} > 0.8
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its limit on {{ $labels.resource }}"
          action: "Run kv_client status for instructions."
      - alert: SundialWritesWait
        expr: rate(sundial_write_wait_seconds_total[5m]) > 0.1
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "Writes at {{ $labels.instance }} wait for {{ $labels.cause }} {{ $value | humanizePercentage }} of the time"
          action: "Run kv_client status for instructions."
      - alert: SundialDiskSoonFull
        expr: predict_linear(sundial_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: look }
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within a day"
          action: "Free some disk space; kv_client du shows what uses the space in the store, including the history."
      - alert: SundialHealthWarning
        expr: sundial_alarm{alarm=~"disk_low|disk_slow|backlog|behind|unreachable|at_limit"} == 1
        for: 2m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} needs attention: {{ $labels.alarm }}"
          action: "Run kv_client status for instructions."
      - alert: SundialSlowDisk
        expr: histogram_quantile(0.99, rate(sundial_log_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "A sync of the log takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Every write waits for a sync. Move the log to a faster or dedicated disk."
      - alert: SundialBusy
        expr: rate(sundial_busy_seconds_total[5m]) > 0.9
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "The main thread of {{ $labels.instance }} is busy {{ $value | humanizePercentage }} of the time"
          action: "The server is near its maximum throughput. Spread clients across the servers."
      - alert: SundialCertificateEnds
        expr: >-
          sundial_certificate_expiry_seconds - time() and on (job, cluster, instance) sundial_alarm{alarm="certificate_ends"} == 1
          unless on (job, cluster, instance) sundial_alarm{alarm="authority_ends"} == 1
        labels: { severity: look }
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          action: "Create a new certificate with kv_client cert server and replace the files. No restart is needed."
      - alert: SundialAuthorityEnds
        expr: sundial_alarm{alarm="authority_ends"} == 1
        labels: { severity: look }
        annotations:
          summary: "The CA of {{ $labels.instance }} has expired or will expire soon"
          action: 'Renewing a certificate does not help. Follow "Replace the CA" in docs/operations/security.md.'
      # The wait lets a renewal replace the files one at a time.
      - alert: SundialCertificateFiles
        expr: sundial_alarm{alarm="certificate_files"} == 1
        for: 2m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} has unusable certificate files, and could not start again"
          action: "Fix the problem that the server log names. Do not restart or upgrade the server until then."
      - alert: SundialClientCertificateEnds
        expr: min by (job, cluster, user) (sundial_client_certificate_expiry_seconds)
        labels: { severity: look }
        annotations:
          summary: "The certificate of the user {{ $labels.user }}, or its CA, is valid only until {{ $value | humanizeTimestamp }}"
          action: "If the CA expires then, first replace the CA as described in docs/operations/security.md. Renew the certificate with kv_client cert client, and replace the files that its programs use. Then run kv_client status with the new certificate, so that all servers see it."
      - alert: SundialAuditLinesDropped
        expr: increase(sundial_audit_lines_dropped_total[1h]) > 0
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} has dropped lines of its audit log"
          action: "Free space on the audit log's disk, or restart the program that reads its pipe."
      # The first metric comes from sundial-backup.service, and the second from kube-state-metrics.
      # A backup job is identified by its directory, or by its CronJob, whose name must start with "sundial-backup".
      - alert: SundialBackupOld
        expr: >-
          time() - (sundial_backup_timestamp_seconds
          or kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*"}) > 26 * 3600
        labels: { severity: look }
        annotations:
          summary: "The last verified backup{{ with or $labels.directory $labels.cronjob }} of {{ . }}{{ end }} is {{ $value | humanizeDuration }} old"
          action: "Read journalctl -u 'sundial-backup*', or the log of the CronJob."
      # A time in the future would keep SundialBackupOld silent while later backups fail.
      - alert: SundialBackupInFuture
        expr: >-
          (sundial_backup_timestamp_seconds
          or kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*"}) - time() > 3600
        labels: { severity: look }
        annotations:
          summary: "The last backup{{ with or $labels.directory $labels.cronjob }} of {{ . }}{{ end }} is dated {{ $value | humanizeDuration }} in the future, so its age is unknown"
          action: "Correct the clock of the machine that makes the backups, and then make a backup."
      # The terms find, in this order:
      # - a value of the label "cluster" whose servers have no backup metric, and no CronJob in their namespace;
      # - a directory of such a cluster whose metric has disappeared in the last week;
      # - the same for a directory on a machine without the label "cluster";
      # - the same for a CronJob;
      # - a CronJob that has not succeeded in its first 26 hours;
      # - no backup metric at all, unless all targets are gateways.
      # Gateways make no backups. Only they count requests to etcd, and the week covers a gateway that is down.
      - alert: SundialBackupMissing
        expr: >-
          (count by (cluster) (up{job=~"sundial.*",cluster!=""}
          unless on (job, cluster, instance) last_over_time(sundial_etcd_requests_total{method="Status"}[7d])
          unless on (namespace) kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*",cluster="",namespace!=""})
          unless on (cluster) (sundial_backup_timestamp_seconds
          or kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*"}))
          or (count by (cluster, directory) (last_over_time(sundial_backup_timestamp_seconds{cluster!="",directory!=""}[7d]))
          unless on (cluster, directory) sundial_backup_timestamp_seconds)
          or (count by (instance, directory) (last_over_time(sundial_backup_timestamp_seconds{cluster="",directory!=""}[7d]))
          unless on (instance, directory) sundial_backup_timestamp_seconds)
          or (count by (cluster, namespace, cronjob)
          (last_over_time(kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*"}[7d]))
          unless on (cluster, namespace, cronjob) kube_cronjob_status_last_successful_time)
          or (count by (cluster, namespace, cronjob) (time() - kube_cronjob_created{cronjob=~"sundial-backup.*"} > 26 * 3600)
          unless on (cluster, namespace, cronjob) kube_cronjob_status_last_successful_time)
          or on () (absent(sundial_backup_timestamp_seconds
          or kube_cronjob_status_last_successful_time{cronjob=~"sundial-backup.*"})
          unless on () (count(up{job=~"sundial.*"}) == count(up{job=~"sundial.*"}
          and on (job, cluster, instance) last_over_time(sundial_etcd_requests_total{method="Status"}[7d]))))
        for: 2h
        labels: { severity: look }
        annotations:
          summary: "No verified backup{{ with or $labels.directory $labels.cronjob }} of {{ . }}{{ end }} is known{{ with or $labels.namespace $labels.cluster $labels.instance }} for {{ . }}{{ end }}"
          action: 'Set up "Nightly backups" as described in docs/operations/backup.md, and check that Prometheus scrapes their metric.'
  # This group is evaluated every second, so that the alert fires at the first scrape that shows the alarm.
  - name: sundial-disk
    interval: 1s
    rules:
      - alert: SundialDiskHung
        expr: sundial_alarm{alarm="disk_hung"} == 1
        labels: { severity: page }
        annotations:
          summary: "The disk of {{ $labels.instance }} does not respond, so the server cannot store writes"
          action: "Check the disk or replace the server. Do not stop any other server."
