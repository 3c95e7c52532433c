#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "control/coordinator.h"

namespace penumbra::control {

using routing::ScopeId;

namespace {

/// Whether it covers that table, or without one some table of the keyspace.
bool may_cover(const routing::Scope& scope, std::string_view keyspace, std::string_view table) {
    if (!table.empty()) return scope.covers_table(keyspace, table);
    const auto all = routing::TablePattern::parse(fmt::format("{}.*", keyspace));
    const auto meets = [&](const auto& pattern) { return all && pattern.overlaps(all.value()); };
    return !routing::is_system_keyspace(keyspace) && (scope.allow.empty() || std::ranges::any_of(scope.allow, meets));
}

Task<void> log_failure(Task<Status> outdating, Log* log) {
    const auto stored = co_await std::move(outdating);
    if (!stored) log->error("cannot store that a verify is outdated", {kv("error", stored.error())});
}

}  // namespace

Task<void> Coordinator::watch(Coordinator* self) {
    while (!self->stop_watching_.requested()) {
        co_await sleep(self->options_.watch_interval, &self->stop_watching_);
        co_await self->see_disk();
        co_await self->health_.poll();
        co_await self->failover_.poll(self->options_.failover_after);
        co_await self->lifecycle_.poll();
        self->see_pending();
        self->see_copied();
        if (Shard::here().now() >= self->store_observations_at_ || self->stop_watching_.requested())
            co_await self->store_observations();
    }
}

Task<void> Coordinator::store_observations() {
    auto& observations = *surroundings_.evidence.observations;
    const auto version = observations.version();
    if (version == stored_observations_) co_return;
    auto stored_task =
        book_.on_store([seen = observations.all()](StateStore& store) { return store.set_observations(seen); });
    const auto stored = co_await std::move(stored_task);
    if (stored) {
        stored_observations_ = version;
        co_return;
    }
    log_.warn("the observed statements cannot be stored; retry in 30 s", {kv("error", stored.error())});
    store_observations_at_ = Shard::here().now() + Seconds(30);
}

void Coordinator::see_copied() {
    std::set<ScopeId> now;
    for (const auto& [id, migration] : book_.all()) {
        const bool copied = migration.copy.state == CopyState::done && migration.copy.outdated.empty();
        if (copied && routing::is_shadowed(migration.phase)) now.insert(id);
    }
    if (now == copied_) return;
    copied_ = now;
    if (options_.copied) options_.copied(std::move(now));
}

Task<void> Coordinator::see_disk() {
    auto looked_task = book_.on_store([](StateStore& store) { return store.disk().look(); });
    const auto now = co_await std::move(looked_task);
    const bool was_low = std::exchange(disk_, now).low;
    if (now.low == was_low) co_return;
    if (now.low) {
        log_.warn(
            "the disk of the state directory is nearly full; until it has room, pending writes become ranges of tables "
            "that are resynced. Make room there",
            {kv("free_bytes", now.free)});
    } else {
        log_.info("the disk of the state directory has room again", {kv("free_bytes", now.free)});
    }
    if (options_.disk_is_low) options_.disk_is_low(now.low);
}

void Coordinator::see_pending() {
    const auto now = Shard::here().clock().wall_micros();
    const auto see = [&](ScopeId scope, std::string_view name, routing::Phase phase) {
        if (!routing::is_shadowed(phase)) {
            pending_watch_.forget(scope);
            return;
        }
        const auto shadow = routing::other(routing::primary_of(phase));
        pending_watch_.look(scope, name, shadow, surroundings_.owed.of(shadow, scope), now);
    };
    for (const auto& [id, migration] : book_.all()) see(id, migration.name, migration.phase);
    see(routing::kDefaultScope, "all others", options_.default_phase);
}

Task<Status> Coordinator::outdate_one(ScopeId scope, JobKind kind, std::string why) {
    auto* migration = book_.find(scope);
    if (!migration) co_return ok();
    const bool known =
        kind == JobKind::copy ? migration->copy.state != CopyState::none : migration->verify.state != VerifyState::none;
    auto& outdated = kind == JobKind::copy ? migration->copy.outdated : migration->verify.outdated;
    if (!known || !outdated.empty()) co_return ok();
    outdated = why;
    log_.info("what was found of a migration counts no longer",
              {kv("migration", migration->name), kv("found_by", to_string(kind)), kv("why", why)});
    auto stored_task =
        book_.on_store([scope, kind, why](StateStore& store) { return store.outdate(scope, kind, why); });
    auto stored = co_await std::move(stored_task);
    co_return stored;
}

void Coordinator::note_differences(ScopeId scope, const std::string& table, std::uint64_t count) {
    const auto* migration = book_.find(scope);
    if (!migration) return;
    log_.warn("the continuous verify found differences; `penumbra verify` lists them",
              {kv("migration", migration->name), kv("table", table), kv("differences", count)});
    const auto why = "the continuous verify found differences in " + table;
    gate_.spawn(log_failure(outdate_one(scope, JobKind::verify, why), &log_));
}

Task<Status> Coordinator::outdate(Outdated what) {
    const auto schema = surroundings_.source.schema();
    std::vector<ScopeId> touched;
    for (const auto& [id, migration] : book_.all()) {
        if (!routing::is_shadowed(migration.phase)) continue;
        // A table that was dropped is in no schema any more, and may have had the tenant column.
        const auto* table = schema && !what.table.empty() ? schema->table(what.keyspace, what.table) : nullptr;
        if (table && !migration.scope.can_select(*table, options_.tenant_column)) continue;
        if (may_cover(migration.scope, what.keyspace, what.table)) touched.push_back(id);
    }
    Status all = ok();
    for (const auto id : touched) {
        for (const auto kind : {JobKind::copy, JobKind::verify}) {
            if (kind == JobKind::copy && what.kind != JobKind::copy) continue;
            auto stored = co_await outdate_one(id, kind, what.why);
            if (!stored) all = std::move(stored);
        }
    }
    co_return all;
}

Task<void> Coordinator::void_table(std::string keyspace, std::string table, std::string why) {
    Outdated what{JobKind::copy, keyspace, table, fmt::format("{}.{} changed: {}", keyspace, table, why)};
    const auto stored = co_await outdate(std::move(what));
    if (!stored) log_.error("cannot store that a table has to be copied again", {kv("error", stored.error().what)});
}

}  // namespace penumbra::control
