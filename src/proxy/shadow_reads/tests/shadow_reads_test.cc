// A share of the reads goes to the other cluster as well; no client ever waits for it.
#include "proxy/shadow_reads/shadow_reads.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;
using ::testing::Not;

constexpr const char* kRead = "SELECT v FROM app.rows WHERE tenant = 'acme'";

TEST(Pauses, AreStretchesAndNotReads) {
    Pauses pauses;
    const SteadyTime start{};
    pauses.answered(start, start + 100ms);
    EXPECT_EQ(pauses.count(), 0U);
    for (int i = 0; i < 50; ++i) pauses.answered(start + i * 1ms, start + 300ms);  // all wait for one collection
    EXPECT_EQ(pauses.count(), 1U);
    EXPECT_EQ(pauses.longest(), 300ms);
    pauses.answered(start + 301ms, start + 500ms);
    EXPECT_EQ(pauses.count(), 2U);
    EXPECT_EQ(pauses.longest(), 300ms);
}

class ShadowReadsTest : public ::testing::Test {
  protected:
    ShadowReadsTest() {
        for (auto* server : {world.source.get(), world.target.get()}) {
            server->on_request = [this](const auto& one) {
                if (one.opcode == cql::Opcode::prepare) return one.server->prepare(one, {"v"});
                if (one.is_write() || !one.unknown_id.empty()) return one.server->obey(one);
                one.server->rows(one, one.server == world.source.get() ? here : there);
            };
        }
        world.set_phase(Phase::shadow_sync);
        reports->set_copied({kAcme});
        reports->set_share(1'000'000);
    }

    std::size_t reads(LyingServer& server) const {
        return static_cast<std::size_t>(
            std::ranges::count_if(server.asked, [](const auto& one) { return one.text.starts_with("SELECT v"); }));
    }
    std::uint64_t of(ReadResult result) const {
        const auto report = reports->of(kAcme);
        return report ? report->of(result) : 0;
    }
    std::string metrics() const {
        metrics::MetricWriter out;
        reports->collect(out);
        return out.text();
    }
    void wait_for(ReadResult result, std::uint64_t times = 1) {
        world.loop.until([&] { return of(result) >= times; });
    }
    /// Stands in for the sampler, which gets the partition of a read that still differs at the second look.
    sync::WriteSample read_until_sampled() {
        samples->set_open(true);
        EXPECT_TRUE(Client::is_result(world.client()->run(kRead)));
        std::optional<StopSignal> stop;
        auto sample = world.loop.run<std::optional<sync::WriteSample>>([&] { return samples->take(&stop.emplace()); });
        world.loop.on([&] { stop.reset(); });
        return sample.value();
    }

    std::string here = "one", there = "one";  ///< what each cluster says
    std::shared_ptr<ReadReports> reports;
    std::shared_ptr<sync::WriteSamples> samples;
    World world{400ms, 60ms, {}, {}, [this](World&, ProxyContext& context) {
                    reports = context.reads;
                    samples = context.write_samples;
                    context.options.reads.before_second_look = 1ms;
                    context.options.reads.patience = 5s;
                    context.options.reads.at_once = 4;
                }};
};

TEST_F(ShadowReadsTest, EqualAnswersAreCountedWithTheirTimes) {
    auto client = world.client();
    for (int i = 0; i < 10; ++i) EXPECT_EQ(Client::rows(client->run(kRead))[0].text("v").value(), "one");
    wait_for(ReadResult::equal, 10);
    const auto report = *reports->of(kAcme);
    EXPECT_EQ(report.all(), 10U);
    EXPECT_EQ(report.of(Side::source).times.count, 10U);
    EXPECT_EQ(report.of(Side::target).times.count, 10U);
    EXPECT_EQ(reads(*world.target), 10U);
    EXPECT_THAT(metrics(), HasSubstr("penumbra_shadow_reads_total{result=\"equal\"} 10"));
}

TEST_F(ShadowReadsTest, PreparedStatementsArePreparedThere) {
    auto client = world.client();
    const auto id = client->prepare("SELECT v FROM app.rows WHERE tenant = ?");
    auto knows_columns = Client::usual();
    knows_columns.skip_metadata = true;
    const auto acme = cql::encode_text("acme");
    EXPECT_TRUE(Client::is_result(client->wait(client->execute(id, {acme}, knows_columns))));
    wait_for(ReadResult::equal);
    world.loop.on([&] { world.target->forget_prepared(); });
    EXPECT_TRUE(Client::is_result(client->wait(client->execute(id, {acme}, knows_columns))));
    wait_for(ReadResult::equal, 2);
    const auto executed = world.target->requests(cql::Opcode::execute);
    ASSERT_EQ(executed.size(), 3U) << "one was told UNPREPARED";
    EXPECT_EQ(executed.back().values, std::vector<Bytes>{acme});
}

TEST_F(ShadowReadsTest, ADifferenceThatStaysGoesToTheSampler) {
    there = "two";
    const auto sample = read_until_sampled();
    EXPECT_EQ(reports->of(kAcme)->all(), 0U) << "it is not decided yet";
    EXPECT_EQ(sample.row.table, "rows");
    EXPECT_EQ(sample.row.partition_key, cql::encode_text("acme"));
    ++sample.of_read->resynced;
    samples->finish(sync::WriteSamples::Compared::read);
    wait_for(ReadResult::different);
    EXPECT_EQ(reads(*world.source), 2U) << "the client's, and the second look";
}

TEST_F(ShadowReadsTest, RowsThatTheSamplerCannotCompareAreUndecided) {
    there = "two";
    read_until_sampled();
    samples->finish(sync::WriteSamples::Compared::read);
    wait_for(ReadResult::undecided);
}

TEST_F(ShadowReadsTest, WhatWasOnlyPendingIsNoDifference) {
    there = "old";
    world.target->on_request = [this](const auto& one) {
        if (!one.is_write()) one.server->rows(one, there);  // a write is not answered, and owed
    };
    auto client = world.client();
    EXPECT_TRUE(Client::is_result(client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'one')")));
    EXPECT_TRUE(Client::is_result(client->run(kRead)));
    world.loop.until([&] { return reads(*world.target) == 1; });
    EXPECT_EQ(reads(*world.target), 1U);
    there = "one";
    for (const auto& entry : world.journal->owed(1, 10)) world.journal->settle(entry.id);
    wait_for(ReadResult::late);
    EXPECT_TRUE(world.owed(Side::target).empty()) << "no resync";
    EXPECT_EQ(of(ReadResult::different), 0U);
}

TEST_F(ShadowReadsTest, AnswersThatDifferOverEqualRowsAreTold) {
    there = "two";
    ++read_until_sampled().of_read->equal;
    samples->finish(sync::WriteSamples::Compared::read);
    wait_for(ReadResult::unlike);
    EXPECT_EQ(reports->of(kAcme)->all(), 1U);
}

TEST_F(ShadowReadsTest, AStatementThatTheOtherClusterRefusesIsKeptForTheSwitch) {
    world.target->on_request = [](const auto& one) { one.server->error(one, cql::ErrorCode::invalid); };
    EXPECT_TRUE(Client::is_result(world.client()->run(kRead)));
    wait_for(ReadResult::refused);
    const auto refused = world.proxy->refused_texts(kAcme);
    ASSERT_EQ(refused.size(), 1U);
    EXPECT_THAT(refused[0].shape, HasSubstr("select v from app.rows where tenant"));
}

TEST_F(ShadowReadsTest, ASilentClusterCostsSamplesAndNoClientWaits) {
    world.target->on_request = [](const auto&) {};
    auto client = world.client();
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(Client::is_result(client->run(kRead)));
    EXPECT_EQ(reads(*world.source), 100U);
    EXPECT_LE(reads(*world.target), 8U) << "four at once, and then a pause";
    EXPECT_EQ(of(ReadResult::equal), 0U);
    EXPECT_THAT(metrics(), Not(HasSubstr("penumbra_shadow_reads_skipped_total{reason=\"busy\"} 0\n")));
    wait_for(ReadResult::unanswered, 4);
    EXPECT_EQ(reports->of(kAcme)->of(Side::target).times.count, of(ReadResult::unanswered)) << "their time counts";
}

TEST_F(ShadowReadsTest, AreReadsOfCopiedRowsAlone) {
    auto client = world.client();
    for (const auto* text :
         {"SELECT value FROM app.settings WHERE name = 'x'", "SELECT v FROM app.rows WHERE tenant = 'other'",
          "SELECT v, now() FROM app.rows WHERE tenant = 'acme'"})
        client->run(text);
    reports->set_copied({});
    client->run(kRead);
    world.set_phase(Phase::target_only);
    reports->set_copied({kAcme});
    client->run(kRead);
    world.settle();
    EXPECT_FALSE(reports->of(kAcme));
    EXPECT_THAT(metrics(), HasSubstr("penumbra_shadow_reads_skipped_total{reason=\"not_shadowed\"} 4"));
    EXPECT_THAT(metrics(), HasSubstr("penumbra_shadow_reads_skipped_total{reason=\"changing_value\"} 1"));
}

TEST_F(ShadowReadsTest, NoShareAsksNobody) {
    reports->set_share(0);
    auto client = world.client();
    for (int i = 0; i < 20; ++i) client->run(kRead);
    world.settle();
    EXPECT_EQ(reads(*world.target), 0U);
    EXPECT_FALSE(reports->of(kAcme));
    reports->set_share(500'000);
    for (int i = 0; i < 200; ++i) client->run(kRead);
    world.loop.until([&] { return reports->of(kAcme) && reports->of(kAcme)->all() >= reads(*world.target); });
    EXPECT_GT(reads(*world.target), 50U);
    EXPECT_LT(reads(*world.target), 150U);
}

TEST_F(ShadowReadsTest, AStopWaitsForNone) {
    there = "two";
    read_until_sampled();
    const auto before = std::chrono::steady_clock::now();
    world.stop();
    EXPECT_LT(std::chrono::steady_clock::now() - before, 3s) << "the sampler is not waited for";
}

}  // namespace
}  // namespace penumbra::proxy::testing
