#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/cluster.h"
#include "cluster/tests/support/loop.h"
#include "cluster/tests/support/lying_server.h"
#include "schema/role_replay.h"
#include "schema/schema_copy.h"

namespace penumbra::schema {
namespace {

/// A source with the sample schema, and a target that stores roles in system_auth and knows no HASHED PASSWORD.
class OldTarget : public ::testing::Test {
  protected:
    using Server = cluster::testing::LyingServer;
    static constexpr auto kTarget = routing::Side::target;
    static constexpr const char* kHash = "$2a$10$hash";

    OldTarget() {
        for (auto& server : servers) server = loop.on([] { return std::make_unique<Server>("node"); });
        servers[1]->schema.keyspaces = {"system", "system_auth"};
        std::erase_if(servers[1]->schema.columns, [](const auto& column) { return column.keyspace != "system"; });
        servers[1]->schema.columns.push_back({"system_auth", "roles", "role", "partition_key", "text", 0});
        servers[1]->on_request = [this](const Server::Asked& one) { respond(one); };
        set_hash("admin", "other");
        for (std::size_t side = 0; side < 2; ++side) {
            cluster::ClusterOptions options;
            options.pool.cluster = side == 0 ? "source" : "target";
            options.contact_points = {{"127.0.0.1", servers[side]->port()}};
            auto& one = clusters[side];
            one = std::make_unique<cluster::Cluster>(options, loop.shard(), std::vector<Shard*>{&loop.shard()});
            EXPECT_TRUE(loop.run<Status>([&] { return one->start(Deadline::in(Clock::system(), Seconds(30))); }));
            context.clusters[side] = one.get();
        }
        context.schema_changes = std::make_shared<SchemaChanges>();
        context.schema_turns = std::make_shared<SchemaTurns>();
        context.owed_schema = std::make_shared<OwedSchema>();
        context.request_timeout = context.schema_timeout = Seconds(30);
    }
    ~OldTarget() override {
        for (auto& one : clusters) loop.run_void([&] { return one->stop(); });
        loop.on([this] { servers = {}; });
        loop.turn();
        loop.on([this] { clusters = {}; });
    }

    void set_hash(const std::string& role, const std::string& hash) {
        hashes[role] = hash;
        cql::RowsBuilder rows("system_auth", "roles");
        for (const auto* name : {"role", "salted_hash"}) rows.add_column(name, cql::scalar(cql::TypeKind::text));
        for (const auto& [name, its_hash] : hashes) {
            rows.add(cql::encode_text(name));
            rows.add(cql::encode_text(its_hash));
        }
        Bytes frame;
        cql::encode_rows(frame, {}, rows.view());
        servers[1]->recorded = {{"FROM system_auth.roles", frame}};
    }
    void fail_reads_of_roles(cql::ErrorCode code) {
        Bytes frame;
        cql::encode_error(frame, {}, {code, "as the test said", {}});
        servers[1]->recorded = {{"FROM system_auth.roles", frame}};
    }

    void respond(const Server::Asked& one) {
        if (one.text.starts_with("LIST ROLES")) {
            cql::RowsBuilder rows("system_auth", "roles");
            rows.add_column("role", cql::scalar(cql::TypeKind::text));
            for (const auto* name : {"login", "super"}) rows.add_column(name, cql::scalar(cql::TypeKind::boolean));
            rows.add(cql::encode_text("admin"));
            for (int i = 0; i < 2; ++i) rows.add(cql::encode_boolean(true));
            one.server->respond(one, [&](Bytes& out, const auto& head) { cql::encode_rows(out, head, rows.view()); });
            return;
        }
        if (one.text.find("HASHED") != std::string::npos) return one.server->error(one, cql::ErrorCode::syntax_error);
        const bool is_create = one.text.starts_with("CREATE ROLE"), is_update = one.text.starts_with("UPDATE");
        if (is_update && std::exchange(overloads_update, false))
            return one.server->error(one, cql::ErrorCode::overloaded);
        if (is_create) pending_at_create = pending();
        if (is_create && refuses_create) return one.server->error(one, cql::ErrorCode::unauthorized);
        if (is_create && hashes.contains("app")) return one.server->acknowledge(one);  // IF NOT EXISTS
        EXPECT_TRUE(!is_update ||
                    one.text == "UPDATE system_auth.roles SET salted_hash = '$2a$10$hash' WHERE role = 'app'");
        set_hash("app", is_update ? kHash : "random");
        if (is_create && times_out_create) return one.server->error(one, cql::ErrorCode::write_timeout);
        one.server->acknowledge(one);
    }

    void add_pending(const std::string& verb) {
        OwedSchemaChange change;
        change.statement = StoredRoleChange{"admin", verb + " app WITH HASHED PASSWORD = '" + kHash + "'"}.encode();
        change = loop.run<OwedSchemaChange>([&] { return context.owed_schema->begin(change); });
        change.state = OwedSchemaChange::State::owed;
        loop.run_void([&] { return context.owed_schema->update(change); });
    }
    std::vector<OwedSchemaChange> pending() const { return context.owed_schema->list(kTarget); }
    bool replay() {
        RoleReplay roles(context);
        return loop.run<bool>([&] { return roles.apply(pending().at(0)); });
    }

    cluster::testing::Loop loop;
    std::array<std::unique_ptr<Server>, 2> servers;
    std::array<std::unique_ptr<cluster::Cluster>, 2> clusters;
    Context context;
    std::map<std::string, std::string> hashes;  ///< of the target's roles
    std::vector<OwedSchemaChange> pending_at_create;
    bool overloads_update = false, times_out_create = false, refuses_create = false;
};

TEST_F(OldTarget, AHashIsSetByAnUpdateUnlessTheStatementLeftTheRoleAlone) {
    set_hash("app", "old");
    add_pending("CREATE ROLE IF NOT EXISTS");
    EXPECT_TRUE(replay());
    EXPECT_EQ(hashes["app"], "old");
    add_pending("ALTER ROLE");
    EXPECT_TRUE(replay());
    EXPECT_EQ(hashes["app"], kHash);
    EXPECT_TRUE(pending().empty());
}

TEST_F(OldTarget, ACreatedRoleGetsItsHashAfterTheUpdateHasFailed) {
    overloads_update = true;
    add_pending("CREATE ROLE IF NOT EXISTS");
    EXPECT_FALSE(replay());
    EXPECT_TRUE(replay());
    EXPECT_EQ(hashes["app"], kHash);
    EXPECT_TRUE(pending().empty());
}

TEST_F(OldTarget, ARoleWhoseCreationTimedOutGetsItsHash) {
    times_out_create = true;
    add_pending("CREATE ROLE IF NOT EXISTS");
    EXPECT_FALSE(replay());
    EXPECT_TRUE(replay());
    EXPECT_EQ(hashes["app"], kHash);
    EXPECT_TRUE(pending().empty());
}

TEST_F(OldTarget, ARoleGetsItsHashAfterACrashBeforeTheUpdate) {
    add_pending("CREATE ROLE IF NOT EXISTS");
    EXPECT_TRUE(replay());
    // The next process finds the role and the change as they were just after the CREATE.
    set_hash("app", "random");
    RoleReplay roles(context);
    EXPECT_TRUE(loop.run<bool>([&] { return roles.apply(pending_at_create.at(0)); }));
    EXPECT_EQ(hashes["app"], kHash);
}

TEST_F(OldTarget, ARefusedCreateLeavesALaterNamesakeAlone) {
    refuses_create = true;
    add_pending("CREATE ROLE IF NOT EXISTS");
    for (int attempt = 0; attempt < 2; ++attempt) EXPECT_TRUE(replay());
    refuses_create = false;
    set_hash("app", "old");
    EXPECT_TRUE(replay());
    EXPECT_EQ(hashes["app"], "old");
}

TEST_F(OldTarget, NoPasswordChangesWhileTheRolesCannotBeRead) {
    set_hash("app", "old");
    add_pending("ALTER ROLE");
    fail_reads_of_roles(cql::ErrorCode::server_error);
    EXPECT_FALSE(replay());
    EXPECT_EQ(pending().at(0).state, OwedSchemaChange::State::owed);
    fail_reads_of_roles(cql::ErrorCode::unauthorized);
    EXPECT_TRUE(replay());
    EXPECT_EQ(pending().at(0).state, OwedSchemaChange::State::refused);
    EXPECT_EQ(hashes["app"], "old");
}

TEST_F(OldTarget, ASchemaCopyOmitsTheTablesAndKeyspacesThatItMustLeaveOut) {
    std::optional<SchemaCopy> copy;
    const auto report = loop.run<Result<SchemaCopy::Report>>([&] {
        copy.emplace(context, routing::Side::source, [] { return routing::Router::build({}); });
        copy->leave_out(
            {routing::TablePattern::parse("other.*").value(), routing::TablePattern::parse("app.hits").value()});
        return copy->copy(SchemaCopy::DryRun::yes);
    });
    loop.on([&] { copy.reset(); });
    std::vector<std::string> statements;
    for (const auto& step : report.value().steps) statements.push_back(step.statement);
    using ::testing::HasSubstr;
    EXPECT_THAT(statements,
                ::testing::ElementsAre(HasSubstr(" app "), HasSubstr("app.rows"), HasSubstr("app.settings")));
}

}  // namespace
}  // namespace penumbra::schema
