#include "control/state_watch.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "control/model/verify_plan.h"
#include "sync/io/work.h"

namespace penumbra::control {

using routing::ScopeId;

namespace {

/// The scope's tables whose key-only rows expire. All rows if no such table is known.
sync::Extent tables_with_locks(const sync::Observations& observations, const routing::Scope& scope) {
    sync::Extent rows;
    for (const auto& [one, at] : observations.all()) {
        if (one.kind == sync::Observation::Kind::marker_ttl && scope.covers_table(one.keyspace, one.table))
            rows = rows | sync::Extent::of_table({one.keyspace, one.table});
    }
    return rows.empty() ? sync::Extent::all() : rows;
}

}  // namespace

Task<void> StateWatch::store_observations(bool is_last) {
    if (!is_last && Shard::here().now() < store_observations_at_) co_return;
    surroundings_.evidence.floors->record_strays(book_.epoch.value(), Shard::here().clock().wall_micros());
    auto& observations = *surroundings_.evidence.observations;
    const auto version = observations.version();
    if (version == stored_observations_) co_return;
    auto seen = observations.begin_store();
    const auto stored = co_await book_.on_store([seen](StateStore& store) { return store.set_observations(seen); });
    if (stored) {
        observations.end_store(std::move(seen));
        stored_observations_ = version;
        co_return;
    }
    log_.warn("cannot store the observed statements; retry in 30 s", {kv("error", stored.error())});
    store_observations_at_ = Shard::here().now() + Seconds(30);
}

void StateWatch::see_element_times() {
    bool are_hidden = false;
    for (const auto side : routing::kSides) {
        const auto topology = surroundings_.cluster(side).status().topology;
        // No upgrade makes a verify compare the times of ScyllaDB's elements.
        if (!topology || topology->is_scylla) return;
        are_hidden |= cluster::version_less(topology->release_version(), "5.0");
    }
    const auto is_shadowed = [](const auto& one) { return routing::is_shadowed(one.second.phase); };
    if (are_hidden && std::ranges::none_of(book_.all(), is_shadowed)) return;
    const auto& evidence = surroundings_.evidence;
    const auto now = Shard::here().clock().wall_micros();
    // The last writes of the period may have the timestamps of a clock that is ahead.
    evidence.observations->see_element_times(are_hidden, now + sync::kMaxClockLead + evidence.floors->lead(now));
}

void StateWatch::see_copied() {
    std::set<ScopeId> now;
    for (const auto& [id, migration] : book_.all()) {
        if (!migration.sync.is_partial && routing::is_shadowed(migration.phase)) now.insert(id);
    }
    if (now == copied_) return;
    copied_ = now;
    if (options_.copied) options_.copied(std::move(now));
}

bool StateWatch::may_answer_reads(const Migration& migration, SyncState state) const {
    // The proxy itself waits for the pending writes of a shadow that is behind.
    return (state == SyncState::in_step || state == SyncState::behind) &&
           restarts_.is_checked(routing::other(routing::primary_of(migration.phase)));
}

void StateWatch::see_proof(const Migration& migration) {
    surroundings_.whole_shadows->set(migration.id, may_answer_reads(migration, health_.sample(migration)));
}

void StateWatch::see_losses(const Migration& migration) {
    const auto& sync = migration.sync;
    sync::LossGuard::Limits limits{.is_partial = sync.is_partial,
                                   .in_flight = sync.doubts.rows({Doubt::Cause::in_flight}),
                                   .lost_on_shadow = sync.doubts.rows({Doubt::Cause::shadow_lost})};
    if (sync.is_primary_suspect()) limits.of_rows = std::bind_front(limit_of, sync.doubts);
    surroundings_.evidence.losses->set_limits(migration.id, std::move(limits));
}

Task<void> StateWatch::see_returned_nodes() {
    auto& losses = *surroundings_.evidence.losses;
    for (const auto side : routing::kSides) {
        if (losses.is_checked(side)) continue;
        const auto begun = losses.begin_check(side);
        co_await restarts_.check(side, Seconds(1));
        if (const auto* unanswered = restarts_.unanswered(side)) losses.end_check(side, begun, *unanswered);
    }
}

bool StateWatch::end_failovers() {
    // The views that a failover has found unbuilt stay closed only while it lasts.
    if (!book_.service.unready.empty() || !surroundings_.target.is_up()) return false;
    bool has_ended = false;
    for (const auto& [id, migration] : book_.all()) {
        if (!migration.sync.failed_over_at || migration.sync.is_promoting || !has_standby_target(migration)) continue;
        const auto health = health_.of(migration);
        // Something is always pending on a busy standby, but nothing from the outage may be.
        const auto pending = surroundings_.owed.of(routing::Side::target, id);
        const Micros age(Shard::here().clock().wall_micros() - pending.oldest_appended_at);
        const bool has_caught_up = pending.set_aside == 0 && (pending.entries == 0 || age < options_.drain_patience);
        if (!health.is_served || !health.is_whole || health.is_in_doubt || !health.is_ready() || health.awaits_roles ||
            !has_caught_up || !restarts_.is_checked(routing::Side::target))
            continue;
        log_.info("the target is a standby again after a failover", {kv("migration", migration.name)});
        book_.note(id, event::FailoverEnded{});
        has_ended = true;
    }
    return has_ended;
}

void StateWatch::see_proofs() {
    std::set<ScopeId> whole;
    for (const auto& [id, migration] : book_.all()) {
        if (may_answer_reads(migration, health_.sample(migration))) whole.insert(whole.end(), id);
    }
    surroundings_.whole_shadows->set(std::move(whole));
}

Task<void> StateWatch::see_disk() {
    const auto now = co_await book_.on_store([](StateStore& store) { return store.disk().look(); });
    const bool was_low = std::exchange(disk_, now).low;
    if (now.low == was_low) co_return;
    if (now.low) {
        log_.warn(
            "the disk of the state directory is nearly full, so pending writes are recorded as token ranges to resync; "
            "free some space on it",
            {kv("free_bytes", now.free)});
    } else {
        log_.info("the disk of the state directory has enough free space again", {kv("free_bytes", now.free)});
    }
    if (options_.disk_is_low) options_.disk_is_low(now.low);
}

void StateWatch::see_journal_demand() {
    cover_.see(surroundings_.data_plane.journal_demand(), Shard::here().now());
}

std::optional<double> StateWatch::covers_seconds() const {
    return cover_.seconds(options_.journal_quota, surroundings_.owed.bytes(), disk_);
}

void StateWatch::see_lost_follow_ups() {
    for (const auto scope : surroundings_.owed.take_lost_follow_ups()) {
        if (book_.find(scope) != nullptr)
            book_.note(scope, event::WriterDied{"a write timed out while the journal could not store its rows"});
    }
}

void StateWatch::see_lost_ttls() {
    constexpr std::int64_t kClockTolerance = 5;
    const auto now = Shard::here().clock().wall_micros() / 1'000'000;
    auto& observations = *surroundings_.evidence.observations;
    // It asks under the lock of the observations, so a write that comes meanwhile adds its observation again.
    observations.erase_if([&](const sync::Observation& one) {
        return one.kind == sync::Observation::Kind::unsent_ttls &&
               !surroundings_.owed.key_only_ends().has_unsent_ttls(now);
    });
    for (const auto& [loss, last_expiry] : observations.of_table(sync::Observation::Kind::lost_ttls, {}, {})) {
        const auto* migration = book_.find(loss.scope);
        if (migration != nullptr && routing::is_shadowed(migration->phase)) {
            if (now <= last_expiry + kClockTolerance) continue;
            book_.note(loss.scope, event::WritesLost{"rows were resynced without their TTL", false,
                                                     tables_with_locks(observations, migration->scope)});
        }
        observations.erase(loss);
        surroundings_.owed.key_only_ends().forget_losses(loss.scope);
    }
}

void StateWatch::see_pending() {
    auto unsteady = health_.take_unsteady();
    const auto now = Shard::here().clock().wall_micros();
    const auto see = [&](ScopeId scope, std::string_view name, routing::Phase phase) {
        if (!routing::is_shadowed(phase)) {
            pending_watch_.forget(scope);
            return;
        }
        const auto shadow = routing::other(routing::primary_of(phase));
        const auto pending = surroundings_.owed.of(shadow, scope);
        pending_watch_.look(scope, name, shadow, pending, now);
        if (pending.tagged(sync::tag::kAtRisk) + pending.set_aside > 0) unsteady.insert(scope);
    };
    if (surroundings_.owed.total().entries > 0 || pending_watch_.has_lags()) {
        for (const auto& [id, migration] : book_.all()) see(id, migration.name, migration.phase);
        see(routing::kDefaultScope, "all others", options_.default_phase);
    }
    for (const auto id : unsteady) {
        if (const auto* migration = book_.find(id)) see_proof(*migration);
    }
}

}  // namespace penumbra::control
