#include "control/model/scope_check.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "base/inject.h"
#include "config/registry.h"
#include "control/model/column_guess.h"
#include "control/model/scope_tables.h"
#include "cql/types/value.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

using routing::Scope;
using routing::TablePattern;

/// The names that a pattern could have meant: its own stars stay, so that shp.* becomes shop.*.
std::vector<std::string> names_like(const cql::Schema& schema, std::string_view pattern) {
    const auto dot = pattern.find('.');
    const auto keyspace = pattern.substr(0, dot);
    const auto table = pattern.substr(dot + 1);
    const auto has_star = [](std::string_view part) { return part.find('*') != std::string_view::npos; };
    std::vector<std::string> names;
    for (const auto* one : schema.tables()) {
        if (!routing::is_application_table(schema, *one)) continue;
        names.push_back(fmt::format("{}.{}", has_star(keyspace) ? keyspace : std::string_view(one->keyspace),
                                    has_star(table) ? table : std::string_view(one->name)));
    }
    return names;
}

/// Whether the table has a tenant column that the scope could select by, whatever its type.
bool has_tenants(const Scope& scope, const cql::Table& table, const routing::TenantColumns& tenant_column) {
    const auto key = tenant_column.of(table);
    return key.is_in_partition_key() || (key.column != nullptr && scope.splits_partitions);
}

Status check_pattern(const cql::Schema& schema, const TablePattern& pattern, const Scope& scope,
                     const routing::TenantColumns& tenant_column) {
    const cql::Table* unfit = nullptr;
    for (const auto* table : schema.tables()) {
        if (routing::belongs_to_server(schema, *table) || !pattern.matches(table->keyspace, table->name)) continue;
        if (!table->is_view && (scope.all_tenants() || has_tenants(scope, *table, tenant_column))) return ok();
        if (!unfit || unfit->is_view || (!table->is_view && tenant_column.column_of(*table))) unfit = table;
    }
    if (unfit && unfit->is_view) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} is a materialized view and moves with its base table; name the base table instead",
                                unfit->cql_name()));
    }
    if (unfit && tenant_column.column_of(*unfit))
        return fail(Errc::invalid_argument,
                    fmt::format("{}: {}", unfit->cql_name(), why_shared(*unfit, tenant_column)));
    if (unfit) {
        return fail(Errc::invalid_argument, fmt::format("'{}' matches no table with the tenant column {}; create a "
                                                        "separate migration without --tenant to move {}{}",
                                                        pattern.text(), tenant_column.name(), unfit->cql_name(),
                                                        tenant_column_hint(schema, *unfit, tenant_column)));
    }
    const auto names = names_like(schema, pattern.text());
    const auto meant = std::ranges::min_element(
        names, {}, [&](const std::string& name) { return config::edit_distance(pattern.text(), name); });
    return fail(Errc::invalid_argument, fmt::format("the table pattern '{}' matches nothing{}", pattern.text(),
                                                    meant != names.end() ? fmt::format("; did you mean {}?", *meant)
                                                                         : ": the source has no tables"));
}

/// Tables may differ in the type of the tenant column. A tenant that fits none of them is a mistake.
Status check_tenants(const cql::Schema& schema, const Scope& scope, const routing::TenantColumns& tenant_column) {
    std::vector<const cql::ColumnDef*> columns;
    std::string hint;
    for (const auto* table : schema.tables()) {
        if (scope.all_tenants() || !scope.covers_table(table->keyspace, table->name)) continue;
        if (has_tenants(scope, *table, tenant_column)) {
            columns.push_back(tenant_column.column_of(*table));
        } else if (columns.empty() && hint.empty()) {
            hint = tenant_column_hint(schema, *table, tenant_column);
        }
    }
    if (columns.empty() && !scope.all_tenants()) {
        if (hint.empty())
            hint = " in its partition key; correct --tenant-column, or omit --tenant to move whole tables";
        return fail(Errc::invalid_argument,
                    fmt::format("no table in scope has the tenant column {}{}", tenant_column.name(), hint));
    }
    for (const auto& tenant : scope.tenants) {
        const auto fits = [&](const cql::ColumnDef* one) { return cql::from_text(*one->type, tenant).has_value(); };
        if (std::ranges::any_of(columns, fits)) continue;
        return fail(Errc::invalid_argument,
                    fmt::format("tenant '{}' is not a valid value for the column {} ({})", tenant,
                                columns.front()->name, cql::to_cql(*columns.front()->type)));
    }
    return ok();
}

}  // namespace

Status check_patterns(const cql::Schema& schema, const Scope& scope, const routing::TenantColumns& tenant_column) {
    for (const auto& pattern : scope.allow) {
        auto checked = check_pattern(schema, pattern, scope, tenant_column);
        if (!checked) return checked;
    }
    for (const auto& pattern : scope.deny) {
        // `*.migrations` may be said everywhere, whether or not there is one here. A single table is meant.
        if (pattern.text().find('*') != std::string::npos) continue;
        auto checked = check_pattern(schema, pattern, Scope(), tenant_column);
        if (!checked) return checked;
    }
    const auto is_covered = [&](const cql::Table* table) {
        return !table->is_view && scope.covers_table(table->keyspace, table->name);
    };
    if (std::ranges::none_of(schema.tables(), is_covered)) {
        return fail(Errc::invalid_argument,
                    "the migration would move no table: the source has none, or --exclude-table excludes them all");
    }
    return check_tenants(schema, scope, tenant_column);
}

namespace {

/// Whether the scope would select rows of the table if no other migration existed.
bool would_move(const Scope& scope, const cql::Table& table, const routing::TenantColumns& tenant_column) {
    return scope.covers_table(table.keyspace, table.name) && scope.can_select(table, tenant_column);
}

/// Tables with rows of named tenants that both cover.
std::vector<const cql::Table*> shared_tables(const cql::Schema& schema, const Scope& one, const Scope& other,
                                             const routing::TenantColumns& tenant_column) {
    auto tables = schema.tables();
    std::erase_if(tables, [&](const cql::Table* table) {
        return table->is_view || !would_move(one, *table, tenant_column) || !would_move(other, *table, tenant_column);
    });
    return tables;
}

/// Describes two spellings of one value, such as a UUID in capitals. Empty if there are none.
std::string same_tenant(const cql::Schema& schema, const Scope& one, const Scope& other,
                        const routing::TenantColumns& tenant_column) {
    std::set<std::string> types;
    for (const auto* table : shared_tables(schema, one, other, tenant_column)) {
        const auto& type = *tenant_column.column_of(*table)->type;
        if (!types.insert(cql::to_cql(type)).second || INJECT("control.tenants_are_text")) continue;
        std::map<Bytes, std::string> known;
        for (const auto& tenant : other.tenants) {
            if (auto value = cql::from_text(type, tenant)) known.emplace(std::move(value).value(), tenant);
        }
        for (const auto& tenant : one.tenants) {
            const auto value = cql::from_text(type, tenant);
            const auto twin = value ? known.find(value.value()) : known.end();
            if (twin != known.end() && twin->second != tenant)
                return fmt::format("'{}' and '{}' are the same {}", tenant, twin->second, cql::to_cql(type));
        }
    }
    return {};
}

}  // namespace

Status check_overlap(const cql::Schema& schema, const Scope& fresh, const Migration& other,
                     const routing::TenantColumns& tenant_column) {
    if (!fresh.all_tenants() && !other.scope.all_tenants()) {
        if (const auto same = same_tenant(schema, fresh, other.scope, tenant_column); !same.empty())
            return fail(Errc::conflict,
                        fmt::format("its scope overlaps that of migration '{}': {}, and a row can belong "
                                    "to only one migration",
                                    other.name, same));
    }
    if (!fresh.overlaps(other.scope)) return ok();
    std::string where, remedy;
    if (other.scope.is_rest) {
        remedy = other.phase == routing::Phase::source_only
                     ? fmt::format("; '{}' is a --rest migration, so delete it first and create it again afterwards",
                                   other.name)
                     : fmt::format("; '{}' is a --rest migration", other.name);
    } else if (fresh.all_tenants() != other.scope.all_tenants()) {
        const auto shared = shared_tables(schema, fresh, other.scope, tenant_column);
        if (shared.empty()) return ok();
        where = " in " + shared.front()->cql_name();
        if (fresh.all_tenants())
            remedy = fmt::format("; complete '{}' first, or use --rest to move everything that it does not cover",
                                 other.name);
    } else if (fresh.all_tenants()) {
        remedy = "; use --rest to move everything that other migrations do not cover";
    }
    return fail(Errc::conflict,
                fmt::format("its scope overlaps that of migration '{}'{}, and a row can belong to only one migration{}",
                            other.name, where, remedy));
}

bool shares_tables_with_tenants(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                                const routing::TenantColumns& tenant_column) {
    if (!migration.scope.all_tenants() || migration.scope.is_rest) return false;
    return std::ranges::any_of(migrations, [&](const auto& other) {
        const auto& scope = other.second.scope;
        return !scope.all_tenants() && !shared_tables(schema, migration.scope, scope, tenant_column).empty();
    });
}

std::vector<NextOwner> next_owners(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                                   const routing::TenantColumns& tenant_column) {
    std::vector<NextOwner> owners;
    if (!migration.scope.all_tenants() || migration.scope.is_rest) return owners;
    for (const auto& [id, other] : migrations) {
        if (other.scope.all_tenants() || migration.follows.contains(id)) continue;
        auto shared = shared_tables(schema, migration.scope, other.scope, tenant_column);
        if (!shared.empty()) owners.push_back({&other, std::move(shared)});
    }
    return owners;
}

Status check_release(const cql::Schema& schema, const Migration& migration, const Migrations& migrations,
                     const routing::TenantColumns& tenant_column) {
    for (const auto& [other, shared] : next_owners(schema, migration, migrations, tenant_column)) {
        if (other->phase == routing::Phase::source_only) continue;
        return fail(Errc::conflict,
                    fmt::format("'{0}' has all rows of {1}, and '{2}' has started without them and cannot "
                                "include them now; move them with `penumbra run {0}`",
                                migration.name, shared.front()->cql_name(), other->name));
    }
    return ok();
}

bool follows_complete_tenants(const cql::Schema& schema, const Scope& fresh, const Migrations& migrations,
                              const routing::TenantColumns& tenant_column) {
    if (!fresh.all_tenants()) return false;
    return std::ranges::any_of(migrations, [&](const auto& one) {
        const auto& other = one.second;
        return other.phase == routing::Phase::target_only && !other.scope.all_tenants() &&
               fresh.overlaps(other.scope) && !shared_tables(schema, fresh, other.scope, tenant_column).empty();
    });
}

Status check_rule_change(const cql::Schema& schema, const routing::TenantColumns& before,
                         const routing::TenantColumns& after, const Migrations& migrations) {
    for (const auto* table : schema.tables()) {
        if (table->is_view || before.of(*table) == after.of(*table)) continue;
        const Migration *named = nullptr, *affected = nullptr;
        for (const auto& [id, migration] : migrations) {
            const auto& scope = migration.scope;
            if (!scope.covers_table(table->keyspace, table->name)) continue;
            if (!scope.all_tenants()) named = &migration;
            if (migration.phase != routing::Phase::source_only || (scope.all_tenants() && !scope.is_rest))
                affected = &migration;
        }
        if (!named || !affected) continue;
        if (before.name() != after.name()) {
            return fail(Errc::conflict,
                        fmt::format("--tenant-column {} would put {} into both migration '{}' and '{}'. Start with "
                                    "the tenant column '{}', delete one of them, then change the column",
                                    after.name(), table->cql_name(), named->name, affected->name, before.name()));
        }
        return fail(
            Errc::conflict,
            fmt::format("--tenant-rules would assign the rows of {} to different tenants, and migration '{}' covers "
                        "that table. Start with the previous rules ({}). Then cancel or delete the migration, or keep "
                        "the rules and move the table with `penumbra migration create NAME --rest`",
                        table->cql_name(), affected->name,
                        before.rules().empty() ? "none" : fmt::to_string(fmt::join(before.rules(), ","))));
    }
    return ok();
}

bool has_split_partitions(const cql::Schema& schema, const routing::Scope& fresh, const Migrations& migrations,
                          const routing::TenantColumns& tenant_column) {
    if (fresh.all_tenants()) return false;
    const auto tables = schema.tables();
    for (const auto& [id, other] : migrations) {
        if (!other.scope.splits_partitions || other.phase == routing::Phase::source_only || other.scope.all_tenants())
            continue;
        for (const auto* table : tables) {
            const auto* column = tenant_column.column_of(*table);
            if (!table->is_view && column && column->kind != cql::ColumnKind::partition_key &&
                fresh.covers_table(table->keyspace, table->name) && other.scope.moves(*table, tenant_column))
                return true;
        }
    }
    return false;
}

}  // namespace penumbra::control
