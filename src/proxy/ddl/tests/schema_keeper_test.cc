#include "schema/schema_keeper.h"

#include <gtest/gtest.h>

#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using namespace std::chrono_literals;
using cql::ErrorCode;
using Outcome = schema::SchemaChangeRecord::Outcome;
using State = schema::OwedSchemaChange::State;
using Texts = std::vector<std::string>;

constexpr auto* kDropTable = "DROP TABLE app.settings";
constexpr auto* kCreateTable = "CREATE TABLE app.settings (name text PRIMARY KEY, value text)";

/// Does to its schema what the statements of these tests say.
void change_schema(const LyingServer::Asked& one) {
    auto& schema = one.server->schema;
    if (one.text.starts_with("DROP TABLE app.settings")) {
        schema.drop_table("app", "settings");
    } else if (one.text.starts_with("CREATE TABLE app.settings")) {
        schema.columns.push_back({"app", "settings", "name", "partition_key", "text", 0});
        schema.columns.push_back({"app", "settings", "value", "regular", "text"});
    } else if (one.text.starts_with("CREATE TABLE app.others")) {
        schema.columns.push_back({"app", "others", "k", "partition_key", "int", 0});
    } else if (one.text.starts_with("ALTER TABLE app.settings DROP")) {
        schema.drop_column("app", "settings", "value");
    } else if (one.text.starts_with("ALTER TABLE app.settings ADD")) {
        schema.columns.push_back({"app", "settings", "value", "regular", "text"});
    }
    one.server->schema_number += 100;  // the version adds the number of columns, which a DROP lowers
}

void change(const LyingServer::Asked& one) {
    change_schema(one);
    one.server->obey(one);
}

/// A migration of everything in `app` is shadowed; a deployment changes the schema.
class SchemaKeeperTest : public ::testing::Test {
  protected:
    void SetUp() override {
        for (auto* one : {world.source.get(), world.target.get()}) one->on_request = change;
        world.set_phase(Phase::shadow_sync, Phase::shadow_sync);
        world.keep_schema();
        client = world.client();
    }
    void run(const std::string& text) { EXPECT_TRUE(Client::is_result(client->run(text))) << text; }
    void lose_target() {
        world.loop.on([this] { world.target->stop(); });
        world.loop.until([this] { return !world.cluster(Side::target).is_connected(); });
    }
    Texts asked_there() const {
        Texts texts;
        for (const auto& one : world.target->asked) {
            if (one.text.find("TABLE") != std::string::npos) texts.push_back(one.text);
        }
        return texts;
    }
    bool nothing_is_owed() { return world.owed_schema().list(Side::target).empty(); }
    /// Orders to resync the whole table that the target is owed.
    std::size_t orders(const std::string& table) {
        std::size_t found = 0;
        for (const auto& one : world.owed(Side::target)) {
            const auto* order = std::get_if<sync::OwedResync>(&one);
            found += order && order->table == table && order->partition_key.empty() ? 1 : 0;
        }
        return found;
    }

    World world{2s};
    std::unique_ptr<Client> client;
};

TEST_F(SchemaKeeperTest, WhatAClusterMissedIsMadeThereInItsOrderWhenItIsBack) {
    lose_target();
    run(kDropTable);
    run(kCreateTable);
    ASSERT_EQ(world.owed_schema().list(Side::target).size(), 2U);
    EXPECT_EQ(world.schema_changes().list()[0].outcome, Outcome::owed);
    EXPECT_EQ(world.owed_schema().problems_of({}).size(), 2U) << "gates are closed";
    world.loop.on([this] { world.target->restart(); });
    world.loop.until([this] { return nothing_is_owed(); });
    EXPECT_EQ(asked_there(), (Texts{kDropTable, kCreateTable}));
    EXPECT_EQ(world.schema_changes().list()[0].outcome, Outcome::same);
    EXPECT_GE(orders("settings"), 1U) << "what was written since may have gone to the old table";
}

TEST_F(SchemaKeeperTest, AColumnThatIsBackByThenIsNotDroppedThere) {
    lose_target();
    run("ALTER TABLE app.settings DROP value");
    run("ALTER TABLE app.settings ADD value text");
    world.loop.on([this] { world.target->restart(); });
    world.loop.until([this] { return nothing_is_owed(); });
    EXPECT_TRUE(asked_there().empty()) << "dropped now, it would lose what was written since";
    EXPECT_GE(orders("settings"), 1U) << "which takes away what is older";
}

TEST_F(SchemaKeeperTest, AnAuthorityDropsAndAddsTheColumnInOrder) {
    world.scope.tenants.clear();
    world.set_phase(Phase::target_primary);
    lose_target();
    run("ALTER TABLE app.settings DROP value");
    run("ALTER TABLE app.settings ADD value text");
    world.loop.on([this] { world.target->restart(); });
    world.loop.until([this] { return nothing_is_owed(); });
    ASSERT_EQ(asked_there().size(), 2U) << ::testing::PrintToString(asked_there());
    EXPECT_TRUE(asked_there()[0].starts_with("ALTER TABLE app.settings DROP (value) USING TIMESTAMP "))
        << asked_there()[0];
    EXPECT_EQ(asked_there()[1], "ALTER TABLE app.settings ADD value text");
}

TEST_F(SchemaKeeperTest, ChangesInTurnLeaveNothingPending) {
    run(kDropTable);
    run(kCreateTable);
    run("ALTER TABLE app.settings DROP value");
    world.loop.turn();
    EXPECT_TRUE(nothing_is_owed());
    EXPECT_EQ(asked_there().size(), 3U);
}

TEST_F(SchemaKeeperTest, ATableThatIsCreatedAgainIsPendingBeforeTheResponse) {
    // The keeper asks for the same resync, but may do so after the response.
    world.loop.run_void([this] { return world.keeper->stop(); });
    world.loop.on([this] { world.keeper.reset(); });
    run(kDropTable);
    world.source->on_request = [](const LyingServer::Asked& one) {
        if (one.text != kCreateTable) return change(one);
        change_schema(one);
        one.server->respond(one, [](Bytes& out, const cql::ResponseHead& head) {
            cql::encode_schema_change(out, head, {"CREATED", "TABLE", "app", "settings", {}});
        });
    };
    run(kCreateTable);
    EXPECT_GE(orders("settings"), 1U) << "a copy may still write rows of the dropped table";
}

TEST_F(SchemaKeeperTest, ARefusedChangeHoldsUpItsTableAloneUntilTheSchemaThereChanges) {
    world.target->on_request = [](const auto& one) {
        one.text == kDropTable ? one.server->error(one, ErrorCode::invalid) : change(one);
    };
    run(kDropTable);
    run(kCreateTable);
    run("CREATE TABLE app.others (k int PRIMARY KEY)");
    world.loop.until([this] { return world.owed_schema().list(Side::target).size() == 2; });
    EXPECT_EQ(world.owed_schema().list(Side::target)[0].state, State::refused);
    EXPECT_EQ(std::ranges::count(asked_there(), "CREATE TABLE app.others (k int PRIMARY KEY)"), 1);
    EXPECT_TRUE(world.schema_changes().list()[0].outcome == Outcome::failed);

    // The operator removes what was in its way, and makes it by hand.
    world.loop.on([this] {
        world.target->schema.drop_table("app", "settings");
        world.target->schema.columns.push_back({"app", "settings", "name", "partition_key", "text", 0});
        world.target->schema.columns.push_back({"app", "settings", "value", "regular", "text"});
        ++world.target->schema_number;
        world.target->push(cql::SchemaChange{"CREATED", "TABLE", "app", "settings", {}});
    });
    world.loop.until([this] { return nothing_is_owed(); });
    EXPECT_EQ(std::ranges::count(asked_there(), kCreateTable), 0) << "it is so there already";
    EXPECT_GE(orders("settings"), 1U);
}

TEST_F(SchemaKeeperTest, ATableThatSomebodyMadeAgainOnOneClusterIsResynced) {
    world.loop.on([this] {
        world.target->schema.drop_table("app", "hits");
        world.target->schema.columns.push_back({"app", "hits", "tenant", "partition_key", "text", 0});
        world.target->schema.columns.push_back({"app", "hits", "n", "regular", "counter"});
        ++world.target->schema_number;
        world.target->push(cql::SchemaChange{"CREATED", "TABLE", "app", "hits", {}});
    });
    world.loop.until([this] { return orders("hits") >= 1; });
}

TEST_F(SchemaKeeperTest, WhetherThePrimaryDidItIsLookedUp) {
    const auto lost = [](bool done) {
        return [done](const LyingServer::Asked& one) {
            if (done) one.server->schema.drop_table("app", "settings");
            if (done) ++one.server->schema_number;
            one.server->hang_up(one);
        };
    };
    world.source->on_request = lost(false);
    EXPECT_TRUE(Client::error(client->run(kDropTable)));
    world.loop.until([this] { return nothing_is_owed(); });
    EXPECT_TRUE(asked_there().empty());
    world.source->on_request = lost(true);
    EXPECT_TRUE(Client::error(client->run(kDropTable)));
    world.loop.until([this] { return nothing_is_owed(); });
    EXPECT_EQ(asked_there(), Texts{kDropTable});
}

}  // namespace
}  // namespace penumbra::proxy::testing
