#include <gtest/gtest.h>

#include "proxy/tests/support/peer_context.h"
#include "proxy/tests/support/world.h"

namespace penumbra::proxy::testing {
namespace {

using cql::ErrorCode;
using cql::Opcode;
using cql::ProtocolVersion;

constexpr auto* kInsert = "INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')";
constexpr auto* kOther = "INSERT INTO app.rows (tenant, id, v) VALUES ('other', 1, 'x')";
constexpr auto* kSelect = "SELECT v FROM app.rows WHERE tenant = 'acme'";

constexpr auto kFarAway = SteadyTime::max();

/// Two proxies before the same clusters: the world's own one, which leads, and one that follows it.
class Fleet {
    ProxyContext* leading_ = nullptr;

  public:
    explicit Fleet(std::map<std::string, std::string> users = {})
        : world(std::chrono::seconds(3), std::chrono::seconds(1), {}, std::move(users),
                [this](World&, ProxyContext& context) { leading_ = &context; }),
          context_(peer_context(*leading_)) {
        context_.prepared = &prepared_;
        context_.on_message = [this](const std::string&) { ++messages; };
        follower = std::make_unique<Proxy>(context_, std::vector<Shard*>{&world.loop.shard()});
        hear_round(6);
        part_.standing = following_standing_;
        let_lead(true);
        const auto announce = [this](routing::ScopeId scope) { world.proxy->allow_writes({scope}); };
        world.loop.run_void([&] { return world.proxy->take_part({true, {}, {}, leading_standing_, 3, announce}); });
        set_phase(Phase::shadow_sync);
        address = world.loop.run<Result<Endpoint>>([this] { return follower->listen(); }).value();
        lead_by(world.address);
    }
    ~Fleet() {
        world.loop.run_void(
            [this] { return follower->stop(Deadline::in(Clock::system(), std::chrono::milliseconds(50))); });
        world.loop.turn();
    }

    void set_phase(Phase phase, std::vector<ScopeId> forwarded = {}) {
        world.set_phase(phase);
        const auto router = World::router(phase, Phase::source_only, world.schema(), ++epoch_);
        world.loop.run_void([&] { return follower->publish(router); });
        part_.forwarded = std::move(forwarded);
        lead_by(part_.leader);
    }
    void lead_by(std::optional<Endpoint> leader) {
        part_.leader = leader;
        world.loop.run_void([&] { return follower->take_part(part_); });
    }
    void promote_follower() {
        const auto standing = std::make_shared<Standing>();
        standing->set(kFarAway, kFarAway, {4, 7});
        const auto announce = [this](routing::ScopeId scope) { follower->allow_writes({scope}); };
        world.loop.run_void([&] { return follower->take_part({true, {}, {}, standing, 4, announce}); });
    }
    ProxyContext& context() { return context_; }
    /// Whether the world's own proxy still has the lease.
    void let_lead(bool leads) { leading_standing_->set(leads ? kFarAway : SteadyTime{}, kFarAway, {3, 5}); }
    void hear_round(std::uint64_t round) { following_standing_->set({}, kFarAway, {3, round}); }
    void cut_off() { leading_standing_->set({}, {}, {3, 5}); }
    Standing& leading_standing() { return *leading_standing_; }
    std::unique_ptr<Client> client(ProtocolVersion version = ProtocolVersion::v4) {
        auto made = std::make_unique<Client>(world.loop, address);
        made->version = version;
        made->start_up();
        return made;
    }
    /// How many requests the leader has answered.
    std::uint64_t forwarded() const {
        metrics::MetricWriter out;
        context_.served->collect(out);
        const std::string name = "\npenumbra_forwarded_total ";
        return std::stoull(out.text().substr(out.text().find(name) + name.size()));
    }

    World world;

  private:
    PreparedRegistry prepared_{1000};
    ProxyContext context_;
    std::uint64_t epoch_ = 0;
    FleetPart part_;
    std::shared_ptr<Standing> leading_standing_ = std::make_shared<Standing>();
    std::shared_ptr<Standing> following_standing_ = std::make_shared<Standing>();

  public:
    std::unique_ptr<Proxy> follower;
    Endpoint address;
    int messages = 0;  ///< of other proxies
};

TEST(Forward, WhatMovesIsTheLeadersAndTheRestIsServedHere) {
    Fleet fleet;
    auto client = fleet.client();
    EXPECT_TRUE(Client::is_result(client->run(kOther)));
    EXPECT_EQ(fleet.forwarded(), 0U);
    EXPECT_TRUE(fleet.world.target->applied.empty());

    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_EQ(fleet.forwarded(), 1U);
    ASSERT_EQ(fleet.world.target->applied.size(), 1U);
    EXPECT_TRUE(fleet.world.target->applied.back().timestamp);
    EXPECT_EQ(fleet.world.target->applied.back().timestamp, fleet.world.source->applied.back().timestamp);
    // It names no tenant, so it may mean some of the moving one.
    EXPECT_TRUE(Client::is_result(client->run("SELECT v FROM app.rows")));
    EXPECT_EQ(fleet.forwarded(), 2U);
}

TEST(Forward, TheLeaderPreparesWhatAFollowerCannot) {
    Fleet fleet;
    auto client = fleet.client();
    for (auto* server : {fleet.world.source.get(), fleet.world.target.get()}) {
        server->on_request = [is_first = true](const auto& asked) mutable {
            if (std::exchange(is_first, false)) return asked.server->hang_up(asked);
            asked.server->obey(asked);
        };
    }
    const auto id = client->prepare(kSelect);
    ASSERT_FALSE(id.empty());
    EXPECT_EQ(fleet.forwarded(), 1U);
    EXPECT_TRUE(Client::is_result(client->wait(client->execute(id, {}))));
}

TEST(Forward, AScopeThatIsAboutToMoveIsTheLeadersBeforeItsPhaseChanges) {
    Fleet fleet;
    auto client = fleet.client();
    fleet.set_phase(Phase::source_only);
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_EQ(fleet.forwarded(), 0U);
    fleet.set_phase(Phase::source_only, {kAcme});
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_TRUE(Client::is_result(client->run(kOther)));
    EXPECT_EQ(fleet.forwarded(), 1U);
}

TEST(Forward, APreparedStatementNeedsNoPreparingAtTheLeader) {
    Fleet fleet;
    for (const auto version : {ProtocolVersion::v3, ProtocolVersion::v4, ProtocolVersion::v5}) {
        auto client = fleet.client(version);
        const auto id = client->prepare("INSERT INTO app.rows (tenant, id, v) VALUES (?, 1, 'x')");
        ASSERT_FALSE(id.empty());
        const auto before = fleet.world.target->applied.size();
        for (int i = 0; i < 3; ++i)
            EXPECT_TRUE(Client::is_result(client->wait(client->execute(id, {cql::encode_text("acme")}))));
        EXPECT_EQ(fleet.world.target->applied.size(), before + 3);
    }
    EXPECT_EQ(fleet.forwarded(), 9U);
}

TEST(Forward, TheNextPageIsAskedOfTheSameClusterByAnyProxy) {
    Fleet fleet;
    for (const auto side : {Side::source, Side::target}) {
        fleet.world.server(side).on_request = [](const auto& one) {
            one.server->rows(one, one.server->name(), Bytes{1, 2, 3});
        };
    }
    auto client = fleet.client();
    const auto first = client->run(kSelect);
    const auto state = cql::decode_rows(Client::view(first)).value().metadata.paging_state->bytes();
    cql::Parameters next = Client::usual();
    next.paging_state = cql::CellView(state);
    fleet.set_phase(Phase::target_primary);
    EXPECT_EQ(Client::error(client->run(kSelect, next)), cql::ErrorCode::invalid);
    fleet.world.context().whole_shadows->set({kAcme});
    EXPECT_EQ(Client::rows(client->run(kSelect, next))[0].text("v").value(), "source");
    EXPECT_EQ(fleet.world.source->asked.back().paging_state, (Bytes{1, 2, 3}));
    fleet.set_phase(Phase::target_only);
    const auto forwarded = fleet.forwarded();
    EXPECT_EQ(Client::rows(client->run(kSelect, next))[0].text("v").value(), "target");
    EXPECT_EQ(fleet.forwarded(), forwarded);
}

TEST(Forward, TheLeaderTakesTheClientsOwnLoginAndKeyspace) {
    Fleet fleet({{"alice", "a"}, {"bob", "b"}});
    for (const auto* user : {"alice", "bob"}) {
        Client client(fleet.world.loop, fleet.address);
        EXPECT_EQ(Client::opcode(client.ask_startup()), Opcode::authenticate);
        const auto token = cluster::Credentials{user, std::string(user, 1)}.plain_token();
        const auto logged_in = client.ask([&](Bytes& out, const cql::RequestHead& head) {
            cql::encode_auth_response(out, head, cql::CellView(token));
        });
        ASSERT_EQ(Client::opcode(logged_in), Opcode::auth_success);
        EXPECT_TRUE(Client::is_result(client.run("USE app")));
        EXPECT_TRUE(Client::is_result(client.run("INSERT INTO rows (tenant, id, v) VALUES ('acme', 1, 'x')")));
        EXPECT_EQ(fleet.world.source->applied.back().user, user);
        EXPECT_EQ(fleet.world.source->applied.back().keyspace, "app");
    }
    EXPECT_EQ(fleet.forwarded(), 2U);
}

TEST(Forward, SchemaChangesAndTruncateAreMadeByTheLeaderAlone) {
    Fleet fleet;
    auto client = fleet.client();
    fleet.set_phase(Phase::source_only);
    const auto before = fleet.world.loop.run<Traffic>([&] { return fleet.world.proxy->traffic(); }).requests;
    EXPECT_TRUE(Client::is_result(client->run("TRUNCATE app.settings")));
    EXPECT_TRUE(Client::is_result(client->run("ALTER TABLE app.settings ADD more text")));
    const auto after = fleet.world.loop.run<Traffic>([&] { return fleet.world.proxy->traffic(); }).requests;
    EXPECT_GE(after, before + 2);
    // The leader makes them on both clusters.
    const auto altered = [](const LyingServer& server) {
        return std::ranges::count_if(server.asked, [](const auto& one) { return one.text.starts_with("ALTER"); });
    };
    EXPECT_EQ(altered(*fleet.world.source), 1);
    EXPECT_EQ(altered(*fleet.world.target), 1);
}

TEST(Forward, ARequestWaitsForALeader) {
    Fleet fleet;
    auto client = fleet.client();
    fleet.lead_by(std::nullopt);
    const auto stream = client->query(kInsert);
    EXPECT_TRUE(Client::is_result(client->run(kOther)));
    EXPECT_TRUE(client->answers[stream].empty());
    fleet.lead_by(fleet.world.address);
    EXPECT_TRUE(Client::is_result(client->wait(stream)));
    EXPECT_EQ(fleet.world.target->applied.size(), 1U);
}

TEST(Forward, WithoutALeaderTheDriverIsSentToTheNextProxy) {
    Fleet fleet;
    auto client = fleet.client();
    fleet.lead_by(std::nullopt);
    const auto began = Clock::system().now();
    const auto write = client->query(kInsert);
    const auto change = client->query("TRUNCATE app.settings");
    EXPECT_EQ(Client::error(client->wait(write)), ErrorCode::is_bootstrapping);
    EXPECT_EQ(Client::error(client->wait(change)), ErrorCode::is_bootstrapping);
    EXPECT_GE(Clock::system().now() - began, kLeaderPatience);
    EXPECT_TRUE(fleet.world.source->applied.empty());
}

TEST(Forward, TwoProxiesThatTakeEachOtherForTheLeaderPassNothingToAndFro) {
    Fleet fleet;
    fleet.lead_by(fleet.address);
    auto client = fleet.client();
    EXPECT_EQ(Client::error(client->run(kInsert)), ErrorCode::is_bootstrapping);
    EXPECT_TRUE(fleet.world.source->applied.empty());
}

TEST(Forward, AnAnswerWithoutTheLeaseIsNone) {
    Fleet fleet;
    fleet.world.source->on_request = [&](const auto& one) {
        fleet.let_lead(false);
        one.server->obey(one);
    };
    // Through the leader itself: while it asked the cluster another one may have taken over.
    auto client = fleet.world.client();
    EXPECT_EQ(Client::error(client->run(kInsert)), ErrorCode::write_timeout);
    EXPECT_TRUE(Client::is_result(client->run(kOther)));
    const auto before = fleet.world.source->asked.size();
    EXPECT_EQ(Client::error(client->run(kInsert)), ErrorCode::is_bootstrapping);
    EXPECT_EQ(fleet.world.source->asked.size(), before);
}

TEST(Forward, AProxyThatIsCutOffServesWhatCannotMoveAnyMore) {
    Fleet fleet;
    auto client = fleet.world.client();
    fleet.cut_off();
    EXPECT_EQ(Client::error(client->run(kOther)), ErrorCode::is_bootstrapping);
    fleet.world.set_phase(Phase::target_only);
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
}

TEST(Forward, ARequestOfAnOldRoundIsRefused) {
    Fleet fleet;
    auto client = fleet.client();
    fleet.leading_standing().set(kFarAway, kFarAway, {3, 7});
    const auto change = client->query("TRUNCATE app.settings");
    EXPECT_EQ(Client::error(client->run(kInsert)), ErrorCode::is_bootstrapping);
    const auto refusal = client->wait(change);
    EXPECT_NE(text_of(refusal).find("Last attempt: this proxy is not the leader"), std::string_view::npos);
    EXPECT_TRUE(fleet.world.source->applied.empty());
}

TEST(Forward, AChangeThatWaitedForALoginHasTheNewestRound) {
    Fleet fleet({{"alice", "a"}, {"bob", "b"}});
    auto& loop = fleet.world.loop;
    std::unique_ptr<LyingServer> leader;
    loop.on([&] { leader = std::make_unique<LyingServer>("leader"); });
    leader->authenticator = fleet.world.source->authenticator;
    leader->users = fleet.world.source->users;
    leader->holds_logins = true;
    fleet.lead_by(leader->endpoint());
    Client client(loop, fleet.address);
    client.ask_startup();
    const auto token = cluster::Credentials{"alice", "a"}.plain_token();
    client.ask(
        [&](Bytes& out, const cql::RequestHead& head) { cql::encode_auth_response(out, head, cql::CellView(token)); });

    const auto change = client.query("TRUNCATE app.settings");
    loop.until([&] { return !leader->held_logins.empty(); });
    fleet.hear_round(60);
    loop.on([&] { leader->release_logins(); });
    EXPECT_TRUE(Client::is_result(client.wait(change)));
    EXPECT_EQ(leader->asked.size(), 1U);
    for (auto& one : leader->asked) EXPECT_EQ(take_mark(one.frame).value_or(ForwardMark()).round, 60U);
    loop.on([&] { leader.reset(); });
}

TEST(Forward, AProxyThatStopsHearsOfTheFleetUntilItsLastRequestHasEnded) {
    Fleet fleet;
    auto client = fleet.client();
    auto other_proxy = fleet.client();
    const auto tell = [&] {
        other_proxy->ask([](Bytes& out, const cql::RequestHead& head) {
            cql::encode_options(out, head);
            add_mark(out, 0, {});
        });
        return fleet.messages;
    };
    ASSERT_EQ(tell(), 1);
    fleet.lead_by(std::nullopt);
    const auto write = client->query(kInsert);
    Gate gate;
    fleet.world.loop.on([&] { gate.spawn(fleet.follower->stop(Deadline::in(Clock::system(), Seconds(20)))); });
    EXPECT_EQ(tell(), 2);
    fleet.lead_by(fleet.world.address);
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    fleet.world.loop.until([&] { return gate.holders() == 0; });
    EXPECT_TRUE(other_proxy->closed);
}

/// A leader that takes requests and then is lost.
class LostLeaderTest : public ::testing::Test {
  protected:
    LostLeaderTest() {
        fleet.world.loop.on([this] {
            lost = std::make_unique<LyingServer>("lost leader");
            lost->on_request = [](const auto&) {};
        });
        fleet.lead_by(lost->endpoint());
        client = fleet.client();
    }
    ~LostLeaderTest() override {
        client.reset();
        fleet.world.loop.on([this] { lost.reset(); });
        fleet.world.loop.turn();
    }
    std::int16_t sent(const std::string& text) {
        const auto before = lost->asked.size();
        const auto stream = client->query(text);
        fleet.world.loop.until([&] { return lost->asked.size() > before; });
        return stream;
    }
    Fleet fleet;
    std::unique_ptr<LyingServer> lost;
    std::unique_ptr<Client> client;
};

TEST_F(LostLeaderTest, ReadsAndPlainWritesGoToTheNextOne) {
    const auto write = sent(kInsert);
    const auto read = sent(kSelect);
    const auto timestamp = lost->asked.front().timestamp;
    ASSERT_TRUE(timestamp);
    fleet.lead_by(fleet.world.address);
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    EXPECT_TRUE(Client::is_result(client->wait(read)));
    EXPECT_EQ(fleet.world.source->applied.back().timestamp, timestamp);
}

TEST_F(LostLeaderTest, WhatMayNotBeRepeatedEndsAsATimeout) {
    const auto counter = sent("UPDATE app.hits SET n = n + 1 WHERE tenant = 'acme'");
    const auto list = sent("UPDATE app.rows SET tags = tags + ['a'] WHERE tenant = 'acme' AND id = 1");
    const auto condition = sent("INSERT INTO app.rows (tenant, id) VALUES ('acme', 1) IF NOT EXISTS");
    const auto volatile_one = sent("INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, toJson(now()))");
    fleet.world.loop.on([this] { lost->stop(); });
    fleet.lead_by(fleet.world.address);
    for (const auto stream : {counter, list, condition, volatile_one})
        EXPECT_EQ(Client::error(client->wait(stream)), ErrorCode::write_timeout);
    const auto answer = client->wait(condition);
    const auto told = cql::decode_error(Client::view(answer)).value();
    EXPECT_EQ(std::get<cql::WriteTimeout>(told.detail).write_type, "CAS");
    EXPECT_TRUE(fleet.world.source->applied.empty());
}

TEST_F(LostLeaderTest, AWriteOfUnknownFateIsNoSuccessAndNoRefusal) {
    const auto write = sent(kInsert);
    fleet.lead_by(std::nullopt);
    fleet.world.loop.on([this] { lost->stop(); });
    // IS_BOOTSTRAPPING would have the driver send it again, at another timestamp.
    EXPECT_EQ(Client::error(client->wait(write)), ErrorCode::write_timeout);
}

TEST_F(LostLeaderTest, ASchemaChangeWithoutAResponseIsNotRepeated) {
    sent(kSelect);  // opens the connection
    fleet.context().options.request_timeout = Millis(100);
    fleet.context().options.schema_timeout = Millis(1);
    const auto response = client->wait(sent("ALTER TABLE app.settings ADD more text"));
    ASSERT_TRUE(Client::error(response));
    EXPECT_NE(Client::error(response), ErrorCode::is_bootstrapping) << "a driver would send it again";
    EXPECT_NE(text_of(response).find("did not respond in time"), std::string_view::npos);
    EXPECT_EQ(lost->asked.size(), 2U);
}

TEST_F(LostLeaderTest, AFollowerThatBecomesTheLeaderJournalsItsOwnHalfWrite) {
    auto& world = fleet.world;
    fleet.context().want_share = [](ScopeId) {};
    // A follower serves only statements that a leader has seen.
    fleet.lead_by(world.address);
    ASSERT_TRUE(Client::is_result(client->run(kInsert)));
    fleet.lead_by(lost->endpoint());
    const Share share{.writable = {kAcme, sync::AnnouncedTables::id_of_open(sync::table_key("app", "rows"))}};
    const ShareRenewal renewal{.share = std::make_shared<const Share>(share), .until = kFarAway};
    world.loop.run<ShareUse>([&] { return fleet.follower->renew_share(renewal); });
    world.target->on_request = [](const auto& one) { one.server->error(one, ErrorCode::overloaded); };
    const auto write = sent(kInsert);
    ASSERT_EQ(world.source->applied.size(), 2U);

    fleet.promote_follower();
    EXPECT_TRUE(Client::is_result(client->wait(write)));
    world.loop.until([&] { return !world.owed(Side::target).empty(); }, Seconds(5));
    EXPECT_EQ(world.source->applied.size(), 2U);
}

}  // namespace
}  // namespace penumbra::proxy::testing
