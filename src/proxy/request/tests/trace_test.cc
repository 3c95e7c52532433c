#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

constexpr auto* kSessions =
    "SELECT * FROM system_traces.sessions WHERE session_id = 5e1e0000-0000-11ee-8000-000000000000";

void no_rows(const LyingServer::Asked& one) {
    cql::RowsBuilder none("system_traces", "sessions");
    none.add_column("v", cluster::testing::SchemaRows::text());
    one.server->respond(one,
                        [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_rows(out, head, none.view()); });
}
void the_trace(const LyingServer::Asked& one) {
    one.server->rows(one, "the trace of " + one.server->name());
}

/// Of a trace only the cluster knows that ran the traced request.
class TraceTest : public ::testing::Test {
  protected:
    TraceTest() { world.set_phase(Phase::target_primary); }
    std::string asked_for(const std::string& text = kSessions) {
        const auto answer = world.client()->run(text);
        if (!Client::is_result(answer)) return "an error";
        const auto rows = Client::rows(answer);
        return rows.empty() ? "nothing" : rows[0].text("v").value();
    }

    World world;
};

TEST_F(TraceTest, IsFoundOnEitherCluster) {
    world.source->on_request = the_trace;
    world.target->on_request = no_rows;
    EXPECT_EQ(asked_for(), "the trace of source");
    std::swap(world.source->on_request, world.target->on_request);
    EXPECT_EQ(asked_for(), "the trace of target");
    // Another table is read where it belongs.
    EXPECT_EQ(asked_for("SELECT v FROM other.rows WHERE tenant = 'a'"), "nothing");
}

TEST_F(TraceTest, ThatIsNotWrittenYetIsNoErrorWhileTheOtherClusterIsAway) {
    world.source->on_request = no_rows;
    world.target->on_request = [](const auto& one) { one.server->error(one, cql::ErrorCode::overloaded); };
    EXPECT_EQ(asked_for(), "nothing");
    world.target->on_request = [](const auto&) {};
    EXPECT_EQ(asked_for(), "nothing");
    std::swap(world.source->on_request, world.target->on_request);
    world.target->on_request = the_trace;
    world.source->on_request = [](const auto& one) { one.server->error(one, cql::ErrorCode::overloaded); };
    EXPECT_EQ(asked_for(), "the trace of target");
}

}  // namespace
}  // namespace penumbra::proxy::testing
