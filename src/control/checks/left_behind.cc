#include "control/checks/left_behind.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

using routing::Phase;

/// Servers make these for themselves beside a table, and drop them with it.
bool is_made_by_server(const cql::Table& table) {
    return table.name.ends_with("$paxos") || table.name.ends_with("_scylla_cdc_log");
}

bool holds_rows(const cql::Table& table) {
    return !table.is_view && !routing::is_system_keyspace(table.keyspace) && !is_made_by_server(table);
}

}  // namespace

Survey survey_source(const cql::Schema& source, const cql::Schema* target, const Migrations& migrations,
                     std::string_view tenant_column) {
    Survey survey;
    for (const auto& [id, migration] : migrations) {
        if (migration.phase == Phase::target_only) continue;
        survey.certain.push_back(
            {"", migration.name, fmt::format("is in {}, and not complete", routing::to_string(migration.phase))});
    }
    for (const auto* table : source.tables()) {
        if (!holds_rows(*table)) continue;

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
            survey.certain.push_back({table->cql_name(), "", "the target has no such table"});
        } else if (!all_taken) {
            if (!question.tenants.empty()) question.tenant_column = tenant_column;
            const bool unmoved = question.tenants.empty();
            survey.doubts.push_back({std::move(question), unmoved});
        }
    }
    return survey;
}

Survey survey_tenants(const cql::Schema& source, const Migration& migration, const Migrations& migrations,
                      std::string_view tenant_column) {
    Survey survey;
    if (migration.scope.all_tenants()) return survey;
    for (const auto* table : source.tables()) {
        if (!holds_rows(*table) || !table->column(tenant_column) || migration.scope.moves(*table, tenant_column))
            continue;
        RowQuestion question{table->keyspace, table->name, std::string(tenant_column), {}, false};
        for (const auto& tenant : migration.scope.tenants) {
            const bool moved = std::ranges::any_of(migrations, [&](const auto& one) {
                const auto& other = one.second;
                return other.phase == Phase::target_only && other.scope.moves(*table, tenant_column) &&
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
                    {table, "", fmt::format("no migration moved it, and the source does not answer: {}", unreachable)});
            continue;
        }
        const bool of_tenants = !question.tenant_column.empty();
        const bool of_others = question.of_others;
        auto asked = co_await source->find_row(std::move(question), by);
        if (!asked) {
            left.push_back(
                {table, "",
                 fmt::format("may have rows that no migration moved; it could not be read: {}", asked.error().what)});
        } else if (const auto& row = asked.value()) {
            left.push_back({table, "",
                            !of_tenants ? std::string("has rows, and no migration moved it")
                            : of_others
                                ? fmt::format("has rows of tenant '{}', whom no migration names", *row)
                                : fmt::format("has rows of tenant '{}', and is not in the migration's scope", *row)});
        }
    }
    co_return left;
}

}  // namespace penumbra::control
