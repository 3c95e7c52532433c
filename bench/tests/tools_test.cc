// The measuring tools themselves: a generator that counts wrong, or servers that answer what was not asked, would make
// every figure worthless.

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "cluster/cluster.h"
#include "cql/protocol/requests.h"
#include "cql/protocol/rows.h"
#include "cql/types/scalars.h"
#include "load/generator.h"
#include "load/histogram.h"
#include "load/sliced.h"
#include "null_server/server.h"

namespace penumbra::bench {
namespace {

using namespace std::chrono_literals;

TEST(HistogramTest, IsWithinOnePercent) {
    Histogram histogram;
    for (int i = 1; i <= 100'000; ++i) histogram.record(Micros(i));
    EXPECT_EQ(histogram.count(), 100'000U);
    EXPECT_EQ(histogram.max(), Micros(100'000));
    for (const auto& [part, micros] : {std::pair(0.5, 50'000.0), {0.99, 99'000.0}, {0.999, 99'900.0}}) {
        const auto found = std::chrono::duration<double, std::micro>(histogram.percentile(part)).count();
        EXPECT_NEAR(found, micros, micros * 0.008);
        EXPECT_GE(found, micros) << "a percentile is never better than it was";
    }
    EXPECT_EQ(histogram.percentile(1), histogram.max());
    EXPECT_NEAR(histogram.mean_micros(), 50'000, 500);
}

TEST(HistogramTest, TakesWhateverComes) {
    Histogram histogram;
    EXPECT_EQ(histogram.percentile(0.5), Nanos(0));
    histogram.record(Nanos(-5));
    EXPECT_EQ(histogram.percentile(0.5), Nanos(0));
    histogram.record(Nanos::max());
    EXPECT_EQ(histogram.percentile(1), Nanos::max());
}

TEST(SlicedLatencyTest, LeavesOutWhatWasDueWhileTheMachineStoodStill) {
    const SteadyTime began{1h};
    SlicedLatency sliced(1s);
    sliced.begin(began);
    for (int ms = 0; ms < 1000; ++ms) sliced.record(began + Millis(ms), ms >= 500 && ms < 520 ? 20ms : 1ms);
    EXPECT_EQ(sliced.without({}).latency.count(), 1000U);
    EXPECT_EQ(sliced.without({}).latency.max(), 20ms);

    const CoreWatch::Stall stall{began + 505ms, began + 515ms};
    const auto undisturbed = sliced.without({&stall, 1});
    EXPECT_EQ(undisturbed.latency.max(), 1ms);
    EXPECT_GT(undisturbed.left_out, 0.02);
    EXPECT_LT(undisturbed.left_out, 0.08);
    EXPECT_EQ(undisturbed.latency.count(), 1000 - static_cast<std::uint64_t>(undisturbed.left_out * 1010 + 0.5));
}

TEST(SlicedLatencyTest, AStallBeforeOrAfterHurtsNothing) {
    const SteadyTime began{1h};
    SlicedLatency sliced(100ms);
    sliced.begin(began);
    sliced.record(began - 1ms, 5ms);
    sliced.record(began + 50ms, 1ms);
    sliced.record(began + 1s, 5ms);
    const CoreWatch::Stall stalls[] = {{began - 1s, began - 900ms}, {began + 2s, began + 3s}};
    EXPECT_EQ(sliced.without(stalls).left_out, 0);
    EXPECT_EQ(sliced.without(stalls).latency.count(), 1U);
}

Task<void> keep(Task<Result<Measured>> task, std::optional<Result<Measured>>* kept) {
    kept->emplace(co_await std::move(task));
}

/// Load and server on one thread: what one side says, the other understands.
Result<Measured> run(LoadOptions options) {
    static const TenantTable table;
    static const Catalog catalog(table, Endpoint::parse("127.0.0.1:9042").value());
    static const Answers answers(table, 300);
    Shard shard("test");
    Gate gate;
    std::unique_ptr<NullServer> server;
    std::unique_ptr<Generator> generator;
    std::optional<Result<Measured>> measured;
    shard.post([&] {
        server = std::make_unique<NullServer>(catalog, answers);
        options.to = {server->listen(Endpoint::parse("127.0.0.1:0").value()).value()};
        generator = std::make_unique<Generator>(options);
        gate.spawn(keep(Generator::run(generator.get()), &measured));
    });
    shard.run([&] {
        if (!measured || gate.holders() > 0) return false;
        generator.reset();
        server.reset();
        return true;
    });
    return std::move(*measured);
}

TEST(LoadTest, EndsAfterItsCount) {
    for (const std::uint64_t count : {3U, 1000U}) {
        LoadOptions options;
        options.connections = 2;
        options.in_flight = 4;
        options.count = count;
        options.duration = 60s;
        const auto measured = run(options);
        ASSERT_TRUE(measured) << measured.error().what;
        EXPECT_EQ(measured.value().requests(), count);
    }
}

using Wire = std::tuple<cql::ProtocolVersion, cql::Compression, Style>;
class LoadOnNullServer : public ::testing::TestWithParam<Wire> {};

TEST_P(LoadOnNullServer, EveryRequestIsAnsweredAsItShould) {
    LoadOptions options;
    std::tie(options.version, options.compression, options.style) = GetParam();
    if (!cql::may_agree(options.version, options.compression)) GTEST_SKIP() << "no such compression";
    options.connections = 3;
    options.in_flight = 5;
    options.reads = 0.5;
    options.tenants = 10;
    options.warmup = 5ms;
    options.duration = 20ms;
    const auto measured = run(options);
    ASSERT_TRUE(measured) << measured.error().what;
    EXPECT_GT(measured.value().reads, 0U);
    EXPECT_GT(measured.value().writes, 0U);
    EXPECT_EQ(measured.value().latency.count(), measured.value().requests());
    EXPECT_EQ(measured.value().unanswered, 0U);
    for (const auto& [what, count] : measured.value().errors) ADD_FAILURE() << count << " x " << what;
}

INSTANTIATE_TEST_SUITE_P(
    Wires, LoadOnNullServer,
    ::testing::Combine(::testing::ValuesIn(cql::kAllVersions),
                       ::testing::Values(cql::Compression::none, cql::Compression::lz4, cql::Compression::snappy),
                       ::testing::Values(Style::prepared, Style::simple, Style::literal, Style::batch)));

TEST(LoadTest, ARateIsKeptAndMore) {
    LoadOptions options;
    options.connections = 2;
    options.in_flight = 16;
    options.rate = 2000;
    options.warmup = 10ms;
    options.duration = 200ms;
    const auto measured = run(options);
    ASSERT_TRUE(measured) << measured.error().what;
    // What was due and not answered yet shows as such, whatever the machine did meanwhile.
    const auto due = measured.value().seconds * 2000;
    const auto found =
        static_cast<double>(measured.value().requests() + measured.value().not_sent + measured.value().unanswered);
    EXPECT_NEAR(found, due, 100);
    EXPECT_GE(found, due - 1) << "the slowest, which come after the end, were left out";
}

TEST(LoadTest, WhatWasDueWhileNoStreamWasFreeIsToldNotForgotten) {
    LoadOptions options;
    options.rate = 50'000'000;  // one stream cannot
    options.warmup = 1ms;
    options.duration = 10ms;
    const auto measured = run(options);
    ASSERT_TRUE(measured) << measured.error().what;
    EXPECT_GT(measured.value().not_sent, 100'000U);
    EXPECT_GT(measured.value().latency.percentile(0.5), 1ms) << "latency counts from when a request was due";
}

/// All pages of one SELECT of a token range, as a client reads them.
std::vector<std::int64_t> ids_in_range(const SmallRows& rows, const std::string& where,
                                       const std::vector<cql::CellView>& bounds) {
    const auto scan = SmallRows::scan_of("SELECT id, WRITETIME(city) FROM bench.small_rows" + where);
    std::vector<std::int64_t> ids;
    Bytes state;
    do {
        cql::Parameters parameters;
        parameters.values = bounds;
        parameters.page_size = 7;
        if (!state.empty()) parameters.paging_state = cql::CellView(state);
        Bytes request, response;
        cql::encode_execute(request, {}, state, {}, parameters);
        const auto view = cql::view_frame(request, cql::Direction::request).value();
        EXPECT_TRUE(rows.answer(response, {}, scan.value(), cql::decode_execute(view).value().parameters));
        const auto page = cql::Rows::from(cql::view_frame(response, cql::Direction::response).value()).value();
        EXPECT_LE(page.size(), 7U);
        for (const auto row : page) ids.push_back(row.bigint("id").value());
        state = page.paging_state().value_or(Bytes());
    } while (!state.empty());
    return ids;
}

TEST(SmallRowsTest, EveryRowIsInOneRangeInTheOrderOfTheRing) {
    const SmallRows rows("bench", 60, 3);
    const auto middle = cql::encode_bigint(0);
    auto ids = ids_in_range(rows, " WHERE token(id) <= ?", {middle});
    const auto lower = ids.size();
    const auto upper = ids_in_range(rows, " WHERE token(id) > ?", {middle});
    ids.insert(ids.end(), upper.begin(), upper.end());
    EXPECT_EQ(ids, ids_in_range(rows, "", {}));
    EXPECT_EQ(ids.size(), 60U);
    EXPECT_GT(lower, 0U);
    EXPECT_LT(lower, 60U);
    const auto token = [](std::int64_t id) { return cql::murmur3_token(cql::encode_bigint(id)); };
    EXPECT_TRUE(std::ranges::is_sorted(ids, {}, token));
    for (std::int64_t id = 0; id < 20; ++id) EXPECT_EQ(std::ranges::count(ids, id), 3) << id;
    EXPECT_FALSE(SmallRows::scan_of("SELECT id, WRITETIME(city) FROM bench.small_rows WHERE id = ?"));
}

TEST(LoadTest, OneAddressOfSeveralMayBeLost) {
    static const TenantTable table;
    static const Catalog catalog(table, Endpoint::parse("127.0.0.1:9042").value());
    static const Answers answers(table, 300);
    LoadOptions options;
    options.connections = 4;
    options.in_flight = 8;
    options.rate = 20'000;
    options.warmup = 1ms;
    options.duration = 100ms;
    options.trace = ::testing::TempDir() + "bench_load_trace.csv";
    Shard shard("test");
    Gate gate;
    std::vector<std::unique_ptr<NullServer>> servers;
    std::unique_ptr<Generator> generator;
    std::optional<Result<Measured>> measured;
    shard.post([&] {
        for (int i = 0; i < 2; ++i) {
            servers.push_back(std::make_unique<NullServer>(catalog, answers));
            options.to.push_back(servers.back()->listen(Endpoint::parse("127.0.0.1:0").value()).value());
        }
        generator = std::make_unique<Generator>(options);
        gate.spawn(keep(Generator::run(generator.get()), &measured));
        shard.call_in(50ms, [&] { servers.pop_back(); });
    });
    shard.run([&] {
        if (!measured || gate.holders() > 0) return false;
        generator.reset();
        servers.clear();
        return true;
    });
    ASSERT_TRUE(*measured) << measured->error().what;
    const auto& found = measured->value();
    EXPECT_GT(found.requests(), 1500U) << "the other one goes on";
    EXPECT_EQ(found.unanswered, 0U);
    std::ifstream trace(options.trace);
    std::uint64_t answered = 0, lost = 0, others = 0;
    for (std::string line; std::getline(trace, line);) {
        answered += line.ends_with(",ok") ? 1 : 0;
        lost += line.ends_with(",lost") ? 1 : 0;
        others += line.ends_with(",unanswered") ? 1 : 0;
    }
    EXPECT_GE(answered, found.requests());
    EXPECT_EQ(lost, found.errors.empty() ? 0 : found.errors.begin()->second);
    EXPECT_EQ(others, 0U) << "a lost request is told once";
    std::filesystem::remove(options.trace);
}

TEST(LoadTest, NobodyThereIsAnError) {
    LoadOptions options;
    options.to = {Endpoint::parse("127.0.0.1:1").value()};
    Shard shard("test");
    Gate gate;
    std::unique_ptr<Generator> generator;
    std::optional<Result<Measured>> measured;
    shard.post([&] {
        generator = std::make_unique<Generator>(options);
        gate.spawn(keep(Generator::run(generator.get()), &measured));
    });
    shard.run([&] {
        if (!measured || gate.holders() > 0) return false;
        generator.reset();
        return true;
    });
    ASSERT_FALSE(*measured);
    EXPECT_EQ(measured->error().code, Errc::unavailable);
}

}  // namespace
}  // namespace penumbra::bench
