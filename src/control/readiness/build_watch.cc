#include "control/readiness/build_watch.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "base/inject.h"

namespace penumbra::control {

std::vector<BuildWatch::Object> BuildWatch::objects_of(const cql::Schema& wanted, const cql::Table& table) const {
    std::vector<Object> objects;
    const auto* present = schema_->table(table.keyspace, table.name);
    const auto add = [&](Derived kind, const std::string& name, bool exists, std::string column) {
        auto why = fmt::format("the {} is still building the {} {}.{}; retry later", routing::to_string(side_),
                               kind == Derived::view ? "view" : "index", table.keyspace, name);
        objects.push_back(
            {kind,
             name,
             exists,
             {table.keyspace, table.name, routing::ClosedTable::rows_on(side_), std::move(why), std::move(column)}});
    };
    if (table.is_view && !wanted.is_servers_own(table)) add(Derived::view, table.name, present != nullptr, {});
    for (const auto& index : table.indexes) {
        if (!schema_->is_scylla() || !index.class_name.empty()) continue;
        // "keys(m)" is an index of the column m.
        const auto open = index.target.find('(');
        add(Derived::index, index.name,
            present && std::ranges::count(present->indexes, index.name, &cql::Index::name) > 0,
            open == std::string::npos ? index.target : index.target.substr(open + 1, index.target.size() - open - 2));
    }
    return objects;
}

Task<std::vector<routing::ClosedTable>> BuildWatch::unbuilt(cql::SchemaPtr wanted,
                                                            std::function<bool(const cql::Table&)> matters,
                                                            std::vector<routing::ClosedTable> closed, Deadline by) {
    const auto schema = probe_.schema();
    if (!wanted || !schema || INJECT("control.serve_unbuilt_views")) co_return closed;
    if (std::exchange(schema_, schema) != schema) built_.clear();
    const auto was_closed = [&closed](const Object& object) { return std::ranges::count(closed, object.closure) > 0; };
    std::vector<Object> objects;
    for (const auto* table : wanted->tables()) {
        const auto* base = table->is_view ? wanted->table(table->keyspace, table->base) : table;
        for (auto& object : objects_of(*wanted, *table)) {
            if (base && !built_.contains(object.closure) && (was_closed(object) || matters(*base)))
                objects.push_back(std::move(object));
        }
    }

    std::map<Derived, std::vector<NodeBuilds>> reports;
    std::vector<routing::ClosedTable> unbuilt;
    for (const auto& object : objects) {
        if (object.exists && !reports.contains(object.kind))
            reports[object.kind] = co_await probe_.builds(object.kind, by);
        bool has_verdict = false;
        bool is_built = object.exists;
        for (const auto& node : object.exists ? reports[object.kind] : std::vector<NodeBuilds>()) {
            if (!node.is_local || !node.built) continue;
            has_verdict = true;
            is_built &= node.built.value().contains({object.closure.keyspace, object.name});
        }
        // Without the right to ask, a view that has been there all along must not be closed for good.
        if (!is_built || (!has_verdict && was_closed(object))) {
            unbuilt.push_back(object.closure);
        } else if (has_verdict && schema == schema_) {
            built_.insert(object.closure);
        }
    }
    co_return unbuilt;
}

}  // namespace penumbra::control
