#include "control/failover/health_monitor.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/model/data_gates.h"
#include "control/model/lifetimes.h"
#include "control/model/unmeasured.h"
#include "control/model/workflow.h"
#include "control/record/record_watch.h"
#include "sync/pending/at_risk_log.h"

namespace penumbra::control {

namespace {

proxy::ScopeErrors errors_of(const std::map<routing::ScopeId, proxy::ScopeErrors>& all, routing::ScopeId scope) {
    const auto found = all.find(scope);
    return found == all.end() ? proxy::ScopeErrors() : found->second;
}

/// A connected client is an obstacle at once, and also while no assessment can be made.
TakeoverPtr with_bypass(TakeoverPtr assessed, const SyncRecord& record) {
    if (std::ranges::none_of(record.bypasses, &Bypass::is_connected)) return assessed;
    auto gate = clients_gate(record);
    auto takeover = assessed ? *assessed : Takeover();
    // A cluster that is too slow to list its clients gives no reason to change expected-clients.
    const auto is_slow = [](const std::string& detail) { return is_unmeasured(detail); };
    const auto is_hidden = [&record](routing::Side side) {
        return record.bypass_of(side).clients.contains(hidden_clients_of(side));
    };
    if (std::ranges::any_of(routing::kSides, is_hidden) &&
        (std::ranges::any_of(takeover.notes, is_slow) ||
         std::ranges::any_of(takeover.obstacles, is_slow, &Obstacle::detail)))
        gate.detail = without_answer("the connected clients", {Errc::timeout, "a cluster is too slow to list them"});
    takeover.obstacles.push_back({std::string(to_string(gate.gate)), std::move(gate.detail)});
    return std::make_shared<const Takeover>(std::move(takeover));
}

void collect_takeover(const Migration& migration, const Health& health, metrics::MetricWriter& out) {
    const metrics::Labels labels{{"migration", migration.name}};
    out.gauge("penumbra_migration_ready", "1 while no gate says that a failover would break something.",
              health.is_ready() ? 1 : 0, labels);
    for (const auto& obstacle : health.takeover->obstacles) {
        out.gauge("penumbra_migration_obstacle", "1 for each closed gate that a failover would pass.", 1,
                  {{"migration", migration.name}, {"gate", obstacle.gate}});
    }
    out.gauge("penumbra_migration_failover_armed", "1 while the migration would fail over automatically.",
              health.why_not_armed.empty() ? 1 : 0, labels);
}

}  // namespace

ClusterState HealthMonitor::observed(routing::Side side) const {
    if (book_.cluster(side).is_retired) return ClusterState::retired;
    if (with_.cluster(side).is_up()) return ClusterState::up;
    return with_.cluster(side).status().replacement.empty() ? ClusterState::down : ClusterState::replaced;
}

ClusterState HealthMonitor::state_of(routing::Side side) const {
    const auto is_complete = [](const auto& one) { return one.second.phase == routing::Phase::target_only; };
    const bool is_done = side == routing::Side::source && default_phase_ == routing::Phase::target_only &&
                         std::ranges::all_of(book_.all(), is_complete);
    return is_done ? ClusterState::retired : observed(side);
}

HealthFacts HealthMonitor::facts_of(const Migration& migration) const {
    HealthFacts facts{Shard::here().clock().wall_micros()};
    for (const auto side : routing::kSides) {
        facts.clusters[static_cast<std::size_t>(side)] = observed(side);
        facts.pending[static_cast<std::size_t>(side)] = with_.owed.of(side, migration.id);
    }
    facts.awaits_journal = with_.others && with_.others->awaits_journal(migration.id);
    facts.is_deposed = with_.others && !with_.others->leads();
    if (routing::is_shadowed(migration.phase)) {
        auto missing = tables_.missing(migration);
        facts.missing_table = std::move(missing.table);
        facts.awaits_table = missing.is_pending;
        if (migration.sync.is_partial && migration.copy.state == CopyState::failed && !facts.awaits_table)
            facts.schema_refuses_copy = tables_.refuses_copy(migration);
        facts.awaits_roles = with_.pending_ddl->has_role_change(routing::other(routing::primary_of(migration.phase)));
        facts.dispute = tables_.dispute_of(migration);
        // A restart forgets the count.
        if (with_.evidence.observations->contains(sync::Observation::lost_ttls_of(migration.id)))
            facts.lost_ttls = std::max<std::uint64_t>(with_.owed.key_only_ends().lost(migration.id), 1);
        facts.overdue_expiry = overdue_expiry(migration, with_.evidence, facts.now);
        if (with_.readiness) facts.takeover = takeover_of(migration, takeovers_.last(migration.id));
        facts.takeover = with_bypass(std::move(facts.takeover), migration.sync);
        if (facts.takeover && !with_.cluster(routing::primary_of(migration.phase)).schema())
            facts.last_schema_difference = facts.takeover->detail_of(to_string(MoveGate::schemas_agree));
    }
    if (with_.record != nullptr) facts.closed_by_record = with_.record->closure_of(migration.scope);
    facts.is_failing_over = replay_.is_failing_over(migration.id);
    if (with_.evidence.at_risk) facts.at_risk_listed = with_.evidence.at_risk->count(migration.id);
    if (!history_.empty()) {
        const auto now = errors_of(failures_, migration.id).total();
        facts.client_errors = now - std::min(now, errors_of(history_.front(), migration.id).total());
    }
    if (const auto job = jobs_.at_work(migration.id))
        facts.job = HealthFacts::Job{job->record.kind, job->pace.paused, job->progress.waits,
                                     job->progress.has_differences, job->progress.seconds_left};
    return facts;
}

Health HealthMonitor::of(const Migration& migration) const {
    auto facts = facts_of(migration);
    if (soak_of_) facts.soaking_rollout = soak_of_(migration);
    auto health = health_of(migration, facts);
    const bool is_shadow_up = observed(routing::other(routing::primary_of(migration.phase))) == ClusterState::up;
    health.why_not_armed = why_not_armed(migration, health, is_shadow_up, policy_);
    if (routing::is_shadowed(migration.phase)) health.failover = outlook_of(migration, health);
    return health;
}

FailoverOutlook HealthMonitor::outlook_of(const Migration& migration, const Health& health) const {
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    auto outlook = failover_outlook(health, health.takeover ? *health.takeover : Takeover(), shadow);
    if (const auto state = observed(shadow); state != ClusterState::up)
        outlook = {std::max(outlook.verdict, FailoverVerdict::unknown),
                   fmt::format("the {} is {}", routing::to_string(shadow), to_string(state))};
    const auto spell = spells_.find(migration.id);
    const bool lasts =
        spell != spells_.end() && spell->second.shadow == shadow && spell->second.is_ready == outlook.is_ready();
    outlook.since = lasts ? spell->second.since : Shard::here().clock().wall_micros();
    // A doubt is stored, so its time survives a restart.
    if (!health.is_whole) outlook.since = std::min(outlook.since, health.unknown_since.value_or(outlook.since));
    return outlook;
}

SyncState HealthMonitor::sample(const Migration& migration) {
    const auto facts = facts_of(migration);
    const auto health = health_of(migration, facts);
    if (health.at_risk > 0 || (facts.job && facts.job->has_differences)) unsteady_.insert(migration.id);
    if (!routing::is_shadowed(migration.phase)) {
        spells_.erase(migration.id);
    } else {
        const auto outlook = outlook_of(migration, health);
        spells_[migration.id] = {routing::other(routing::primary_of(migration.phase)), outlook.is_ready(),
                                 outlook.since};
    }
    return health.sync;
}

Task<void> HealthMonitor::poll() {
    constexpr Nanos kSampleInterval = Seconds(10);
    constexpr std::size_t kSamples = 6;
    // A count reads the counters of every migration on every shard.
    if (Shard::here().now() < counted_at_ + Seconds(1)) co_return;
    counted_at_ = Shard::here().now();
    if (Shard::here().now() >= sampled_at_ + kSampleInterval) {
        sampled_at_ = Shard::here().now();
        history_.push_back(failures_);
        if (history_.size() > kSamples) history_.pop_front();
    }
    failures_ = co_await with_.data_plane.failures();
}

void HealthMonitor::collect(metrics::MetricWriter& out) const {
    for (const auto& [id, migration] : book_.all()) {
        const auto health = of(migration);
        const metrics::Labels labels{{"migration", migration.name}};
        out.gauge("penumbra_migration_served", "1 while the migration's primary is up.", health.is_served ? 1 : 0,
                  labels);
        out.gauge("penumbra_migration_sync", "1 for the current sync state of the migration's shadow.", 1,
                  {{"migration", migration.name}, {"state", to_string(health.sync)}});
        if (health.rpo_seconds)
            out.gauge("penumbra_migration_rpo_seconds", "Age of the oldest acknowledged write that the shadow lacks.",
                      *health.rpo_seconds, labels);
        out.gauge("penumbra_migration_at_risk", "Pending writes that a failover cannot apply exactly.",
                  static_cast<double>(health.at_risk), labels);
        out.gauge("penumbra_migration_exposed",
                  "Writes that are lost if the primary and the journal are lost together.",
                  static_cast<double>(health.exposed), labels);
        out.gauge("penumbra_migration_at_risk_listed", "Writes that a failover could not apply exactly.",
                  static_cast<double>(health.at_risk_listed), labels);
        out.gauge("penumbra_migration_expiry_overdue", "1 while copied rows may outlive their TTL on the primary.",
                  health.overdue_expiry.empty() ? 0 : 1, labels);
        if (health.takeover && health.is_copied) collect_takeover(migration, health, out);
        out.counter("penumbra_migration_client_errors_total",
                    "Timeouts and other server errors returned to the migration's clients.",
                    errors_of(failures_, id).failures, labels);
    }
    for (const auto side : routing::kSides) {
        const auto state = state_of(side);
        const metrics::Labels labels{{"cluster", routing::to_string(side)}};
        out.gauge("penumbra_cluster_retired", "1 if the cluster is no longer needed.",
                  state == ClusterState::retired ? 1 : 0, labels);
        out.gauge("penumbra_cluster_replaced", "1 while a different cluster is at this cluster's addresses.",
                  state == ClusterState::replaced ? 1 : 0, labels);
    }
}

}  // namespace penumbra::control
