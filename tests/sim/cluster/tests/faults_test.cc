#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using Faults = ClusterTest;

TEST_F(Faults, AWriteThatTimesOutIsAppliedNowLateOrNever) {
    cluster_.time_out_writes(1, 0s);
    EXPECT_EQ(write(1, one), "write_timeout");
    cluster_.time_out_writes(1, 5s);
    EXPECT_EQ(write(2, one), "write_timeout");
    cluster_.time_out_writes(1, std::nullopt);
    EXPECT_EQ(write(3, one), "write_timeout");
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    clock_.advance(60s);
    EXPECT_EQ(replicas(), "(2)|(2)|(2)");
    EXPECT_EQ(write(4, one), "");
}

TEST_F(Faults, ALateWriteSurvivesTruncateButNotDrop) {
    cluster_.time_out_writes(1, 5s);
    write(1, one);
    execute("TRUNCATE k.t");
    clock_.advance(5s);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    cluster_.time_out_writes(1, 5s);
    write(2, one);
    execute("DROP TABLE k.t");
    execute(kCreateTable);
    clock_.advance(5s);
    EXPECT_EQ(replicas(), "||");
}

TEST_F(Faults, AnOverloadedNodeStillDescribesItself) {
    cluster_.overload(0, 1s);
    EXPECT_EQ(write(1, one), "overloaded");
    EXPECT_EQ(ask(0, "SELECT key FROM system.local", one), "('local')");
    EXPECT_EQ(ask(1, "SELECT * FROM k.t", all), "");
    clock_.advance(1s);
    EXPECT_EQ(write(1, one), "");
}

TEST_F(Faults, APowerLossTakesTheLastWritesButNoTruncate) {
    write(1, all);
    clock_.advance(20s);
    write(2, all);
    ask(0, "DELETE FROM k.t WHERE p = 1", all);
    cluster_.lose_last_writes(10s);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    write(3, all);
    execute("TRUNCATE k.t");
    cluster_.lose_last_writes(10s);
    EXPECT_EQ(replicas(), "||");
}

TEST_F(Faults, ARestoreReturnsToTheSchemaAndTheRows) {
    write(1, all);
    const auto files = cluster_.snapshot();
    execute("DROP TABLE k.t");
    execute("CREATE KEYSPACE other WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    cluster_.restore(files, "k");
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    EXPECT_NE(cluster_.catalog().keyspace("other"), nullptr);
    write(2, all);
    cluster_.restore(files);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    EXPECT_EQ(cluster_.catalog().keyspace("other"), nullptr);
}

TEST_F(Faults, ARebuiltClusterIsEmptyAndHasOtherHostIds) {
    const auto* select = "SELECT host_id FROM system.local";
    const auto before = ask(0, select, one);
    EXPECT_EQ(shown(Cluster(three_nodes(clock_)).read(select)), before);
    cluster_.rebuild();
    EXPECT_NE(ask(0, select, one), before);
    EXPECT_TRUE(cluster_.catalog().user_tables().empty());
}

TEST_F(Faults, IndexesAndViewsTakeTimeToBuild) {
    cluster_.set_build_time(5s);
    write(1, all);
    execute("CREATE INDEX i ON k.t (v)");
    execute(
        "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.t WHERE p IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, p)");
    const auto state = [&] {
        return fmt::format("{}|{}|{}|{}", ask(0, "SELECT index_name FROM system.\"IndexInfo\"", one),
                           ask(0, "SELECT view_name FROM system.built_views", one),
                           ask(0, "SELECT v FROM k.t WHERE v = 1", one), ask(0, "SELECT v FROM k.w", one));
    };
    EXPECT_EQ(state(), "||read_failure|");
    clock_.advance(6s);
    EXPECT_EQ(state(), "('i')|('w')|(1)|(1)");
}

}  // namespace
}  // namespace penumbra::sim
