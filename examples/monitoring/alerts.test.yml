# Run with `promtool test rules alerts.test.yml`. Each alert must fire for `bad`, and not for `good`.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - interval: 1m
    input_series:
      - { series: 'up{job="levelhead",instance="good"}', values: 1x60 }
      - { series: 'up{job="levelhead",instance="bad"}', values: 0x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadDown
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: critical }
            exp_annotations:
              summary: "The driver at bad does not respond."
              description: "Without a driver, failed nodes are not replaced."
  - interval: 1m
    input_series:
      - { series: 'levelhead_group_held{job="levelhead",instance="good",group="web"}', values: 0x60 }
      - { series: 'levelhead_group_held{job="levelhead",instance="bad",group="web"}', values: 1x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadHeld
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, group: web, severity: critical }
            exp_annotations:
              summary: "Group web is on hold."
              description: "It needs an operator. Run `levelhead status --problems`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_group_nodes_ready{job="levelhead",instance="good",group="web"}', values: 3x50 2x9 }
      - { series: 'levelhead_group_nodes_ready{job="levelhead",instance="bad",group="web"}', values: 2x60 }
      - { series: 'levelhead_group_nodes_wanted{job="levelhead",instance="good",group="web"}', values: 3x60 }
      - { series: 'levelhead_group_nodes_wanted{job="levelhead",instance="bad",group="web"}', values: 3x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadNodesNotReady
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, group: web, severity: warning }
            exp_annotations:
              summary: "Group web has too few ready nodes."
              description: "Run `levelhead explain` for the group."
  - interval: 1m
    input_series:
      - { series: 'levelhead_provider_up{job="levelhead",instance="good",provider="docker"}', values: 1x57 0x2 }
      - { series: 'levelhead_provider_up{job="levelhead",instance="bad",provider="docker"}', values: 0x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadProviderDown
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, provider: docker, severity: warning }
            exp_annotations:
              summary: "Provider docker cannot be listed."
              description: "Run `levelhead doctor`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_resources{job="levelhead",instance="good",kind="volume",status="lost"}', values: 0x60 }
      - { series: 'levelhead_resources{job="levelhead",instance="bad",kind="volume",status="lost"}', values: 1x60 }
      - { series: 'levelhead_resources{job="levelhead",instance="good",kind="volume",status="ready"}', values: 1x60 }
      - { series: 'levelhead_resources{job="levelhead",instance="bad",kind="volume",status="ready"}', values: 1x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadResourceBroken
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, kind: volume, status: lost, severity: warning }
            exp_annotations:
              summary: "A volume is lost."
              description: "Run `levelhead status`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_group_orphans{job="levelhead",instance="good",group="web"}', values: 0x60 }
      - { series: 'levelhead_group_orphans{job="levelhead",instance="bad",group="web"}', values: 1x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadOrphans
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, group: web, severity: warning }
            exp_annotations:
              summary: "Group web has leases without a record."
              description: "They may cost money. Run `levelhead orphans list`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_images_refused{job="levelhead",instance="good"}', values: 0x60 }
      - { series: 'levelhead_images_refused{job="levelhead",instance="bad"}', values: 1x60 }
      - { series: 'levelhead_restart_budget_attempts{job="levelhead",instance="good"}', values: 5x60 }
      - { series: 'levelhead_restart_budget_attempts{job="levelhead",instance="bad"}', values: 5x60 }
      - { series: 'levelhead_restart_budget_spent{job="levelhead",instance="good"}', values: 4x60 }
      - { series: 'levelhead_restart_budget_spent{job="levelhead",instance="bad"}', values: 5x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadImageRefused
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "An image fails the supply-chain policy, so its nodes cannot be replaced."
              description: "Run `levelhead supply verify`."
      - eval_time: 1h
        alertname: LevelheadRestartBudgetSpent
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "The restart budget is used up, so failed nodes wait."
              description: "Run `levelhead status --problems`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_spans_dropped_total{job="levelhead",instance="good"}', values: 9x60 }
      - { series: 'levelhead_spans_dropped_total{job="levelhead",instance="bad"}', values: 0+1x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadSpansDropped
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: info }
            exp_annotations:
              summary: "Traces do not reach the collector."
              description: "`levelhead status` shows the reason."
  - interval: 1m
    input_series:
      - { series: 'levelhead_cost_spent_dollars{job="levelhead",instance="good"}', values: 79x60 }
      - { series: 'levelhead_cost_spent_dollars{job="levelhead",instance="bad"}', values: 81x60 }
      - { series: 'levelhead_budget_dollars{job="levelhead",instance="good",limit="max_total"}', values: 100x60 }
      - { series: 'levelhead_budget_dollars{job="levelhead",instance="bad",limit="max_total"}', values: 100x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadBudgetNearlySpent
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "The run has spent over 80% of max_total."
              description: "Run `levelhead budget status`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_cost_dollars_per_hour{job="levelhead",instance="good"}', values: 2x60 }
      - { series: 'levelhead_cost_dollars_per_hour{job="levelhead",instance="bad"}', values: 3x60 }
      - { series: 'levelhead_budget_dollars{job="levelhead",instance="good",limit="max_per_hour"}', values: 2x60 }
      - { series: 'levelhead_budget_dollars{job="levelhead",instance="bad",limit="max_per_hour"}', values: 2x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadHourlyPriceOverBudget
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "The hourly price is above max_per_hour."
              description: "Run `levelhead budget status`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_cost_unpriced_leases{job="levelhead",instance="good"}', values: 0x60 }
      - { series: 'levelhead_cost_unpriced_leases{job="levelhead",instance="bad"}', values: 1x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadUnpricedLeases
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "Some leases have no known price."
              description: "The budget does not count them."
  - interval: 1m
    input_series:
      - { series: 'levelhead_next_expiry_time_seconds{job="levelhead",instance="good"}', values: 7200x60 }
      - { series: 'levelhead_next_expiry_time_seconds{job="levelhead",instance="bad"}', values: 4200x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadExpirySoon
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "A ttl or max_total destroys nodes within 30 minutes."
              description: "Run `levelhead budget status`."
  - interval: 1m
    input_series:
      - { series: 'levelhead_etcd_up{job="levelhead",instance="good"}', values: 1x60 }
      - { series: 'levelhead_etcd_up{job="levelhead",instance="bad"}', values: 0x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadEtcdDown
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: critical }
            exp_annotations:
              summary: "The driver at bad cannot reach etcd."
              description: "A driver cannot lead without etcd."
  - interval: 1m
    input_series:
      - { series: 'levelhead_drivers{job="levelhead",instance="good",role="leader"}', values: 1x60 }
      - { series: 'levelhead_drivers{job="levelhead",instance="bad",role="leader"}', values: 0x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadNoLeader
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, role: leader, severity: critical }
            exp_annotations:
              summary: "The run has no leader."
              description: "The nodes are not supervised. Read the logs of the standbys."
  - interval: 1m
    input_series:
      - { series: 'levelhead_drivers{job="levelhead",instance="good",role="standby"}', values: 1x60 }
      - { series: 'levelhead_drivers{job="levelhead",instance="bad",role="standby"}', values: 0x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadNoStandby
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, role: standby, severity: warning }
            exp_annotations:
              summary: "The run has no standby."
              description: "No driver can take over if the leader fails."
  - interval: 1m
    input_series:
      - { series: 'levelhead_failovers_total{job="levelhead",instance="good"}', values: 4x30 6x29 }
      - { series: 'levelhead_failovers_total{job="levelhead",instance="bad"}', values: 4x30 7x29 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadFrequentFailovers
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "The leader changed three times or more within an hour."
              description: "Check the latency of etcd, and the length of the lease."
  - interval: 1m
    input_series:
      - { series: 'levelhead_etcd_size_bytes{job="levelhead",instance="good"}', values: 70x60 }
      - { series: 'levelhead_etcd_size_bytes{job="levelhead",instance="bad"}', values: 90x60 }
      - { series: 'levelhead_etcd_quota_bytes{job="levelhead",instance="good"}', values: 100x60 }
      - { series: 'levelhead_etcd_quota_bytes{job="levelhead",instance="bad"}', values: 100x60 }
    alert_rule_test:
      - eval_time: 1h
        alertname: LevelheadEtcdNearlyFull
        exp_alerts:
          - exp_labels: { job: levelhead, instance: bad, severity: warning }
            exp_annotations:
              summary: "etcd uses over 80% of its quota."
              description: "It stops accepting writes at the quota. Compact and defragment it."
