#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using namespace std::chrono_literals;
using ::testing::HasSubstr;

std::string count(std::string_view operation, std::string_view phase, int n) {
    return fmt::format("penumbra_request_seconds_count{{operation=\"{}\",phase=\"{}\"}} {}\n", operation, phase, n);
}

TEST(Served, TellsRequestsByOperationAndPhase) {
    World world;
    world.set_phase(Phase::shadow_sync);
    const auto client = world.client();
    client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')");
    client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 2, 'x')");
    client->run("SELECT v FROM app.rows WHERE tenant = 'acme' AND id = 1");
    client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('other', 1, 'x')");
    client->prepare("SELECT v FROM app.rows WHERE tenant = 'acme' AND id = 1");
    client->run("USE app");
    world.settle();
    const auto told = world.served();
    EXPECT_THAT(told, HasSubstr(count("write", "shadow_sync", 2)));
    EXPECT_THAT(told, HasSubstr(count("read", "shadow_sync", 1)));
    EXPECT_THAT(told, HasSubstr(count("write", "source_only", 1)));
    EXPECT_THAT(told, HasSubstr(count("read", "source_only", 0)));
    EXPECT_THAT(told, HasSubstr("penumbra_errors_total{code=\"write_timeout\"} 0\n"));
}

TEST(Served, TimesWhatWaitedAndCountsErrorsByCode) {
    World world(60ms, 40ms);
    world.set_phase(Phase::shadow_async);
    const auto client = world.client();
    ASSERT_TRUE(world.loop.run<Status>([&] { return world.proxy->hold(kAcme, Deadline::in(Clock::system(), 2s)); }));
    const auto held = client->run("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')");
    EXPECT_EQ(Client::error(held), cql::ErrorCode::overloaded);
    world.loop.run_void([&] { return world.proxy->release(kAcme); });
    world.primary().on_request = [](const auto& asked) { asked.server->error(asked, cql::ErrorCode::invalid); };
    client->run("SELECT v FROM app.rows WHERE tenant = 'acme' AND id = 1");
    const auto told = world.served();
    EXPECT_THAT(told, HasSubstr(count("write", "shadow_async", 1)));
    EXPECT_THAT(told, HasSubstr("penumbra_request_seconds_bucket{operation=\"write\",phase=\"shadow_async\","
                                "le=\"0.033554432\"} 0\n"))
        << "it waited for 60 ms";
    EXPECT_THAT(told, HasSubstr(count("read", "shadow_async", 1)));
    EXPECT_THAT(told, HasSubstr("penumbra_hold_seconds_count 1\n"));
    EXPECT_THAT(told, HasSubstr("penumbra_errors_total{code=\"overloaded\"} 1\n"));
    EXPECT_THAT(told, HasSubstr("penumbra_errors_total{code=\"invalid\"} 1\n"));
}

}  // namespace
}  // namespace penumbra::proxy::testing
