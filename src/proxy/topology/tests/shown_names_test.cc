#include "proxy/topology/shown_names.h"

#include <gtest/gtest.h>

#include "cql/protocol/rows.h"
#include "cql/types/scalars.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

const cql::TypePtr& text() {
    return cql::scalar(cql::TypeKind::text);
}

ShownNames names(std::vector<std::string> own, const std::string& shown,
                 const decltype(cql::ddl::Options::datacenters)& others = {},
                 const std::vector<ShownNames::Peer>& peers = {}) {
    cluster::Topology topology;
    topology.cluster_name = "new";
    topology.local_datacenter = own.front();
    for (const auto& name : own) topology.nodes.emplace_back().datacenter = name;
    return {topology, shown, "old", others, peers};
}

Bytes answer(const std::vector<std::pair<std::string, Bytes>>& cells, bool no_metadata = false) {
    cql::RowsBuilder built("system_schema", "keyspaces");
    for (const auto& [name, cell] : cells) built.add_column(name, text());
    for (const auto& [name, cell] : cells) built.add(cql::CellView(cell));
    Bytes frame;
    cql::encode_rows(frame, {}, built.view(no_metadata));
    return frame;
}

std::vector<Bytes> cells_of(const std::optional<Bytes>& frame) {
    std::vector<Bytes> found;
    if (!frame) return found;
    cql::decode_rows(Client::view(*frame)).value().for_each([&](std::span<const cql::CellView> row) {
        for (const auto& cell : row) found.emplace_back(cell.bytes().begin(), cell.bytes().end());
    });
    return found;
}

const std::string kNetwork = "org.apache.cassandra.locator.NetworkTopologyStrategy";

TEST(ShownNames, TheReplicationOfKeyspacesNamesTheShownDataCentre) {
    const auto shown = names({"newdc"}, "olddc");
    for (const bool no_metadata : {false, true}) {
        const auto frame =
            answer({{"keyspace_name", cql::encode_text("newdc")},
                    {"replication", cql::encode_text_map({{"class", kNetwork}, {"newdc", "3"}, {"far", "2"}})}},
                   no_metadata);
        const auto told = shown.for_client(Client::view(frame));
        ASSERT_TRUE(told);
        EXPECT_EQ(cells_of(told),
                  (std::vector<Bytes>{cql::encode_text("newdc"),
                                      cql::encode_text_map({{"class", kNetwork}, {"olddc", "3"}, {"far", "2"}})}));
    }
    const auto simple =
        answer({{"replication", cql::encode_text_map({{"class", "SimpleStrategy"}, {"replication_factor", "1"}})}});
    EXPECT_FALSE(shown.for_client(Client::view(simple)));
}

TEST(ShownNames, SoDoDescribeAndJson) {
    const auto shown = names({"newdc"}, "dc1");
    const auto frame = answer(
        {{"create_statement", cql::encode_text("CREATE KEYSPACE \"newdc\" WITH replication = {'class': "
                                               "'NetworkTopologyStrategy', 'newdc': '3'}  AND durable_writes = true;")},
         {"[json]", cql::encode_text("{\"keyspace_name\": \"newdc\", \"replication\": {\"class\": \"" + kNetwork +
                                     "\", \"newdc\": \"3\"}}")}});
    const auto told = shown.for_client(Client::view(frame));
    ASSERT_TRUE(told);
    EXPECT_EQ(cells_of(told),
              (std::vector<Bytes>{
                  cql::encode_text("CREATE KEYSPACE \"newdc\" WITH replication = {'class': 'NetworkTopologyStrategy', "
                                   "'dc1': '3'}  AND durable_writes = true;"),
                  cql::encode_text("{\"keyspace_name\": \"newdc\", \"replication\": {\"class\": \"" + kNetwork +
                                   "\", \"dc1\": \"3\"}}")}));
}

TEST(ShownNames, DescribeClusterHasTheShownNameOfTheCluster) {
    const auto frame = answer({{"cluster", cql::encode_text("new")}, {"partitioner", cql::encode_text("new")}});
    const auto told = names({"newdc"}, "newdc").for_client(Client::view(frame));
    ASSERT_TRUE(told);
    EXPECT_EQ(cells_of(told), (std::vector<Bytes>{cql::encode_text("old"), cql::encode_text("new")}));
}

TEST(ShownNames, AClientsOwnChangeIsSaidInTheClustersNames) {
    const auto shown = names({"newdc"}, "dc1");
    EXPECT_EQ(
        shown.for_cluster("CREATE KEYSPACE dc1 WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}"),
        "CREATE KEYSPACE dc1 WITH replication = {'class': 'NetworkTopologyStrategy', 'newdc': 3}");
    const std::string other = "CREATE TABLE a.t (k int PRIMARY KEY) WITH caching = {'keys': 'dc1', 'dc1': 'NONE'}";
    EXPECT_EQ(shown.for_cluster(other), other);
}

TEST(ShownNames, NoTwoDataCentresShareAName) {
    // "dc1" is another data centre there, and the applications' name for "newdc".
    const auto shown = names({"newdc", "dc1", "far"}, "dc1", {{"far", {"abroad", ""}}});
    const std::string there = "{'class': 'NetworkTopologyStrategy', 'newdc': 3, 'dc1': 2, 'far': 1}";
    const std::string here = "{'class': 'NetworkTopologyStrategy', 'dc1': 3, 'newdc': 2, 'abroad': 1}";
    EXPECT_EQ(shown.for_cluster(here), there);
    const auto told = shown.for_client(Client::view(answer({{"x", cql::encode_text(there)}})));
    ASSERT_TRUE(told);
    EXPECT_EQ(cells_of(told).front(), cql::encode_text(here));
}

TEST(ShownNames, EveryDataCentreWithAProxyHasReplicas) {
    const auto frame =
        answer({{"replication", cql::encode_text_map({{"class", kNetwork}, {"dc1", "3"}, {"far", "2"}})}});
    const auto with_peer = [&](const ShownNames::Peer& peer) {
        return cells_of(names({"dc1", "far"}, "east", {}, {peer}).for_client(Client::view(frame))).at(0);
    };
    EXPECT_EQ(with_peer({"far", "west"}), cql::encode_text_map({{"class", kNetwork}, {"east", "3"}, {"west", "2"}}));
    EXPECT_EQ(with_peer({"dc1", "west"}),
              cql::encode_text_map({{"class", kNetwork}, {"east", "3"}, {"far", "2"}, {"west", "3"}}));
    EXPECT_EQ(with_peer({"far", "east"}), cql::encode_text_map({{"class", kNetwork}, {"east", "3"}, {"far", "2"}}));
}

}  // namespace
}  // namespace penumbra::proxy::testing
