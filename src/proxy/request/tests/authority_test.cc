// Closed rows, and reads that a cluster answers without being their authority.
#include <gtest/gtest.h>

#include "proxy/client/paging.h"
#include "proxy/tests/support/world.h"
#include "sync/pending/effect.h"

namespace penumbra::proxy::testing {
namespace {

using cql::ErrorCode;
using Rows = routing::ClosedTable::Rows;

constexpr auto kAcmeRead = "SELECT v FROM app.rows WHERE tenant = 'acme'";
constexpr auto kSum = "SELECT sum(id) FROM app.rows";

class AuthorityTest : public ::testing::Test {
  protected:
    std::optional<ErrorCode> error_of(const std::string& text) { return Client::error(client->run(text)); }
    std::optional<ErrorCode> error_of_next_page(const std::string& text, Side side) {
        const auto tag = paging_tag(side);
        Bytes state(tag.begin(), tag.end());
        state.push_back(1);
        auto parameters = Client::usual();
        parameters.paging_state = cql::CellView(state);
        return Client::error(client->run(text, parameters));
    }

    World world{Seconds(2)};
    std::unique_ptr<Client> client = world.client();
};

TEST_F(AuthorityTest, ClosedRowsAreRefusedAndOthersAreServed) {
    world.closures.tables = {{"app", "rows", Rows::on_target, "closed for the test"}};
    world.set_phase(Phase::target_primary);
    constexpr const char* kBatch =
        "BEGIN BATCH DELETE FROM app.settings WHERE name = 'a'; DELETE FROM app.rows WHERE tenant = 'acme'; APPLY "
        "BATCH";
    for (const auto* text : {kAcmeRead, "SELECT v FROM app.rows", "TRUNCATE app.rows",
                             "DELETE FROM app.rows WHERE tenant IN ('rest', 'acme')", kBatch}) {
        const auto answer = client->run(text);
        EXPECT_EQ(Client::error(answer), ErrorCode::overloaded) << text;
        EXPECT_NE(text_of(answer).find("closed for the test"), std::string_view::npos) << text;
    }
    EXPECT_TRUE(world.source->asked.empty() && world.target->asked.empty());
    const auto failures = world.loop.run<std::map<ScopeId, ScopeErrors>>([this] { return world.proxy->failures(); });
    EXPECT_EQ(failures.at(kAcme).failures, 5U);
    EXPECT_EQ(error_of("SELECT v FROM app.rows WHERE tenant = 'rest'"), std::nullopt);
    EXPECT_EQ(error_of("ALTER TABLE app.rows ADD more text"), std::nullopt);

    const auto id = client->prepare(kAcmeRead);
    EXPECT_EQ(Client::error(client->wait(client->execute(id, {}))), ErrorCode::overloaded);
    world.closures = {};
    world.set_phase(Phase::target_primary);
    EXPECT_TRUE(Client::is_result(client->wait(client->execute(id, {}))));
}

TEST_F(AuthorityTest, AClosedIndexRefusesOnlyItsReads) {
    world.closures.tables = {{"app", "rows", Rows::all, "the index is being built", "v"}};
    world.set_phase(Phase::source_only);
    EXPECT_EQ(error_of("SELECT id FROM app.rows WHERE v = 'a'"), ErrorCode::overloaded);
    EXPECT_EQ(error_of(kAcmeRead), std::nullopt);
    EXPECT_EQ(error_of("UPDATE app.rows SET v = 'a' WHERE tenant = 'acme' AND id = 1"), std::nullopt);
}

TEST_F(AuthorityTest, AnOldCursorRequiresAWholeShadowInAWaitingPhase) {
    world.context().allows_stale_reads = true;
    world.set_phase(Phase::target_primary);
    EXPECT_EQ(error_of_next_page(kAcmeRead, Side::source), ErrorCode::invalid);
    world.context().whole_shadows->set({kAcme});
    EXPECT_EQ(error_of_next_page(kAcmeRead, Side::source), std::nullopt);
    world.set_phase(Phase::shadow_async);
    EXPECT_EQ(error_of_next_page(kAcmeRead, Side::target), ErrorCode::invalid);
    world.set_phase(Phase::target_only);
    EXPECT_EQ(error_of_next_page(kAcmeRead, Side::source), ErrorCode::invalid);
    EXPECT_EQ(error_of_next_page("SELECT v FROM app.rows", Side::source), ErrorCode::invalid);
    EXPECT_EQ(error_of_next_page(kAcmeRead, Side::target), std::nullopt);
}

TEST_F(AuthorityTest, AReadOfAShadowWaitsForANewerRangeButNotForANewerRow) {
    world.set_phase(Phase::target_primary);
    world.context().whole_shadows->set({kAcme});
    const auto append = [this](const Bytes& partition) {
        const sync::OwedResync request{"app", "rows", partition};
        const auto appending = [&] { return sync::append_resync(world.journal.get(), 0, kAcme.value(), request); };
        return world.loop.run<Result<journal::EntryId>>(appending).value();
    };
    for (const Bytes& partition : {Bytes{'a'}, Bytes()}) {
        const auto older = append({'b'});
        const auto read = client->query(kSum);
        ASSERT_EQ(error_of(kAcmeRead), std::nullopt);  // The earlier read is waiting by now.
        const auto newer = append(partition);
        world.journal->settle(older);
        EXPECT_EQ(Client::is_result(client->wait(read)), !partition.empty());
        world.journal->settle(newer);
    }
}

TEST_F(AuthorityTest, AnAggregateRequiresAWholeShadowOrTheSetting) {
    world.set_phase(Phase::target_primary);
    EXPECT_EQ(error_of(kSum), ErrorCode::invalid);
    world.context().whole_shadows->set({kAcme});
    EXPECT_EQ(error_of(kSum), std::nullopt);
    world.set_phase(Phase::target_only);
    EXPECT_EQ(error_of(kSum), ErrorCode::invalid);
    world.context().allows_stale_reads = true;
    EXPECT_EQ(error_of(kSum), std::nullopt);
}

}  // namespace
}  // namespace penumbra::proxy::testing
