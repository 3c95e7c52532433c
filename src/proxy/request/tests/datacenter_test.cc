// Requests on a connection whose STARTUP names other data centres, as a follower's does.

#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

class DatacenterTest : public ::testing::Test {
  protected:
    DatacenterTest() {
        world.set_phase(Phase::shadow_sync);
        follower.ask_startup(cql::Compression::none,
                             {{kDatacenterOptions[0], "source-west"}, {kDatacenterOptions[1], "target-west"}});
    }
    ~DatacenterTest() override {
        world.loop.on([this] { west.clear(); });
    }
    void add_west(World& to) {
        for (const auto side : routing::kSides) {
            auto& east = to.server(side);
            to.loop.on([&] { west.push_back(std::make_unique<LyingServer>(east.name())); });
            west.back()->datacenter = east.name() + "-west";
            east.peers = {west.back().get()};
        }
    }
    std::size_t executed_in_east() const {
        const auto executed = [](const LyingServer& node) {
            return node.asked.size() - node.count(cql::Opcode::prepare);
        };
        return executed(*world.source) + executed(*world.target);
    }
    /// The value, write time and TTL of one column.
    static void answer_read_back(const LyingServer::Asked& asked) {
        cql::RowsBuilder rows("app", "rows");
        rows.add_column("v", cql::scalar(cql::TypeKind::text));
        rows.add_column("writetime(v)", cql::scalar(cql::TypeKind::bigint));
        rows.add_column("ttl(v)", cql::scalar(cql::TypeKind::int_));
        rows.add(cql::encode_text("x"));
        rows.add(cql::encode_bigint(Clock::system().wall_micros()));
        rows.add(cql::CellView::null());
        asked.server->respond(asked, [&](Bytes& out, const auto& head) { cql::encode_rows(out, head, rows.view()); });
    }

    std::vector<std::unique_ptr<LyingServer>> west;  ///< by Side
    World world{Seconds(20), Seconds(10), {}, {}, [this](World& to, ProxyContext&) { add_west(to); }};
    Client follower{world.loop, world.address};
};

TEST_F(DatacenterTest, ReadsWritesAndSplitRequestsUseTheFollowersCoordinators) {
    for (const auto* text :
         {"SELECT v FROM app.rows WHERE tenant = 'acme'", "DELETE FROM app.rows WHERE tenant = 'acme'",
          "DELETE FROM app.rows WHERE tenant IN ('acme', 'other')"})
        EXPECT_TRUE(Client::is_result(follower.run(text))) << text;
    EXPECT_EQ(executed_in_east(), 0U);
    EXPECT_EQ(west[1]->applied.size(), 2U);
}

TEST_F(DatacenterTest, AConditionalWriteIsReadBackAndCopiedThere) {
    west[0]->on_request = [](const LyingServer::Asked& asked) {
        if (asked.opcode == cql::Opcode::execute && asked.text.starts_with("SELECT")) {
            answer_read_back(asked);
        } else {
            asked.server->obey(asked);
        }
    };
    EXPECT_TRUE(
        Client::is_result(follower.run("UPDATE app.rows SET v = 'x' WHERE tenant = 'acme' AND id = 1 IF EXISTS")));
    EXPECT_EQ(executed_in_east(), 0U);
    EXPECT_EQ(west[1]->applied.size(), 1U);
}

TEST_F(DatacenterTest, AConnectionThatNamesNoneUsesTheLocalOne) {
    EXPECT_TRUE(Client::is_result(world.client()->run("DELETE FROM app.rows WHERE tenant = 'acme'")));
    EXPECT_EQ(executed_in_east(), 2U);
    EXPECT_EQ(west[0]->accepted + west[1]->accepted, 0U);
}

TEST_F(DatacenterTest, AFollowerNamesADataCentreThatItLearnsLater) {
    world.loop.on([this] {
        ClientIdentity identity;
        for (const auto* target : {"", "west"}) {
            const auto* group = identity.leader_group(world.cluster(Side::source).pool(), Side::source,
                                                      cql::ProtocolVersion::v4, "", {"west", target});
            EXPECT_EQ(group->key().startup.at("PENUMBRA_TARGET_DATACENTER"), target);
        }
    });
}

}  // namespace
}  // namespace penumbra::proxy::testing
