#include "upgrade/state/state_upgrade.h"

#include <cstdlib>
#include <ranges>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "control/model/shadow_state.h"
#include "control/store/record_rows.h"
#include "control/store/row_archive.h"
#include "control/store/sqlite_backend.h"
#include "control/store/state_format.h"
#include "control/store/state_recovery.h"
#include "control/store/tests/store_fixture.h"
#include "storage/whole_file.h"

namespace penumbra::control {
namespace {

using etcd::testing::EtcdServer;
using ::testing::HasSubstr;
using ::testing::SizeIs;

class OldState : public StoreFixture {
  protected:
    OldState() {
        set_state_upgrade(upgrade::upgrade_state);
        const auto* source = std::getenv("PENUMBRA_SOURCE_DIR");  // NOLINT(concurrency-mt-unsafe): one thread
        const std::filesystem::path root = source ? source : ".";
        execute(must(storage::read_whole(root / "src/upgrade/state/tests/data/first_release.sql")));
        old_ = in_file();
    }

    void execute(const std::string& sql) const {
        EXPECT_TRUE(must(storage::Database::open(directory_.path() / "state.db")).execute(sql));
    }
    Rows in_file() const { return must(must(SqliteBackend::snapshot(directory_.path()))->scan("")); }
    std::int64_t user_version() const {
        auto db = must(storage::Database::open_to_read(directory_.path() / "state.db"));
        auto query = db.query("PRAGMA user_version");
        EXPECT_TRUE(query.step());
        return query.integer(0);
    }

    /// Makes `rows` the state of a new name in etcd.
    void put_in_etcd(const Rows& rows, const EtcdServer& server = EtcdServer::shared()) {
        const auto name = fmt::format("{}-{}", elsewhere_.path().filename().string(), ++names_);
        place_ = {elsewhere_.path() / name, server.state(name)};
        auto etcd = keys();
        for (const auto& step : in_steps(difference({}, rows))) {
            std::vector<etcd::Operation> puts;
            puts.reserve(step.size());
            for (const auto& row : step) puts.emplace_back(etcd::Put{etcd.key("rows/" + row.key), *row.after});
            must(etcd.client().commit({.then = puts}));
        }
    }
    Rows in_etcd() const { return must(keys().rows_below("", 0)); }

    /// Repeats the verified migration, as the first release stored it.
    void add_migrations(int count) {
        auto row = boost::json::parse(old_.at("migrations/1")).as_object();
        for (int id = 10; id < 10 + count; ++id) {
            row["id"] = id;
            row["name"] = fmt::format("m{}", id);
            row["tenants"] = fmt::format("[\"t{}\"]", id);
            old_[fmt::format("migrations/{}", id)] = boost::json::serialize(row);
            if (id % 3 == 0) set_note(old_, fmt::format("notes/copy_outdated:{}", id), "writes were lost");
        }
        old_["sequence/migrations"] = std::to_string(10 + count);
    }

    /// The checksum does not cover the first line.
    static std::string archive(std::string_view kind, const Rows& rows, char format) {
        auto bytes = pack_rows(kind, rows);
        bytes[kind.size() + 1] = format;
        return bytes;
    }

    Rows old_;
    int names_ = 0;
};

TEST_F(OldState, TheFirstReleaseOpensWithItsPhasesAndHistory) {
    {
        auto store = open();
        const auto all = must(store.migrations());
        ASSERT_THAT(all, SizeIs(2));
        EXPECT_EQ(all[0].phase, routing::Phase::target_primary);
        EXPECT_TRUE(all[0].scope.splits_partitions);
        EXPECT_TRUE(is_verified(all[0]));
        EXPECT_TRUE(all[1].sync.has_differences());
        EXPECT_EQ(must(store.rest()).phase, routing::Phase::source_only);
        EXPECT_EQ(must(store.job(JobId(1)))->report.rows, 120000U);
        EXPECT_THAT(must(store.job(JobId(2)))->report.samples, SizeIs(1));
        EXPECT_THAT(must(store.audit({}, 9)), SizeIs(2));
        EXPECT_THAT(must(store.portions(all[0].id)), SizeIs(125));
    }
    EXPECT_EQ(in_file(), must(upgraded(old_)));
    EXPECT_EQ(user_version(), kStateFormat);
    EXPECT_TRUE(upgrade::upgrade_state(in_file()).empty());
}

TEST_F(OldState, AnOldStateMovesIntoEtcdAndBackWhole) {
    const auto wanted = must(upgraded(old_));
    const StatePlace remote{directory_.path(), EtcdServer::shared().state("moved")};
    EXPECT_EQ(must(StateStore::move(place_, remote)), wanted.size());
    EXPECT_THAT(why_not(StateStore::open(place_)), HasSubstr("start with --state etcd://"));
    EXPECT_THAT(must(must(StateStore::open(remote)).migrations()), SizeIs(2));
    must(StateStore::move(remote, place_));
    EXPECT_EQ(in_file(), wanted);
    EXPECT_EQ(must(open().create({.name = "fresh"})).id.value(), 4U) << "the id of a deleted migration stays used";
    EXPECT_THAT(why_not(StateStore::open(remote)), HasSubstr("was moved from"));
}

TEST_F(OldState, JobsGetTheirKindTheirIndexAndTheirReasons) {
    execute(R"(UPDATE migrations SET verify_state = 'failed' WHERE id = 2;
        UPDATE migrations SET copy_state = 'running' WHERE id = 1;
        UPDATE jobs SET state = 'running' WHERE id = 1;
        INSERT INTO jobs VALUES (3, 'verify', 0, 2, 'globex', 'failed', 1, 2, 0, 0, '{"by_kind":[4]}', 'late');
        INSERT INTO notes VALUES ('job_cleanup:3', '["shop.kept"]'), ('job_running:2', 'yes'), ('jobs_indexed', '2'))");
    auto store = open();
    ASSERT_THAT(must(store.running_jobs()), SizeIs(1));
    EXPECT_EQ(must(store.running_jobs())[0].id, JobId(1));
    const auto cleanup = must(store.job(JobId(3))).value();
    EXPECT_EQ(cleanup.kind, JobKind::cleanup);
    EXPECT_EQ(cleanup.kept_tables, std::vector<std::string>{"shop.kept"});
    EXPECT_EQ(cleanup.report.by_kind[0], 4U);
    EXPECT_EQ(must(store.migrations()).at(1).verify.error, "no node of the target is up");
    EXPECT_THAT(must(store.portions(routing::ScopeId(1))),
                ::testing::Contains(CheckpointRow{"copy:shop", "orders", {}, "rows 120000"}));
}

TEST_F(OldState, AProofFromAQuorumOfThreeReplicasIsInDoubt) {
    execute("UPDATE migrations SET phase = 'shadow_sync' WHERE id = 1");
    const auto with_replicas = [this](std::string_view keyspace, int count) {
        auto rows = in_file();
        set_note(rows, "notes/service",
                 fmt::format(R"({{"unready":[],"unconfirmed":[],"restored":false,"default_rows":[false,false],
                     "node_starts":[{{}},{{}}],"replicas":[{{"{}":{{"dc1":{}}}}},{{}}]}})",
                             keyspace, count));
        return must(migrations_in(must(upgraded(rows)))).front();
    };
    EXPECT_TRUE(is_verified(with_replicas("shop", 2)));
    EXPECT_TRUE(is_verified(with_replicas("payroll", 3))) << "the migration has no table there";
    const auto migration = with_replicas("shop", 3);
    EXPECT_FALSE(migration.sync.proven_at);
    EXPECT_EQ(migration.sync.unread_replicas, routing::Side::source);
}

TEST_F(OldState, NotesGetTheirMissingMembers) {
    set_note(old_, kFormatNote, "shadow_async shop=store");
    set_note(old_, kClustersNote, R"([{"retired":true,"rebuilt":false,"hosts":["a"]},
        {"retired":false,"rebuilt":false,"hosts":[]}])");
    set_note(old_, "notes/service",
             R"({"unready":[],"unconfirmed":[],"restored":true,"default_rows":[false,false],"node_starts":[{},{}]})");
    const std::string no_id = "00000000-0000-0000-0000-000000000000";
    set_note(old_, "notes/pending_ddl:7",
             fmt::format(R"(["target","{0}","DROP TABLE shop.a","shop","","{1}","{1}"])",
                         to_string(schema::OwedSchemaChange().state), no_id));
    set_note(old_, "notes/observations", R"([{"kind":1,"keyspace":"shop","table":"a","shape":"","scope":0,"at":9}])");
    set_note(old_, "notes/rollout:1:plan", R"({"preloaded":true})");

    const auto rows = must(upgraded(old_));
    auto state = must(routing_state_in(rows));
    EXPECT_EQ(state.default_phase, routing::Phase::shadow_async);
    EXPECT_EQ(state.keyspace_map, "shop=store");
    EXPECT_EQ(state.clusters[0], (ClusterRecord{.is_retired = true, .adopted_hosts = {"a"}}));
    ASSERT_THAT(state.service.pending_ddl, SizeIs(1));
    EXPECT_EQ(state.service.pending_ddl[0].statement, "DROP TABLE shop.a");
    state.service.pending_ddl.clear();
    EXPECT_TRUE(state.service == ServiceRecord{.was_restored = true});
    EXPECT_EQ(state.observations.at({sync::Observation::Kind::collection_ttl, "shop", "a"}), 9);
    EXPECT_FALSE(rows.contains("notes/observations"));
    EXPECT_EQ(must(read_note(rows, "notes/rollout:1:plan")),
              R"({"preloaded":true,"allows_empty":true,"keeps_standbys":false})");
}

TEST_F(OldState, AnyPartOfTheChangesLeadsToTheSameRows) {
    add_migrations(6);
    set_note(old_, "notes/sync:10",
             R"({"partial":false,"doubt":"why","doubt_since":1800000000000000,"failed_over_at":0})");
    set_note(old_, "notes/observations", R"([{"kind":1,"keyspace":"shop","table":"a","at":9}])");
    std::erase_if(old_, [](const auto& row) { return row.first.starts_with("portions/1/shop/orders/-"); });
    const auto wanted = must(upgraded(old_));
    auto rows = old_;
    for (const auto& change : upgrade::upgrade_state(old_) | std::views::join) {
        apply_changes({change}, rows);
        ASSERT_EQ(must(upgraded(rows)), wanted) << "after " << change.key;
    }
}

TEST_F(OldState, ACrashAfterEachTransactionInEtcdLosesNothing) {
    add_migrations(150);
    const auto wanted = must(upgraded(old_));
    const auto steps = upgrade::upgrade_state(old_);
    ASSERT_GT(steps.size(), 2U);
    auto rows = old_;
    for (std::size_t done = 0; done <= steps.size(); ++done) {
        if (done > 0) {
            apply_changes(steps[done - 1], rows);
            EXPECT_FALSE(routing::parse_phase(must(read_note(rows, kFormatNote)))) << "0.1.0 would open it";
        }
        put_in_etcd(rows);
        EXPECT_EQ(rows_of(*must(RoutingReader(*place_.etcd).read())), rows_of(must(routing_state_in(wanted))));
        EXPECT_EQ(in_etcd(), rows) << "a follower writes nothing";
        if (done % 2 == 1) {
            std::filesystem::create_directory(place_.directory);
            lead();
        }
        open();
        EXPECT_EQ(in_etcd(), wanted) << "after " << done << " transactions";
    }
}

TEST_F(OldState, AFailureOfTheLastChangeInSqliteStoresNothing) {
    execute(
        "CREATE TRIGGER fault BEFORE INSERT ON notes WHEN NEW.value = 'format_3' "
        "BEGIN SELECT RAISE(ABORT, 'as the test said'); END");
    EXPECT_THAT(why_not(StateStore::open(place_)), HasSubstr("as the test said"));
    EXPECT_EQ(in_file(), old_);
    EXPECT_EQ(user_version(), 1);
    execute("DROP TRIGGER fault");
    open();
    EXPECT_EQ(in_file(), must(upgraded(old_)));
}

TEST_F(OldState, AFullEtcdIsUpgradedWhenItHasRoom) {
    const EtcdServer server({"--quota-backend-bytes=4000000"});
    put_in_etcd(old_, server);
    server.fill();
    auto store = open();
    EXPECT_TRUE(is_verified(must(store.migrations()).at(0)));
    EXPECT_EQ(must(store.job(JobId(1)))->report.rows, 120000U);
    server.make_room();
    log(store);
    EXPECT_FALSE(must(needs_upgrade(in_etcd())));
}

TEST_F(OldState, FiveThousandMigrationsFitIntoEtcd) {
    add_migrations(5000);
    put_in_etcd(old_);
    const auto began = Clock::system().now();
    auto store = open();
    RecordProperty("open_ms", static_cast<int>((Clock::system().now() - began) / Millis(1)));
    EXPECT_THAT(must(store.migrations()), SizeIs(5002));
    EXPECT_FALSE(must(needs_upgrade(in_etcd())));
}

TEST_F(OldState, ADamagedRowIsNamedAndNothingIsStored) {
    for (const auto* key : {"sync:1", "observations", "service", "clusters"}) {
        execute(fmt::format("INSERT INTO notes VALUES ('{}', '{{')", key));
        const auto before = in_file();
        const auto opened = StateStore::open(place_);
        ASSERT_FALSE(opened) << key;
        EXPECT_EQ(opened.error().code, Errc::corrupt) << key;
        EXPECT_EQ(in_file(), before) << key;
        execute(fmt::format("DELETE FROM notes WHERE key = '{}'", key));
    }
}

TEST_F(OldState, ReadersChangeNothing) {
    const auto bytes = must(storage::read_whole(directory_.path() / "state.db"));
    EXPECT_THAT(must(StateStore::peek(directory_.path())), SizeIs(2));
    const auto backup = elsewhere_.path() / "backup";
    must(back_up_state(place_, backup));
    EXPECT_TRUE(must(storage::read_whole(backup)).starts_with("penumbra-backup 3 "));
    EXPECT_EQ(must(storage::read_whole(directory_.path() / "state.db")), bytes);

    const auto copy = archive("penumbra-routing-state", old_, '1');
    ASSERT_TRUE(storage::write_whole(routing_copy_path(elsewhere_.path()), copy));
    EXPECT_TRUE(is_verified(must(load_routing_copy(elsewhere_.path())).migrations.at(0)));
    EXPECT_EQ(must(storage::read_whole(routing_copy_path(elsewhere_.path()))), copy);
}

TEST_F(OldState, AnOldBackupIsRestoredOverAnOldState) {
    const auto backup = elsewhere_.path() / "backup";
    ASSERT_TRUE(storage::write_whole(backup, archive("penumbra-backup", old_, '1')));
    must(restore_state(place_, backup, {.force = true}, 9));
    EXPECT_FALSE(must(needs_upgrade(in_file())));
    EXPECT_EQ(user_version(), kStateFormat);
    auto store = open();
    EXPECT_EQ(must(store.migrations()).at(0).phase, routing::Phase::target_primary);
    EXPECT_EQ(must(store.job(JobId(1)))->report.rows, 120000U);
}

TEST_F(OldState, ARebuildKeepsTheJobsOfAnOldEtcd) {
    put_in_etcd(old_);
    ASSERT_TRUE(StateStore::rebuild(*place_.etcd, must(routing_state_in(old_)), 9));
    EXPECT_FALSE(must(needs_upgrade(in_etcd())));
    EXPECT_EQ(must(open().job(JobId(1)))->report.rows, 120000U);
}

TEST_F(OldState, ALaterFormatIsRefused) {
    const auto refusal = HasSubstr("written by a newer penumbra (format 4");
    const auto backup = elsewhere_.path() / "backup";
    ASSERT_TRUE(storage::write_whole(backup, archive("penumbra-backup", old_, '4')));
    EXPECT_THAT(why_not(restore_state(place_, backup, {true, true}, 9)), refusal);
    ASSERT_TRUE(storage::write_whole(backup, archive("penumbra-backup", old_, '1')));
    execute("PRAGMA user_version = 4");
    EXPECT_THAT(why_not(StateStore::peek(directory_.path())), refusal);
    EXPECT_THAT(why_not(StateStore::open(place_)), refusal);

    for (const auto* format : {"format_4", "format_4_unfinished"}) {
        set_note(old_, kFormatNote, format);
        put_in_etcd(old_);
        EXPECT_THAT(why_not(StateStore::open(place_)), refusal);
        EXPECT_THAT(why_not(RoutingReader(*place_.etcd).read()), refusal);
        EXPECT_THAT(why_not(back_up_state(place_, elsewhere_.path() / "new")), refusal);
        EXPECT_THAT(why_not(restore_state(place_, backup, {true, true}, 9)), refusal);
        EXPECT_THAT(why_not(StateStore::rebuild(*place_.etcd, {}, 9)), refusal);
        EXPECT_EQ(in_etcd(), old_);
    }
}

}  // namespace
}  // namespace penumbra::control
