#include <csignal>

#include <boost/json.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/tests/played_migrations.h"
#include "cli/tests/ran.h"

namespace penumbra::cli {
namespace {

using namespace penumbra::cli::testing;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// What a test decides, and what became of the tenant.
struct Played {
    Result<RehearsedTenant::Losses> losses = RehearsedTenant::Losses{100, 0, 0};
    Status created = ok();
    std::uint64_t errors = 0;
    bool interrupts = false;  ///< once it works
    std::vector<std::string> calls{};
    RehearsalPlace place{};
};

class PlayedTenant final : public RehearsedTenant {
  public:
    explicit PlayedTenant(Played& played) : played_(played) {}
    Status connect() override { return ok(); }
    Status create() override { return note("create"), played_.created; }
    void work() override {
        note("work");
        if (played_.interrupts) std::raise(SIGINT);
    }
    void rest() override { note("rest"); }
    Status remove() override { return note("remove"), ok(); }
    Waits waits(SteadyTime, SteadyTime) const override { return {7, played_.errors, Millis(12)}; }
    Result<Losses> compare() override { return played_.losses; }

  private:
    void note(const char* call) { played_.calls.emplace_back(call); }
    Played& played_;
};

Ran rehearse(FakeServer& server, Played& played, std::vector<std::string> flags = {}) {
    auto around = quick();
    around.rehearse = [&played](RehearsalPlace place) {
        played.place = std::move(place);
        return std::make_unique<PlayedTenant>(played);
    };
    std::vector<std::string> args{"rehearse", "--dwell", "1ms"};
    args.insert(args.end(), flags.begin(), flags.end());
    return run_at(server, args, around);
}

/// Migrations that can be taken back by steps, and deleted.
struct WayBack {
    ManyMigrations many{};
    Answered operator()(const Asked& asked) {
        auto* one = many.find("penumbra-rehearsal");
        if (one && asked.line.starts_with("DELETE")) {
            many.all.clear();
            return {200, R"({"name": "penumbra-rehearsal"})"};
        }
        const auto back = one && asked.line.ends_with("/switch") ? asked.body.find("rehearsed") : std::string::npos;
        if (back == std::string::npos) return many(asked);
        const auto to = boost::json::value_to<std::string>(boost::json::parse(asked.body).at("to"));
        const auto before = std::exchange(one->phase, to);
        return {200, fmt::format(R"({{"name": "penumbra-rehearsal", "from": "{}", "to": "{}"}})", before, to)};
    }
};

TEST(Rehearse, EveryPhaseAndBackAndNothingIsLeft) {
    FakeServer server{WayBack()};
    Played played;
    const auto ran = rehearse(server, played, {"-o", "json"});
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    const auto report = boost::json::parse(ran.out);
    EXPECT_EQ(report.at("passed"), true);
    EXPECT_EQ(report.at("rpo"), 0);
    EXPECT_EQ(report.at("rto_ms").to_number<double>(), 12);
    EXPECT_EQ(report.at("compared").at("source").at("acknowledged"), 100);
    std::vector<std::string> phases;
    for (const auto& change : report.at("changes").as_array())
        phases.push_back(boost::json::value_to<std::string>(change.at("to")));
    EXPECT_THAT(phases, ElementsAre("shadow_async", "shadow_sync", "target_primary", "shadow_sync", "shadow_async",
                                    "source_only"));
    EXPECT_THAT(played.calls, ElementsAre("create", "work", "rest", "remove"));
    EXPECT_EQ(played.place.cql, "127.0.0.9:9042");
    EXPECT_THAT(lines_of(server), Contains("DELETE /v1/migrations/penumbra-rehearsal"));
}

TEST(Rehearse, AsATable) {
    FakeServer server{WayBack()};
    Played played;
    const auto ran = rehearse(server, played);
    EXPECT_EQ(ran.exit, Exit::done) << ran.err;
    EXPECT_THAT(ran.out, HasSubstr("shadow_sync → target_primary       12.0 ms"));
    EXPECT_THAT(ran.out, HasSubstr("RPO  0 lost writes\nRTO  12.0 ms\n"));
}

TEST(Rehearse, LossesErrorsAndLongWaitsAreFailures) {
    for (const auto& [missing, errors, limit] :
         {std::tuple{2, 0, "1s"}, std::tuple{0, 1, "1s"}, std::tuple{0, 0, "11ms"}}) {
        FakeServer server{WayBack()};
        Played played;
        played.losses = RehearsedTenant::Losses{100, static_cast<std::uint64_t>(missing), 0};
        played.errors = static_cast<std::uint64_t>(errors);
        EXPECT_EQ(rehearse(server, played, {"--max-wait", limit}).exit, Exit::refused) << missing << errors << limit;
        EXPECT_EQ(played.calls.back(), "remove");
    }
}

TEST(Rehearse, InterruptedItLeavesNothing) {
    FakeServer server{WayBack()};
    Played played;
    played.interrupts = true;
    const auto ran = rehearse(server, played);
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("the rehearsal ended early: interrupted"));
    EXPECT_THAT(ran.out, HasSubstr("RPO  not measured"));
    EXPECT_EQ(played.calls.back(), "remove");
}

TEST(Rehearse, AnotherOneIsLeftAlone) {
    WayBack server_with_one;
    OneMigration other;
    other.name = "penumbra-rehearsal";
    other.phase = "shadow_sync";
    server_with_one.many.all.push_back(other);
    FakeServer server{server_with_one};
    Played played;
    const auto ran = rehearse(server, played);
    EXPECT_EQ(ran.exit, Exit::refused);
    EXPECT_THAT(ran.err, HasSubstr("`penumbra rehearse --clean` removes what it left."));
    EXPECT_TRUE(played.calls.empty());
    EXPECT_EQ(rehearse(server, played, {"--clean"}).exit, Exit::done);
    EXPECT_THAT(lines_of(server), Contains("DELETE /v1/migrations/penumbra-rehearsal"));

    FakeServer empty{WayBack()};
    Played begun;
    begun.created = fail(Errc::already_exists, "its keyspace is there");
    EXPECT_EQ(rehearse(empty, begun).exit, Exit::refused);
    EXPECT_THAT(begun.calls, ElementsAre("create"));
}

}  // namespace
}  // namespace penumbra::cli
