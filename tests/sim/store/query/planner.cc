#include "sim/store/query/planner.h"

#include <algorithm>

#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::StatementKind;

Status resolve(Plan& plan, const Catalog& catalog, Release release) {
    const auto& statement = *plan.statement;
    // Our parser does not tell a syntax error from a grammar that it lacks, so it cannot refuse on Cassandra's behalf.
    if (!statement.complete) return unsupported("text that src/cql cannot parse");
    const bool is_select = statement.kind == StatementKind::select;
    if (!is_select && !statement.is_dml() && statement.kind != StatementKind::batch) return ok();
    plan.markers.resize(statement.marker_count);
    for (const auto& part : statement.parts()) {
        TRY(auto table, catalog.require_table(plan.keyspace_of(part.table), part.table.name));
        plan.tables.push_back(table);
        TermCompiler compiler(statement.text, catalog, std::move(table), release, plan.markers);
        if (is_select) {
            TRY(plan.select, plan_select(part, compiler));
        } else {
            TRY(plan.writes.emplace_back(), plan_write(part, compiler));
        }
    }
    if (statement.kind != StatementKind::batch) return ok();
    if (statement.with.ttl) return invalid("Global TTL on the BATCH statement is not supported");
    if (plan.tables.empty()) return statement.marker_count == 0 ? ok() : unsupported("markers in an empty batch");
    TermCompiler compiler(statement.text, catalog, plan.tables.front(), release, plan.markers);
    TRY(plan.batch_timestamp, compiler.clause(statement.with.timestamp, cql::TypeKind::bigint, "[timestamp]"));
    return check_batch(plan.write_request({}));
}

}  // namespace

bool Plan::is_current(const Catalog& catalog) const {
    return std::ranges::all_of(tables, [&](const auto& one) { return catalog.table(one->keyspace, one->name) == one; });
}

Status Plan::check_values(std::span<const cql::CellView> values) const {
    if (values.size() == markers.size()) return ok();
    return invalid("there were {} markers(?) in CQL but {} bound variables", markers.size(), values.size());
}

WriteRequest Plan::write_request(std::span<const cql::CellView> values) const {
    WriteRequest request;
    for (const auto& write : writes) request.writes.push_back({&write, values});
    if (statement->kind == StatementKind::batch) request.batch = statement->batch_type;
    if (batch_timestamp) request.batch_timestamp = &*batch_timestamp;
    return request;
}

Result<PlanPtr> Planner::plan(std::string_view text, std::string_view keyspace, const Catalog& catalog) {
    const auto known = plans_.find(text);
    if (known != plans_.end() && known->second->keyspace == keyspace && known->second->is_current(catalog))
        return known->second;
    auto made = std::make_shared<Plan>(std::string(text), std::string(keyspace));
    TRY(resolve(*made, catalog, release_));
    if (plans_.size() >= kMaxPlans) plans_.clear();
    plans_.insert_or_assign(std::string(text), made);
    return PlanPtr(std::move(made));
}

}  // namespace penumbra::sim
