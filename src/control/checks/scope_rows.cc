#include "control/checks/scope_rows.h"

#include <algorithm>

#include "sync/rows/schema_check.h"

namespace penumbra::control {

namespace {

RowQuestion question_for(const cql::Table& table, const routing::Scope& scope, const routing::TenantColumns& columns) {
    RowQuestion question{table.keyspace, table.name, {}, scope.tenants, scope.all_tenants()};
    for (const auto& other : scope.except) {
        if (scope.all_tenants() && other.moves(table, columns))
            question.tenants.insert(question.tenants.end(), other.tenants.begin(), other.tenants.end());
    }
    if (question.tenants.empty()) return question;
    const auto key = columns.of(table);
    question.tenant_column = key.column->name;
    question.separator = key.separator;
    return question;
}

}  // namespace

Task<bool> is_seen_empty(ClusterView* cluster, routing::Scope scope, routing::TenantColumns columns, Deadline by,
                         std::size_t max_keys) {
    constexpr std::size_t kTablesAtOnce = 32;
    const auto schema = cluster->schema();
    if (!schema || !cluster->is_up()) co_return false;
    const auto tables = sync::tables_in_scope(*schema, scope, columns);
    for (std::size_t begin = 0; begin < tables.size(); begin += kTablesAtOnce) {
        std::vector<Task<Result<std::optional<std::string>>>> reads;
        for (std::size_t at = begin; at < std::min(tables.size(), begin + kTablesAtOnce); ++at) {
            auto question = question_for(*tables[at], scope, columns);
            question.max_keys = max_keys;
            reads.push_back(cluster->find_row(std::move(question), by));
        }
        const auto answers = co_await when_all(std::move(reads));
        if (std::ranges::any_of(answers, [](const auto& found) { return !found || found.value(); })) co_return false;
    }
    co_return true;
}

}  // namespace penumbra::control
