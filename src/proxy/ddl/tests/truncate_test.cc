#include <memory>

#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

/// The follow-ups for the target after a TRUNCATE. The target has two nodes.
std::vector<sync::Item> follow_ups_of_truncate(bool is_scylla) {
    std::unique_ptr<LyingServer> second;
    const auto add_node = [&](World& made, ProxyContext& /*context*/) {
        made.loop.on([&] {
            second = std::make_unique<LyingServer>("target");
            second->versions = made.target->versions;
            second->peers = {made.target.get()};
            made.target->peers = {second.get()};
            if (is_scylla) made.target->shards = second->shards = LyingServer::Shards{2, false, 0};
        });
    };
    World world{Seconds(1), Seconds(1), {}, {}, add_node};
    world.set_phase(Phase::shadow_sync);
    EXPECT_TRUE(Client::is_result(world.client()->run("TRUNCATE app.rows")));
    std::vector<sync::Item> items;
    world.loop.on([&] {
        items = world.follow_ups->rows().follow_ups(Side::target, kAcme).known;
        world.target->peers.clear();
        second.reset();
    });
    return items;
}

TEST(TruncateWithHints, ScyllaDbGetsASecondResyncFromAllReplicas) {
    const auto items = follow_ups_of_truncate(true);
    ASSERT_EQ(items.size(), 1U);
    EXPECT_EQ(items[0].rows.at(0), (sync::Rows{"app", "rows", {}, cql::Consistency::all}));
}

TEST(TruncateWithHints, CassandraGetsNone) {
    EXPECT_TRUE(follow_ups_of_truncate(false).empty());
}

}  // namespace
}  // namespace penumbra::proxy::testing
