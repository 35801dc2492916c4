# promtool test rules: what must raise an alert, and what must not.
rule_files: [../../../ops/prometheus-rules.yaml]
evaluation_interval: 15s
tests:
  - name: a server that two others miss is told of once, and one that a single server misses is not
    interval: 30s
    input_series:
      - { series: 'sundial_peer_reachable{job="s",instance="a",to="3"}', values: "1 0x10" }
      - { series: 'sundial_peer_reachable{job="s",instance="b",to="3"}', values: "1 0x10" }
      - { series: 'sundial_peer_reachable{job="s",instance="a",to="2"}', values: "1 0x10" }
      - { series: 'sundial_peer_reachable{job="s",instance="c",to="2"}', values: "1x11" }
    alert_rule_test:
      - alertname: SundialServerDown
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: look, job: s, to: "3" }
            exp_annotations:
              summary: Server 3 is unreachable from the leader
              action: Restart the server, or replace it if it is permanently lost.
  - name: an election is no reason to wake somebody, a cluster without a leader is
    interval: 10s
    input_series:
      - { series: 'sundial_has_leader{instance="a"}', values: "1 0 1x10" }
      - { series: 'sundial_has_leader{instance="b"}', values: "1 0x11" }
    alert_rule_test:
      - alertname: SundialNoLeader
        eval_time: 90s
        exp_alerts:
          - exp_labels: { severity: page, instance: b }
            exp_annotations:
              summary: "b has no leader and can serve only serializable reads"
              action: Start the servers that are down; kv_client status lists them.
  - name: writes that keep failing page, and two isolated failures do not
    interval: 15s
    input_series:
      - { series: 'sundial_proposals_failed_total{instance="bad"}', values: "0+1x80" }
      - { series: 'sundial_proposals_failed_total{instance="good"}', values: "0x39 1x3 2x40" }
    promql_expr_test:
      - expr: count by (instance) (max_over_time(ALERTS{alertname="SundialWritesFail",alertstate="firing"}[20m]))
        eval_time: 20m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a healthy cluster does not hide another cluster of the same job
    interval: 1m
    input_series:
      - { series: 'up{job="sundial",cluster="good"}', values: "1x4" }
      - { series: 'up{job="sundial",cluster="lost"}', values: "0x4" }
      - { series: 'sundial_peer_reachable{job="sundial",cluster="good",to="3"}', values: "1x4" }
      - { series: 'sundial_peer_reachable{job="sundial",cluster="degraded",to="3"}', values: "0x4" }
    promql_expr_test:
      - expr: count by (alertname, cluster) (ALERTS{alertname=~"Sundial(NobodyAnswers|ServerDown)",alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{alertname="SundialNobodyAnswers",cluster="lost"}', value: 1 }
          - { labels: '{alertname="SundialServerDown",cluster="degraded"}', value: 1 }
  - name: an unfinished replacement is reported, even if the new server is waiting to be added
    interval: 1m
    input_series:
      - { series: 'sundial_voters{job="unfinished",instance="a"}', values: "2x62" }
      - { series: 'sundial_has_leader{job="unfinished",instance="a"}', values: "1x62" }
      - { series: 'sundial_voters{job="unfinished",instance="new"}', values: "3x62" }
      - { series: 'sundial_has_leader{job="unfinished",instance="new"}', values: "0x62" }
      - { series: 'sundial_voters{job="finished",instance="b"}', values: "2x30 3x31" }
      - { series: 'sundial_has_leader{job="finished",instance="b"}', values: "1x62" }
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="SundialTwoVoters",alertstate="firing"})
        eval_time: 61m
        exp_samples: [{ labels: '{job="unfinished"}', value: 1 }]
  - name: a quota without a limit is never used up
    interval: 1m
    input_series:
      - { series: 'sundial_live_bytes{instance="a"}', values: "900x20" }
      - {
          series: 'sundial_quota_bytes{instance="a"}',
          values: "Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf Inf",
        }
    alert_rule_test:
      - { alertname: SundialQuotaSoonUsed, eval_time: 15m, exp_alerts: [] }
  - name: an outage is reported without any earlier scrape, and one server that answers is enough
    interval: 30s
    input_series:
      - { series: 'up{job="sundial",instance="a"}', values: "0x11" }
      - { series: 'up{job="sundial",instance="b"}', values: "0x11" }
      - { series: 'up{job="sundial-test",instance="c"}', values: "1 0x10" }
      - { series: 'up{job="sundial-test",instance="d"}', values: "1x11" }
      - { series: 'up{job="other",instance="e"}', values: "0x11" }
    alert_rule_test:
      - alertname: SundialNobodyAnswers
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: page, job: sundial }
            exp_annotations:
              summary: No server of sundial can be scraped
              action: "Start the servers. If they are running, check the network path from Prometheus to their --http ports."
      - { alertname: SundialNoTargets, eval_time: 3m, exp_alerts: [] }
    promql_expr_test:
      - expr: count(ALERTS{alertname="SundialServerNotScraped",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: "{}", value: 3 }]
  - name: missing targets and a missing backup are reported
    interval: 1m
    input_series:
      - { series: 'up{job="other",instance="e"}', values: "1x130" }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 121m
        exp_samples:
          - { labels: '{alertname="SundialNoTargets"}', value: 1 }
          - { labels: '{alertname="SundialBackupMissing"}', value: 1 }
  - name: a backup that is older than 26 hours, from systemd or Kubernetes
    interval: 1m
    input_series:
      - { series: 'sundial_backup_timestamp_seconds{instance="bad"}', values: "-100000x3" }
      - { series: 'sundial_backup_timestamp_seconds{instance="good"}', values: "-90000x3" }
      - {
          series: 'kube_cronjob_status_last_successful_time{instance="pod",cronjob="sundial-backup"}',
          values: "-100000x3",
        }
      - {
          series: 'kube_cronjob_status_last_successful_time{instance="other",cronjob="other"}',
          values: "-100000x3",
        }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialBackupOld",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }, { labels: '{instance="pod"}', value: 1 }]
      - { expr: 'ALERTS{alertname=~"SundialBackupMissing"}', eval_time: 2m, exp_samples: [] }
  - name: the backups of one cluster do not hide that those of another are missing
    interval: 1m
    input_series:
      - { series: 'up{job="sundial-a",cluster="never"}', values: "1x130" }
      - { series: 'up{job="sundial-b",cluster="moved"}', values: "1x130" }
      - { series: 'sundial_backup_timestamp_seconds{instance="old",cluster="moved"}', values: "0 stale" }
      - { series: 'sundial_backup_timestamp_seconds{instance="new",cluster="moved"}', values: "0x130" }
      - { series: 'sundial_backup_timestamp_seconds{instance="gone",directory="/b"}', values: "0 stale" }
      - { series: 'sundial_backup_timestamp_seconds{instance="good",directory="/b"}', values: "0x130" }
      - series: 'kube_cronjob_status_last_successful_time{instance="a",namespace="gone",cronjob="sundial-backup"}'
        values: "0 stale"
      - series: 'kube_cronjob_status_last_successful_time{instance="a",namespace="good",cronjob="sundial-backup"}'
        values: "0 stale"
      - series: 'kube_cronjob_status_last_successful_time{instance="b",namespace="good",cronjob="sundial-backup"}'
        values: "0x130"
    promql_expr_test:
      - expr: count by (cluster, instance, namespace) (ALERTS{alertname="SundialBackupMissing",alertstate="firing"})
        eval_time: 125m
        exp_samples:
          - { labels: '{cluster="never"}', value: 1 }
          - { labels: '{instance="gone"}', value: 1 }
          - { labels: '{namespace="gone"}', value: 1 }
  - name: a backup that is dated in the future, but not by a few minutes
    interval: 1m
    input_series:
      - { series: 'sundial_backup_timestamp_seconds{instance="bad"}', values: "8640000x3" }
      - { series: 'sundial_backup_timestamp_seconds{instance="good"}', values: "600x3" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialBackupInFuture",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: unusable certificate files, but not a renewal in progress
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{instance="bad",alarm="certificate_files"}', values: "1x4" }
      - { series: 'sundial_alarm{instance="good",alarm="certificate_files"}', values: "0 0 0 1 0" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialCertificateFiles",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a user whose certificate expires soon is named once
    interval: 1m
    input_series:
      - {
          series: 'sundial_client_certificate_expiry_seconds{job="s",instance="a",user="ann"}',
          values: "86400x3",
        }
      - {
          series: 'sundial_client_certificate_expiry_seconds{job="s",instance="b",user="ann"}',
          values: "86400x3",
        }
    alert_rule_test:
      - alertname: SundialClientCertificateEnds
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: look, job: s, user: ann }
            exp_annotations:
              summary: The certificate of the user ann, or its CA, is valid only until 1970-01-02 00:00:00 +0000 UTC
              action: If the CA expires then, first replace the CA as described in docs/operations/security.md. Renew the certificate with kv_client cert client, and replace the files that its programs use. Then run kv_client status with the new certificate, so that all servers see it.
  - name: a voter that lags for minutes raises an alert, and a short lag does not
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{instance="a",alarm="voter_lags"}', values: "1x6" }
      - { series: 'sundial_alarm{instance="b",alarm="voter_lags"}', values: "0x4 1 1" }
    alert_rule_test:
      - alertname: SundialVoterLags
        eval_time: 6m
        exp_alerts:
          - exp_labels: { severity: look, instance: a, alarm: voter_lags }
            exp_annotations:
              summary: A voter does not keep up with the leader a
              action: Run kv_client status to find the voter. Do not stop any other server.
  - name: what a server finds in checking itself is told at once, each alarm by its own alert
    interval: 30s
    input_series:
      - { series: 'sundial_alarm{instance="a",alarm="stalled"}', values: "0 1x3" }
      - { series: 'sundial_alarm{instance="b",alarm="store_differs"}', values: "0 1x3" }
      - { series: 'sundial_alarm{instance="c",alarm="fault"}', values: "0 1x3" }
      - { series: 'sundial_alarm{instance="d",alarm="stalled"}', values: "0x4" }
    alert_rule_test:
      - alertname: SundialWorkStalled
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: look, instance: a, alarm: stalled }
            exp_annotations:
              summary: Background work on a makes no progress
              action: The server log names the task; see "makes no progress" in docs/operations/troubleshooting.md.
      - alertname: SundialStoresDiffer
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: page, instance: b, alarm: store_differs }
            exp_annotations:
              summary: b has data that differs from another server
              action: The server log describes the difference; see "STORE DIFFERS" in docs/operations/troubleshooting.md.
      - alertname: SundialWriteUndecided
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: look, instance: c, alarm: fault }
            exp_annotations:
              summary: An internal error made a write fail on c
              action: Find the error in the server log and report it as a bug.
  - name: a server that the leader misses is down, whatever a follower says
    interval: 1m
    input_series:
      - { series: 'sundial_is_leader{job="s",instance="a"}', values: "1x5" }
      - { series: 'sundial_is_leader{job="s",instance="b"}', values: "0x5" }
      - { series: 'sundial_peer_reachable{job="s",instance="a",to="3"}', values: "1 0x4" }
      - { series: 'sundial_peer_reachable{job="s",instance="b",to="3"}', values: "1x5" }
      - { series: 'sundial_peer_reachable{job="s",instance="a",to="2"}', values: "1x5" }
      - { series: 'sundial_peer_reachable{job="s",instance="c",to="2"}', values: "0x5" }
    promql_expr_test:
      - expr: count by (to) (ALERTS{alertname="SundialServerDown",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{to="3"}', value: 1 }]
  - name: one server that is not scraped, but no target of another kind
    interval: 1m
    input_series:
      - { series: 'up{job="sundial",instance="bad"}', values: "1 0x4" }
      - { series: 'up{job="node",instance="good"}', values: "1 0x4" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialServerNotScraped",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: four changes of the leader, but not one
    interval: 1m
    input_series:
      - { series: 'sundial_leader_changes_total{instance="bad"}', values: "0+1x10" }
      - { series: 'sundial_leader_changes_total{instance="good"}', values: "0 1x10" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialLeaderChanges",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: writes that keep failing, but not one
    interval: 1m
    input_series:
      - { series: 'sundial_proposals_failed_total{instance="bad"}', values: "0+5x10" }
      - { series: 'sundial_proposals_failed_total{instance="good"}', values: "0 1x10" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialWritesFail",alertstate="firing"})
        eval_time: 10m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: the first fault
    interval: 1m
    input_series:
      - { series: 'sundial_calls_total{instance="bad",status="FAILED"}', values: "0 0 1x5" }
      - { series: 'sundial_calls_total{instance="good",status="FAILED"}', values: "0x7" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialFaults",alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: an alarm that stops writes, but no other
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{instance="bad",alarm="disk_full"}', values: "0 1x4" }
      - { series: 'sundial_alarm{instance="good",alarm="far_behind"}', values: "1x5" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialAlarm",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a lack of descriptors and a full disk each page under their own name
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{instance="files",alarm="disk_full"}', values: "0x5" }
      - { series: 'sundial_alarm{instance="files",alarm="out_of_files"}', values: "0 1x4" }
      - { series: 'sundial_alarm{instance="space",alarm="disk_full"}', values: "0 1x4" }
      - { series: 'sundial_alarm{instance="space",alarm="out_of_files"}', values: "0x5" }
    promql_expr_test:
      - expr: count by (instance, alarm) (ALERTS{alertname="SundialAlarm",alertstate="firing"})
        eval_time: 3m
        exp_samples:
          - { labels: '{instance="files",alarm="out_of_files"}', value: 1 }
          - { labels: '{instance="space",alarm="disk_full"}', value: 1 }
  - name: a health warning that lasts, but not a brief one
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{instance="bad",alarm="disk_low"}', values: "1x5" }
      - { series: 'sundial_alarm{instance="good",alarm="behind"}', values: "0 0 0 1 0" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialHealthWarning",alertstate="firing"})
        eval_time: 3m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a quota that is nearly used up
    interval: 1m
    input_series:
      - { series: 'sundial_live_bytes{instance="bad"}', values: "90x15" }
      - { series: 'sundial_live_bytes{instance="good"}', values: "70x15" }
      - { series: 'sundial_quota_bytes{instance="bad"}', values: "100x15" }
      - { series: 'sundial_quota_bytes{instance="good"}', values: "100x15" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialQuotaSoonUsed",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: memory that is nearly full of keys
    interval: 1m
    input_series:
      - { series: 'sundial_key_memory_bytes{instance="bad"}', values: "90x15" }
      - { series: 'sundial_key_memory_bytes{instance="good"}', values: "70x15" }
      - { series: 'sundial_key_memory_limit_bytes{instance="bad"}', values: "100x15" }
      - { series: 'sundial_key_memory_limit_bytes{instance="good"}', values: "100x15" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialKeyMemorySoonUsed",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a resource near its limit, unless it has its own alert
    interval: 1m
    input_series:
      - { series: 'sundial_resource_usage_ratio{instance="bad",resource="leases"}', values: "0.81x15" }
      - { series: 'sundial_resource_usage_ratio{instance="good",resource="leases"}', values: "0.79x15" }
      - { series: 'sundial_resource_usage_ratio{instance="good",resource="data"}', values: "0.9x15" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialResourceSoonUsed",alertstate="firing"})
        eval_time: 12m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a server's own memory near its limit, but not a short peak or mapped files
    interval: 1m
    input_series:
      - { series: 'sundial_resource_usage_ratio{instance="bad",resource="memory"}', values: "0.85x15" }
      - { series: 'sundial_resource_usage_ratio{instance="good",resource="memory"}', values: "0x9 1x2 0x3" }
      - { series: 'process_resident_memory_bytes{instance="good"}', values: "11000000000x15" }
    alert_rule_test:
      - alertname: SundialResourceSoonUsed
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: look, instance: bad, resource: memory }
            exp_annotations:
              summary: bad uses 85% of its limit on memory
              action: Run kv_client status for instructions.
  - name: a disk that fills within a day, but not within a week
    interval: 1m
    input_series:
      - { series: 'sundial_disk_free_bytes{instance="bad"}', values: "1000-1x45" }
      - { series: 'sundial_disk_free_bytes{instance="good"}', values: "10000-1x45" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialDiskSoonFull",alertstate="firing"})
        eval_time: 40m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: syncs of a second, but not of a tenth
    interval: 1m
    input_series:
      - { series: 'sundial_log_sync_seconds_bucket{instance="bad",le="0.1"}', values: "0x20" }
      - { series: 'sundial_log_sync_seconds_bucket{instance="good",le="0.1"}', values: "0+60x20" }
      - { series: 'sundial_log_sync_seconds_bucket{instance="bad",le="1"}', values: "0+60x20" }
      - { series: 'sundial_log_sync_seconds_bucket{instance="good",le="1"}', values: "0+60x20" }
      - { series: 'sundial_log_sync_seconds_bucket{instance="bad",le="+Inf"}', values: "0+60x20" }
      - { series: 'sundial_log_sync_seconds_bucket{instance="good",le="+Inf"}', values: "0+60x20" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialSlowDisk",alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a thread that is always busy, but not half of the time
    interval: 1m
    input_series:
      - { series: 'sundial_busy_seconds_total{instance="bad"}', values: "0+59x20" }
      - { series: 'sundial_busy_seconds_total{instance="good"}', values: "0+30x20" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialBusy",alertstate="firing"})
        eval_time: 18m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: audit lines that are being dropped, but not those of the past
    interval: 1m
    input_series:
      - { series: 'sundial_audit_lines_dropped_total{instance="bad"}', values: "0+5x3" }
      - { series: 'sundial_audit_lines_dropped_total{instance="good"}', values: "7x3" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialAuditLinesDropped",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a certificate near its end, but not a new one for a day
    interval: 1m
    input_series:
      - { series: 'sundial_certificate_expiry_seconds{instance="bad"}', values: "3600x3" }
      - { series: 'sundial_certificate_expiry_seconds{instance="good"}', values: "86400x3" }
      - { series: 'sundial_alarm{instance="bad",alarm="certificate_ends"}', values: "1x3" }
      - { series: 'sundial_alarm{instance="good",alarm="certificate_ends"}', values: "0x3" }
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="SundialCertificateEnds",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{ labels: '{instance="bad"}', value: 1 }]
  - name: a history that stays too short raises one alert for its cluster, and a brief one raises none
    interval: 1m
    input_series:
      - { series: 'sundial_alarm{cluster="short",instance="a",alarm="history_short"}', values: "1x15" }
      - { series: 'sundial_alarm{cluster="short",instance="b",alarm="history_short"}', values: "1x15" }
      - { series: 'sundial_alarm{cluster="brief",instance="c",alarm="history_short"}', values: "0x6 1x8" }
      - { series: 'sundial_alarm{cluster="long",instance="d",alarm="history_short"}', values: "0x15" }
      - { series: 'sundial_alarm{cluster="long",instance="d",alarm="history_kept"}', values: "1x15" }
    alert_rule_test:
      - alertname: SundialHistoryShort
        eval_time: 12m
        exp_alerts:
          - exp_labels: { severity: look, cluster: short }
            exp_annotations:
              summary: The size limit keeps the history shorter than history-age
              action: Raise the limit with kv_client settings history-size=…, or lower history-age.
  - name: a hung disk raises an alert at the first scrape that shows it
    interval: 15s
    input_series:
      - { series: 'sundial_alarm{instance="a",alarm="disk_hung"}', values: "0 1" }
      - { series: 'sundial_alarm{instance="b",alarm="disk_hung"}', values: "0 0" }
    alert_rule_test:
      - alertname: SundialDiskHung
        eval_time: 15s
        exp_alerts:
          - exp_labels: { severity: page, instance: a, alarm: disk_hung }
            exp_annotations:
              summary: The disk of a does not respond, so the server cannot store writes
              action: Check the disk or replace the server. Do not stop any other server.
  - name: a server that waits to be added pages nobody, unless its cluster has no leader
    interval: 1m
    input_series:
      - { series: 'sundial_has_leader{job="s",cluster="up",instance="member"}', values: "1x12" }
      - { series: 'sundial_is_member{job="s",cluster="up",instance="member"}', values: "1x12" }
      - { series: 'sundial_has_leader{job="s",cluster="up",instance="cut-off"}', values: "0x12" }
      - { series: 'sundial_is_member{job="s",cluster="up",instance="cut-off"}', values: "1x12" }
      - { series: 'sundial_has_leader{job="s",cluster="up",instance="new"}', values: "0x12" }
      - { series: 'sundial_is_member{job="s",cluster="up",instance="new"}', values: "0x12" }
      - { series: 'sundial_proposals_failed_total{job="s",cluster="up",instance="new"}', values: "0+5x12" }
      - { series: 'sundial_has_leader{job="s",cluster="down",instance="alone"}', values: "0x12" }
      - { series: 'sundial_is_member{job="s",cluster="down",instance="alone"}', values: "0x12" }
    promql_expr_test:
      - expr: count by (alertname, severity, instance) (ALERTS{alertstate="firing",job="s"})
        eval_time: 11m
        exp_samples:
          - { labels: '{alertname="SundialServerWaits",severity="look",instance="new"}', value: 1 }
          - { labels: '{alertname="SundialNoLeader",severity="page",instance="cut-off"}', value: 1 }
          - { labels: '{alertname="SundialNoLeader",severity="page",instance="alone"}', value: 1 }
  - name: an expiring CA is reported as the CA
    interval: 1m
    input_series:
      - { series: 'sundial_certificate_expiry_seconds{instance="ca"}', values: "3600x3" }
      - { series: 'sundial_alarm{instance="ca",alarm="certificate_ends"}', values: "1x3" }
      - { series: 'sundial_alarm{instance="ca",alarm="authority_ends"}', values: "1x3" }
      - { series: 'sundial_certificate_expiry_seconds{instance="own"}', values: "3600x3" }
      - { series: 'sundial_alarm{instance="own",alarm="certificate_ends"}', values: "1x3" }
      - { series: 'sundial_alarm{instance="own",alarm="authority_ends"}', values: "0x3" }
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing",instance!=""})
        eval_time: 2m
        exp_samples:
          - { labels: '{alertname="SundialAuthorityEnds",instance="ca"}', value: 1 }
          - { labels: '{alertname="SundialCertificateEnds",instance="own"}', value: 1 }
  - name: each backup job of a machine or a namespace is watched, and gaining the label is no loss
    interval: 1m
    input_series:
      - { series: 'sundial_backup_timestamp_seconds{instance="a",directory="/fresh"}', values: "0x130" }
      - { series: 'sundial_backup_timestamp_seconds{instance="a",directory="/old"}', values: "-172800x130" }
      - { series: 'sundial_backup_timestamp_seconds{instance="a",directory="/gone"}', values: "0 stale" }
      - { series: 'sundial_backup_timestamp_seconds{instance="a"}', values: "0 stale" }
      - {
          series: 'sundial_backup_timestamp_seconds{cluster="c",instance="b",directory="/lost"}',
          values: "0 stale",
        }
      - {
          series: 'sundial_backup_timestamp_seconds{cluster="c",instance="b",directory="/moved"}',
          values: "0 stale",
        }
      - {
          series: 'sundial_backup_timestamp_seconds{cluster="c",instance="d",directory="/moved"}',
          values: "0x130",
        }
      - { series: 'kube_cronjob_created{namespace="n",cronjob="sundial-backup"}', values: "-100000x130" }
      - {
          series: 'kube_cronjob_created{namespace="n",cronjob="sundial-backup-never"}',
          values: "-100000x130",
        }
      - { series: 'kube_cronjob_created{namespace="n",cronjob="sundial-backup-new"}', values: "0x130" }
      - series: 'kube_cronjob_status_last_successful_time{namespace="n",cronjob="sundial-backup"}'
        values: "0x130"
      - series: 'kube_cronjob_status_last_successful_time{namespace="n",cronjob="sundial-backup-old"}'
        values: "-172800x130"
      - series: 'kube_cronjob_status_last_successful_time{namespace="n",cronjob="sundial-backup-gone"}'
        values: "0 stale"
      # A CronJob counts for the servers of its namespace, unless it has the label of another cluster.
      - { series: 'up{job="sundial",cluster="saved",namespace="a"}', values: "1x130" }
      - { series: 'up{job="sundial",cluster="unsaved",namespace="b"}', values: "1x130" }
      - series: 'kube_cronjob_status_last_successful_time{namespace="a",cronjob="sundial-backup"}'
        values: "0x130"
      - series: 'kube_cronjob_status_last_successful_time{cluster="far",namespace="b",cronjob="sundial-backup"}'
        values: "0x130"
    alert_rule_test:
      - alertname: SundialBackupOld
        eval_time: 0m
        exp_alerts:
          - exp_labels: { severity: look, instance: a, directory: /old }
            exp_annotations:
              summary: The last verified backup of /old is 2d 0h 0m 0s old
              action: Read journalctl -u 'sundial-backup*', or the log of the CronJob.
          - exp_labels: { severity: look, namespace: "n", cronjob: sundial-backup-old }
            exp_annotations:
              summary: The last verified backup of sundial-backup-old is 2d 0h 0m 0s old
              action: Read journalctl -u 'sundial-backup*', or the log of the CronJob.
    promql_expr_test:
      - expr: count by (cluster, directory, cronjob) (ALERTS{alertname="SundialBackupMissing",alertstate="firing"})
        eval_time: 125m
        exp_samples:
          - { labels: '{directory="/gone"}', value: 1 }
          - { labels: '{cluster="c",directory="/lost"}', value: 1 }
          - { labels: '{cronjob="sundial-backup-gone"}', value: 1 }
          - { labels: '{cronjob="sundial-backup-never"}', value: 1 }
          - { labels: '{cluster="unsaved"}', value: 1 }
  - name: gateways need no backup, even while they are down, but the servers beside them do
    interval: 1m
    input_series:
      - { series: 'up{job="sundial",cluster="gateways",instance="a"}', values: "1 0x4" }
      - {
          series: 'sundial_etcd_requests_total{job="sundial",cluster="gateways",instance="a",method="Status"}',
          values: "1 stale",
        }
      - { series: 'up{job="sundial",cluster="servers",instance="b"}', values: "_x3 1x2" }
    promql_expr_test:
      - { expr: 'ALERTS{alertname="SundialBackupMissing"}', eval_time: 2m, exp_samples: [] }
      - expr: count by (cluster) (ALERTS{alertname="SundialBackupMissing"})
        eval_time: 4m
        exp_samples:
          - { labels: '{cluster="servers"}', value: 1 }
  - name: writes that wait for a fifth of the time
    interval: 1m
    input_series:
      - { series: 'sundial_write_wait_seconds_total{instance="a",cause="disk_reads"}', values: "0+12x20" }
      - { series: 'sundial_write_wait_seconds_total{instance="a",cause="leader"}', values: "0+1x20" }
    alert_rule_test:
      - alertname: SundialWritesWait
        eval_time: 20m
        exp_alerts:
          - exp_labels: { severity: look, instance: a, cause: disk_reads }
            exp_annotations:
              summary: Writes at a wait for disk_reads 20% of the time
              action: Run kv_client status for instructions.
