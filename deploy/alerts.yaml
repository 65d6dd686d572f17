# Alerting rules for Prometheus. Add this file to `rule_files`; docs/reference/metrics.md explains the metrics.
# An agent that is down exports nothing, so also alert on the metric `up` of your scrape job.
groups:
  - name: rumormill-members
    rules:
      # A starting node is not ready until it has joined.
      - alert: RumormillNotReady
        expr: rumormill_ready == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The node does not reach its cluster. Check firewalls, and run `rumormill status` on it."
      - alert: RumormillStale
        expr: rumormill_stale == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The node marks its answers as stale. `rumormill status` gives the cause."
      - alert: RumormillFailedMembers
        expr: rumormill_members{state="failed"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The node lists failed members. Check firewalls, then restart or forget these members."
      - alert: RumormillIndirectMembers
        expr: rumormill_indirect_members > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The node reaches some members only through others. Run `rumormill reachability`."
      - alert: RumormillClockOffset
        expr: rumormill_clock_offset_seconds != 0
        labels: {severity: warning}
        annotations:
          summary: "A member's clock differs by more than 5 s. Synchronize the clocks."

  - name: rumormill-messages
    rules:
      - alert: RumormillMissedConfirmations
        expr: increase(rumormill_confirmations_total{outcome!="met"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Confirmations have failed. `rumormill members` shows failed members."
      - alert: RumormillBehind
        expr: rumormill_behind == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The node's application reads broadcasts too slowly."
      # A node counts the messages from before it joined as missed, so the rule ignores its first 15 minutes.
      - alert: RumormillMissedMessages
        expr: increase(rumormill_missed_messages_total[10m]) > 0 and time() - rumormill_start_time_seconds > 15 * 60
        labels: {severity: warning}
        annotations:
          summary: "The node has missed broadcasts. Check its network and its reader."
      - alert: RumormillSeparations
        expr: increase(rumormill_separations_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A member has returned from a long partition. Send again what it must have."
      - alert: RumormillSlowMembers
        expr: rumormill_slow_members > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Lagging members hold back the messages of the node. `rumormill status` names them."
      # A subscriber that changes between the states `lagging` and `skipped` stays one alert.
      - alert: RumormillLaggingSubscriber
        expr: max without (state) (rumormill_lagging_subscribers) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A subscriber gets publications late, or misses them. Check its link and its reader."
      - alert: RumormillMissedTopicMessages
        expr: increase(rumormill_missed_topic_messages_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Subscriptions of the node have missed messages. Check their readers."
      - alert: RumormillHandlerFailures
        expr: increase(rumormill_handler_failures_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Handlers have failed, or missed events. See the log of the node."

  - name: rumormill-map
    rules:
      - alert: RumormillMapFull
        expr: rumormill_map_full == 1
        labels: {severity: critical}
        annotations:
          summary: "The replica is full, and lacks keys. Delete keys, or raise --map-capacity."
      - alert: RumormillMapNearlyFull
        expr: rumormill_map_bytes > 0.9 * rumormill_map_capacity_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The map takes over 90 % of its capacity. Delete keys, or raise --map-capacity."
      - alert: RumormillMapStoreFailed
        expr: rumormill_map_store_failed == 1
        labels: {severity: critical}
        annotations:
          summary: "The node cannot store the map, and refuses writes. Check its disk."
      - alert: RumormillMapCommitOverdue
        expr: rumormill_map_commit_overdue == 1
        labels: {severity: critical}
        annotations:
          summary: "Changes of the map have waited for the disk for over ten seconds. Check the disk."
      - alert: RumormillMapFutureWrites
        expr: increase(rumormill_map_future_writes_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Writes have timestamps in the future. Synchronize the members' clocks."

  - name: rumormill-certificates
    rules:
      # Shorten the week if your certificates are renewed later than that.
      - alert: RumormillCertificateExpiring
        expr: rumormill_certificate_expiry_time_seconds - time() < 7 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "A certificate expires within a week. Renew it."
      - alert: RumormillRevocationListMissing
        expr: rumormill_certificate_crl_missing == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The file in --tls-crl lacks the list of a CA. `rumormill status` names that CA."
      - alert: RumormillCertificateReloadFailed
        expr: rumormill_certificate_reload_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The certificate files are invalid, so the node keeps its previous certificate."
