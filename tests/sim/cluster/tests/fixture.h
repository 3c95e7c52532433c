#pragma once

#include <string>
#include <string_view>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "cql/protocol/error_message.h"
#include "sim/cluster/cluster.h"

namespace penumbra::sim {

inline constexpr std::string_view kCreateKeyspace =
    "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}";
inline constexpr std::string_view kCreateTable =
    "CREATE TABLE k.t (p int, c int, v int, PRIMARY KEY (p, c)) WITH gc_grace_seconds = 100";

inline ClusterOptions three_nodes(const Clock& clock, std::uint64_t seed = 1) {
    ClusterOptions options{.seed = seed, .clock = &clock};
    for (int i = 1; i <= 3; ++i) options.nodes.push_back(Endpoint::parse(fmt::format("10.0.0.{}:9042", i)).value());
    return options;
}

/// The rows, or the name of the error's code.
inline std::string shown(const Result<ResultSet>& result) {
    if (result) return result.value().print();
    const auto& error = result.error();
    return error.code == Errc::server ? std::string(cql::to_string(static_cast<cql::ErrorCode>(error.detail)))
                                      : error.what;
}

/// Three nodes, and a table with a replica on each.
class ClusterTest : public testing::Test {
  protected:
    using enum cql::Consistency;

    ClusterTest() = default;
    explicit ClusterTest(ClusterOptions (*adjust)(ClusterOptions)) : cluster_(adjust(three_nodes(clock_))) {}

    void SetUp() override {
        execute(kCreateKeyspace);
        execute(kCreateTable);
    }
    void execute(std::string_view cql) { ASSERT_EQ(shown(cluster_.execute(cql)), "") << cql; }
    std::string ask(std::size_t node, std::string_view cql, cql::Consistency level) {
        return shown(cluster_.request(node, cql, level));
    }
    std::string write(int value, cql::Consistency level) {
        return ask(0, fmt::format("UPDATE k.t SET v = {} WHERE p = 1 AND c = 1", value), level);
    }
    /// What each replica has, separated by `|`.
    std::string replicas(std::string_view select = "SELECT v FROM k.t") {
        return fmt::format("{}|{}|{}", shown(cluster_.read_replica(0, select)), shown(cluster_.read_replica(1, select)),
                           shown(cluster_.read_replica(2, select)));
    }

    ManualClock clock_;
    Cluster cluster_{three_nodes(clock_)};
};

}  // namespace penumbra::sim
