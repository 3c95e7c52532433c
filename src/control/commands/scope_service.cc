#include "control/commands/scope_service.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include <fmt/format.h>

#include "control/checks/scope_rows.h"
#include "control/model/listing.h"
#include "control/model/overlaps.h"
#include "control/model/refusals.h"
#include "control/record/record_watch.h"

namespace penumbra::control {

using routing::Phase;

namespace {

Status check_name(std::string_view name) {
    const auto good = [](unsigned char c) { return std::isalnum(c) || c == '-' || c == '_' || c == '.'; };
    if (!name.empty() && name.size() <= 64 && std::ranges::all_of(name, good) &&
        std::isalnum(static_cast<unsigned char>(name[0])))
        return ok();
    return fail(Errc::invalid_argument, fmt::format("'{}' is not a valid migration name: use at most 64 letters, "
                                                    "digits, '-', '_' and '.', and start with a letter or digit",
                                                    name.substr(0, 80)));
}

/// For the audit log, which outlives the migration: "tenants a, b; tables media.*; without *.migrations".
std::string to_text(const routing::Scope& scope) {
    constexpr std::size_t kNamed = 20;
    std::string text = scope.is_rest ? "all the rest" : scope.all_tenants() ? "every tenant" : "tenants ";
    text += first_names(scope.tenants, kNamed);
    const auto add = [&text](std::string_view what, const std::vector<routing::TablePattern>& patterns) {
        for (const auto& pattern : patterns)
            text += fmt::format("{}{}", &pattern == patterns.data() ? what : std::string_view(", "), pattern.text());
    };
    add("; tables ", scope.allow);
    add("; without ", scope.deny);
    return text;
}

/// Whether the scope may take rows of a keyspace that is not confirmed since a restore.
bool may_have_moved(const routing::Scope& scope, const ServiceRecord& service) {
    return std::ranges::any_of(service.unconfirmed, [&](const std::string& keyspace) {
        const auto all = routing::TablePattern::parse((keyspace.empty() ? "*" : keyspace) + ".*");
        return !all || scope.overlaps({.allow = {all.value()}});
    });
}

}  // namespace

Status ScopeService::check_release(const Migration& migration) const {
    const auto schema = surroundings_.any_schema();
    TRY(jobs_.check_no_cleanup(migration));
    if (!schema) return fail(Errc::unavailable, "the schema is not known yet; try again");
    return control::check_release(*schema, migration, book_.all(), options_.tenant_column);
}

Status ScopeService::check_scope(const cql::SchemaPtr& schema, routing::Scope& scope,
                                 std::optional<routing::ScopeId> id, const Migrations& others) const {
    if (!schema) return fail(Errc::unavailable, "the schema of the source is not known yet; try again");
    const auto& columns = options_.tenant_column;
    TRY(check_patterns(*schema, scope, columns));
    const bool is_ordered_rest = scope.is_rest;
    const bool is_rest = is_ordered_rest || follows_complete_tenants(*schema, scope, others, columns);
    for (const auto& [other_id, other] : others) {
        const bool is_left_out =
            is_rest && (!id || other_id < *id) && (is_ordered_rest || other.phase == Phase::target_only);
        if (is_left_out) continue;
        // A rest leaves out only earlier migrations, so no later one may ever share a table with it.
        if (is_rest && id && other_id > *id && scope.overlaps(other.scope)) {
            return fail(
                Errc::conflict,
                fmt::format(
                    "a --rest migration must be newer than migration '{}'; delete it and create it again with --rest",
                    other.name));
        }
        TRY(check_overlap(*schema, scope, other, columns));
    }
    scope.is_rest = is_rest;
    scope.except = left_out_by(scope, id, others, followed_by(scope, others));
    const auto moves = [&](const cql::Table* table) { return !table->is_view && scope.moves(*table, columns); };
    if (is_rest && !scope.except.empty() && std::ranges::none_of(schema->tables(), moves))
        return fail(Errc::conflict, "other migrations already move all of these tables, so nothing is left for --rest");
    return ok();
}

Task<Result<Migration>> ScopeService::prepare(NewMigration order, const Migrations* migrations,
                                              std::optional<routing::ScopeId> edited) {
    const auto& others = *migrations;
    CO_TRY(check_name(order.name));
    if (options_.default_phase != Phase::source_only) {
        co_return fail(
            Errc::conflict,
            fmt::format("migrations can be created only with --phase source_only, and Penumbra runs with --phase {}",
                        routing::to_string(options_.default_phase)));
    }
    auto& tenants = order.scope.tenants;
    std::ranges::sort(tenants);
    tenants.erase(std::unique(tenants.begin(), tenants.end()), tenants.end());
    if (!tenants.empty() && order.scope.is_rest)
        co_return fail(Errc::invalid_argument,
                       "--rest covers all remaining tenants, so it cannot be combined with a list of tenants");
    if (!tenants.empty() && options_.tenant_column.empty()) {
        co_return fail(Errc::invalid_argument,
                       "a migration of tenants requires a tenant column; restart penumbra serve with --tenant-column");
    }
    if (std::ranges::find(tenants, std::string()) != tenants.end())
        co_return fail(Errc::invalid_argument, "a tenant name cannot be empty");
    for (const auto& [id, other] : others) {
        if (other.name == order.name)
            co_return fail(Errc::already_exists, fmt::format("migration '{}' already exists", order.name));
    }
    if (const auto schema = surroundings_.source.schema())
        order.scope.splits_partitions = has_split_partitions(*schema, order.scope, others, options_.tenant_column);
    auto known = check_scope(surroundings_.source.schema(), order.scope, edited, others);
    if (!known) {
        // It may be of a table that was made a moment ago, past this proxy.
        AWAIT_OK(surroundings_.source.refresh_schema());
        known = check_scope(surroundings_.source.schema(), order.scope, edited, others);
        // Tables that have moved since a backup may have been dropped on the source.
        if (!known && known.error().code != Errc::conflict && may_have_moved(order.scope, book_.service) &&
            check_scope(surroundings_.target.schema(), order.scope, edited, others))
            known = ok();
    }
    CO_TRY(std::move(known));
    Migration fresh;
    fresh.name = std::move(order.name);
    fresh.scope = std::move(order.scope);
    fresh.follows = followed_by(fresh.scope, others);
    fresh.purpose = order.purpose;
    fresh.created_at = Shard::here().clock().wall_micros();
    fresh.sync.is_unconfirmed =
        may_have_moved(fresh.scope, book_.service) ||
        (surroundings_.record != nullptr && !surroundings_.record->owners_of(fresh.scope).empty());
    co_return fresh;
}

Task<Result<Migration>> ScopeService::create(NewMigration order) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    auto by = order.by;
    const bool follows_cleanup = order.follows_cleanup;
    const auto rivals = book_.rivals_of(order.name, order.scope);
    AWAIT_VALUE(const auto fresh, prepare(std::move(order), &rivals));
    AWAIT_VALUE(auto migration, book_.on_store(&StateStore::create, fresh));
    options_.step("created");
    book_.epoch = migration.epoch;
    const bool affects_others = book_.put(migration);
    co_await routes_.publish(affects_others ? std::nullopt : std::optional(migration.id));
    // The first migration brings the table records. A backup without them cannot tell whose a table of the target is.
    if (book_.needs_flush()) {
        const auto stored = co_await book_.flush();
        if (!stored) log_.warn("cannot store the table records yet", {kv("error", stored.error().what)});
    }
    Status logged = ok();
    if (follows_cleanup) logged = co_await cleanups_.add(migration, fresh.created_at);
    auto entry = done_entry("create", std::move(by), migration.name);
    entry.at = fresh.created_at;
    entry.reason = to_text(migration.scope);
    entry.to = migration.phase;
    entry.epoch = migration.epoch.value();
    co_await audit_.record(std::move(entry));
    log_.info("migration created", {kv("migration", migration.name), kv("tenants", migration.scope.tenants.size()),
                                    kv("epoch", migration.epoch)});
    if (!logged)
        co_return fail(logged.error().in(
            "the migration was created, but --after-cleanup was not stored; delete it and create it again"));
    co_return migration;
}

Task<Result<Draft>> ScopeService::draft(NewMigration order) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    const auto rivals = book_.rivals_of(order.name, order.scope);
    AWAIT_VALUE(auto migration, prepare(std::move(order), &rivals));
    co_return drafted(std::move(migration));
}

Draft ScopeService::drafted(Migration migration) const {
    auto tables = tables_of(*surroundings_.source.schema(), migration.scope, options_.tenant_column);
    return {std::move(migration), std::move(tables)};
}

Task<Result<Draft>> ScopeService::edit(std::string name, ScopeEdit edit, bool dry_run, std::string by) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    CO_TRY(auto migration, book_.lookup(name));
    if (migration.phase != Phase::source_only) {
        co_return fail(Errc::conflict,
                       fmt::format("'{}' is in {}, and its scope can be edited only in source_only; create another "
                                   "migration for what is missing{}",
                                   migration.name, routing::to_string(migration.phase),
                                   routing::can_cancel(migration.phase) ? ", or cancel this one first" : ""));
    }
    CO_TRY(check_confirmed(migration));
    CO_TRY(check_release(migration));
    if (const auto* rest = rest_after(migration, book_.all())) {
        co_return fail(
            Errc::conflict,
            fmt::format(
                "the --rest migration '{}' covers everything that '{}' does not, so this scope cannot be edited",
                rest->name, migration.name));
    }
    auto scope = edit.after(migration.scope);
    CO_TRY(scope);
    scope.value().is_rest &= scope.value().all_tenants();
    scope.value().except.clear();
    auto others = book_.rivals_of(migration.name, scope.value());
    others.erase(migration.id);
    NewMigration order{migration.name, std::move(scope).value()};
    AWAIT_VALUE(const auto changed, prepare(std::move(order), &others, migration.id));
    if (changed.sync.is_unconfirmed)
        co_return fail(Errc::conflict,
                       "the state was restored, and the rows outside migrations are not confirmed yet; "
                       "create another migration, or see `penumbra check`");
    migration.scope = changed.scope;
    migration.follows = changed.follows;
    if (dry_run) co_return drafted(std::move(migration));
    // As in remove(): a row that it gives up may be another migration's next.
    AWAIT_OK(surroundings_.data_plane.hold(migration.id, Deadline::in(Shard::here().clock(), options_.hold_timeout)));
    auto stored = co_await book_.on_store(&StateStore::set_scope, migration);
    if (stored) {
        migration.epoch = book_.epoch = stored.value();
        book_.put(migration);
        co_await routes_.publish();
    }
    co_await surroundings_.data_plane.release(migration.id);
    CO_TRY(std::move(stored));
    AWAIT_OK(await_slow_requests(migration.id));
    auto entry = done_entry("edit", std::move(by), migration.name);
    entry.from = migration.phase;
    entry.reason = edit.text();
    entry.epoch = migration.epoch.value();
    co_await audit_.record(std::move(entry));
    log_.info("migration edited", {kv("migration", migration.name), kv("tenants", migration.scope.tenants.size()),
                                   kv("epoch", migration.epoch)});
    co_return drafted(std::move(migration));
}

Task<Result<Migration>> ScopeService::set_purpose(std::string name, Purpose purpose, bool dry_run, std::string by) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    CO_TRY(auto migration, book_.lookup(name));
    if (migration.purpose == purpose) co_return migration;
    if (migration.phase == Phase::target_only)
        co_return fail(Errc::conflict, fmt::format("'{}' is complete, so its purpose cannot change", migration.name));
    migration.purpose = purpose;
    if (dry_run) co_return migration;
    const Event change = event::PurposeChanged{purpose};
    const Book::Write keep_epoch = [](StateStore& store, const Migration& changed) -> Result<routing::Epoch> {
        TRY(store.put({changed}));
        return changed.epoch;
    };
    AWAIT_OK(book_.apply(migration.id, change, keep_epoch));
    auto entry = done_entry("edit", std::move(by), migration.name);
    entry.from = migration.phase;
    entry.reason = fmt::format("purpose {}", to_string(purpose));
    co_await audit_.record(std::move(entry));
    co_return migration;
}

Result<std::vector<routing::ScopeId>> ScopeService::takers_of(const cql::Table& table) const {
    const auto refuse = [&table](const std::string& why) {
        return fail(Errc::conflict, fmt::format("Penumbra cannot take {}: {}", table.cql_name(), why));
    };
    if (routing::is_shadowed(options_.default_phase) && options_.default_phase != Phase::target_primary)
        return refuse("the source is the primary of the setting `phase`, so a repair would delete rows");
    std::vector<routing::ScopeId> ids;
    for (const auto& [id, stored] : book_.all()) {
        auto migration = stored;
        leave_out_foreign(migration, {});
        if (!routing::is_shadowed(migration.phase) || !migration.scope.moves(table, options_.tenant_column)) continue;
        if (migration.phase != Phase::target_primary)
            return refuse(fmt::format("the source is the primary of '{}', so a repair would delete rows", stored.name));
        // A job keeps its scope, so it would prove the table without reading it.
        if (jobs_.running(id)) return refuse(fmt::format("'{}' has a job. Wait for it, or stop it", stored.name));
        ids.push_back(id);
    }
    if (ids.empty()) return refuse("no migration in target_primary covers it");
    return ids;
}

Task<Result<std::set<TableName>>> ScopeService::take_tables(std::vector<std::string> patterns, bool dry_run,
                                                            std::string by) {
    std::set<TableName> names;
    if (patterns.empty()) co_return names;
    AWAIT_VALUE(const auto turn, queue_.enter());
    const auto schemas = surroundings_.schemas();
    std::map<routing::ScopeId, sync::Extent> gains;
    for (const auto& text : patterns) {
        CO_TRY(const auto pattern, routing::TablePattern::parse(text));
        // TargetOwnership takes the tables that the source has.
        bool has_match = std::ranges::any_of(user_tables({schemas[0], nullptr}), [&pattern](const TableName& name) {
            return pattern.matches(name.first, name.second);
        });
        for (const auto& [name, record] : book_.tables()) {
            if (!pattern.matches(name.first, name.second) || !record.identity[0].empty() ||
                !knows_target_table(record, name, schemas))
                continue;
            CO_TRY(const auto ids, takers_of(*schemas[1]->table(name.first, name.second)));
            for (const auto id : ids) gains[id] = gains[id] | sync::Extent::of_table(name);
            names.insert(name);
            has_match = true;
        }
        if (!has_match) co_return fail(Errc::not_found, fmt::format("no table matches '{}'", text));
    }
    if (dry_run) co_return names;
    for (const auto& name : names) {
        auto record = book_.tables().at(name);
        record.origin = TableRecord::Origin::own;
        book_.note_table(name, record);
    }
    book_.set_foreign(foreign_tables(book_.tables(), schemas));
    for (const auto& [id, rows] : gains) book_.note(id, event::TableChanged{"it took a table of the target", rows});
    const auto stored = co_await book_.flush();
    co_await routes_.publish();
    auto entry = done_entry("take tables", std::move(by));
    entry.reason = fmt::format("took {} of the target", fmt::join(patterns, ", "));
    if (!stored) {
        entry.outcome = "failed";
        entry.error = stored.error().what;
    }
    co_await audit_.record(std::move(entry));
    CO_TRY(stored);
    co_return names;
}

Status ScopeService::check_removal(const Migration& migration) const {
    if (migration.phase != Phase::source_only) {
        return fail(Errc::conflict, fmt::format("'{}' is in {}; only a migration in source_only can be deleted{}",
                                                migration.name, routing::to_string(migration.phase),
                                                routing::can_cancel(migration.phase) ? ", so cancel it first" : ""));
    }
    TRY(migration.sync.is_unconfirmed ? jobs_.check_no_cleanup(migration) : check_release(migration));
    if (const auto* rest = rest_after(migration, book_.all()); rest && rest->phase != Phase::source_only) {
        return fail(Errc::conflict, fmt::format("the --rest migration '{0}' has started without the rows of '{1}' "
                                                "and cannot include them now; move them with `penumbra run {1}`",
                                                rest->name, migration.name));
    }
    return ok();
}

Task<Result<std::vector<routing::ScopeId>>> ScopeService::check_next_owners(Migration migration) const {
    const auto schema = surroundings_.any_schema();
    if (!schema) co_return fail(Errc::unavailable, "the schema is not known yet; try again");
    std::vector<routing::ScopeId> ids;
    routing::Scope complete;
    std::set<std::string> names;
    for (const auto& [other, tables] : next_owners(*schema, migration, book_.all(), options_.tenant_column)) {
        if (other->phase != Phase::target_only) {
            ids.push_back(other->id);
            continue;
        }
        std::ranges::copy(other->scope.tenants, std::back_inserter(complete.tenants));
        complete.splits_partitions |= other->scope.splits_partitions;
        for (const auto* table : tables) names.insert(table->keyspace + "." + table->name);
    }
    if (names.empty()) co_return ids;
    for (const auto& name : names) {
        CO_TRY(auto pattern, routing::TablePattern::parse(name));
        complete.allow.push_back(std::move(pattern));
    }
    const auto by = Deadline::in(Shard::here().clock(), options_.look_timeout);
    const bool has_left =
        co_await is_seen_empty(&surroundings_.source, std::move(complete), options_.tenant_column, by);
    if (has_left) co_return ids;
    co_return fail(Errc::conflict,
                   fmt::format("the source may have rows of complete tenants in {}, and only '{}' can move them. Try "
                               "again if the source is down; otherwise confirm the phase of the migration",
                               fmt::join(names, ", "), migration.name));
}

Task<Result<Migration>> ScopeService::remove(std::string name, std::string by) {
    AWAIT_VALUE(const auto turn, queue_.enter());
    CO_TRY(const auto migration, book_.lookup(name));
    CO_TRY(check_removal(migration));
    // Rows that may have moved since the backup stay closed without their migration.
    std::set<std::string> unconfirmed;
    std::vector<routing::ScopeId> owners;
    const auto close_rows = [&] {
        book_.service.unconfirmed.insert(unconfirmed.begin(), unconfirmed.end());
        const event::StateRestored restored{fmt::format("it got rows of the restored migration '{}'", migration.name),
                                            false};
        for (const auto id : owners) book_.note(id, restored);
    };
    if (migration.sync.is_unconfirmed) {
        AWAIT_VALUE(owners, check_next_owners(migration));
        for (const auto& [keyspace, table] : user_tables(surroundings_.schemas())) {
            if (migration.scope.covers_table(keyspace, table)) unconfirmed.insert(keyspace);
        }
        close_rows();
        AWAIT_OK(book_.flush());
    }
    // Requests that run under its id end first, so that a later migration of the same rows need not know of it.
    AWAIT_OK(surroundings_.data_plane.hold(migration.id, Deadline::in(Shard::here().clock(), options_.hold_timeout)));
    auto removed = co_await book_.on_store(&StateStore::remove, migration.id);
    if (removed) {
        book_.epoch = removed.value();
        book_.erase(migration.id);
        close_rows();  // The RecordKeeper may have opened the other rows meanwhile.
        co_await routes_.publish();
    }
    co_await surroundings_.data_plane.release(migration.id);
    CO_TRY(const auto epoch, std::move(removed));
    AWAIT_OK(await_slow_requests(migration.id));
    auto entry = done_entry("delete", std::move(by), migration.name);
    entry.reason = to_text(migration.scope);
    entry.from = migration.phase;
    entry.epoch = epoch.value();
    co_await audit_.record(std::move(entry));
    log_.info("migration deleted", {kv("migration", migration.name), kv("epoch", epoch)});
    co_return migration;
}

/// They outlive a hold. The caller keeps its turn, so no other migration gets their rows meanwhile.
Task<Status> ScopeService::await_slow_requests(routing::ScopeId scope) {
    const auto by = Deadline::in(Shard::here().clock(), options_.settle_timeout);
    const auto settled = co_await surroundings_.data_plane.settle(scope, nullptr, by);
    if (!settled) co_return fail(settled.error().in("the change is in effect, but earlier requests are still running"));
    co_return ok();
}

}  // namespace penumbra::control
