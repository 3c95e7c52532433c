#include "sync/jobs/row_watch.h"

#include <algorithm>
#include <limits>
#include <random>
#include <ranges>
#include <set>
#include <utility>

#include "sync/rows/schema_check.h"

namespace penumbra::sync {

namespace {

/// A search that takes longer belongs to the worker for large tables.
constexpr Nanos kSmallTableTime = Seconds(3);
constexpr Nanos kLongestScanPause = Seconds(600);

bool has_proof(const WatchedScopes& scopes) {
    return std::ranges::any_of(scopes, [](const auto& one) { return one.second.is_proven; });
}

bool has_row_markers(const cql::Table& table) {
    return !table.is_counter && table.compact == cql::Compact::no;
}

}  // namespace

RowWatch::RowWatch(WatchedClusters clusters, RowWatchOptions options)
    : clusters_(clusters), options_(std::move(options)) {}

void RowWatch::start() {
    updated_at_ = Shard::here().clock().wall_micros();
    auto& observations = *options_.evidence.observations;
    const Observation recording{Observation::Kind::records_key_only_rows, {}, {}};
    if (!observations.contains(recording)) observations.add(recording, updated_at_);
    recording_since_ = observations.all().at(recording);
    gate_.spawn(follow_changes(this));
    for (const auto lane : kLanes) gate_.spawn(work(this, lane));
}

Task<void> RowWatch::stop() {
    gate_.close();
    stop_.request();
    for (auto& pass : running_) {
        if (pass) pass->request();
    }
    co_await gate_.drained();
}

void RowWatch::inherit(routing::ScopeId id, const ReplayScope& scope, const cql::Schema& schema) const {
    const auto& evidence = options_.evidence;
    const bool is_recorded = scope.shadow_since >= recording_since_;
    // The last check of an earlier process may be long ago, so the first obstacle counts at once.
    const auto checked_at = updated_at_ - KeyOnlyRows::kPassingMicros;
    for (const auto* table : tables_in_scope(schema, scope.scope, scope.tenant_column)) {
        if (!has_row_markers(*table)) continue;
        if (!is_recorded ||
            evidence.observations->contains({Observation::Kind::key_only_rows, table->keyspace, table->name}))
            evidence.key_only_rows->set_unlisted(id, {table->keyspace, table->name}, checked_at);
        // The scan has to follow the removals in the journal of a former leader.
        if (scope.is_shadowed &&
            evidence.observations->contains({Observation::Kind::cell_removal, table->keyspace, table->name}))
            evidence.cell_removals->add_scan({table->keyspace, table->name}, updated_at_ / 1'000'000);
    }
}

void RowWatch::note_default_ttls() {
    const auto schema = clusters_.source.schema();
    if (!schema || std::exchange(noted_schema_, schema) == schema) return;
    auto& observations = *options_.evidence.observations;
    observations.erase_if([&](const Observation& one) {
        return one.kind == Observation::Kind::default_ttl && schema->table(one.keyspace, one.table) == nullptr;
    });
    for (const auto* table : tables_in_scope(*schema, {}, "")) {
        const Observation seen{Observation::Kind::default_ttl, table->keyspace, table->name};
        if (table->default_ttl > 0 && !observations.contains(seen)) observations.add(seen, updated_at_);
    }
}

void RowWatch::note_dropped_columns(routing::Side side, const cql::Schema& schema) {
    auto copied_since = std::numeric_limits<std::int64_t>::max();
    for (const auto& [id, scope] : scopes_) {
        if (id != routing::kDefaultScope) copied_since = std::min(copied_since, scope.shadow_since);
    }
    for (const auto* table : tables_in_scope(schema, {}, "")) {
        if (table->dropped.empty() || !has_row_markers(*table)) continue;
        const auto latest = std::ranges::max(table->dropped | std::views::values);
        const Checkpoint::TableName name{table->keyspace, table->name};
        if (latest < copied_since / 1000 ||
            std::exchange(tables_[name].dropped_at[static_cast<std::size_t>(side)], latest) == latest)
            continue;
        const auto now = Shard::here().clock().wall_micros();
        options_.evidence.observations->add({Observation::Kind::cell_removal, name.first, name.second}, now);
        options_.evidence.cell_removals->add_scan(name, now / 1'000'000);
    }
}

void RowWatch::update_scopes(const cql::Schema& schema) {
    const auto updated_before = std::exchange(updated_at_, Shard::here().clock().wall_micros());
    const auto all = options_.scopes();
    const auto before = std::exchange(scopes_, all);
    // These wait for the writes of a former leader. Their jobs and resyncs may begin before the next update, and must
    // find the tables unlisted.
    const auto waits = [](const auto& one) { return one.first != routing::kDefaultScope && !one.second.is_shadowed; };
    std::erase_if(scopes_, waits);
    std::set<routing::ScopeId> edited;
    for (const auto& [id, scope] : scopes_) {
        const auto known = before.find(id);
        if (known != before.end() && known->second.scope != scope.scope) edited.insert(id);
    }
    const auto is_obsolete = [&](routing::ScopeId id, const Checkpoint::TableName& name) {
        // RowWatch keeps the records of a waiting scope. They have the time of its last check.
        return !all.contains(id) || edited.contains(id) || !all.at(id).scope.covers_table(name.first, name.second) ||
               schema.table(name.first, name.second) == nullptr;
    };
    options_.evidence.key_only_rows->forget_if(is_obsolete);
    options_.evidence.cell_removals->forget_if([&](routing::ScopeId id, const Checkpoint::TableName& name) {
        return id == routing::kDefaultScope ? schema.table(name.first, name.second) == nullptr : is_obsolete(id, name);
    });
    for (const auto& one : all) {
        const auto& [id, scope] = one;
        const bool is_older = !before.contains(id) && scope.shadow_since < updated_before;
        const bool has_copies = scope.is_shadowed || waits(one);
        if (has_copies && (is_older || edited.contains(id))) inherit(id, scope, schema);
    }
    std::erase_if(tables_,
                  [&](const auto& table) { return schema.table(table.first.first, table.first.second) == nullptr; });
}

void RowWatch::schedule() {
    using enum WatchPass::Kind;
    const auto& evidence = options_.evidence;
    const auto& clock = Shard::here().clock();
    const auto now = clock.now();
    for (auto& [name, table] : tables_) {
        for (auto& passes : table.passes) passes.due_at.reset();
    }
    const auto request = [&](const Checkpoint::TableName& name, WatchPass::Kind kind, SteadyTime at) {
        auto& passes = tables_[name].of(kind);
        if (passes.ended_at) at = std::max(at, *passes.ended_at + options_.pause);
        passes.due_at = std::min(passes.due_at.value_or(at), at);
    };
    const auto is_searched = [this](routing::ScopeId id) { return scopes_.contains(id) && scopes_.at(id).is_proven; };
    const bool is_any_searched = has_proof(scopes_);
    // A time in the past keeps its distance, so the table that has waited longest goes first.
    const auto steady = [&](std::int64_t seconds) { return now + (Seconds(seconds) - Micros(clock.wall_micros())); };
    for (const auto& one : evidence.cell_removals->tables()) {
        if (one.row && is_searched(one.scope)) request(one.table, removals, steady(*one.row));
        if (!one.scan || !is_any_searched) continue;
        // A table whose rows never fit is scanned for a third of the time.
        const auto& last = tables_[one.table].of(listing);
        const auto pause = std::min(2 * last.took, kLongestScanPause);
        request(one.table, listing, std::max(steady(*one.scan), last.ended_at.value_or(SteadyTime()) + pause));
    }
    std::map<Checkpoint::TableName, Keys> recorded;
    for (const auto& one : evidence.key_only_rows->tables()) {
        if (!is_searched(one.scope)) continue;
        if (one.is_unlisted) request(one.table, listing, SteadyTime::min());
        if (one.keys == 0) continue;
        const auto& scope = scopes_.at(one.scope);
        auto& keys = recorded[one.table];
        keys.count += one.keys;
        keys.are_served |= scope.primary == evidence.observations->copied_side(one.scope, scope.shadow_since) ||
                           evidence.observations->holds_for(Observation::guessed_markers_on(scope.primary),
                                                            one.table.first, one.table.second, one.scope);
    }
    for (const auto& [name, keys] : recorded) {
        auto& checks = tables_[name].of(recorded_rows);
        // A job or an earlier process has just read the keys.
        if (!checks.ended_at) checks.ended_at = now - options_.pause;
        request(name, recorded_rows, *checks.ended_at + pause_between_checks(name, keys, checks));
    }
}

/// Most key-only rows never expire. Until one does, their checks take a fifth of the time at most. While no client
/// reads the copies, they also ask about few keys a second. Each key is still asked about within a minute.
Nanos RowWatch::pause_between_checks(const Checkpoint::TableName& name, const Keys& keys, const Passes& checks) const {
    constexpr Nanos kLongestPeriod = Seconds(60);
    constexpr Nanos kPerUnservedKey = Millis(100);
    if (checks.findings.has_expired_rows ||
        options_.evidence.observations->contains({Observation::Kind::marker_ttl, name.first, name.second}))
        return options_.pause;
    if (keys.are_served) return std::min(4 * checks.took, kLongestPeriod / 2 - checks.took);
    const auto for_keys = kPerUnservedKey * static_cast<std::int64_t>(keys.count);
    return std::min(std::max(4 * checks.took, for_keys), kLongestPeriod - checks.took);
}

Task<void> RowWatch::follow_changes(RowWatch* self) {
    const auto& evidence = self->options_.evidence;
    auto notifiers = self->options_.scopes_changed;
    notifiers.insert(notifiers.end(),
                     {&self->pass_ended_, evidence.clusters_changed.get(), &evidence.observations->changed(),
                      &evidence.key_only_rows->changed(), &evidence.cell_removals->changed()});
    std::pair<std::uint64_t, cql::SchemaPtr> updated_for;
    std::array<std::pair<std::int64_t, cql::SchemaPtr>, 2> noted_for;
    while (!self->stop_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        self->note_default_ttls();
        // Client shards wait for the records while an update walks them.
        const std::pair inputs(Notifier::version_of(self->options_.scopes_changed), self->clusters_.target.schema());
        if (inputs.second && std::exchange(updated_for, inputs) != inputs) self->update_scopes(*inputs.second);
        const std::array schemas{self->clusters_.source.schema(), inputs.second};
        for (const auto side : routing::kSides) {
            const auto at = static_cast<std::size_t>(side);
            const std::pair state(self->updated_at_, schemas[at]);
            if (schemas[at] && std::exchange(noted_for[at], state) != state)
                self->note_dropped_columns(side, *schemas[at]);
        }
        self->schedule();
        for (auto& pass : self->running_) {
            if (pass && !has_proof(self->scopes_)) pass->request();
        }
        self->scheduled_.notify();
        // A turn reads every scope, so the changes of this time share one.
        co_await sleep(self->options_.pause, &self->stop_);
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &self->stop_);
    }
}

WatchPass::Kind RowWatch::kind_of(Lane lane) {
    if (lane == Lane::recorded_rows) return WatchPass::Kind::recorded_rows;
    return lane == Lane::removals ? WatchPass::Kind::removals : WatchPass::Kind::listing;
}

Task<void> RowWatch::work(RowWatch* self, Lane lane) {
    while (!self->stop_.requested()) {
        const auto seen = self->scheduled_.version();
        auto next = self->next_table(lane);
        if (next.second.passed(Shard::here().clock().now())) {
            co_await self->run_pass(lane, std::move(next.first));
            co_await yield();
        } else {
            co_await self->scheduled_.wait(seen, next.second, &self->stop_);
        }
    }
}

std::pair<Checkpoint::TableName, Deadline> RowWatch::next_table(Lane lane) {
    const auto kind = kind_of(lane);
    // A random choice among equals keeps frequent restarts from searching only the first tables.
    std::vector<const Checkpoint::TableName*> earliest;
    Deadline first;
    for (auto& [name, table] : tables_) {
        const auto due = table.of(kind).due_at;
        if (!due || *due > first.at || (kind == WatchPass::Kind::listing && table.scan_lane != lane)) continue;
        if (std::exchange(first.at, *due) != *due) earliest.clear();
        earliest.push_back(&name);
    }
    if (earliest.empty()) return {};
    return {*earliest[std::random_device()() % earliest.size()], first};
}

Task<void> RowWatch::run_pass(Lane lane, Checkpoint::TableName name) {
    auto& shard = Shard::here();
    auto& running = running_[static_cast<std::size_t>(lane)];
    auto* const stop = &running.emplace();
    const auto began = shard.clock().now();
    std::optional<TimerId> too_slow;
    if (lane == Lane::small_tables) too_slow = shard.call_in(kSmallTableTime, [stop] { stop->request(); });
    WatchPass pass(clusters_, options_, scopes_, kind_of(lane));
    const auto passed = co_await pass.run(name, stop);
    if (too_slow) shard.cancel(*too_slow);
    if (!passed && !stop->requested())
        log_.limited(failures_, shard.now())
            .warn("cannot check for copied rows that have expired on the other cluster; retrying",
                  {kv("table", name.first + "." + name.second), kv("error", passed.error())});
    running.reset();
    auto& table = tables_[name];
    const auto took = shard.clock().now() - began;
    table.of(kind_of(lane)) = {std::nullopt, began + took, took, pass.findings()};
    if (kind_of(lane) == WatchPass::Kind::listing) {
        const auto slow_lane = pass.findings().has_unlisted_scope ? Lane::unlisted_tables : Lane::swept_tables;
        if (took >= kSmallTableTime) table.scan_lane = slow_lane;
        if (took < kSmallTableTime / 2) table.scan_lane = Lane::small_tables;
    }
    pass_ended_.notify();
}

}  // namespace penumbra::sync
