#include "sync/rows/schema_check.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <fmt/format.h>

#include "routing/own_tables.h"

namespace penumbra::sync {

std::vector<const cql::Table*> tables_in_scope(const cql::Schema& schema, const routing::Scope& scope,
                                               const routing::TenantColumns& tenant_column) {
    std::vector<const cql::Table*> tables;
    for (const auto* table : schema.tables()) {
        // Views follow from their base tables on each cluster, and what a server keeps for itself is of no use
        // elsewhere.
        if (!routing::is_application_table(schema, *table) || !scope.moves(*table, tenant_column)) continue;
        tables.push_back(table);
    }
    return tables;
}

std::vector<const cql::Table*> views_in_scope(const cql::Schema& schema, const routing::Scope& scope,
                                              const routing::TenantColumns& tenant_column) {
    auto views = schema.tables();
    std::erase_if(views, [&](const cql::Table* view) {
        const auto* base = view->is_view ? schema.table(view->keyspace, view->base) : nullptr;
        return base == nullptr || !routing::is_application_table(schema, *base) || !scope.moves(*base, tenant_column);
    });
    return views;
}

namespace {

/// Why the rows of a compact table cannot be kept equal; empty: they can.
std::string compact_problem(const cql::Table& table, const cql::Table* twin) {
    if (table.compact == cql::Compact::super_columns || (twin && twin->compact == cql::Compact::super_columns)) {
        return table.cql_name() +
               " has super columns, which CQL cannot write: move it to an ordinary table first (DROP COMPACT STORAGE)";
    }
    if (twin == nullptr || table.compact == twin->compact) return {};
    return fmt::format(
        "{0} uses COMPACT STORAGE on only one cluster. A row whose cells are all deleted would disappear there and "
        "remain on the other. Use the same definition on both, or run ALTER TABLE {1} DROP COMPACT STORAGE",
        table.cql_name(), (table.compact == cql::Compact::no ? *twin : table).own_cql_name());
}

/// Empty unless Accord orders the table's writes.
std::string accord_problem(const cql::Table& table) {
    const auto mode = table.options.find("transactional_mode");
    if (mode == table.options.end() || mode->second == "'off'") return {};
    return fmt::format(
        "{} uses Accord (transactional_mode = {}), which ignores the timestamps that keep both clusters equal. Set the "
        "mode to 'off' on both clusters for the move",
        table.cql_name(), mode->second);
}

/// Raft orders the writes of such a keyspace (cql3/statements/strong_consistency of ScyllaDB).
void check_consistency(const cql::Schema& schema, const std::string& keyspace, std::vector<std::string>& problems) {
    const auto& options = schema.keyspace_options(keyspace);
    const auto level = options.find("consistency");
    if (level == options.end()) return;
    problems.push_back(
        fmt::format("keyspace {} is strongly consistent (consistency = {}). It refuses range scans, and ignores the "
                    "timestamps that keep both clusters equal. Leave it out of the migration",
                    keyspace, level->second));
}

/// A remark if `to` seems to have the table's keyspace under another name.
std::string renamed(const cql::Schema& from, const cql::Schema& to, const cql::Table& table) {
    for (const auto& [keyspace, replication] : to.keyspaces()) {
        if (from.has_keyspace(keyspace) || routing::is_system_keyspace(keyspace) || !to.table(keyspace, table.name))
            continue;
        return fmt::format(" ({} cannot replace it: a keyspace must have the same name on both clusters)", keyspace);
    }
    return {};
}

/// Returns whether Penumbra cannot read the table on one of the clusters. No comparison is valid then.
bool add_unreadable(const cql::Table& table, const cql::Table* twin, std::vector<std::string>& problems) {
    const auto& problem = table.unreadable.empty() && twin != nullptr ? twin->unreadable : table.unreadable;
    if (!problem.empty()) problems.push_back(problem);
    return !problem.empty();
}

/// `schema copy` cannot create a type that Penumbra cannot read.
void check_types(const cql::Schema& from, const cql::Schema& to, const std::string& keyspace,
                 std::vector<std::string>& problems) {
    for (const auto& type : from.udts(keyspace)) {
        if (to.udt(keyspace, type->name)) continue;
        if (auto problem = cql::type_problem(*type); !problem.empty()) problems.push_back(std::move(problem));
    }
}

/// What is derived from the tables is read by the applications as they are.
void check_views(const cql::Schema& from, const cql::Schema& to, const cql::Table& base,
                 std::vector<std::string>& problems) {
    for (const auto* view : from.tables()) {
        if (!view->is_view || view->keyspace != base.keyspace || view->base != base.name) continue;
        if (from.is_servers_own(*view)) continue;
        const auto* twin = to.table(view->keyspace, view->name);
        if (add_unreadable(*view, twin, problems)) continue;
        if (twin == nullptr) {
            problems.push_back(fmt::format("materialized view {} is missing", view->cql_name()));
            continue;
        }
        for (auto& problem : cql::differences(*view, twin)) problems.push_back(std::move(problem));
    }
}

void check_functions(const cql::Schema& from, const cql::Schema& to, const std::string& keyspace,
                     std::vector<std::string>& problems) {
    for (const auto& function : from.functions()) {
        if (function.keyspace != keyspace) continue;
        if (std::ranges::find(to.functions(), function) != to.functions().end()) continue;
        problems.push_back(fmt::format("{} {}.{} returning {} is missing",
                                       function.is_aggregate ? "aggregate" : "function",
                                       cql::quote_identifier(function.keyspace), function.signature, function.returns));
    }
}

void check_table(const cql::Schema& from, const cql::Schema& to, const cql::Table& table, Derived derived,
                 std::vector<std::string>& problems) {
    const auto* twin = to.table(table.keyspace, table.name);
    if (add_unreadable(table, twin, problems)) return;
    auto wanted = derived == Derived::required ? std::nullopt : std::optional(table);
    if (wanted) wanted->indexes.clear();
    for (auto& problem : cql::differences(wanted ? *wanted : table, twin)) problems.push_back(std::move(problem));
    for (const auto* one : {&table, twin}) {
        if (one == nullptr) continue;
        if (auto problem = accord_problem(*one); !problem.empty()) problems.push_back(std::move(problem));
        if (auto problem = cql::mask_problem(*one); !problem.empty()) problems.push_back(std::move(problem));
    }
    if (auto problem = compact_problem(table, twin); !problem.empty()) problems.push_back(std::move(problem));
    if (twin == nullptr) return;
    // Nobody would write it, and after the switch nobody could see why the source lacks it.
    for (const auto& column : twin->columns) {
        if (table.column(column.name) == nullptr)
            problems.push_back(
                fmt::format("{} has a column {} that is not on the other cluster", twin->cql_name(), column.name));
    }
    if (derived == Derived::required) check_views(from, to, table, problems);
}

}  // namespace

std::vector<SchemaProblem> schema_problems(const cql::Schema& from, const cql::Schema& to, const routing::Scope& scope,
                                           const routing::TenantColumns& tenant_column, Derived derived) {
    std::vector<SchemaProblem> problems;
    if (!scope.all_tenants() && tenant_column.empty())
        problems.push_back({{}, "the migration lists tenants, but tenant-column is not set"});
    std::string keyspace;
    for (const auto* table : tables_in_scope(from, scope, tenant_column)) {
        const bool is_first = std::exchange(keyspace, table->keyspace) != table->keyspace;
        std::vector<std::string> texts;
        check_consistency(from, keyspace, texts);
        if (texts.empty()) check_consistency(to, keyspace, texts);
        if (!texts.empty()) {
            if (!is_first) texts.front().clear();
        } else if (to.has_keyspace(keyspace)) {
            check_table(from, to, *table, derived, texts);
            if (is_first) check_types(from, to, keyspace, texts);
            if (is_first) check_functions(from, to, keyspace, texts);
        } else {
            texts.push_back(is_first ? fmt::format("keyspace {} is missing{}", keyspace, renamed(from, to, *table))
                                     : "");
        }
        for (auto& text : texts) problems.push_back({{keyspace, table->name}, std::move(text)});
    }
    return problems;
}

std::vector<std::string> check_schema(const cql::Schema& from, const cql::Schema& to, const routing::Scope& scope,
                                      const routing::TenantColumns& tenant_column, Derived derived) {
    std::vector<std::string> texts;
    for (auto& problem : schema_problems(from, to, scope, tenant_column, derived)) {
        if (!problem.text.empty()) texts.push_back(std::move(problem.text));
    }
    return texts;
}

}  // namespace penumbra::sync
