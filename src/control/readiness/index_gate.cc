#include "control/readiness/index_gate.h"

#include "control/readiness/verdict.h"
#include "cql/protocol/error_message.h"
#include "cql/types/type.h"
#include "runtime/async.h"

namespace penumbra::control {

std::set<IndexGate::Object> IndexGate::objects_of(const std::set<proxy::UsedTable>& tables) const {
    std::set<Object> objects;
    if (!schema_) return objects;
    for (const auto* table : schema_->tables()) {
        if (schema_->is_servers_own(*table)) continue;
        if (!tables.contains({table->keyspace, table->is_view ? table->base : table->name})) continue;
        if (table->is_view) objects.emplace(Derived::view, table->keyspace, table->name);
        for (const auto& index : table->indexes) {
            // A separate service builds ScyllaDB's custom indexes, and CQL does not show its progress.
            if (!schema_->is_scylla() || index.class_name.empty())
                objects.emplace(Derived::index, table->keyspace, index.name);
        }
    }
    return objects;
}

/// Removes from `objects` what some node has not built.
void IndexGate::take_answers(Derived kind, const std::vector<NodeBuilds>& nodes, std::set<Object>& objects,
                             Findings& findings) const {
    const auto wanted = objects;
    for (const auto& node : nodes) {
        if (!node.built) {
            const auto& error = node.built.error();
            const bool needs_grant = cql::has_code(error, cql::ErrorCode::unauthorized);
            const bool closes = node.is_local && side_ == routing::Side::target;
            (closes ? findings.unbuilt : findings.unchecked)
                .push_back(needs_grant
                               ? fmt::format("the {} needs GRANT SELECT ON TABLE system.{} TO {}",
                                             routing::to_string(side_), cql::quote_identifier(build_table(kind)),
                                             cql::quote_identifier(next_.own_user()))
                               : without_answer("the index and view builds of " + node.node, error));
            if (node.is_local) std::erase_if(objects, [&](const Object& one) { return std::get<0>(one) == kind; });
            continue;
        }
        for (const auto& object : wanted) {
            const auto& [its_kind, keyspace, name] = object;
            if (its_kind != kind || node.built.value().contains({keyspace, name})) continue;
            findings.unbuilt.push_back(fmt::format(
                "{} {}.{} is not built on {}", kind == Derived::index ? "index" : "view", keyspace, name, node.node));
            objects.erase(object);
        }
    }
}

Task<GateResult> IndexGate::judge(std::set<proxy::UsedTable> tables, Deadline by) {
    const auto schema = next_.schema();
    if (schema != schema_) built_.clear();
    schema_ = schema;
    auto objects = objects_of(tables);
    const auto total = objects.size();
    std::erase_if(objects, [this](const Object& one) { return built_.contains(one); });
    std::vector<Derived> kinds;
    std::vector<Task<std::vector<NodeBuilds>>> reads;
    for (const auto& object : objects) {
        if (!kinds.empty() && kinds.back() == std::get<0>(object)) continue;
        kinds.push_back(std::get<0>(object));
        reads.push_back(next_.builds(kinds.back(), by));
    }
    const auto answers = co_await when_all(std::move(reads));
    Findings findings;
    for (std::size_t i = 0; i < kinds.size(); ++i) take_answers(kinds[i], answers[i], objects, findings);
    if (schema == schema_) built_.merge(objects);

    auto detail = total == 0
                      ? std::string("no table in scope has an index or a view")
                      : fmt::format("the {} has built all indexes and views ({})", routing::to_string(side_), total);
    if (!findings.unchecked.empty()) detail = "not checked on every node: " + findings.unchecked.front();
    co_return gate_with(MoveGate::indexes_built, std::move(findings.unbuilt),
                        "Reads of an unfinished index or view fail or miss rows", std::move(detail));
}

}  // namespace penumbra::control
