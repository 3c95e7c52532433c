#include <gmock/gmock.h>

#include "proxy/tests/support/world.h"
#include "schema/schema_there.h"

namespace penumbra::proxy::testing {
namespace {

/// The target is a ScyllaDB that refuses some schema changes.
class ScyllaRefusals : public ::testing::Test {
  protected:
    /// `refusal_of` returns an empty text for a statement that the target executes.
    schema::MadeThere make(const std::string& text, std::function<std::string(const std::string&)> refusal_of) {
        world.target->on_request = [&](const auto& asked) {
            const auto refusal = refusal_of(asked.text);
            asked.server->respond(asked, [&](Bytes& out, const cql::ResponseHead& head) {
                if (refusal.empty()) return cql::encode_void(out, head);
                cql::encode_error(out, head, {cql::ErrorCode::server_error, refusal, {}});
            });
        };
        std::unique_ptr<cluster::Session> session;
        auto made = world.loop.run<schema::MadeThere>([&] {
            session = world.cluster(Side::target).session();
            return schema::make_there(session.get(), {}, text, {}, Seconds(5), nullptr);
        });
        world.loop.on([&] { session.reset(); });
        return made;
    }

    World world{Seconds(1), Seconds(1), {}, {}, [](World& made, ProxyContext&) {
                    made.loop.on([&] { made.target->shards = LyingServer::Shards{2, false, 0}; });
                }};
};

TEST_F(ScyllaRefusals, AChangeThatLostARaceIsSentAgain) {
    int sent = 0;
    const auto made = make("CREATE TABLE app.t (k int PRIMARY KEY)", [&](const auto&) {
        return ++sent < 3 ? "Failed to apply group 0 change due to concurrent modification" : "";
    });
    EXPECT_EQ(made.record.error, "");
    EXPECT_EQ(sent, 3);
}

TEST_F(ScyllaRefusals, AKeyspaceGetsTabletsIfTheServerInsists) {
    const std::string create = "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 1}";
    const auto made = make(create + " AND tablets = {'enabled': false}", [&](const auto& text) {
        return text == create ? "" : "Cannot disable tablets for keyspace since tablets are enforced using the option";
    });
    EXPECT_EQ(made.record.error, "");
    EXPECT_THAT(made.record.sent, ::testing::ElementsAre(create));
}

}  // namespace
}  // namespace penumbra::proxy::testing
