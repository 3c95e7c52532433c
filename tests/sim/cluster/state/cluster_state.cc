#include "sim/cluster/state/cluster_state.h"

#include <algorithm>
#include <utility>

#include "sim/store/errors.h"
#include "sim/store/system/system_catalog.h"

namespace penumbra::sim {

namespace {

Release newest_release(const std::vector<Node>& nodes) {
    return std::ranges::max_element(nodes, {}, &Node::release)->release;
}

Catalog with_system_tables(Catalog catalog, const Catalog& system) {
    for (const auto& [name, keyspace] : system.keyspaces) catalog.keyspaces[name].tables = keyspace.tables;
    return catalog;
}

}  // namespace

ClusterState::ClusterState(ClusterOptions cluster_options)
    : options(std::move(cluster_options)),
      ids(options.seed),
      paging_format(ids.random()),
      ring(options.nodes.size() - std::min(options.spare_nodes, options.nodes.size()), options.tokens_per_node, ids),
      nodes(options.nodes.size()),
      catalog(initial_catalog()),
      planner(options.release) {
    for (auto& node : nodes) {
        node.host_id = ids.random_uuid();
        node.datacenter = options.datacenter;
        node.release = options.release;
    }
    for (std::size_t node = 0; node < nodes.size(); ++node) nodes[node].is_up = ring.has(node);
    roles = initial_roles();
}

const OlderSchema* ClusterState::older_schema(std::size_t node) const {
    for (const auto& older : nodes[node].faults.older_schemas) {
        if (now() < older.until) return &older;
    }
    return nullptr;
}

const Catalog& ClusterState::catalog_of(std::size_t node) const {
    const auto* const older = older_schema(node);
    return older != nullptr ? older->catalog : catalog;
}

std::size_t ClusterState::events_known_to(std::size_t node) const {
    const auto* const older = older_schema(node);
    return older != nullptr ? older->events : events.size();
}

Result<PlanPtr> ClusterState::plan_on(std::size_t node, std::string_view text, std::string_view keyspace) {
    if (const auto* const older = older_schema(node)) {
        TRY(planner.plan(text, keyspace, older->catalog));
    }
    if (const auto own = nodes[node].release; own < newest_release(nodes)) {
        TRY(Planner(own).plan(text, keyspace, with_system_tables(catalog, initial_catalog())));
    }
    return planner.plan(text, keyspace, catalog);
}

Catalog ClusterState::initial_catalog() const {
    return options.has_passwords ? system_catalog_with_roles(options.release) : system_catalog(options.release);
}

auth::Roles ClusterState::initial_roles() {
    return options.has_passwords ? auth::Roles::initial(ids) : auth::Roles();
}

Status ClusterState::check_guardrails(std::string_view statement) const {
    if (guardrails.find(statement) == nullptr) return ok();
    return invalid("Guardrail statements violated: this statement is not allowed");
}

std::int64_t ClusterState::next_timestamp() {
    last_timestamp = std::max(last_timestamp + 1, options.clock->wall_micros());
    return last_timestamp;
}

std::vector<std::size_t> ClusterState::replicas_in(const Ring& members, const Table& table, cql::Token token) const {
    const auto& keyspace = *catalog.keyspace(table.keyspace);
    const bool is_simple = keyspace.is_simple();
    std::vector<std::size_t> found;
    for (const auto node : members.members_from(token)) {
        const auto& datacenter = nodes[node].datacenter;
        const auto counts = [&](std::size_t other) { return is_simple || nodes[other].datacenter == datacenter; };
        if (std::cmp_less(std::ranges::count_if(found, counts), keyspace.replication_factor(datacenter)))
            found.push_back(node);
    }
    return found;
}

ReplicaMove ClusterState::move_of(const Table& table, cql::Token token, const Ring& before) const {
    ReplicaMove move{replicas_in(before, table, token)};
    move.gainers = replicas_of(table, token);
    for (const auto node : move.before) {
        if (std::erase(move.gainers, node) == 0) move.losers.push_back(node);
    }
    return move;
}

PartitionPtr ClusterState::merged_partition(const Table& table, const PartitionKey& key) const {
    PartitionPtr all;
    for (const auto node : replicas_of(table, key.token))
        all = merged(table, all, nodes[node].replica.find(table.id, key));
    return all;
}

std::vector<PartitionKey> ClusterState::all_keys(const Table& table, TokenRange range) {
    std::vector<PartitionKey> keys;
    for (auto& node : nodes) {
        auto own = node.replica.keys(table, range).value();
        if (own == keys) continue;
        std::vector<PartitionKey> both;
        std::ranges::set_union(keys, own, std::back_inserter(both));
        keys = std::move(both);
    }
    return keys;
}

void ClusterState::set_up(std::size_t node, bool is_up) {
    replication.apply_due();
    if (!ring.has(node) || std::exchange(nodes.at(node).is_up, is_up) == is_up) return;
    events.emplace_back(StatusEvent{node, is_up});
    if (is_up) replication.release_hints(node);
}

void ClusterState::restart(std::size_t node) {
    auto& one = nodes.at(node);
    const auto seconds = static_cast<std::int32_t>(options.clock->wall_micros() / 1'000'000);
    one.gossip_generation = std::max(one.gossip_generation + 1, seconds);
    one.clients.clear();
    one.faults.older_schemas.clear();
    set_up(node, true);
}

void ClusterState::set_release(std::size_t node, Release release) {
    nodes.at(node).release = release;
    options.release = newest_release(nodes);
    planner = Planner(options.release);
    catalog = with_system_tables(catalog, initial_catalog());
    catalog.version = ids.random_uuid();
    options.release = std::ranges::min_element(nodes, {}, &Node::release)->release;
}

void ClusterState::replace_catalog(Catalog replacement) {
    const auto before = std::exchange(catalog, std::move(replacement));
    const auto announce = [&](std::string_view change, std::string_view target, const std::string& keyspace,
                              const std::string& name = {}) {
        events.emplace_back(SchemaEvent{change, target, keyspace, name});
    };
    for (const auto& table : before.user_tables()) {
        if (!catalog.table(table->id)) announce("DROPPED", "TABLE", table->keyspace, table->name);
    }
    for (const auto& [name, keyspace] : before.keyspaces) {
        if (catalog.keyspace(name) == nullptr) announce("DROPPED", "KEYSPACE", name);
    }
    for (const auto& [name, keyspace] : catalog.keyspaces) {
        const auto* old = before.keyspace(name);
        if (old == nullptr || old->replication != keyspace.replication ||
            old->durable_writes != keyspace.durable_writes || old->types != keyspace.types)
            announce(old == nullptr ? "CREATED" : "UPDATED", "KEYSPACE", name);
    }
    for (const auto& table : catalog.user_tables()) {
        const auto old = before.table(table->id);
        if (old != table) announce(old ? "UPDATED" : "CREATED", "TABLE", table->keyspace, table->name);
    }
    for (auto& node : nodes) node.replica.keep_only(catalog);
    roles.keep_only(catalog);
}

}  // namespace penumbra::sim
