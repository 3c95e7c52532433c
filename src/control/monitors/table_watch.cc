#include "control/monitors/table_watch.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

/// A column outside the key that `twin` lacks. Null if there is none, or no twin.
const cql::ColumnDef* column_beyond(const cql::Table& table, const cql::Table* twin) {
    const auto found = std::ranges::find_if(table.columns, [twin](const cql::ColumnDef& column) {
        const bool is_key = column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
        return twin && !is_key && !twin->column(column.name);
    });
    return found == table.columns.end() ? nullptr : &*found;
}

bool agree_on(const TableName& name, const Schemas& schemas) {
    const auto* source = table_on(routing::Side::source, schemas, name);
    const auto* target = table_on(routing::Side::target, schemas, name);
    if (!source || !target) return source == target;
    return source->columns == target->columns && source->default_ttl == target->default_ttl &&
           source->indexes.size() == target->indexes.size();
}

}  // namespace

void TableWatch::observe(const Schemas& schemas) {
    // A change of a migration can begin or end a dispute.
    if (book_.all().empty() || (schemas == schemas_ && disputed_.empty() && contested_.empty())) return;
    std::array was_seen{schemas_[0] != nullptr, schemas_[1] != nullptr};
    const auto earlier = std::exchange(schemas_, schemas);
    auto names = user_tables(schemas);
    for (const auto& [name, record] : book_.tables()) {
        names.insert(name);
        for (std::size_t side = 0; side < was_seen.size(); ++side) was_seen[side] |= !record.identity[side].empty();
    }
    std::map<TableName, std::pair<TableRecord, TableRecord>> changed;
    for (const auto& name : names) {
        const auto known = book_.tables().find(name);
        auto before = known == book_.tables().end() ? TableRecord() : known->second;
        auto after = next_record(name, before, !was_seen[1]);
        const bool has_differed = earlier[0] && earlier[1] && !agree_on(name, earlier);
        if (has_differed && before.origin == TableRecord::Origin::own && agree_on(name, schemas)) compare_again(name);
        if (after == before) continue;
        book_.note_table(name, after);
        changed.try_emplace(name, std::move(before), std::move(after));
    }
    book_.set_foreign(foreign_tables(book_.tables(), schemas));
    for (const auto& [name, records] : changed) {
        const auto& [before, after] = records;
        for (const auto side : routing::kSides) {
            const auto at = static_cast<std::size_t>(side);
            if (was_seen[at] && after.identity[at] != before.identity[at]) end_proofs(name, before, after, side);
        }
    }
    list_tables();
    changed_.notify();
    auto disputed = disputed_tables(book_.tables(), schemas, columns_, book_.pointers());
    if (disputed == disputed_) return;
    for (const auto& table : disputed) {
        // ContestCheck reports those, if they have rows.
        if (!contested_.contains({table.keyspace, table.table}))
            log_.error("a table is not served", {kv("why", table.why)});
    }
    disputed_ = std::move(disputed);
}

TableRecord TableWatch::next_record(const TableName& name, const TableRecord& before, bool is_first_sight) const {
    auto after = record_of(name, before, schemas_, columns_, true);
    for (const auto side : routing::kSides) {
        const auto* table = table_on(side, schemas_, name);
        if (table && after.tenant_key != before.tenant_key && pins_tenant_key(*table, book_.pointers()))
            after = record_of(name, before, schemas_, columns_, false);
    }
    after.origin = origin_of(name, before, after, is_first_sight);
    return after;
}

TableRecord::Origin TableWatch::origin_of(const TableName& name, const TableRecord& before, const TableRecord& after,
                                          bool is_first_sight) const {
    using enum TableRecord::Origin;
    if (after.identity[1].empty() || INJECT("control.own_foreign_tables")) return own;
    // A retired source keeps the names of tables that have been dropped since. They must not open a later table to
    // clients without a login.
    const bool is_source_stale = book_.cluster(routing::Side::source).is_retired && lends_login_(routing::Side::target);
    const bool is_on_source = !after.identity[0].empty() && !is_source_stale;
    if (!schemas_[1] || knows_target_table(before, name, schemas_)) {
        if (before.origin == own) return own;
        return is_on_source ? contested : foreign;
    }
    if (is_on_source || changes_.is_changing(name.first, name.second) || is_pending(routing::Side::source, name))
        return own;
    // An upgraded state may have no tables, and a backup lacks those that clients have created since.
    const auto& table = *table_on(routing::Side::target, schemas_, name);
    const bool backup_may_lack_it = is_first_sight || !schemas_[0] || schemas_[0]->has_keyspace(name.first);
    const auto may_have_it = [&](const auto& one) {
        const Migration& migration = one.second;
        const auto& scope = migration.scope;
        if (!scope.covers_table(name.first, name.second) || !scope.can_select(table, columns_)) return false;
        if (is_first_sight && routing::primary_of(migration.phase) == routing::Side::target) return true;
        // The rows of its tenants there may be the only sign that they have moved.
        return migration.sync.is_unconfirmed && (!scope.all_tenants() || backup_may_lack_it);
    };
    // The backup may also lack the migration that has the table.
    const auto& unconfirmed = book_.service.unconfirmed;
    const bool may_have_moved = backup_may_lack_it && schemas_[0] && schemas_[0]->has_keyspace(name.first) &&
                                (unconfirmed.contains("") || unconfirmed.contains(name.first));
    return may_have_moved || std::ranges::any_of(book_.all(), may_have_it) ? own : foreign;
}

void TableWatch::list_tables() {
    missing_ = {};
    contested_.clear();
    for (const auto& [name, record] : book_.tables()) {
        if (record.origin == TableRecord::Origin::contested) contested_.insert(name);
        for (const auto side : routing::kSides) {
            const auto* table = table_on(side, schemas_, name);
            const auto lacking = static_cast<std::size_t>(routing::other(side));
            if (!table || !schemas_[lacking]) continue;
            if (record.identity[lacking].empty() ||
                column_beyond(*table, table_on(routing::other(side), schemas_, name)))
                missing_[lacking].push_back(table);
        }
    }
}

void TableWatch::end_contest(const TableName& name) {
    if (contested_.erase(name) == 0) return;
    auto record = book_.tables().at(name);
    record.origin = TableRecord::Origin::own;
    book_.note_table(name, record);
}

void TableWatch::end_proofs(const TableName& name, const TableRecord& before, const TableRecord& after,
                            routing::Side changed) {
    if (changes_.is_changing(name.first, name.second)) return;
    const auto at = static_cast<std::size_t>(changed);
    // A new table with a pending change came through the proxy, and its writes are pending behind that change.
    if (before.identity[at].empty() && is_pending(changed, name)) return;
    const auto* what = before.identity[at].empty() ? "created" : after.identity[at].empty() ? "dropped" : "changed";
    const auto other = routing::other(changed);
    const bool follows_other = is_pending(changed, name) || (before.identity[at].empty() &&
                                                             !before.identity[static_cast<std::size_t>(other)].empty());
    const auto* when = follows_other ? "later than on" : is_pending(other, name) ? "earlier than on" : "without";
    const auto why = fmt::format("{}.{} was {} on the {} {} the other cluster", name.first, name.second, what,
                                 routing::to_string(changed), when);
    for (const auto& [id, migration] : book_.all()) {
        const auto* table = table_on(routing::primary_of(migration.phase), schemas_, name);
        if (!routing::is_shadowed(migration.phase) || table == nullptr || !migration.scope.names(*table)) continue;
        if (migration.scope.can_select(*table, columns_) || (!before.tenant_key.empty() && !columns_.column_of(*table)))
            book_.note(id, event::TableChanged{why, sync::Extent::of_table(name)});
    }
}

/// A verify may have met the table between the two halves of a direct change.
void TableWatch::compare_again(const TableName& name) {
    const auto why = fmt::format("the schema of {}.{} differed between the clusters", name.first, name.second);
    for (const auto& [id, migration] : book_.all()) {
        const bool has_differed = !migration.sync.doubts.rows({Doubt::Cause::differs}).tokens_of(name).empty();
        const bool is_verifying = migration.verify.state == VerifyState::running &&
                                  migration.scope.covers_table(name.first, name.second) &&
                                  !changes_.is_changing(name.first, name.second);
        if (has_differed || is_verifying) book_.note(id, event::DifferencesSeen{why, sync::Extent::of_table(name)});
    }
}

std::string TableWatch::dispute_of(const Migration& migration) const {
    const auto found = std::ranges::find_if(disputed_, [&](const routing::ClosedTable& table) {
        return migration.scope.covers_table(table.keyspace, table.table);
    });
    return found == disputed_.end() ? std::string() : found->why;
}

TableWatch::Missing TableWatch::missing(const Migration& migration) const {
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    const auto lacks_change = [&](const routing::ClosedTable& closed) {
        if (closed.rows != routing::ClosedTable::rows_on(shadow) || !closed.indexed_column.empty()) return false;
        if (closed.table.empty()) return migration.scope.covers_keyspace(closed.keyspace);
        const auto* table = table_on(routing::other(shadow), schemas_, {closed.keyspace, closed.table});
        return table && !table->is_view && migration.scope.moves(*table, columns_);
    };
    for (const auto* table : missing_[static_cast<std::size_t>(shadow)]) {
        if (!migration.scope.moves(*table, columns_)) continue;
        const auto* column = column_beyond(*table, table_on(shadow, schemas_, {table->keyspace, table->name}));
        // The primary may be about to drop that column too.
        const auto awaits_change = [&](const routing::ClosedTable& closed) {
            return (column || closed.rows == routing::ClosedTable::rows_on(shadow)) &&
                   closed.keyspace == table->keyspace && (closed.table.empty() || closed.table == table->name);
        };
        if (std::ranges::any_of(book_.service.unready, awaits_change)) continue;
        if (changes_.is_changing(table->keyspace, table->name)) continue;
        return {column ? fmt::format("the column {} of {}", column->name, table->cql_name()) : table->cql_name()};
    }
    return {{}, std::ranges::any_of(book_.service.unready, lacks_change)};
}

bool TableWatch::refuses_copy(const Migration& migration) const {
    const auto primary = routing::primary_of(migration.phase);
    const auto& from = schemas_[static_cast<std::size_t>(primary)];
    const auto& to = schemas_[static_cast<std::size_t>(routing::other(primary))];
    return from && to && !sync::check_schema(*from, *to, migration.scope, columns_, sync::Derived::ignored).empty();
}

}  // namespace penumbra::control
