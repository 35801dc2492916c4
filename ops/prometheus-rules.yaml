# Alerts for Sundial. "page": clients notice it, or will soon. "look": somebody should look at it today.
groups:
  - name: sundial
    interval: 15s
    rules:
      - alert: SundialNoLeader
        expr: sundial_has_leader == 0
        for: 30s
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} knows no leader: no writes, and no reads but of its own state"
          action: "Start the servers that are down; kv_client status names them."
      # Any target that exported Sundial metrics within a day counts, whatever its job is called.
      - alert: SundialNobodyAnswers
        expr: max by (job) (up and on (job, instance) last_over_time(sundial_has_leader[1d])) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "No server of {{ $labels.job }} answers Prometheus"
          action: "Start the servers; if they run, look at the way from Prometheus to their --http ports."
      - alert: SundialServerNotScraped
        expr: up == 0 and on (job, instance) last_over_time(sundial_has_leader[1d])
        for: 1m
        labels: { severity: look }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          action: "kv_client status says whether it runs; if so, look at the way from Prometheus to its --http port."
      # What the leader says counts. Without one, and at gateways, what all say.
      - alert: SundialServerDown
        expr: >-
          max by (job, to) (sundial_peer_reachable and on (job, instance) sundial_is_leader == 1) == 0
          or max by (job, to) (sundial_peer_reachable) == 0
        for: 1m
        labels: { severity: look }
        annotations:
          summary: "Server {{ $labels.to }} does not answer the leader"
          action: "Start it again, or replace it if it is gone for good."
      - alert: SundialLeaderChanges
        expr: increase(sundial_leader_changes_total[15m]) >= 4
        labels: { severity: look }
        annotations:
          summary: "The leader has changed {{ $value }} times in 15 minutes"
          action: "Look for a slow disk, a busy machine or a bad network; then raise --election-timeout-ms."
      - alert: SundialWritesFail
        expr: rate(sundial_proposals_failed_total[5m]) > 0
        for: 5m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} cannot do {{ $value | humanize }} writes a second"
          action: "kv_client status says why."
      - alert: SundialFaults
        expr: increase(sundial_calls_total{status="FAILED"}[5m]) > 0
        labels: { severity: look }
        annotations:
          summary: "Calls of {{ $labels.procedure }} meet a fault in {{ $labels.instance }}"
          action: "Its log has the fault; report it."
      - alert: SundialAlarm
        expr: sundial_alarm{alarm=~"disk_full|memory_full|quota_full|sessions_full"} == 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} refuses writes: {{ $labels.alarm }}"
          action: "kv_client status says what to do."
      - alert: SundialStoresDiffer
        expr: sundial_alarm{alarm="store_differs"} == 1
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has other data than another server"
          action: 'Its log says how; see "STORE DIFFERS" in docs/troubleshooting.md.'
      - alert: SundialWorkStalled
        expr: sundial_alarm{alarm="stalled"} == 1
        labels: { severity: look }
        annotations:
          summary: "Background work on {{ $labels.instance }} makes no progress"
          action: 'Its log says which; see "makes no progress" in docs/troubleshooting.md.'
      - alert: SundialWriteUndecided
        expr: sundial_alarm{alarm="fault"} == 1
        labels: { severity: look }
        annotations:
          summary: "A fault kept {{ $labels.instance }} from deciding a write"
          action: "Its log has the fault; report it."
      - alert: SundialQuotaSoonUsed
        expr: sundial_live_bytes / sundial_quota_bytes > 0.8
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the quota is used"
          action: "Delete keys, or kv_client settings quota=…"
      - alert: SundialKeyMemorySoonUsed
        expr: sundial_key_memory_bytes / sundial_key_memory_limit_bytes > 0.8
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "Keys take {{ $value | humanizePercentage }} of their memory on {{ $labels.instance }}"
          action: "Start the servers with a larger --key-memory-mib, one after the other."
      - alert: SundialDiskSoonFull
        expr: predict_linear(sundial_disk_free_bytes[6h], 24 * 3600) < 0
        for: 30m
        labels: { severity: look }
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within a day"
          action: "Make room; kv_client settings shows how much history is kept."
      - alert: SundialSlowDisk
        expr: histogram_quantile(0.99, rate(sundial_log_sync_seconds_bucket[5m])) > 0.5
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "A sync of the log takes {{ $value | humanizeDuration }} on {{ $labels.instance }}"
          action: "Writes wait for it: give the log a faster disk, or one of its own."
      - alert: SundialBusy
        expr: rate(sundial_busy_seconds_total[5m]) > 0.9
        for: 10m
        labels: { severity: look }
        annotations:
          summary: "The thread of {{ $labels.instance }} is busy {{ $value | humanizePercentage }} of the time"
          action: "It can do little more: spread clients over the servers."
      - alert: SundialCertificateEnds
        expr: sundial_certificate_expiry_seconds - time() and on (job, instance) sundial_alarm{alarm="certificate_ends"} == 1
        labels: { severity: look }
        annotations:
          summary: "The certificate of {{ $labels.instance }} ends in {{ $value | humanizeDuration }}"
          action: "Replace the files; kv_client cert server makes them. No restart is needed."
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
