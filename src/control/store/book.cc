#include "control/store/book.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/model/overlaps.h"
#include "control/model/shadow_state.h"

namespace penumbra::control {

namespace {

bool has_unexplained_values(const Migration& migration) {
    const auto& sync = migration.sync;
    return sync.has_only_copy || sync.has_differences() || sync.is_primary_suspect() || is_shadow_bypassed(migration);
}

/// The scope of a migration that this process has not followed yet. Its last verify may have ended a doubt.
sync::ReplayScope new_scope(const Migration& migration, const routing::TenantColumns& tenant_column) {
    sync::ReplayScope scope{migration.scope, tenant_column};
    scope.unexplained_until = migration.verify.finished_at.value_or(migration.verify.started_at.value_or(0));
    return scope;
}

/// Copies what a switch or a change of the proof can change.
void follow_phase(const Migration& migration, sync::ReplayScope& scope) {
    scope.name = migration.name;
    if (scope.scope.except != migration.scope.except) scope.scope.except = migration.scope.except;
    scope.unknown_timestamp = unknown_timestamp(migration);
    scope.shadow_since = migration.shadow_since.value_or(0);
    scope.all_read_since = std::max(scope.all_read_since, all_read_since(migration));
    scope.primary = routing::primary_of(migration.phase);
    scope.is_proven = migration.sync.proven_at.has_value();
    scope.switched_at = migration.sync.switched_at;
    if (scope.has_unexplained_values) scope.unexplained_until = Shard::here().clock().wall_micros();
    scope.has_unexplained_values = has_unexplained_values(migration);
    scope.is_standby = migration.purpose == Purpose::standby;
    scope.crashed_at = migration.sync.writer_died_at;
    scope.is_in_doubt = migration.sync.is_in_doubt();
    const auto& record = migration.sync;
    scope.doubts.clear();
    if (record.is_partial || record.is_unconfirmed || record.is_primary_suspect())
        scope.doubts.push_back(sync::Extent::all());
    for (const auto& doubt : record.doubts) scope.doubts.push_back(doubt.rows);
}

}  // namespace

AuditEntry done_entry(std::string_view command, std::string by, std::string migration) {
    AuditEntry entry;
    entry.at = Shard::here().clock().wall_micros();
    entry.migration = std::move(migration);
    entry.command = command;
    entry.outcome = "done";
    entry.by = std::move(by);
    return entry;
}

const Migration* Book::find(routing::ScopeId id) const {
    assert_on_shard();
    const auto found = migrations_.find(id);
    return found == migrations_.end() ? nullptr : &found->second;
}

Result<Migration> Book::lookup(std::string_view name_or_tenant) const {
    assert_on_shard();
    if (const auto named = index_.named(name_or_tenant)) return migrations_.at(*named);
    auto owners = index_.of_tenant(name_or_tenant);
    std::erase_if(owners, [&](routing::ScopeId id) {
        return std::ranges::count(migrations_.at(id).scope.tenants, name_or_tenant) == 0;
    });
    if (owners.empty())
        return fail(
            Errc::not_found,
            fmt::format("there is no migration '{}', and no migration has a tenant of that name", name_or_tenant));
    if (owners.size() > 1) {
        return fail(Errc::conflict,
                    fmt::format("tenant '{}' belongs to two migrations, '{}' and '{}': use the migration's name",
                                name_or_tenant, migrations_.at(owners[0]).name, migrations_.at(owners[1]).name));
    }
    return migrations_.at(owners.front());
}

void Book::load(std::vector<Migration> migrations) {
    assert_on_shard();
    for (auto& migration : migrations) {
        index_.add(migration);
        migrations_.emplace(migration.id, std::move(migration));
    }
    resolve_scopes();
    changed_.notify();
}

bool Book::put(const Migration& migration) {
    assert_on_shard();
    const auto [known, is_new] = migrations_.try_emplace(migration.id, migration);
    auto& kept = known->second;
    const bool was_wide = kept.scope.all_tenants();
    if (!is_new) {
        index_.remove(kept);
        remember_rows_of(kept);
    }
    kept.scope = migration.scope;
    kept.follows = migration.follows;
    kept.epoch = migration.epoch;
    leave_out_foreign(kept, foreign_);
    index_.add(kept);
    changed_.notify();
    // A new migration of named tenants comes with its own Scope::except, and no rest can overlap it.
    if (is_new && !was_wide) return false;
    resolve_scopes();
    return !is_new || std::ranges::any_of(migrations_, [](const auto& one) { return !one.second.scope.all_tenants(); });
}

void Book::erase(routing::ScopeId id) {
    assert_on_shard();
    if (const auto removed = migrations_.extract(id)) {
        index_.remove(removed.mapped());
        remember_rows_of(removed.mapped());
    }
    resolve_scopes();
    changed_.notify();
}

void Book::resolve_scopes() {
    resolve_overlaps(migrations_);
    for (auto& [id, migration] : migrations_) leave_out_foreign(migration, foreign_);
}

void Book::set_foreign(std::vector<routing::TablePattern> foreign) {
    assert_on_shard();
    if (foreign == foreign_) return;
    foreign_ = std::move(foreign);
    resolve_scopes();
    changed_.notify();
}

void Book::remember_rows_of(const Migration& migration) {
    if (!has_ever_begun(migration)) return;
    const auto& scope = migration.scope;
    service.former_tenants.insert(scope.tenants.begin(), scope.tenants.end());
    for (auto& [name, record] : tables_) {
        if (!scope.all_tenants() || !scope.covers_table(name.first, name.second) || record.had_every_tenant) continue;
        record.had_every_tenant = true;
        unstored_tables_[name] = record;
    }
}

void Book::set_cleaned(routing::ScopeId id, std::vector<routing::Scope> cleaned) {
    assert_on_shard();
    migrations_.at(id).scope.cleaned = std::move(cleaned);
}

std::vector<const Migration*> Book::pointers() const {
    assert_on_shard();
    std::vector<const Migration*> all;
    all.reserve(migrations_.size());
    for (const auto& [id, migration] : migrations_) all.push_back(&migration);
    return all;
}

const Migration* Book::catch_all() const {
    assert_on_shard();
    const auto is_everything = [](const routing::TablePattern& pattern) { return pattern.text() == "*.*"; };
    for (const auto id : index_.wide()) {
        const auto& migration = migrations_.at(id);
        const auto& scope = migration.scope;
        if (scope.all_tenants() && scope.deny.empty() &&
            (scope.allow.empty() || std::ranges::any_of(scope.allow, is_everything)))
            return &migration;
    }
    return nullptr;
}

bool Book::has_moved_everything() const {
    const auto is_complete = [](const auto& one) { return one.second.phase == routing::Phase::target_only; };
    return catch_all() != nullptr && std::ranges::all_of(migrations_, is_complete);
}

std::map<routing::ScopeId, Migration> Book::rivals_of(std::string_view name, const routing::Scope& scope) const {
    assert_on_shard();
    if (scope.all_tenants()) return migrations_;
    std::map<routing::ScopeId, Migration> rivals;
    const auto add = [&](routing::ScopeId id) { rivals.try_emplace(id, migrations_.at(id)); };
    if (const auto named = index_.named(name)) add(*named);
    std::ranges::for_each(index_.wide(), add);
    for (const auto& tenant : scope.tenants) std::ranges::for_each(index_.of_tenant(tenant), add);
    return rivals;
}

void Book::change(Migration& migration, const Event& event, WallMicros at) {
    const auto proof = [&migration, &phase = migration.phase, &sync = migration.sync] {
        return std::tuple(phase, sync.proven_at, sync.is_unconfirmed, has_unexplained_values(migration),
                          sync.writer_died_at, sync.doubts, sync.is_partial, all_read_since(migration),
                          migration.purpose);
    };
    const auto before = proof();
    control::apply(migration, event, at);
    if (std::holds_alternative<event::PhaseChanged>(event)) leave_out_foreign(migration, foreign_);
    changed_.notify();
    if (proof() != before && on_proof_change_) on_proof_change_(migration.id);
}

void Book::note(routing::ScopeId id, const Event& event, std::optional<WallMicros> at) {
    assert_on_shard();
    const auto found = migrations_.find(id);
    if (found == migrations_.end()) return;
    change(found->second, event, at.value_or(Shard::here().clock().wall_micros()));
    unstored_.insert(id);
}

Task<Status> Book::apply(routing::ScopeId id, Event event, Write write) {
    const auto now = Shard::here().clock().wall_micros();
    const Write write_result = [event, now, write = std::move(write)](StateStore& store, Migration migration) {
        control::apply(migration, event, now);
        return write(store, std::move(migration));
    };
    auto stored = co_await store(id, write_result);
    if (stored) change(migrations_.at(id), event, now);
    co_return stored;
}

Task<Status> Book::store(routing::ScopeId id, Write write) {
    const auto turn = co_await writes_.take(SIZE_MAX);
    if (!find(id)) co_return fail(Errc::not_found, "the migration no longer exists");
    const bool was_noted = unstored_.erase(id) > 0;
    auto storing = on_store([write, migration = *find(id)](StateStore& store) { return write(store, migration); });
    const auto stored = co_await std::move(storing);
    if (!stored) {
        if (was_noted) unstored_.insert(id);
        co_return fail(stored.error());
    }
    if (!find(id)) co_return fail(Errc::not_found, "the migration no longer exists");
    auto& own = migrations_.at(id).epoch;
    own = std::max(own, stored.value());
    epoch = std::max(epoch, own);
    changed_.notify();
    co_return ok();
}

void Book::note_table(const TableName& name, const TableRecord& record) {
    assert_on_shard();
    unstored_tables_[name] = record;
    if (record.identity[0].empty() && record.identity[1].empty()) {
        tables_.erase(name);
    } else {
        tables_[name] = record;
    }
}

Task<Status> Book::flush() {
    assert_on_shard();
    const auto turn = co_await writes_.take(SIZE_MAX);
    const auto ids = std::exchange(unstored_, {});
    const auto tables = std::exchange(unstored_tables_, {});
    const auto record = service != stored_service_ ? std::optional(service) : std::nullopt;
    std::vector<Migration> noted;
    for (const auto id : ids) {
        if (const auto* migration = find(id)) noted.push_back(*migration);
    }
    if (noted.empty() && tables.empty() && !record) co_return ok();
    auto storing = on_store([noted = std::move(noted), tables, record](StateStore& store) -> Status {
        TRY(store.put(noted));
        if (!tables.empty()) {
            TRY(store.put_tables(tables));
        }
        return record ? store.set_service(*record) : ok();
    });
    auto stored = co_await std::move(storing);
    if (!stored) {
        unstored_.insert(ids.begin(), ids.end());
        unstored_tables_.insert(tables.begin(), tables.end());
    } else if (record) {
        stored_service_ = *record;
        changed_.notify();
    }
    co_return stored;
}

Task<Status> Book::load_records() {
    assert_on_shard();
    auto reading = on_store([](StateStore& store) -> Result<std::tuple<ClusterRecords, TableRecords, ServiceRecord>> {
        TRY(auto known, store.clusters());
        TRY(auto tables, store.tables());
        TRY(auto record, store.service());
        return std::tuple(std::move(known), std::move(tables), std::move(record));
    });
    AWAIT_VALUE(std::tie(clusters, tables_, service), std::move(reading));
    stored_service_ = service;
    co_return ok();
}

Task<Status> Book::set_cluster(routing::Side side, ClusterRecord record) {
    assert_on_shard();
    auto next = clusters;
    next[static_cast<std::size_t>(side)] = std::move(record);
    auto stored = co_await on_store(&StateStore::set_clusters, next);
    if (stored) clusters = std::move(next);
    co_return stored;
}

void ReplayScopes::update(const std::map<routing::ScopeId, Migration>& migrations, routing::Phase default_phase,
                          std::optional<WallMicros> default_since, const routing::TenantColumns& tenant_column) {
    // The default scope is listed also while it is not shadowed: no cancel says that its entries are obsolete.
    sync::ReplayScope rest{
        {}, tenant_column, default_since.value_or(0) - kUnknownTimestampMargin, routing::primary_of(default_phase)};
    rest.is_shadowed = routing::is_shadowed(default_phase);
    if (rest.is_shadowed) {
        for (const auto& [id, migration] : migrations) rest.scope.except.push_back(migration.scope);
    }
    const std::lock_guard lock(mutex_);
    auto known = std::next(scopes_.insert_or_assign(routing::kDefaultScope, std::move(rest)).first);
    // Both maps are ordered by id. Tenants and tables are fixed while a scope is shadowed, so they are copied once.
    for (const auto& [id, migration] : migrations) {
        if (!routing::is_shadowed(migration.phase)) continue;
        while (known != scopes_.end() && known->first < id) known = scopes_.erase(known);
        if (known == scopes_.end() || known->first != id) {
            known = scopes_.emplace_hint(known, id, new_scope(migration, tenant_column));
        }
        follow_phase(migration, known++->second);
    }
    scopes_.erase(known, scopes_.end());
    changed_.notify();
}

void ReplayScopes::update(const Migration& migration, const routing::TenantColumns& tenant_column) {
    const std::lock_guard lock(mutex_);
    if (routing::is_shadowed(migration.phase)) {
        const auto known = scopes_.try_emplace(migration.id, new_scope(migration, tenant_column)).first;
        follow_phase(migration, known->second);
    } else {
        scopes_.erase(migration.id);
    }
    changed_.notify();
}

}  // namespace penumbra::control
