# promtool test rules: what must raise an alert, and what must not.
rule_files: [../../ops/prometheus-rules.yaml]
evaluation_interval: 30s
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
              summary: Server 3 does not answer any other server
              action: Start it again, or replace it if it is gone for good.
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
              summary: "b knows no leader: no writes, and no reads but of its own state"
              action: Start the servers that are down; kv_client status names them.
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
  - name: when all servers are gone nobody is left to say so, and one that still answers is enough
    interval: 30s
    input_series:
      - { series: 'up{job="s",instance="a"}', values: "1 0x10" }
      - { series: 'up{job="s",instance="b"}', values: "1 0x10" }
      - { series: 'sundial_has_leader{job="s",instance="a"}', values: "1 stale" }
      - { series: 'sundial_has_leader{job="s",instance="b"}', values: "1 stale" }
      - { series: 'up{job="t",instance="c"}', values: "1 0x10" }
      - { series: 'up{job="t",instance="d"}', values: "1x11" }
      - { series: 'sundial_has_leader{job="t",instance="c"}', values: "1 stale" }
      - { series: 'sundial_has_leader{job="t",instance="d"}', values: "1x11" }
      - { series: 'up{job="other",instance="e"}', values: "0x11" }
    alert_rule_test:
      - alertname: SundialNobodyAnswers
        eval_time: 3m
        exp_alerts:
          - exp_labels: { severity: page, job: s }
            exp_annotations:
              summary: No server of s answers Prometheus
              action: "Start the servers; if they run, look at the way from Prometheus to their --http ports."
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
              action: Its log says which; see "makes no progress" in docs/operations.md.
      - alertname: SundialStoresDiffer
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: page, instance: b, alarm: store_differs }
            exp_annotations:
              summary: b has other data than another server
              action: Its log says how; see "STORE DIFFERS" in docs/operations.md.
      - alertname: SundialWriteUndecided
        eval_time: 1m
        exp_alerts:
          - exp_labels: { severity: look, instance: c, alarm: fault }
            exp_annotations:
              summary: A fault kept c from deciding a write
              action: Its log has the fault; report it.
