#include "control/checks/left_behind.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "control/model/listing.h"
#include "control/tenants/tenant_table.h"
#include "routing/own_tables.h"

namespace penumbra::control {

namespace {

using routing::Phase;

std::string describe_tenants(const std::vector<std::string>& tenants, bool is_complete) {
    constexpr std::size_t kShown = 50;
    auto text = tenants.size() == 1
                    ? fmt::format("has rows of tenant '{}', which is not in any migration", tenants.front())
                    : fmt::format("has rows of {} tenants that are not in any migration: {}", tenants.size(),
                                  first_names(tenants, kShown));
    if (tenants.size() > kShown) text += " (-o json lists all)";
    return is_complete ? text : text + "; it may have more, and `penumbra tenant discover` lists them";
}

/// Returns whether all keys were listed.
Task<bool> list_unclaimed(ClusterView* source, const routing::TableRoutes* routes, const TenantTable* table,
                          std::set<std::string>* tenants, Deadline until, Deadline by) {
    auto question = table->first_keys();
    do {
        auto page = co_await source->list_keys(question, by);
        if (!page) co_return false;
        for (const auto& key : page.value().keys) {
            const auto tenant = table->tenant_in(key);
            if (routes->of_tenant(tenant).scope == routing::kDefaultScope) tenants->insert(table->name_of(tenant));
        }
        question.paging_state = std::move(page.value().paging_state);
    } while (!question.paging_state.empty() && !until.passed(Shard::here().clock().now()));
    const bool is_complete = question.paging_state.empty();
    co_return is_complete;
}

}  // namespace

Survey survey_source(const cql::Schema& source, const cql::Schema* target, const Migrations& migrations,
                     const routing::TenantColumns& tenant_column) {
    Survey survey;
    for (const auto& [id, migration] : migrations) {
        if (migration.phase == Phase::target_only) continue;
        survey.certain.push_back(
            {"", migration.name, fmt::format("is in {} and is not complete", routing::to_string(migration.phase))});
    }
    for (const auto* table : source.tables()) {
        if (!routing::is_application_table(source, *table)) continue;

        RowQuestion question{table->keyspace, table->name, "", {}, true};
        bool all_taken = false;
        for (const auto& [id, migration] : migrations) {
            if (!migration.scope.moves(*table, tenant_column)) continue;
            if (migration.scope.all_tenants()) all_taken = true;
            // Tenants that are still on their way are told of above.
            if (!migration.scope.all_tenants())
                std::ranges::copy(migration.scope.tenants, std::back_inserter(question.tenants));
        }
        if (target && !target->table(table->keyspace, table->name)) {
            survey.certain.push_back({table->cql_name(), "", "does not exist on the target"});
        } else if (!all_taken) {
            if (!question.tenants.empty()) {
                const auto key = tenant_column.of(*table);
                question.tenant_column = key.column->name;
                question.separator = key.separator;
            }
            const bool unmoved = question.tenants.empty();
            survey.doubts.push_back({std::move(question), unmoved});
        }
    }
    return survey;
}

Survey survey_tenants(const cql::Schema& source, const Migration& migration, const Migrations& migrations,
                      const routing::TenantColumns& tenant_column) {
    Survey survey;
    if (migration.scope.all_tenants()) return survey;
    for (const auto* table : source.tables()) {
        if (!routing::is_application_table(source, *table) || !tenant_column.column_of(*table) ||
            migration.scope.moves(*table, tenant_column))
            continue;
        const auto key = tenant_column.of(*table);
        RowQuestion question{table->keyspace, table->name, key.column->name, {}, false, key.separator};
        for (const auto& tenant : migration.scope.tenants) {
            const bool moved = std::ranges::any_of(migrations, [&](const auto& one) {
                const auto& other = one.second;
                // Another migration reports its own rows, and `finish` reports one that is not complete.
                return routing::primary_of(other.phase) == routing::Side::target &&
                       other.scope.moves(*table, tenant_column) &&
                       (other.scope.all_tenants() ||
                        std::ranges::find(other.scope.tenants, tenant) != other.scope.tenants.end());
            });
            if (!moved) question.tenants.push_back(tenant);
        }
        if (!question.tenants.empty()) survey.doubts.push_back({std::move(question), false});
    }
    return survey;
}

Task<std::vector<Remaining>> look(ClusterView* source, Survey survey, std::string unreachable, Deadline by) {
    auto left = std::move(survey.certain);
    for (auto& [question, unmoved] : survey.doubts) {
        const auto table = cql::Table{question.keyspace, question.table}.cql_name();
        if (!unreachable.empty()) {
            if (unmoved)
                left.push_back(
                    {table, "", fmt::format("was not migrated, and the source is unreachable: {}", unreachable)});
            continue;
        }
        const bool of_tenants = !question.tenant_column.empty();
        const bool of_others = question.of_others;
        auto asked = co_await source->find_row(std::move(question), by);
        if (!asked) {
            left.push_back(
                {table, "",
                 fmt::format("may have rows that were not migrated; it could not be read: {}", asked.error().what)});
        } else if (const auto& row = asked.value()) {
            left.push_back({table, "",
                            !of_tenants ? std::string("has rows and was not migrated")
                            : of_others
                                ? fmt::format("has rows of tenant '{}', which is not in any migration", *row)
                                : fmt::format("has rows of tenant '{}', and is not in the migration's scope", *row),
                            true});
        }
    }
    co_return left;
}

Task<void> name_tenants(ClusterView* source, routing::RouterPtr router, std::vector<Remaining>* left, Deadline by) {
    const auto schema = source->schema();
    if (!schema) co_return;
    const auto tables = tenant_tables(*schema, routing::Scope(), router->tenant_column());
    auto open = std::ranges::count(*left, true, &Remaining::has_rows);
    for (const auto& table : tables) {
        const auto remaining = std::ranges::find(*left, table.table->cql_name(), &Remaining::table);
        if (remaining == left->end() || !remaining->has_rows) continue;
        // Each table gets an equal share of the time that is left.
        const auto now = Shard::here().clock().now();
        const Deadline until{now + (by.at - now) / open--};
        std::set<std::string> tenants;
        const auto* routes = &router->table(table.table->keyspace, table.table->name);
        const bool is_complete = co_await list_unclaimed(source, routes, &table, &tenants, until, by);
        remaining->tenants.assign(tenants.begin(), tenants.end());
        if (!tenants.empty()) {
            remaining->why = describe_tenants(remaining->tenants, is_complete);
        } else if (!is_complete) {
            remaining->why += "; `penumbra tenant discover` lists its tenants";
        }
    }
}

}  // namespace penumbra::control
