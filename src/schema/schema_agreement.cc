#include "schema/schema_agreement.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "cluster/clients.h"
#include "runtime/async.h"
#include "runtime/shard.h"

namespace penumbra::schema {

Task<bool> await_agreement(cluster::Session* session, cluster::TopologyPtr topology, Nanos patience) {
    constexpr Nanos kPollInterval = Millis(50);  // A node sends no event when it agrees.
    constexpr Nanos kResponseTimeout = Seconds(1);
    if (!topology) co_return false;
    const auto& clock = Shard::here().clock();
    std::vector<Endpoint> nodes;
    for (const auto& node : topology->nodes) {
        if (node.datacenter == topology->local_datacenter || session->has_remote_writers())
            nodes.push_back(node.endpoint);
    }
    const auto node_count = nodes.size();
    // Other changes may keep the nodes apart. A version that each has had since this one is enough, because that
    // includes the node which made it.
    std::map<cql::Uuid, std::set<std::string>> nodes_by_version;
    for (const auto by = Deadline::in(clock, patience); nodes.size() > 1;) {
        std::vector<Task<Result<cql::Rows>>> reads;
        reads.reserve(nodes.size());
        for (const auto& node : nodes) {
            reads.push_back(cluster::read_on_node(session, node,
                                                  "SELECT schema_version FROM system.local WHERE key='local'",
                                                  Deadline::in(clock, kResponseTimeout)));
        }
        const auto results = co_await when_all(std::move(reads));
        std::set<cql::Uuid> versions;
        // A node that is down gets the schema when it returns.
        std::vector<Endpoint> responding;
        for (std::size_t i = 0; i < results.size(); ++i) {
            if (!results[i] || results[i].value().empty()) continue;
            if (const auto version = results[i].value()[0].uuid("schema_version")) {
                versions.insert(*version);
                nodes_by_version[*version].insert(to_string(nodes[i]));
            }
            responding.push_back(nodes[i]);
        }
        nodes = std::move(responding);
        const auto was_everywhere = [&](const auto& one) { return one.second.size() == node_count; };
        if (versions.size() <= 1 || std::ranges::any_of(nodes_by_version, was_everywhere)) break;
        if (by.passed(clock.now())) {
            Log("schema").warn("a schema change has not reached every node, so requests that depend on it may fail",
                               {kv("name", topology->cluster_name), kv("schema_versions", versions.size())});
            co_return false;
        }
        co_await sleep(kPollInterval);
    }
    co_return nodes.size() == node_count;
}

}  // namespace penumbra::schema
