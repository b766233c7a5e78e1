# Prometheus alert rules for Levelhead. LevelheadDown expects the scrape job to be named `levelhead`.
# A rule for a feature that a run does not use has no series, and never fires.
groups:
  - name: levelhead
    rules:
      - alert: LevelheadDown
        expr: up{job="levelhead"} == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "The driver at {{ $labels.instance }} does not respond."
          description: "Without a driver, failed nodes are not replaced."
      - alert: LevelheadHeld
        expr: levelhead_group_held > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Group {{ $labels.group }} is on hold."
          description: "It needs an operator. Run `levelhead status --problems`."
      - alert: LevelheadNodesNotReady
        expr: levelhead_group_nodes_ready < levelhead_group_nodes_wanted
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} has too few ready nodes."
          description: "Run `levelhead explain` for the group."
      - alert: LevelheadProviderDown
        expr: levelhead_provider_up == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Provider {{ $labels.provider }} cannot be listed."
          description: "Run `levelhead doctor`."
      - alert: LevelheadResourceBroken
        expr: levelhead_resources{status=~"failing|lost"} > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A {{ $labels.kind }} is {{ $labels.status }}."
          description: "Run `levelhead status`."
      - alert: LevelheadOrphans
        expr: levelhead_group_orphans > 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "Group {{ $labels.group }} has leases without a record."
          description: "They may cost money. Run `levelhead orphans list`."
      - alert: LevelheadImageRefused
        expr: levelhead_images_refused > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "An image fails the supply-chain policy, so its nodes cannot be replaced."
          description: "Run `levelhead supply verify`."
      - alert: LevelheadRestartBudgetSpent
        expr: levelhead_restart_budget_spent >= levelhead_restart_budget_attempts
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The restart budget is used up, so failed nodes wait."
          description: "Run `levelhead status --problems`."
      - alert: LevelheadSpansDropped
        expr: increase(levelhead_spans_dropped_total[15m]) > 0
        labels: { severity: info }
        annotations:
          summary: "Traces do not reach the collector."
          description: "`levelhead status` shows the reason."
  - name: levelhead-cost
    rules:
      - alert: LevelheadBudgetNearlySpent
        expr: levelhead_cost_spent_dollars > ignoring (limit) 0.8 * levelhead_budget_dollars{limit="max_total"}
        labels: { severity: warning }
        annotations:
          summary: "The run has spent over 80% of max_total."
          description: "Run `levelhead budget status`."
      - alert: LevelheadHourlyPriceOverBudget
        expr: levelhead_cost_dollars_per_hour > ignoring (limit) levelhead_budget_dollars{limit="max_per_hour"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The hourly price is above max_per_hour."
          description: "Run `levelhead budget status`."
      - alert: LevelheadUnpricedLeases
        expr: levelhead_cost_unpriced_leases > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "Some leases have no known price."
          description: "The budget does not count them."
      - alert: LevelheadExpirySoon
        expr: levelhead_next_expiry_time_seconds - time() < 1800
        labels: { severity: warning }
        annotations:
          summary: "A ttl or max_total destroys nodes within 30 minutes."
          description: "Run `levelhead budget status`."
  - name: levelhead-etcd
    rules:
      - alert: LevelheadEtcdDown
        expr: levelhead_etcd_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The driver at {{ $labels.instance }} cannot reach etcd."
          description: "A driver cannot lead without etcd."
      - alert: LevelheadNoLeader
        expr: levelhead_drivers{role="leader"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The run has no leader."
          description: "The nodes are not supervised. Read the logs of the standbys."
      - alert: LevelheadNoStandby
        expr: levelhead_drivers{role="standby"} == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The run has no standby."
          description: "No driver can take over if the leader fails."
      - alert: LevelheadFrequentFailovers
        expr: increase(levelhead_failovers_total[1h]) > 2.5
        labels: { severity: warning }
        annotations:
          summary: "The leader changed three times or more within an hour."
          description: "Check the latency of etcd, and the length of the lease."
      - alert: LevelheadEtcdNearlyFull
        expr: levelhead_etcd_size_bytes > 0.8 * levelhead_etcd_quota_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "etcd uses over 80% of its quota."
          description: "It stops accepting writes at the quota. Compact and defragment it."
