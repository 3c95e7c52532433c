# Cases for `promtool test rules`. Each lists all alerts that fire after 15 minutes.
rule_files: [../../deploy/helm/penumbra/files/rules.yaml]
tests:
  - name: a lost primary
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_cluster_nodes{cluster="source"}', values: 3+0x15}
      - {series: 'penumbra_cluster_nodes_up{cluster="source"}', values: 0+0x15}
      - {series: 'penumbra_cluster_replaced{cluster="source"}', values: 1+0x15}
      - {series: 'penumbra_cluster_retired{cluster="source"}', values: 0+0x15}
      - {series: 'penumbra_migration_served{migration="acme"}', values: 0+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraClusterNodesDown"}', value: 1}
          - {labels: '{alertname="PenumbraClusterReplaced"}', value: 1}
          - {labels: '{alertname="PenumbraMigrationNotServed"}', value: 1}
  - name: a second state
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_record_problems', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraRecordProblem"}', value: 1}
  - name: a retired cluster
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_cluster_nodes{cluster="source"}', values: 3+0x15}
      - {series: 'penumbra_cluster_nodes_up{cluster="source"}', values: 0+0x15}
      - {series: 'penumbra_cluster_replaced{cluster="source"}', values: 1+0x15}
      - {series: 'penumbra_cluster_retired{cluster="source"}', values: 1+0x15}
      - {series: 'penumbra_cluster_clock_ahead_seconds{cluster="source"}', values: 2+0x15}
      - {series: 'penumbra_migration_served{migration="acme"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: a lagging shadow raises one alert
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_migration_rpo_seconds{migration="acme"}', values: 90+0x15}
      - {series: 'penumbra_journal_oldest_owed_seconds', values: 90+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraShadowBehind"}', value: 1}
  - name: an unknown shadow has no RPO
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_migration_sync{migration="acme",state="unknown"}', values: 1+0x15}
      - {series: 'penumbra_journal_oldest_owed_seconds', values: 90+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraSyncUnknown"}', value: 1}
          - {labels: '{alertname="PenumbraWritesOwed"}', value: 1}
  - name: a journal that covers less than ten minutes
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_journal_covers_seconds{job="small"}', values: 599+0x15}
      - {series: 'penumbra_journal_covers_seconds{job="enough"}', values: 600+0x15}
      - {series: 'penumbra_journal_covers_seconds{job="burst"}', values: 9000+0x7 100+0x7}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraJournalTooSmall"}', value: 1}
  - name: only a capacity that normal load does not exceed fires
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_capacity_exceeded_total{capacity="users"}', values: 0+1x15}
      - {series: 'penumbra_capacity_exceeded_total{capacity="narrow_pools"}', values: 0+1x15}
      - {series: 'penumbra_capacity_exceeded_total{capacity="pools"}', values: 0+1x15}
      - {series: 'penumbra_capacity_exceeded_total{capacity="journal_bytes"}', values: 7+0x15}
    promql_expr_test:
      - expr: count by (alertname, capacity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraCapacityExceeded",capacity="users"}', value: 1}
          - {labels: '{alertname="PenumbraCapacityExceeded",capacity="narrow_pools"}', value: 1}
  - name: a shadow that is not ready
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_migration_ready{migration="acme"}', values: 0+0x15}
      - {series: 'penumbra_migration_ready{migration="birch"}', values: 1+0x12 0+0x2}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraShadowNotReady"}', value: 1}
  - name: an expiry that stays overdue
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_migration_expiry_overdue{migration="acme"}', values: 1+0x15}
      - {series: 'penumbra_migration_expiry_overdue{migration="birch"}', values: 0+0x12 1+0x2}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraExpiryOverdue"}', value: 1}
  - name: writes at risk
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1+0x15}
      - {series: 'penumbra_migration_at_risk{migration="acme"}', values: 2+0x15}
      - {series: 'penumbra_migration_at_risk_listed{migration="acme"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraWritesAtRisk"}', value: 1}
          - {labels: '{alertname="PenumbraFailoverLeftWrites"}', value: 1}
  - name: a healthy fleet
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_fleet_term{instance="b"}', values: 3+0x15}
      - {series: 'penumbra_fleet_leader{instance="b"}', values: 0+0x15}
      - {series: 'penumbra_fleet_members_lost{instance="b"}', values: 0+0x15}
      - {series: 'penumbra_fleet_journals_missing{instance="b"}', values: 0+0x15}
      - {series: 'penumbra_etcd_state{instance="b",state="ok"}', values: 1+0x15}
      - {series: 'penumbra_etcd_state{instance="b",state="down"}', values: 0+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: two proxies report one lost member and its journal
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_fleet_members_lost{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_fleet_members_lost{instance="b"}', values: 1+0x15}
      - {series: 'penumbra_fleet_journals_missing{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_fleet_journals_missing{instance="b"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraFleetMemberLost"}', value: 1}
          - {labels: '{alertname="PenumbraJournalMissing"}', value: 1}
  - name: a restart raises no alert
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_fleet_members_lost{instance="a"}', values: 0+0x13 1 1}
      - {series: 'penumbra_fleet_journals_missing{instance="a"}', values: 0+0x13 1 1}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: no leader and no etcd
    interval: 1m
    input_series:
      - {series: 'penumbra_fleet_term{instance="a"}', values: 3+0x15}
      - {series: 'penumbra_fleet_term{instance="b"}', values: 3+0x15}
      - {series: 'penumbra_etcd_state{instance="a",state="down"}', values: 1+0x15}
      - {series: 'penumbra_etcd_state{instance="b",state="down"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraFleetNoLeader"}', value: 1}
          - {labels: '{alertname="PenumbraEtcdDown"}', value: 1}
  - name: another fleet's leader does not count
    interval: 1m
    input_series:
      - {series: 'penumbra_fleet_term{job="one"}', values: 3+0x15}
      - {series: 'penumbra_epoch{job="two"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraFleetNoLeader"}', value: 1}
  - name: a full etcd
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_etcd_state{instance="a",state="full"}', values: 1+0x15}
      - {series: 'penumbra_etcd_state{instance="b",state="full"}', values: 0+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraEtcdFull"}', value: 1}
  - name: an older etcd
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_etcd_state{instance="a",state="older"}', values: 1+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraEtcdOlder"}', value: 1}
  - name: a follower does not report a retired cluster
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch{instance="a"}', values: 1+0x15}
      - {series: 'penumbra_cluster_retired{instance="a",cluster="source"}', values: 1+0x15}
      - {series: 'penumbra_cluster_nodes{instance="b",cluster="source"}', values: 3+0x15}
      - {series: 'penumbra_cluster_nodes_up{instance="b",cluster="source"}', values: 0+0x15}
      - {series: 'penumbra_cluster_clock_ahead_seconds{instance="b",cluster="source"}', values: 2+0x15}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []
  - name: no process answers
    interval: 1m
    input_series:
      - {series: 'penumbra_epoch', values: 1 stale}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="PenumbraAbsent"}', value: 1}
