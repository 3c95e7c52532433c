#include "control/model/ownership.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/inject.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

/// It has no name, so a column that stays the tenant's under a new name keeps its key.
std::string tenant_key_of(const cql::Table& table, const routing::TenantColumns& columns) {
    const auto key = columns.of(table);
    if (!key.is_in_partition_key()) return {};
    return fmt::format("{}:{}:{}", key.column->position, cql::to_cql(*key.column->type), key.separator);
}

bool is_same_table(const std::string& identity, const cql::Table& table) {
    return identity.starts_with(to_string(table.id));
}

/// A table whose tenant key is not the stored one, although a migration depends on it.
struct KeyChange {
    const cql::Table* table = nullptr;
    routing::Side side = routing::Side::source;
    const Migration* restored = nullptr;  ///< one that has begun, if the phases of all those come from a backup

    std::string why() const {
        if (restored == nullptr) {
            return fmt::format(
                "the tenant column of {} was changed on the {}, which would give its rows to another cluster. Rename "
                "the column back there, or drop the table",
                table->cql_name(), routing::to_string(side));
        }
        return fmt::format(
            "the tenant column of {} was changed on the {} after the backup. If it was renamed directly while tenants "
            "were moving, rename it back. Otherwise cancel {} and the table's other migrations with --force, and "
            "then name their phases",
            table->cql_name(), routing::to_string(side), restored->name);
    }
};

std::optional<KeyChange> key_change_of(const TableName& name, const TableRecord& record, const Schemas& schemas,
                                       const routing::TenantColumns& columns,
                                       const std::vector<const Migration*>& migrations) {
    for (const auto side : routing::kSides) {
        const auto at = static_cast<std::size_t>(side);
        const auto* table = table_on(side, schemas, name);
        if (table == nullptr || !is_same_table(record.identity[at], *table) ||
            tenant_key_of(*table, columns) == record.tenant_key || !pins_tenant_key(*table, migrations))
            continue;
        KeyChange change{table, side};
        for (const auto* migration : migrations) {
            if (migration->phase == routing::Phase::source_only || !migration->scope.names(*table)) continue;
            if (!migration->sync.is_unconfirmed) return KeyChange{table, side};
            change.restored = migration;
        }
        return change;
    }
    return std::nullopt;
}

}  // namespace

TableRecord record_of(const TableName& name, const TableRecord& before, const Schemas& schemas,
                      const routing::TenantColumns& columns, bool may_change_key) {
    TableRecord record = before;
    std::optional<std::string> key;
    bool is_known = false;
    for (std::size_t side = 0; side < schemas.size(); ++side) {
        auto& identity = record.identity[side];
        if (!schemas[side]) {
            is_known |= !identity.empty();
            continue;
        }
        const auto* table = schemas[side]->table(name.first, name.second);
        if (table == nullptr) {
            identity.clear();
            continue;
        }
        is_known |= is_same_table(identity, *table);
        if (!key) key = tenant_key_of(*table, columns);
        identity = fmt::format("{} {}", to_string(table->id), tenant_key_of(*table, columns));
        for (const auto& [column, at] : table->dropped) identity += fmt::format(" {}@{}", column, at);
    }
    if (key && (may_change_key || !is_known)) record.tenant_key = std::move(*key);
    return record;
}

cql::TypePtr tenant_type_of(const TableRecord& record) {
    const auto text = std::string_view(record.tenant_key).substr(record.tenant_key.find(':') + 1);
    auto type = cql::parse_type(text.substr(0, text.find(':')), {}, cql::no_udts);
    return type ? std::move(type).value() : nullptr;
}

bool knows_target_table(const TableRecord& record, const TableName& name, const Schemas& schemas) {
    const auto* table = table_on(routing::Side::target, schemas, name);
    return table != nullptr && is_same_table(record.identity[1], *table);
}

std::vector<routing::TablePattern> foreign_tables(const TableRecords& records, const Schemas& schemas) {
    constexpr std::size_t kLongestPattern = 256;
    std::set<std::string> shared_keyspaces, texts;
    std::vector<TableName> names;
    for (const auto& [name, record] : records) {
        // A follower's records may be older than its schemas.
        const bool is_foreign = record.origin == TableRecord::Origin::foreign &&
                                !table_on(routing::Side::source, schemas, name) &&
                                knows_target_table(record, name, schemas);
        if (is_foreign) names.push_back(name);
        if (!is_foreign || !schemas[0] || schemas[0]->has_keyspace(name.first)) shared_keyspaces.insert(name.first);
    }
    for (const auto& [keyspace, table] : names) {
        const auto text = fmt::format("{}.{}", keyspace, shared_keyspaces.contains(keyspace) ? table : "*");
        texts.insert(text.size() > kLongestPattern ? text.substr(0, kLongestPattern - 1) + "*" : text);
    }
    std::vector<routing::TablePattern> patterns;
    for (const auto& text : texts) {
        if (auto pattern = routing::TablePattern::parse(text)) patterns.push_back(std::move(pattern).value());
    }
    return patterns;
}

void leave_out_foreign(Migration& migration, const std::vector<routing::TablePattern>& foreign) {
    // left_out_by() marks none of its scopes as a rest.
    auto& scope = migration.scope;
    std::erase_if(scope.except, [](const routing::Scope& one) { return one.is_rest; });
    if (scope.all_tenants() && migration.phase == routing::Phase::target_only) return;
    routing::Scope others{.is_rest = true};
    std::ranges::copy_if(foreign, std::back_inserter(others.allow),
                         [&scope](const auto& pattern) { return scope.overlaps({.allow = {pattern}}); });
    if (!others.allow.empty()) scope.except.push_back(std::move(others));
}

std::vector<std::string> foreign_tables_of(const Migration& migration) {
    std::vector<std::string> names;
    for (const auto& others : migration.scope.except) {
        if (!others.is_rest) continue;
        for (const auto& pattern : others.allow) names.emplace_back(pattern.text());
    }
    return names;
}

std::set<TableName> user_tables(const Schemas& schemas) {
    std::set<TableName> names;
    for (const auto& schema : schemas) {
        if (!schema) continue;
        for (const auto* table : schema->tables()) {
            if (routing::is_application_table(*schema, *table)) names.emplace(table->keyspace, table->name);
        }
    }
    return names;
}

std::set<TableName> known_tables(const TableRecords& records, const Schemas& schemas) {
    auto names = user_tables(schemas);
    for (const auto& [name, record] : records) names.insert(name);
    return names;
}

bool pins_tenant_key(const cql::Table& table, const std::vector<const Migration*>& migrations) {
    bool has_tenants = false;
    bool has_begun = false;
    for (const auto* migration : migrations) {
        if (!migration->scope.names(table)) continue;
        has_tenants |= !migration->scope.all_tenants();
        has_begun |= migration->phase != routing::Phase::source_only;
    }
    return has_tenants && has_begun;
}

std::vector<routing::ClosedTable> disputed_tables(const TableRecords& records, const Schemas& schemas,
                                                  const routing::TenantColumns& columns,
                                                  const std::vector<const Migration*>& migrations) {
    std::vector<routing::ClosedTable> disputed;
    if (INJECT("control.derive_ownership")) return disputed;
    for (const auto& [name, record] : records) {
        const auto* contested =
            record.origin == TableRecord::Origin::contested ? table_on(routing::Side::source, schemas, name) : nullptr;
        const auto takes_it = [contested](const Migration* one) {
            return one->scope.all_tenants() && routing::is_shadowed(one->phase) && one->scope.names(*contested);
        };
        if (contested && std::ranges::any_of(migrations, takes_it)) {
            disputed.push_back(
                {name.first, name.second, routing::ClosedTable::Rows::all,
                 fmt::format("the target had a table {} before the source. If it has other columns, another default "
                             "TTL or rows that the source lacks, drop one of the two directly, or make them equal",
                             contested->cql_name())});
            continue;
        }
        if (const auto change = key_change_of(name, record, schemas, columns, migrations))
            disputed.push_back({name.first, name.second, routing::ClosedTable::Rows::all, change->why()});
    }
    return disputed;
}

Status check_restored_keys(const Migration& migration, const TableRecords& records, const Schemas& schemas,
                           const routing::TenantColumns& columns, const std::vector<const Migration*>& migrations) {
    for (const auto& [name, record] : records) {
        const auto change = key_change_of(name, record, schemas, columns, migrations);
        if (change && change->restored != nullptr && migration.scope.names(*change->table))
            return fail(Errc::conflict, change->why());
    }
    return ok();
}

std::vector<routing::ClosedTable> undecided_tables(const std::set<TableName>& earlier, const Schemas& schemas,
                                                   const std::vector<Migration>& migrations) {
    std::vector<routing::ClosedTable> undecided;
    for (const auto& name : user_tables(schemas)) {
        if (earlier.contains(name) || INJECT("control.guess_later_owner")) continue;
        const auto may_lose_it = [&name](const Migration& migration) {
            return !migration.scope.all_tenants() && migration.phase != routing::Phase::source_only &&
                   migration.scope.covers_table(name.first, name.second);
        };
        if (std::ranges::none_of(migrations, may_lose_it)) continue;
        undecided.push_back({name.first, name.second, routing::ClosedTable::Rows::all,
                             fmt::format("this proxy has not read from etcd which migration owns the new table {}.{}; "
                                         "try again",
                                         name.first, name.second)});
    }
    return undecided;
}

routing::Closures closures_of(const ServiceRecord& service, std::vector<routing::ClosedTable> disputed,
                              const std::vector<const Migration*>& migrations) {
    routing::Closures closures{std::move(disputed)};
    closures.tables.insert(closures.tables.end(), service.unready.begin(), service.unready.end());
    const auto* why =
        "Penumbra's state was restored from a backup or has replaced a lost one, and these rows may have moved to the "
        "target; see `penumbra check`";
    for (const auto& keyspace : service.unconfirmed)
        closures.tables.push_back({keyspace, {}, routing::ClosedTable::Rows::of_no_migration, why});
    for (const auto* migration : migrations) {
        if (migration->sync.is_unconfirmed) closures.unconfirmed.insert(migration->id);
    }
    return closures;
}

}  // namespace penumbra::control
