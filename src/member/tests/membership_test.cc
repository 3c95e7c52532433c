#include "member/membership.h"

#include <gtest/gtest.h>

#include "etcd/tests/etcd_server.h"
#include "member/journal_sender.h"
#include "proxy/tests/support/peer_context.h"
#include "proxy/tests/support/world.h"
#include "storage/tests/temp_directory.h"

namespace penumbra::member {
namespace {

using etcd::testing::EtcdServer;
using proxy::testing::Client;
using proxy::testing::kAcme;
using proxy::testing::World;
using routing::Phase;

constexpr auto* kInsert = "INSERT INTO app.rows (tenant, id, v) VALUES ('acme', 1, 'x')";

TEST(FleetStore, AWriteIsTakenOnlyByWhoKnewWhatWasThere) {
    FleetStore one(EtcdServer::shared().state("compare"));
    FleetStore other(EtcdServer::shared().state("compare"));
    ASSERT_TRUE(one.look_up() && other.look_up());
    EXPECT_EQ(one.read().value().revision, fleet::Revision(0));
    fleet::Record record;
    record.term = fleet::Term(1);
    const auto first = one.write(fleet::Revision(0), record);
    ASSERT_TRUE(first) << first.error().what;
    EXPECT_EQ(other.read().value().revision, first.value().revision);

    record.term = fleet::Term(2);
    record.members = {fleet::MemberId(5)};
    const auto second = other.write(first.value().revision, record);
    ASSERT_TRUE(second);
    EXPECT_EQ(second.value().record->term, fleet::Term(2));
    record.term = fleet::Term(3);
    const auto refused = one.write(first.value().revision, record);
    ASSERT_TRUE(refused);
    EXPECT_EQ(refused.value().revision, second.value().revision);
    EXPECT_EQ(refused.value().record->term, fleet::Term(2));
    EXPECT_EQ(refused.value().record->members, record.members);
}

TEST(FleetStore, AllProxiesGetOneSecretAndKnowEachOther) {
    FleetStore one(EtcdServer::shared().state("secret"));
    FleetStore other(EtcdServer::shared().state("secret"));
    ASSERT_TRUE(one.look_up() && other.look_up());
    const auto secret = one.secret();
    ASSERT_TRUE(secret);
    EXPECT_GE(secret.value().size(), 32U);
    EXPECT_EQ(other.secret().value(), secret.value());
    const Address address{Endpoint::parse("10.0.0.1:9042").value(), "10.0.0.1:8080"};
    ASSERT_TRUE(one.announce(fleet::MemberId(7), address));
    const auto found = other.addresses().value();
    ASSERT_EQ(found.size(), 1U);
    EXPECT_EQ(found.at(fleet::MemberId(7)).cql, address.cql);
    EXPECT_EQ(found.at(fleet::MemberId(7)).admin, address.admin);
}

class FastClock : public Clock {
  public:
    static constexpr Nanos kAhead = Seconds(30);
    SteadyTime now() const override { return Clock::system().now(); }
    std::int64_t wall_micros() const override { return Clock::system().wall_micros() + kAhead / Micros(1); }
};

/// Two proxies before the same clusters, in one fleet of a real etcd.
class FleetTest : public ::testing::Test {
  protected:
    struct One {
        proxy::Proxy* proxy = nullptr;
        proxy::ProxyContext* context = nullptr;
        Endpoint address;
        storage::testing::TempDirectory data;
        std::unique_ptr<StoreLink> store;
        std::unique_ptr<Membership> member;
        bool leads() const { return member->member().is_leader(); }
        std::uint64_t epoch = 100;
        std::optional<Phase> phase;  ///< in place of the record's
    };

    FleetTest() : second_context_(proxy::testing::peer_context(*first_context_)) {
        second_context_.prepared = &prepared_;
        second_proxy_ = std::make_unique<proxy::Proxy>(second_context_, std::vector<Shard*>{&world_.loop.shard()});
        first_.proxy = world_.proxy.get();
        first_.context = first_context_;
        first_.address = world_.address;
        second_.proxy = second_proxy_.get();
        second_.context = &second_context_;
        publish(second_, Phase::source_only);
        second_.address = world_.loop.run<Result<Endpoint>>([this] { return second_proxy_->listen(); }).value();
    }
    ~FleetTest() override {
        for (auto* one : {&first_, &second_}) leave(*one);
        world_.loop.run_void(
            [this] { return second_proxy_->stop(Deadline::in(Clock::system(), std::chrono::milliseconds(50))); });
        world_.loop.turn();
    }

    void publish(One& one, Phase phase) {
        const auto router = World::router(phase, Phase::source_only, world_.schema(), ++one.epoch);
        world_.loop.run_void([&] { return one.proxy->publish(router); });
    }
    void prepare(One& one, std::uint32_t id, const Clock& wall_clock = Clock::system()) {
        MembershipOptions options;
        options.self = fleet::MemberId(id);
        options.address = {one.address, ""};
        options.wall_clock = &wall_clock;
        one.store = std::make_unique<StoreLink>(etcd_.state("fleet"), one.data.path(), options.self);
        ASSERT_TRUE(world_.loop.run<Status>([&] { return one.store->refresh(); }));
        ASSERT_TRUE(world_.loop.run<Status>([&] { return one.store->require_record(fleet::Record()); }));
        MemberProcess process;
        process.collect_late_writes = []() -> Task<void> { co_return; };
        process.pending = [] { return fleet::Scopes(); };
        process.follow = [this, &one](std::shared_ptr<const fleet::Record> record) {
            return follow(this, &one, std::move(record));
        };
        world_.loop.on([&] {
            one.member = std::make_unique<Membership>(std::move(options), *one.store, *one.proxy, std::move(process));
            one.context->on_message = [&one](std::string body) {
                if (one.member) one.member->hear(std::move(body));
            };
        });
    }
    Status start(One& one, Nanos patience) {
        return world_.loop.run<Status>([&] { return one.member->start(Deadline::in(Clock::system(), patience)); });
    }
    void join(One& one, std::uint32_t id, const Clock& wall_clock = Clock::system()) {
        ASSERT_NO_FATAL_FAILURE(prepare(one, id, wall_clock));
        const auto joined = start(one, Seconds(10));
        ASSERT_TRUE(joined) << joined.error().what;
    }
    static Task<Status> follow(FleetTest* self, One* one, std::shared_ptr<const fleet::Record> record) {
        const auto phase = one->phase.value_or(record->scope(kAcme).phase);
        co_await one->proxy->publish(World::router(phase, Phase::source_only, self->world_.schema(), ++one->epoch));
        co_return ok();
    }
    /// As a process that is killed: the others hear nothing.
    void leave(One& one) {
        if (!one.member) return;
        world_.loop.run_void([&] { return one.member->stop(); });
        world_.loop.on([&] { one.member.reset(); });
    }
    std::unique_ptr<Client> client(const One& one) {
        auto made = std::make_unique<Client>(world_.loop, one.address);
        made->start_up();
        return made;
    }

    proxy::ProxyContext* first_context_ = nullptr;
    World world_{
        std::chrono::seconds(10), std::chrono::seconds(1), {}, {}, [this](World&, proxy::ProxyContext& context) {
            first_context_ = &context;
        }};
    proxy::ProxyContext second_context_;
    proxy::PreparedRegistry prepared_{1000};
    std::unique_ptr<proxy::Proxy> second_proxy_;
    EtcdServer etcd_;
    const FastClock fast_;
    One first_, second_;
};

TEST_F(FleetTest, OneLeadsAndTheOtherTakesOverWhenItIsLost) {
    join(first_, 1);
    EXPECT_TRUE(first_.leads());
    join(second_, 2, fast_);
    EXPECT_FALSE(second_.leads());
    world_.loop.until([this] { return first_.member->clocks_ahead() > FastClock::kAhead / 2; });
    EXPECT_LE(first_.member->clocks_ahead(), FastClock::kAhead);
    EXPECT_LT(second_.member->clocks_ahead(), FastClock::kAhead / 2);
    auto client = this->client(second_);
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    leave(first_);
    world_.loop.until([this] { return second_.leads(); });
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
}

TEST_F(FleetTest, AScopeMovesOnceEveryProxyHasLeftItToTheLeader) {
    join(first_, 1);
    join(second_, 2);
    auto client = this->client(second_);
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_TRUE(world_.target->applied.empty());
    // As the workflow does it; requests of processes before these may still arrive for 15 s.
    const auto by = [] { return Deadline::in(Clock::system(), std::chrono::seconds(25)); };
    const auto left = world_.loop.run<Status>([&] { return first_.member->leave(kAcme, Phase::shadow_async, by()); });
    ASSERT_TRUE(left) << left.error().what;
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    ASSERT_TRUE(world_.loop.run<Status>([&] { return first_.proxy->hold(kAcme, by()); }));
    const auto held = client->query(kInsert);
    const auto decided = world_.loop.run<Status>([&] { return first_.member->decide(kAcme); });
    ASSERT_TRUE(decided) << decided.error().what;
    EXPECT_EQ(first_.member->phase_of(kAcme), Phase::shadow_async);
    EXPECT_TRUE(client->answers[held].empty());
    publish(first_, Phase::shadow_async);
    world_.loop.run_void([&] { return first_.proxy->release(kAcme); });
    EXPECT_TRUE(Client::is_result(client->wait(held)));
    world_.loop.until([this] { return world_.target->applied.size() == 1; });

    // Handed over, nobody waits for a lease to end, and nothing is lost.
    world_.loop.run_void([&] { return first_.member->hand_over(fleet::MemberId(2)); });
    EXPECT_FALSE(first_.leads());
    world_.loop.until([this] { return second_.leads(); });
    EXPECT_FALSE(second_.member->awaits_journal(kAcme));
    EXPECT_TRUE(Client::is_result(client->run(kInsert)));
    EXPECT_TRUE(Client::is_result(this->client(first_)->run(kInsert)));
    world_.loop.until([this] { return world_.target->applied.size() == 3; });

    // The scope was being written, so its next leader waits for the journal.
    leave(second_);
    world_.loop.until([this] { return first_.leads(); });
    EXPECT_TRUE(first_.member->awaits_journal(kAcme));
    EXPECT_FALSE(first_.member->may_resync(kAcme));
}

TEST_F(FleetTest, TheLeaseWakesTheRequestsThatWaitForIt) {
    const std::string read = "SELECT v FROM app.rows WHERE tenant = 'acme'";
    first_.phase = Phase::shadow_sync;
    join(first_, 1);
    auto& leader = *first_.member;
    auto& shard = world_.loop.shard();
    auto client = this->client(first_);
    const auto give_up = [&leader] { leader.give_up({Errc::io, "the disk is full"}); };
    world_.loop.until([&] { return leader.leads(); });
    world_.loop.on(give_up);
    const auto waiting = client->query(read);
    ASSERT_TRUE(Client::is_result(client->run("SELECT v FROM app.rows WHERE tenant = 'birch'")));
    ASSERT_TRUE(client->answers[waiting].empty());

    // The lease lasts only for two messages, which is too short for the sweep.
    world_.loop.on([&] {
        leader.follow_record();
        EXPECT_TRUE(leader.leads());
        shard.post([&] { shard.post(give_up); });
    });
    client->wait(waiting);
    EXPECT_EQ(std::ranges::count(world_.source->asked, read, &proxy::testing::LyingServer::Asked::text), 1);
}

TEST_F(FleetTest, AFollowersJournalWakesItsSender) {
    prepare(first_, 1);  // It does not start, so no beat comes.
    auto& journal = *world_.journal;
    Backlog backlog({journal, journal, *world_.range_orders, *world_.follow_ups, world_.owed_schema()});
    const JournalSender sender(*first_.member, backlog);
    Gate waiting;
    world_.loop.on([&] { waiting.spawn(sender.await_work_or_input()); });
    EXPECT_EQ(waiting.holders(), 1U);

    BacklogItems items{{BacklogItem::Kind::pending, {{}, 1, kAcme.value(), 100}}};
    sync::encode_owed_resync({"app", "rows", Bytes(4, 7)}, items[0].payload);
    EXPECT_TRUE(world_.loop.run<Status>([&] { return backlog.add(&items, nullptr); }));
    world_.loop.until([&] { return waiting.holders() == 0; });
    EXPECT_TRUE(sender.has_work());
    world_.loop.on([&] { first_.member.reset(); });
}

TEST_F(FleetTest, ALeaderThatGivesUpOrLeavesChangesNothingAndAdmitsNobodyOnceItIsGone) {
    join(first_, 1);
    auto& leader = *first_.member;
    world_.loop.on([&] { leader.give_up({Errc::io, "the disk is full"}); });
    EXPECT_TRUE(leader.has_given_up());
    EXPECT_FALSE(world_.loop.on([&] { return leader.leads(); }));
    world_.loop.on([&] { leader.follow_record(); });
    world_.loop.until([&] { return leader.leads(); });

    leader.decline_lead();
    const auto by = Deadline::in(Clock::system(), Seconds(25));
    const auto left = world_.loop.run<Status>([&] { return leader.leave(kAcme, Phase::shadow_async, by); });
    ASSERT_FALSE(left);
    EXPECT_EQ(left.error().what, "the leader of the fleet has changed");
    EXPECT_EQ(leader.member().record().scope(kAcme).phase, Phase::source_only);

    leave(first_);
    ASSERT_NO_FATAL_FAILURE(prepare(second_, 2));
    const auto joined = start(second_, Millis(100));
    ASSERT_FALSE(joined);
    EXPECT_TRUE(joined.error().what.starts_with("no member of the fleet (")) << joined.error().what;
}

}  // namespace
}  // namespace penumbra::member
