#include "control/model/scope_check.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "config/registry.h"
#include "control/model/scope_tables.h"
#include "cql/types/value.h"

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
        if (one->is_view || routing::is_system_keyspace(one->keyspace)) continue;
        names.push_back(fmt::format("{}.{}", has_star(keyspace) ? keyspace : std::string_view(one->keyspace),
                                    has_star(table) ? table : std::string_view(one->name)));
    }
    return names;
}

Status check_pattern(const cql::Schema& schema, const TablePattern& pattern, const Scope& scope,
                     std::string_view tenant_column) {
    const cql::Table* unfit = nullptr;
    for (const auto* table : schema.tables()) {
        if (routing::is_system_keyspace(table->keyspace) || !pattern.matches(table->keyspace, table->name)) continue;
        if (!table->is_view && scope.can_select(*table, tenant_column)) return ok();
        if (!unfit || unfit->is_view || (!table->is_view && table->column(tenant_column))) unfit = table;
    }
    if (unfit && unfit->is_view) {
        return fail(Errc::invalid_argument,
                    fmt::format("{} is a view, and goes where its table goes: name the table", unfit->cql_name()));
    }
    if (unfit && unfit->column(tenant_column))
        return fail(Errc::invalid_argument,
                    fmt::format("{}: {}", unfit->cql_name(), why_shared(*unfit, tenant_column)));
    if (unfit) {
        return fail(
            Errc::invalid_argument,
            fmt::format("'{}' matches no table with the column {}, so that no tenant has rows there; a migration "
                        "of its own without --tenant moves {}",
                        pattern.text(), tenant_column, unfit->cql_name()));
    }
    const auto names = names_like(schema, pattern.text());
    const auto meant = std::ranges::min_element(
        names, {}, [&](const std::string& name) { return config::edit_distance(pattern.text(), name); });
    return fail(Errc::invalid_argument, fmt::format("the table pattern '{}' matches nothing{}", pattern.text(),
                                                    meant != names.end() ? fmt::format("; did you mean {}?", *meant)
                                                                         : ": the source has no tables"));
}

/// Tables may differ in the type of the tenant column. A tenant that fits none of them is a mistake.
Status check_tenants(const cql::Schema& schema, const Scope& scope, std::string_view tenant_column) {
    std::vector<cql::TypePtr> types;
    for (const auto* table : schema.tables()) {
        if (!scope.all_tenants() && scope.moves(*table, tenant_column))
            types.push_back(table->column(tenant_column)->type);
    }
    for (const auto& tenant : scope.tenants) {
        const auto fits = [&](const cql::TypePtr& type) { return cql::from_text(*type, tenant).has_value(); };
        if (types.empty() || std::ranges::any_of(types, fits)) continue;
        return fail(Errc::invalid_argument, fmt::format("tenant '{}' is no value of the column {} ({})", tenant,
                                                        tenant_column, cql::to_cql(*types.front())));
    }
    return ok();
}

}  // namespace

Status check_patterns(const cql::Schema& schema, const Scope& scope, std::string_view tenant_column) {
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
    return check_tenants(schema, scope, tenant_column);
}

namespace {

/// Tables with rows of named tenants that both cover.
std::vector<const cql::Table*> shared_tables(const cql::Schema& schema, const Scope& one, const Scope& other,
                                             std::string_view tenant_column) {
    auto tables = schema.tables();
    std::erase_if(tables, [&](const cql::Table* table) {
        return table->is_view || !one.moves(*table, tenant_column) || !other.moves(*table, tenant_column);
    });
    return tables;
}

}  // namespace

Status check_overlap(const cql::Schema& schema, const Scope& fresh, const Migration& other,
                     std::string_view tenant_column) {
    if (!fresh.overlaps(other.scope)) return ok();
    std::string where, remedy;
    if (fresh.all_tenants() != other.scope.all_tenants()) {
        const auto shared = shared_tables(schema, fresh, other.scope, tenant_column);
        if (shared.empty()) return ok();
        const auto name = shared.front()->cql_name();
        where = " in " + name;
        if (fresh.all_tenants()) {
            const bool by_name = std::ranges::any_of(fresh.allow, [&](const TablePattern& pattern) {
                return pattern.text() == fmt::format("{}.{}", shared.front()->keyspace, shared.front()->name);
            });
            if (other.phase == routing::Phase::target_only && !by_name) return ok();
            remedy =
                other.phase == routing::Phase::target_only
                    ? "; name the tenants that are left there with --tenant"
                    : fmt::format("; complete '{}' first, or leave out the tables with {}", other.name, tenant_column);
        }
    }
    return fail(Errc::conflict,
                fmt::format("its scope overlaps that of migration '{}'{}, and a row can be moved by one only{}",
                            other.name, where, remedy));
}

Result<Scope> without_moved(const cql::Schema& schema, Scope fresh, const Migrations& migrations,
                            std::string_view tenant_column) {
    if (!fresh.all_tenants()) return fresh;
    std::set<const cql::Table*> moved;
    for (const auto& [id, migration] : migrations) {
        if (migration.scope.all_tenants()) continue;
        for (const auto* table : shared_tables(schema, fresh, migration.scope, tenant_column)) moved.insert(table);
    }
    if (moved.empty()) return fresh;
    Scope beside;
    for (const auto* table : schema.tables()) {
        if (table->is_view || moved.contains(table) || !fresh.covers_table(table->keyspace, table->name)) continue;
        TRY(auto pattern, TablePattern::parse(fmt::format("{}.{}", table->keyspace, table->name)));
        beside.allow.push_back(std::move(pattern));
    }
    if (beside.allow.empty()) {
        return fail(Errc::conflict,
                    fmt::format("complete migrations have moved tenants out of every table of it, {} first; name the "
                                "tenants that are left there with --tenant",
                                (*moved.begin())->cql_name()));
    }
    return beside;
}

bool has_split_partitions(const cql::Schema& schema, const routing::Scope& fresh, const Migrations& migrations,
                          std::string_view tenant_column) {
    if (fresh.all_tenants()) return false;
    const auto tables = schema.tables();
    for (const auto& [id, other] : migrations) {
        if (!other.scope.splits_partitions || other.phase == routing::Phase::source_only || other.scope.all_tenants())
            continue;
        for (const auto* table : tables) {
            const auto* column = table->column(tenant_column);
            if (!table->is_view && column && column->kind != cql::ColumnKind::partition_key &&
                fresh.covers_table(table->keyspace, table->name) && other.scope.moves(*table, tenant_column))
                return true;
        }
    }
    return false;
}

}  // namespace penumbra::control
