# Unit tests of deploy/alerts.yaml, for `promtool test rules`. Each fault begins in minute 20.
rule_files: [../../deploy/alerts.yaml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - {series: 'rumormill_ready', values: 1x19 0x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillNotReady}
      - eval_time: 21m
        alertname: RumormillNotReady
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The node does not reach its cluster. Check firewalls, and run `rumormill status` on it."
  - interval: 1m
    input_series:
      - {series: 'rumormill_stale', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillStale}
      - eval_time: 21m
        alertname: RumormillStale
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The node marks its answers as stale. `rumormill status` gives the cause."
  - interval: 1m
    input_series:
      - {series: 'rumormill_members{state="failed"}', values: 0x19 1x20}
      - {series: 'rumormill_members{state="alive"}', values: 3x40}
    alert_rule_test:
      - {eval_time: 24m, alertname: RumormillFailedMembers}
      - eval_time: 25m
        alertname: RumormillFailedMembers
        exp_alerts:
          - exp_labels: {severity: warning, state: failed}
            exp_annotations:
              summary: "The node lists failed members. Check firewalls, then restart or forget these members."
  - interval: 1m
    input_series:
      - {series: 'rumormill_indirect_members', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 24m, alertname: RumormillIndirectMembers}
      - eval_time: 25m
        alertname: RumormillIndirectMembers
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The node reaches some members only through others. Run `rumormill reachability`."
  - interval: 1m
    input_series:
      - {series: 'rumormill_clock_offset_seconds', values: 0x19 -7x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillClockOffset}
      - eval_time: 20m
        alertname: RumormillClockOffset
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A member's clock differs by more than 5 s. Synchronize the clocks."
  - interval: 1m
    input_series:
      - {series: 'rumormill_confirmations_total{outcome="missed"}', values: 4x19 5x20}
      - {series: 'rumormill_confirmations_total{outcome="met"}', values: 0+9x40}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMissedConfirmations}
      - eval_time: 20m
        alertname: RumormillMissedConfirmations
        exp_alerts:
          - exp_labels: {severity: warning, outcome: missed}
            exp_annotations:
              summary: "Confirmations have failed. `rumormill members` shows failed members."
      - {eval_time: 31m, alertname: RumormillMissedConfirmations}
  - interval: 1m
    input_series:
      - {series: 'rumormill_behind', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillBehind}
      - eval_time: 21m
        alertname: RumormillBehind
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The node's application reads broadcasts too slowly."
  - interval: 1m
    input_series:
      - {series: 'rumormill_missed_messages_total', values: 4x19 5x20}
      - {series: 'rumormill_start_time_seconds', values: 0x19 0x20}
      # This node has just started.
      - {series: 'rumormill_missed_messages_total{instance="new"}', values: _x19 0 50x20}
      - {series: 'rumormill_start_time_seconds{instance="new"}', values: _x19 1140x21}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMissedMessages}
      - eval_time: 20m
        alertname: RumormillMissedMessages
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The node has missed broadcasts. Check its network and its reader."
      - {eval_time: 31m, alertname: RumormillMissedMessages}
  - interval: 1m
    input_series:
      - {series: 'rumormill_separations_total', values: 4x19 5x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillSeparations}
      - eval_time: 20m
        alertname: RumormillSeparations
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "A member has returned from a long partition. Send again what it must have."
      - {eval_time: 31m, alertname: RumormillSeparations}
  - interval: 1m
    input_series:
      - {series: 'rumormill_slow_members', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillSlowMembers}
      - eval_time: 21m
        alertname: RumormillSlowMembers
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Lagging members hold back the messages of the node. `rumormill status` names them."
  - interval: 1m
    input_series:
      - {series: 'rumormill_lagging_subscribers{name="b", state="lagging"}', values: _x20 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillLaggingSubscriber}
      - eval_time: 21m
        alertname: RumormillLaggingSubscriber
        exp_alerts:
          - exp_labels: {severity: warning, name: b}
            exp_annotations:
              summary: "A subscriber gets publications late, or misses them. Check its link and its reader."
  - interval: 1m
    input_series:
      - {series: 'rumormill_missed_topic_messages_total', values: 4x19 5x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMissedTopicMessages}
      - eval_time: 20m
        alertname: RumormillMissedTopicMessages
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Subscriptions of the node have missed messages. Check their readers."
      - {eval_time: 31m, alertname: RumormillMissedTopicMessages}
  - interval: 1m
    input_series:
      - {series: 'rumormill_handler_failures_total', values: 4x19 5x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillHandlerFailures}
      - eval_time: 20m
        alertname: RumormillHandlerFailures
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Handlers have failed, or missed events. See the log of the node."
      - {eval_time: 31m, alertname: RumormillHandlerFailures}
  - interval: 1m
    input_series:
      - {series: 'rumormill_map_full', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMapFull}
      - eval_time: 20m
        alertname: RumormillMapFull
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The replica is full, and lacks keys. Delete keys, or raise --map-capacity."
  - interval: 1m
    input_series:
      - {series: 'rumormill_map_bytes', values: 89x19 91x20}
      - {series: 'rumormill_map_capacity_bytes', values: 100x19 100x20}
    alert_rule_test:
      - {eval_time: 24m, alertname: RumormillMapNearlyFull}
      - eval_time: 25m
        alertname: RumormillMapNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The map takes over 90 % of its capacity. Delete keys, or raise --map-capacity."
  - interval: 1m
    input_series:
      - {series: 'rumormill_map_store_failed', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMapStoreFailed}
      - eval_time: 20m
        alertname: RumormillMapStoreFailed
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "The node cannot store the map, and refuses writes. Check its disk."
  - interval: 1m
    input_series:
      - {series: 'rumormill_map_commit_overdue', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMapCommitOverdue}
      - eval_time: 20m
        alertname: RumormillMapCommitOverdue
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: "Changes of the map have waited for the disk for over ten seconds. Check the disk."
  - interval: 1m
    input_series:
      - {series: 'rumormill_map_future_writes_total', values: 4x19 5x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillMapFutureWrites}
      - eval_time: 20m
        alertname: RumormillMapFutureWrites
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "Writes have timestamps in the future. Synchronize the members' clocks."
      - {eval_time: 31m, alertname: RumormillMapFutureWrites}
  - interval: 1m
    input_series:
      - {series: 'rumormill_certificate_expiry_time_seconds{use="cluster"}', values: 700000x19 600000x20}
    alert_rule_test:
      - {eval_time: 19m, alertname: RumormillCertificateExpiring}
      - eval_time: 20m
        alertname: RumormillCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, use: cluster}
            exp_annotations:
              summary: "A certificate expires within a week. Renew it."
  - interval: 1m
    input_series:
      - {series: 'rumormill_certificate_crl_missing', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillRevocationListMissing}
      - eval_time: 21m
        alertname: RumormillRevocationListMissing
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: "The file in --tls-crl lacks the list of a CA. `rumormill status` names that CA."
  - interval: 1m
    input_series:
      - {series: 'rumormill_certificate_reload_failed{use="http"}', values: 0x19 1x20}
    alert_rule_test:
      - {eval_time: 20m, alertname: RumormillCertificateReloadFailed}
      - eval_time: 21m
        alertname: RumormillCertificateReloadFailed
        exp_alerts:
          - exp_labels: {severity: warning, use: http}
            exp_annotations:
              summary: "The certificate files are invalid, so the node keeps its previous certificate."
