#include <vector>

#include "sim/cluster/tests/fixture.h"

namespace penumbra::sim {
namespace {

using namespace std::chrono_literals;
using Replicas = ClusterTest;

TEST_F(Replicas, AHintBringsAMissedWrite) {
    cluster_.miss_writes(2, 1s);
    EXPECT_EQ(write(1, quorum), "");
    EXPECT_EQ(write(2, all), "write_timeout");
    EXPECT_EQ(replicas(), "(2)|(2)|");
    EXPECT_EQ(cluster_.pending_writes(), 2U);
    clock_.advance(10s);
    EXPECT_EQ(replicas(), "(2)|(2)|(2)");
}

TEST_F(Replicas, ARefusedHintComesSoonAfterTheFault) {
    cluster_.miss_writes(2, 60s);
    EXPECT_EQ(write(1, quorum), "");
    clock_.advance(15s);
    EXPECT_EQ(replicas(), "(1)|(1)|");
    cluster_.heal();
    clock_.advance(10s);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
}

TEST_F(Replicas, ANodeThatIsDownGetsItsHintsAfterItReturns) {
    cluster_.mark_down(2);
    EXPECT_EQ(write(1, all), "unavailable");
    EXPECT_EQ(write(2, quorum), "");
    EXPECT_EQ(ask(0, "TRUNCATE k.t", all), "truncate_error");
    EXPECT_EQ(ask(2, "SELECT v FROM k.t", quorum), "unavailable");
    EXPECT_EQ(ask(2, "SELECT v FROM k.t", one), "");
    clock_.advance(30s);
    cluster_.mark_up(2);
    EXPECT_EQ(replicas(), "(2)|(2)|");
    clock_.advance(10s);
    EXPECT_EQ(replicas(), "(2)|(2)|(2)");
}

TEST_F(Replicas, AReadRepairsOnlyItsRowsOnItsReplicas) {
    cluster_.set_hint_delay(std::nullopt);
    cluster_.miss_writes(2, 1s);
    ask(0, "UPDATE k.t SET v = 1 WHERE p = 1 AND c IN (1, 2)", quorum);
    EXPECT_EQ(shown(cluster_.read("SELECT c FROM k.t")), "(1) (2)");
    EXPECT_EQ(ask(2, "SELECT c FROM k.t", one), "");
    EXPECT_EQ(ask(2, "SELECT c FROM k.t WHERE p = 1 AND c = 2", quorum), "(2)");
    EXPECT_EQ(replicas("SELECT c FROM k.t"), "(1) (2)|(1) (2)|(2)");
    cluster_.repair();
    EXPECT_EQ(replicas("SELECT c FROM k.t"), "(1) (2)|(1) (2)|(1) (2)");
}

TEST_F(Replicas, AMissedDeletionReturnsTheRowAfterThePurge) {
    write(1, all);
    cluster_.mark_down(2);
    ask(0, "DELETE FROM k.t WHERE p = 1", quorum);
    clock_.advance(101s);
    cluster_.purge();
    cluster_.mark_up(2);
    clock_.advance(10s);
    EXPECT_EQ(ask(0, "SELECT v FROM k.t", all), "(1)");
}

TEST_F(Replicas, AReadTimesOutOnlyWithoutEnoughAnswers) {
    cluster_.miss_reads(0, 1s);
    EXPECT_EQ(ask(0, "SELECT v FROM k.t WHERE p = 1", quorum), "");
    EXPECT_EQ(ask(0, "SELECT v FROM k.t WHERE p = 1", all), "read_timeout");
}

TEST_F(Replicas, ASerialReadFinishesAConditionalWriteThatTimedOut) {
    cluster_.time_out_writes(1, 30s);
    EXPECT_EQ(ask(0, "INSERT INTO k.t (p, c, v) VALUES (1, 1, 1) IF NOT EXISTS", quorum), "write_timeout");
    EXPECT_EQ(ask(1, "SELECT v FROM k.t WHERE p = 1", all), "");
    EXPECT_EQ(ask(1, "SELECT v FROM k.t WHERE p = 1", serial), "(1)");
    EXPECT_EQ(ask(2, "UPDATE k.t SET v = 3 WHERE p = 1 AND c = 1 IF v = 2", quorum), "(false, 1)");
}

TEST_F(Replicas, AnIncrementCountsOnceWhateverItsWay) {
    execute("CREATE TABLE k.n (p int PRIMARY KEY, n counter)");
    cluster_.miss_writes(1, 1s);
    cluster_.delay_writes(2, 500ms, 1s);
    ask(0, "UPDATE k.n SET n = n + 1 WHERE p = 1", one);
    cluster_.time_out_writes(1, 5s);
    ask(0, "UPDATE k.n SET n = n + 10 WHERE p = 1", one);
    cluster_.heal();
    ask(1, "UPDATE k.n SET n = n + 100 WHERE p = 1", all);
    EXPECT_EQ(ask(1, "SELECT n FROM k.n", all), "(101)");
    clock_.advance(10s);
    EXPECT_EQ(replicas("SELECT n FROM k.n"), "(111)|(111)|(111)");
}

TEST_F(Replicas, AKeyspaceWithOneReplicaSpreadsItsPartitions) {
    execute("ALTER KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}");
    for (int p = 0; p < 50; ++p) execute(fmt::format("INSERT INTO k.t (p, c) VALUES ({}, 1)", p));
    std::size_t stored = 0;
    for (std::size_t node = 0; node < 3; ++node)
        stored += cluster_.read_replica(node, "SELECT * FROM k.t").value().rows.size();
    EXPECT_EQ(stored, 50U);
    EXPECT_EQ(ask(0, "SELECT count(*) FROM k.t", quorum), "(50)");
    cluster_.mark_down(1);
    EXPECT_EQ(ask(0, "SELECT count(*) FROM k.t", one), "unavailable");
}

TEST_F(Replicas, TheObserverSeesEachChangeOnceWhenItHappens) {
    std::vector<std::string> seen;
    cluster_.observe({.on_change = [&](const Change& change) {
        EXPECT_EQ(shown(cluster_.read("SELECT * FROM k.t")), change.after.print());
        seen.push_back(
            fmt::format("{} {}>{}", change.statement.substr(0, 6), change.before.print(), change.after.print()));
    }});
    execute("INSERT INTO k.t (p, c, v) VALUES (1, 1, 0)");
    cluster_.set_hint_delay(std::nullopt);
    cluster_.miss_writes(2, 1s);
    cluster_.time_out_writes(2, 5s);
    write(1, quorum);
    write(2, quorum);
    EXPECT_TRUE(seen.empty());
    clock_.advance(5s);
    ask(0, "SELECT * FROM k.t", all);
    ask(0, "TRUNCATE k.t", all);
    const std::vector<std::string> expected{"UPDATE (1, 1, 0)>(1, 1, 1)", "UPDATE (1, 1, 1)>(1, 1, 2)",
                                            "SELECT (1, 1, 2)>(1, 1, 2)", "TRUNCA (1, 1, 2)>"};
    EXPECT_EQ(seen, expected);
}

TEST_F(Replicas, EachLevelRequiresItsNumberOfReplicas) {
    const std::vector<std::pair<cql::Consistency, std::size_t>> levels{
        {one, 1},         {local_one, 1}, {two, 2},          {quorum, 2}, {local_quorum, 2},
        {each_quorum, 2}, {serial, 2},    {local_serial, 2}, {three, 3},  {all, 3}};
    for (std::size_t alive = 3; alive > 0; cluster_.mark_down(--alive)) {
        for (const auto& [level, required] : levels) {
            const std::string expected = alive >= required ? "" : "unavailable";
            EXPECT_EQ(ask(0, "SELECT v FROM k.t WHERE p = 2", level), expected) << cql::to_string(level);
            EXPECT_EQ(write(1, level), cql::is_serial(level) ? "invalid" : expected) << cql::to_string(level);
        }
    }
}

TEST_F(Replicas, AHintSatisfiesAnyButNotPaxos) {
    for (std::size_t node = 0; node < 3; ++node) cluster_.miss_writes(node, 1s);
    EXPECT_EQ(write(1, any), "");
    EXPECT_EQ(ask(0, "INSERT INTO k.t (p, c, v) VALUES (2, 2, 2) IF NOT EXISTS", any), "write_timeout");
    EXPECT_EQ(ask(0, "SELECT v FROM k.t", any), "invalid");
    EXPECT_EQ(replicas(), "||");
    clock_.advance(10s);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
}

TEST_F(Replicas, WritesWithTheWordsTimeOutUntilTheFaultIsEnded) {
    cluster_.time_out_writes_with("v = 1", 5s);
    cluster_.heal();
    EXPECT_EQ(write(2, quorum), "");
    EXPECT_EQ(write(1, quorum), "write_timeout");
    EXPECT_EQ(write(1, quorum), "write_timeout");
    EXPECT_EQ(replicas(), "(2)|(2)|(2)");
    clock_.advance(5s);
    EXPECT_EQ(replicas(), "(1)|(1)|(1)");
    cluster_.time_out_writes_with("", std::nullopt);
    EXPECT_EQ(write(1, quorum), "");
}

TEST_F(Replicas, TheObserverSeesTheReadsOfUserTables) {
    std::vector<std::string> seen;
    cluster_.observe({.on_read = [&](const Read& read) {
        seen.push_back(fmt::format("{}.{} {} {}", read.keyspace, read.table, read.is_range, read.rows));
    }});
    write(1, all);
    ask(0, "SELECT * FROM k.t", one);
    ask(0, "SELECT * FROM k.t WHERE p = 2", one);
    ask(0, "SELECT * FROM system.local", one);
    EXPECT_EQ(shown(cluster_.read("SELECT v FROM k.t")), "(1)");
    EXPECT_EQ(seen, (std::vector<std::string>{"k.t true 1", "k.t false 0"}));
}

}  // namespace
}  // namespace penumbra::sim
