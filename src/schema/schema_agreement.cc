#include "schema/schema_agreement.h"

#include <array>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "cluster/clients.h"
#include "runtime/async.h"
#include "runtime/shard.h"

namespace penumbra::schema {

namespace {

/// A node sends no event when it agrees.
constexpr Nanos kPollInterval = Millis(50);

Task<bool> nodes_agree(cluster::Session* session, Endpoint node, Deadline by) {
    static constexpr std::array kTables{"local WHERE key='local'", "peers"};
    std::set<cql::Uuid> versions;
    for (const auto* table : kTables) {
        const auto select = std::string("SELECT schema_version FROM system.") + table;
        const auto rows = co_await cluster::read_on_node(session, node, select, by);
        if (!rows) co_return false;
        for (const auto row : rows.value()) {
            if (const auto version = row.uuid("schema_version")) versions.insert(version.value());
        }
    }
    co_return versions.size() <= 1;
}

}  // namespace

Task<bool> await_agreement(cluster::Session* session, Endpoint node, Deadline by) {
    for (;;) {
        const bool agree = co_await nodes_agree(session, node, by);
        if (agree || by.passed(Shard::here().clock().now())) co_return agree;
        co_await sleep(kPollInterval);
    }
}

Task<void> await_spread(cluster::Session* session, cluster::TopologyPtr topology) {
    constexpr Nanos kPatience = Seconds(5);
    constexpr Nanos kResponseTimeout = Seconds(1);
    if (!topology) co_return;
    const auto& clock = Shard::here().clock();
    std::vector<Endpoint> nodes;
    for (const auto& node : topology->nodes) {
        if (node.datacenter == topology->local_datacenter) nodes.push_back(node.endpoint);
    }
    for (const auto by = Deadline::in(clock, kPatience); nodes.size() > 1 && !by.passed(clock.now());) {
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
            if (const auto version = results[i].value()[0].uuid("schema_version")) versions.insert(version.value());
            responding.push_back(nodes[i]);
        }
        if (versions.size() <= 1) co_return;
        nodes = std::move(responding);
        co_await sleep(kPollInterval);
    }
}

}  // namespace penumbra::schema
