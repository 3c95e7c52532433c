groups:
  - name: penumbra
    rules:
      - alert: PenumbraAbsent
        expr: absent(penumbra_epoch) and absent(penumbra_fleet_term)
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: No Penumbra instance reports metrics
          description: The applications' contact point is down, or /metrics is not scraped.
          runbook: docs/operating.md#when-an-alert-fires
      # The proxies of one fleet share `namespace` and `job`. Only the one with the workflow exports penumbra_epoch.
      - alert: PenumbraFleetNoLeader
        expr: max by (namespace, job) (penumbra_fleet_term) unless on (namespace, job) penumbra_epoch
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The fleet has no leader
          description: Tenants that are being moved need a leader. `penumbra fleet` shows the proxies and etcd.
          runbook: docs/fleet.md#lose-a-proxy
      - alert: PenumbraFleetMemberLost
        expr: max by (namespace, job) (penumbra_fleet_members_lost) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The fleet has lost {{ $value }} of its proxies
          description: Start them, or remove them from `proxies`. `penumbra fleet` names them.
          runbook: docs/fleet.md#lose-a-proxy
      - alert: PenumbraJournalMissing
        expr: max by (namespace, job) (penumbra_fleet_journals_missing) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: The journal of a former leader is missing
          description: Shadows may lack its pending writes. Start that proxy on its own disk. `penumbra fleet` names it.
          runbook: docs/fleet.md#missing-journals
      - alert: PenumbraEtcdDown
        expr: max by (namespace, job) (penumbra_etcd_state{state="down"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A proxy cannot reach etcd
          description: Changes of phase and of leader need etcd. `penumbra fleet` on that proxy shows the error.
          runbook: docs/fleet.md#lose-etcd
      - alert: PenumbraEtcdFull
        expr: max by (namespace, job) (penumbra_etcd_state{state="full"}) == 1
        labels: {severity: critical}
        annotations:
          summary: etcd is full
          description: No change can be stored. Compact and defragment etcd, then run `etcdctl alarm disarm`.
          runbook: docs/fleet.md#etcd-is-full
      - alert: PenumbraEtcdOlder
        expr: max by (namespace, job) (penumbra_etcd_state{state="older"}) == 1
        labels: {severity: critical}
        annotations:
          summary: etcd is older than the proxies' state
          description: It was restored or emptied. Run `penumbra state rebuild`.
          runbook: docs/fleet.md#etcd-is-older-or-empty
      - alert: PenumbraMigrationNotServed
        expr: penumbra_migration_served == 0
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: Migration {{ $labels.migration }} has no database
          description: Its primary is down, or a failover is still applying pending writes. `penumbra status` shows the next command.
          runbook: docs/failover.md
      - alert: PenumbraRecordProblem
        expr: penumbra_record_problems > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: The clusters' record reports a problem
          description: Another state routes some tables, or Penumbra lacks a grant. `penumbra status` prints the remedy.
          runbook: docs/operating.md#the-record-in-each-cluster
      - alert: PenumbraExpiryOverdue
        expr: penumbra_migration_expiry_overdue == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Copied rows of migration {{ $labels.migration }} outlive their TTL
          description: The application may see expired locks as held. `penumbra status` names the table and the reason.
          runbook: docs/copy.md#rows-with-a-hidden-ttl
      - alert: PenumbraClusterReplaced
        expr: penumbra_cluster_replaced == 1 unless penumbra_cluster_retired == 1
        labels: {severity: critical}
        annotations:
          summary: A different cluster is at the addresses of the {{ $labels.cluster }}
          description: Penumbra does not use it. If it was rebuilt on purpose, run `penumbra cluster adopt {{ $labels.cluster }}`.
          runbook: docs/failover.md
      - alert: PenumbraSyncUnknown
        expr: penumbra_migration_sync{state="unknown"} == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The shadow of {{ $labels.migration }} may lack writes
          description: A failover could lose them. `penumbra migration show {{ $labels.migration }}` shows the reason and the next command.
          runbook: docs/failover.md
      - alert: PenumbraShadowNotReady
        expr: penumbra_migration_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A failover of {{ $labels.migration }} would break its applications
          description: It is not automatic meanwhile. `penumbra migration show {{ $labels.migration }}` shows what would break, and the remedy.
          runbook: docs/failover.md
      - alert: PenumbraShadowBehind
        expr: penumbra_migration_rpo_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The shadow of {{ $labels.migration }} is {{ $value | humanizeDuration }} behind
          description: A failover must replay these writes from the journal first. `penumbra journal status` shows the replay.
          runbook: docs/failover.md
      - alert: PenumbraWritesAtRisk
        expr: penumbra_migration_at_risk > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Migration {{ $labels.migration }} has {{ $value }} writes at risk
          description: A failover could not apply them exactly. `penumbra migration show {{ $labels.migration }}` shows the next command.
          runbook: docs/failover.md
      - alert: PenumbraFailoverLeftWrites
        expr: penumbra_migration_at_risk_listed > 0
        labels: {severity: warning}
        annotations:
          summary: A failover of {{ $labels.migration }} left {{ $value }} writes to check
          description: Check the rows of `penumbra at-risk list {{ $labels.migration }}`, then drop the list.
          runbook: docs/failover.md
      # This rule covers writes without an RPO: outside migrations, or of a shadow that is not copied or unknown.
      - alert: PenumbraWritesOwed
        expr: penumbra_journal_oldest_owed_seconds > 60 unless ignoring (migration) penumbra_migration_rpo_seconds > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Writes have been pending for {{ $value | humanizeDuration }}
          description: One cluster lacks them until they are replayed from the journal. `penumbra journal status` shows which cluster is not accepting them.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraWritesSetAside
        expr: penumbra_journal_set_aside > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} writes were rejected"
          description: The clusters differ until you retry, resync or drop these writes. `penumbra rejected list` shows the writes and the reasons.
          runbook: docs/operating.md#writes-that-a-cluster-rejected
      - alert: PenumbraClusterNodesDown
        expr: penumbra_cluster_nodes_up < penumbra_cluster_nodes unless on (namespace, job, cluster) penumbra_cluster_retired == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Nodes of the {{ $labels.cluster }} are down
          description: "{{ $value }} nodes are up. `penumbra status` shows which are down."
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraRequestsFail
        expr: sum(rate(penumbra_request_errors_total[5m])) / sum(rate(penumbra_requests_total[5m])) > 0.01
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the applications' requests fail"
          description: This includes errors that the primary cluster returns. Compare with that cluster's metrics to find where they come from.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraOverloaded
        expr: rate(penumbra_requests_overloaded_total[5m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Requests are refused because the memory budget is exhausted
          description: Raise the pod's memory, or `memory-budget`.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraClientsRefused
        expr: increase(penumbra_clients_refused_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Client connections are refused
          description: Penumbra is near its limit of open files. Raise the limit, or reduce the number of client connections.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraCapacityExceeded
        # Normal load exceeds these at little cost.
        expr: increase(penumbra_capacity_exceeded_total{capacity!~"pending_window|remembered_resyncs|coverage_records|list_writes|recorded_strays|timestamp_slots|doubt_ranges|stored_doubt_ranges|observed_pairs|reported_writes|cell_removals|undo_expiries|sampled_write_keys|pools|client_requests|cached_texts"}[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The capacity {{ $labels.capacity }} is exceeded
          description: Penumbra evicts, slows down or refuses. The manual says which, and names the setting if there is one.
          runbook: docs/promises.md#capacities
      - alert: PenumbraStateDiskLow
        expr: penumbra_state_disk_low == 1
        labels: {severity: warning}
        annotations:
          summary: The disk of the state directory is nearly full
          description: Pending writes are recorded as token ranges to resync, which is slower than a replay. Free some space, or enlarge the volume.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraJournalTooSmall
        expr: penumbra_journal_covers_seconds < 600
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The journal covers an outage of only {{ $value | humanizeDuration }}
          description: After that, pending writes become token ranges, which a failover cannot apply. Raise `journal.quota`, or enlarge the volume.
          runbook: docs/operating.md#the-journal
      - alert: PenumbraClockOff
        expr: abs(penumbra_cluster_clock_ahead_seconds) > 0.25 unless on (namespace, job, cluster) penumbra_cluster_retired == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The clock of the {{ $labels.cluster }} is {{ $value | humanizeDuration }} off
          description: No tenant can be switched while the skew exceeds `allowed-skew` (500 ms by default). Synchronise the clocks with chrony or NTP.
          runbook: docs/operating.md#when-an-alert-fires
      - alert: PenumbraCertificateExpires
        expr: penumbra_tls_certificate_not_after_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: A certificate expires in {{ $value | humanizeDuration }}
          description: It secures connections of the kind `{{ $labels.leg }}`. Replace the Secret; a restart is not needed.
          runbook: docs/security.md#rotation
