#include "control/store/state_recovery.h"

#include <future>

#include "control/store/takeovers.h"
#include "control/store/tests/store_fixture.h"
#include "storage/whole_file.h"

namespace penumbra::control {

namespace {

using etcd::testing::EtcdServer;
using routing::Phase;
using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class StateBackup : public BothBackends {
  protected:
    const std::filesystem::path file_ = elsewhere_.path() / "backup";
};
INSTANTIATE_TEST_SUITE_P(, StateBackup, ::testing::Values("sqlite", "etcd"), [](const auto& of) { return of.param; });

TEST_P(StateBackup, OfARunningServerIsRestoredIntoEitherPlace) {
    auto running = open();
    const auto acme = add(running, "acme");
    add(running, "moved", Phase::target_only);
    finish(running, acme, JobKind::verify, 500);
    const auto copy = start(running, acme, JobKind::copy);
    ASSERT_TRUE(running.add_portions(splits(3), copy));
    log(running);
    must(back_up_state(place_, file_));
    using std::filesystem::perms;
    EXPECT_EQ(std::filesystem::status(file_).permissions(), perms::owner_read | perms::owner_write);
    EXPECT_THAT(why_not(restore_state(place_, file_, {.force = true}, 100)), HasSubstr("is in use"));

    const StatePlace local{elsewhere_.path() / "a"};
    const StatePlace remote{elsewhere_.path() / "b", EtcdServer::shared().state(elsewhere_.path().filename().string())};
    for (const auto& place : {local, remote}) {
        must(restore_state(place, file_, {}, 100));
        auto store = must(StateStore::open(place));
        const auto all = store.migrations().value();
        EXPECT_TRUE(all.at(0).sync.is_in_doubt());
        EXPECT_EQ(all.at(0).copy.state, CopyState::failed);
        EXPECT_FALSE(all.at(1).sync.is_in_doubt());
        EXPECT_EQ(all.at(1).phase, Phase::target_only);
        EXPECT_EQ(store.job(copy.id).value()->state, JobState::failed);
        EXPECT_THAT(store.portions(acme.id).value(), IsEmpty());
        EXPECT_EQ(store.audit({}, 9).value().at(0).command, "restore");
        EXPECT_EQ(store.audit({}, 9).value().at(1).by, "alice");
    }
}

TEST_P(StateBackup, ForceDoesNotReturnATenant) {
    {
        auto store = open();
        auto acme = add(store, "acme");
        must(back_up_state(place_, file_));
        acme.phase = Phase::target_primary;
        must(store.advance(acme));
        add(store, "later", Phase::target_only);
    }
    EXPECT_THAT(why_not(restore_state(place_, file_, {}, 9)), HasSubstr("already has a state; --force"));
    EXPECT_THAT(why_not(restore_state(place_, file_, {.force = true}, 9)), HasSubstr("that they left: acme, later."));
    EXPECT_EQ(open().migrations().value().at(0).phase, Phase::target_primary);
    must(restore_state(place_, file_, {true, true}, 9));
    auto store = open();
    EXPECT_EQ(store.migrations().value().at(0).phase, Phase::shadow_sync);
    EXPECT_EQ(add(store, "later").id.value(), 3U);
}

TEST_P(StateBackup, KeepsTheGatesThatWereClosedForAFailover) {
    const auto ready = std::make_shared<const Takeover>(Takeover{Phase::shadow_sync, true});
    const auto guessed =
        std::make_shared<const Takeover>(Takeover{Phase::shadow_sync, true, {Obstacle{"ttls_known", "shop.carts"}}});
    {
        auto store = open();
        TakeoverMap all;
        all[add(store, "guessed").id] = guessed;
        all[add(store, "ready").id] = ready;
        all[add(store, "switched", Phase::target_primary).id] = guessed;
        ASSERT_TRUE(store.set_takeovers(encode_takeovers(all)));
    }
    must(back_up_state(place_, file_));
    must(restore_state(place_, file_, {.force = true}, 9));
    auto store = open();
    const auto restored = must(decode_takeovers(must(store.takeovers())));
    ASSERT_EQ(restored.size(), 1U);
    EXPECT_EQ(restored.at(store.migrations().value().at(0).id)->details(), "ttls_known: shop.carts");
}

TEST_P(StateBackup, ALinkStaysALink) {
    auto running = open();
    add(running, "acme");
    const auto link = elsewhere_.path() / "latest";
    std::filesystem::create_symlink(file_, link);
    EXPECT_THAT(why_not(back_up_state(place_, link)), HasSubstr("is a link to nothing"));
    must(back_up_state(place_, file_));
    add(running, "globex");
    const auto size = std::filesystem::file_size(file_);
    must(back_up_state(place_, link));
    EXPECT_TRUE(std::filesystem::is_symlink(link));
    EXPECT_GT(std::filesystem::file_size(file_), size);
}

TEST_P(StateBackup, BadFilesAreRefused) {
    EXPECT_THAT(why_not(back_up_state(place_, file_)), HasSubstr("there is no state"));
    EXPECT_THAT(why_not(restore_state(place_, file_, {}, 9)), HasSubstr("No such file"));
    must(open().begin(Phase::source_only, "tenant", 1));
    must(back_up_state(place_, file_));
    const auto bytes = must(storage::read_whole(file_));
    ASSERT_TRUE(storage::write_whole(file_, bytes.substr(0, bytes.size() - 1)));
    EXPECT_THAT(why_not(restore_state(place_, file_, {true, true}, 9)), HasSubstr("checksum"));
    EXPECT_THAT(why_not(back_up_state(place_, file_)), HasSubstr("is not a backup"));
}

class EtcdRecovery : public StoreFixture {
  protected:
    EtcdRecovery() { use(EtcdServer::shared()); }
    void empty_etcd() const { must(keys().client().commit({.then = {etcd::DeletePrefix{keys().key("")}}})); }
    RoutingState stored() const { return *must(RoutingReader(*place_.etcd).read()); }
    Result<RoutingState> rebuild() const { return rebuild_from_copy(*place_.etcd, place_.directory, false, 9); }
};

TEST_F(EtcdRecovery, ABackupHasTheFleetRecordButNoSecret) {
    const auto file = elsewhere_.path() / "backup";
    const std::string record("\0\xff\n", 3);
    {
        auto store = open();
        add(store, "acme");
        ASSERT_TRUE(keys().client().put(keys().key("fleet/record"), record));
        ASSERT_TRUE(keys().client().put(keys().key("fleet/secret"), "hush"));
        must(back_up_state({{}, place_.etcd}, file));
        EXPECT_THAT(why_not(restore_state({{}, place_.etcd}, file, {true, true}, 9)), HasSubstr("is in use"));
        add(store, "moved", Phase::target_only);
    }
    EXPECT_THAT(must(storage::read_whole(file)), Not(HasSubstr("hush")));
    empty_etcd();
    EXPECT_THAT(why_not(restore_state(place_, file, {}, 9)), HasSubstr("routing-state, and would return"));
    must(restore_state({{}, place_.etcd}, file, {}, 9));
    EXPECT_EQ(keys().client().get(keys().key("fleet/record")).value().value, record);
    EXPECT_THAT(why_not(StateStore::open(place_)), HasSubstr("is older"));
}

TEST_F(EtcdRecovery, ARestoredEtcdIsDetectedAndRebuilt) {
    EtcdServer server;
    use(server);
    RoutingReader reader(*place_.etcd);
    const auto names_remedy = AllOf(HasSubstr("older"), HasSubstr("penumbra state rebuild"), HasSubstr("--data"));
    {
        auto store = open();
        auto acme = add(store, "acme");
        log(store);
        server.snapshot();
        acme.phase = Phase::target_only;
        acme.sync = {};
        must(store.advance(acme));
        log(store);
        EXPECT_EQ(must(reader.read())->migrations.at(0).phase, Phase::target_only);
        server.restore();
        EXPECT_THAT(why_not(store.remove(acme.id)), names_remedy);
    }
    for (int i = 0; i < 10; ++i) ASSERT_TRUE(keys().client().put("/other", "passes the reader's revision"));
    EXPECT_EQ(must(reader.read())->migrations.at(0).phase, Phase::shadow_sync);
    EXPECT_THAT(why_not(StateStore::open(place_)), names_remedy);
    EXPECT_THAT(why_not(StateStore::move(place_, {place_.directory})), names_remedy);
    must(rebuild());
    EXPECT_THAT(why_not(rebuild()), HasSubstr("needs no rebuild"));
    auto store = open();
    EXPECT_EQ(store.migrations().value().at(0).phase, Phase::target_only);
    const auto audit = store.audit({}, 9).value();
    ASSERT_THAT(audit, SizeIs(2));
    EXPECT_EQ(audit[0].id, 3U);
}

TEST_F(EtcdRecovery, AnIdleLeaderNoticesAnEmptiedEtcdAndWritesNothing) {
    lead();
    place_.etcd->lease = Millis(200);
    std::promise<Error> lost;
    {
        auto store = open();
        const auto acme = add(store, "acme");
        store.when_lost([&](const Error& why) { lost.set_value(why); });
        empty_etcd();
        EXPECT_THAT(lost.get_future().get().what, AllOf(HasSubstr("older"), HasSubstr("penumbra state rebuild")));
        EXPECT_FALSE(store.remove(acme.id));
    }
    EXPECT_THAT(keys().client().range(keys().key("")).value(), IsEmpty());
}

TEST_F(EtcdRecovery, ADataDirectoryDoesNotOpenAsAnEmptyState) {
    must(open().begin(Phase::target_only, "tenant", 1));
    EXPECT_THAT(why_not(StateStore::open(place_.directory)), HasSubstr("belongs to a state in etcd"));
    must(StateStore::move(place_, {place_.directory}));
    must(StateStore::move({place_.directory}, place_));
    empty_etcd();
    EXPECT_THAT(why_not(StateStore::open(place_)), HasSubstr("older"));
    must(rebuild());
    EXPECT_EQ(open().rest().value().phase, Phase::target_only);
}

TEST_F(EtcdRecovery, ARebuildEvictsTheOwnerAndCanBeRepeated) {
    lead();
    auto evicted = open();
    const auto acme = add(evicted, "acme");
    ASSERT_TRUE(evicted.add_portions(splits(3), start(evicted, acme, JobKind::copy)));
    const auto state = must(decode_routing_state(encode(stored())));
    add(evicted, "extra");

    auto too_large = state;
    too_large.migrations.at(0).scope.tenants.emplace_back(1'700'000, 'x');
    ASSERT_FALSE(StateStore::rebuild(*place_.etcd, too_large, 9));
    EXPECT_THAT(why_not(evicted.remove(acme.id)), HasSubstr("has taken this state over"));
    EXPECT_THAT(why_not(StateStore::open(place_)), HasSubstr("run `penumbra state rebuild` again"));
    EXPECT_THAT(why_not(RoutingReader(*place_.etcd).read()), HasSubstr("has not finished"));

    ASSERT_TRUE(StateStore::rebuild(*place_.etcd, state, 9));
    EXPECT_TRUE(is_older(state, stored()));
    auto store = open();
    ASSERT_THAT(store.migrations().value(), SizeIs(1));
    EXPECT_TRUE(store.migrations().value()[0].sync.is_in_doubt());
    EXPECT_THAT(store.running_jobs().value(), IsEmpty());
    EXPECT_THAT(store.portions(acme.id).value(), IsEmpty());
    EXPECT_EQ(add(store, "next").id.value(), 3U);
}

}  // namespace

}  // namespace penumbra::control
