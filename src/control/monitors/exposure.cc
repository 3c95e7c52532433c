#include "control/monitors/exposure.h"

#include <algorithm>
#include <numeric>
#include <optional>
#include <span>
#include <vector>

namespace penumbra::control {

namespace {

using cluster::NodeIndex;

/// See Exposure.
struct ExposedTokens {
    sync::TokenSet exposed, unanswered;
};

/// Judges sets of replicas, and collects the hosts of the exposed ones.
class ReplicaJudge {
  public:
    ReplicaJudge(const cluster::Topology& topology, const std::map<std::string, NodeTrouble>& troubles, Exposure& into)
        : topology_(topology), into_(into), everyone_(topology.nodes.size()) {
        std::iota(everyone_.begin(), everyone_.end(), NodeIndex{0});
        for (const auto& node : topology.nodes) {
            const auto found = troubles.find(to_string(node.host_id));
            troubles_.push_back(found == troubles.end() ? std::nullopt : std::optional(found->second));
        }
    }

    ExposedTokens of_ring(const cluster::ReplicaMap& replicas) {
        ExposedTokens tokens;
        auto start = cql::kMinToken;
        for (const auto end : topology_.ring()) {
            judge(replicas.of(end), replicas.of(end), {start, end}, tokens);
            start = end;
        }
        judge(replicas.of(cql::kMaxToken), replicas.of(cql::kMaxToken), {start, cql::kMaxToken}, tokens);
        return tokens;
    }

    /// Any nodes may be replicas together. `example` gives their number, and is empty if that is unknown too.
    ExposedTokens of_any_nodes(std::span<const NodeIndex> example) {
        ExposedTokens tokens;
        judge(everyone_, example, {}, tokens);
        return tokens;
    }

    ExposedTokens of_all_nodes() { return of_any_nodes(everyone_); }

  private:
    void judge(std::span<const NodeIndex> nodes, std::span<const NodeIndex> replicas, const sync::TokenRange& range,
               ExposedTokens& tokens) {
        for (const auto node : nodes) {
            if (troubles_[node] <= NodeTrouble::returned) continue;
            const auto& datacenter = topology_.nodes[node].datacenter;
            const auto is_near = [&](NodeIndex other) { return topology_.nodes[other].datacenter == datacenter; };
            const auto count = [&](NodeTrouble at_least) {
                return std::ranges::count_if(nodes,
                                             [&](NodeIndex one) { return is_near(one) && troubles_[one] >= at_least; });
            };
            const auto factor = std::ranges::count_if(replicas, is_near);
            const auto quorum = factor / 2 + 1;
            if ((factor == 0 && !replicas.empty()) || count(NodeTrouble::returned) < quorum) continue;
            tokens.exposed.add(range);
            into_.hosts.insert(to_string(topology_.nodes[node].host_id));
            if (datacenter == topology_.local_datacenter && count(NodeTrouble::silent) >= quorum)
                tokens.unanswered.add(range);
        }
    }

    const cluster::Topology& topology_;
    Exposure& into_;
    std::vector<NodeIndex> everyone_;
    std::vector<std::optional<NodeTrouble>> troubles_;  ///< by node
};

}  // namespace

void Exposure::add(const Exposure& other) {
    for (const auto& [keyspace, tokens] : other.ranges) ranges[keyspace] = ranges[keyspace] | tokens;
    hosts.insert(other.hosts.begin(), other.hosts.end());
}

sync::Extent Exposure::within(const sync::Extent& rows) const {
    if (rows.is_all()) return rows;
    sync::Extent::Tables tables;
    for (const auto& [name, tokens] : rows.tables()) {
        if (const auto exposed = ranges.find(name.first); exposed != ranges.end())
            tables.emplace(name, tokens & exposed->second);
    }
    return sync::Extent(std::move(tables));
}

Exposure exposure_of(const cluster::Topology& topology, const cql::Schema* schema,
                     const std::set<std::string>& keyspaces, const std::map<std::string, NodeTrouble>& troubles) {
    Exposure exposure;
    ReplicaJudge judge(topology, troubles, exposure);
    std::map<const cluster::ReplicaMap*, ExposedTokens> by_replication;
    for (const auto& keyspace : keyspaces) {
        const auto replicas = topology.token_map ? topology.token_map->keyspace(keyspace) : nullptr;
        ExposedTokens tokens;
        if (!replicas && schema != nullptr && !schema->has_keyspace(keyspace)) {
            // No single node has rows of it to lose. A whole cluster may have come back from files that lack it.
            tokens = judge.of_all_nodes();
        } else if (!replicas) {
            tokens = judge.of_any_nodes({});
        } else if (schema != nullptr && schema->uses_tablets(keyspace)) {
            // The ring gives only the number of a tablet's replicas.
            tokens = judge.of_any_nodes(replicas->of(cql::kMaxToken));
        } else {
            const auto [known, is_new] = by_replication.try_emplace(replicas.get());
            if (is_new) known->second = judge.of_ring(*replicas);
            tokens = known->second;
        }
        if (!tokens.exposed.empty()) exposure.ranges.emplace(keyspace, std::move(tokens.exposed));
        if (!tokens.unanswered.empty()) exposure.unanswered.emplace(keyspace, std::move(tokens.unanswered));
    }
    return exposure;
}

}  // namespace penumbra::control
