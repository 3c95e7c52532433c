#include "control/readiness/readiness.h"

#include <map>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/capacities.h"
#include "base/tests/excess.h"
#include "cluster/cluster.h"
#include "cluster/tests/support/loop.h"
#include "cluster/tests/support/lying_server.h"
#include "control/readiness/own_roles.h"
#include "control/readiness/statement_trimmer.h"
#include "control/readiness/usage_codec.h"
#include "control/readiness/usage_keeper.h"
#include "control/tests/fakes.h"
#include "cql/protocol/error_message.h"

namespace penumbra::control {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

struct PlayedProbe final : ClusterProbe {
    cql::SchemaPtr schema() const override { return tables; }
    std::string own_user() const override { return "mover"; }
    std::string local_datacenter() const override { return "east"; }
    std::string for_operator(const std::string& statement) const override { return statement + renaming; }
    Task<Result<LoginProbe>> log_in(cluster::LoginPtr login, Deadline) override {
        ++requests;
        if (is_silent) co_return fail(Errc::timeout, "no answer");
        LoginProbe probe;
        const bool is_outdated =
            changed_passwords.contains(login->user) && !text_of(login->tokens.at(0)).ends_with("unchecked");
        probe.is_accepted = users.contains(login->user) && !is_outdated;
        if (probe.is_accepted) probe.rights = users[login->user];
        co_return probe;
    }
    Task<Result<LoginProbe>> look_up(std::string user, Deadline by) override {
        if (hides_roles) co_return fail(Errc::conflict, "no right to list roles");
        auto login = cluster::plain_login({std::move(user), "unchecked"});
        auto probe = co_await log_in(std::move(login), by);
        co_return probe;
    }
    Task<Result<RoleCatalog>> access(std::vector<cluster::LoginPtr>, Deadline) override { co_return roles; }
    Task<Result<Preparation>> prepare(std::string text, Deadline) override {
        ++requests;
        if (is_silent) co_return fail(Errc::timeout, "no answer");
        co_return Preparation{refusals[text], columns[text]};
    }
    Task<std::vector<NodeBuilds>> builds(Derived, Deadline) override {
        ++requests;
        co_return nodes;
    }
    Task<Result<ServerSettings>> settings(Deadline) override { co_return limits; }
    Task<Result<TimeZones>> time_zones(Deadline) override { co_return zones; }

    cql::SchemaPtr tables = testing::shop_schema();
    std::map<std::string, cluster::OwnRights> users;
    RoleCatalog roles{.roles = {}, .hash_table = {}, .checks_passwords = false};
    std::map<std::string, std::string> refusals;
    std::map<std::string, std::vector<std::string>> columns;
    TimeZones zones{{"node", {0, 0}}};
    std::vector<NodeBuilds> nodes;
    ServerSettings limits;
    std::set<std::string> changed_passwords;
    std::string renaming;  ///< stands for the effect of a keyspace map
    bool is_silent = false;
    bool hides_roles = false;
    int requests = 0;
};

Task<void> judge_into(Readiness* readiness, routing::Side side, std::vector<GateResult>* gates) {
    std::set<proxy::UsedTable> tables;
    tables.emplace("shop", "orders");
    *gates = co_await readiness->judge(side, std::move(tables), Seconds(10));
}

Task<void> trim_once(StatementTrimmer* trimmer) {
    co_await trimmer->trim();
}

struct ReadinessGates : ::testing::Test {
    void TearDown() override { set_capacities({}); }
    void trim() {
        StatementTrimmer trimmer(usage, *source, *target);
        testing::run_here(shard, trim_once(&trimmer));
    }
    GateResult judged(MoveGate gate, routing::Side side = routing::Side::target) {
        std::vector<GateResult> gates;
        testing::run_here(shard, judge_into(&readiness, side, &gates));
        return *std::ranges::find(gates, gate, &GateResult::gate);
    }
    void writes(const std::string& user, const std::string& table, Nanos ago = Nanos(0)) {
        const auto login = cluster::plain_login({user, "secret"});
        usage.add_login(std::hash<std::string>()(user + ":secret"), user, {login, login}, shard.clock().now() - ago);
        usage.add_permission(user, {{"shop", table}, proxy::Permission::modify}, shard.clock().now() - ago);
    }
    void sends(const std::string& text, Nanos ago = Nanos(0)) {
        usage.add_statement(std::hash<std::string>()(text), {{"shop", "orders"}, text}, shard.clock().now() - ago);
    }
    void add_index() {
        auto orders = *target->tables->table("shop", "orders");
        orders.indexes.push_back({"by_total", "total", "", {}});
        auto schema = std::make_shared<cql::Schema>();
        schema->add_table(orders);
        source->tables = target->tables = schema;
    }

    Shard shard{"control"};
    proxy::Usage usage;
    PlayedProbe* source = new PlayedProbe;
    PlayedProbe* target = new PlayedProbe;
    Readiness readiness{usage, std::unique_ptr<ClusterProbe>(source), std::unique_ptr<ClusterProbe>(target)};
};

TEST_F(ReadinessGates, AComputedColumnKeepsItsName) {
    const std::string text = "SELECT  id, (int)1 FROM shop.orders";
    source->columns[text] = target->columns[text] = {"id", "(int)1"};
    sends("SELECT id, (int)1 AS one FROM shop.orders");
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    EXPECT_EQ(source->requests, 0);
    target->columns[text] = {"id", "1"};
    sends("SELECT JSON id, (int)1 FROM shop.orders");
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("the target returns `1` in place of `(int)1`"));
    target->columns[text] = source->columns[text];
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
}

TEST(TimeZonesGate, EveryNodeAndEverySeasonCounts) {
    const TimeZones berlin{{"a", {3600, 7200, 3600, 3600}}};
    EXPECT_TRUE(time_zones_gate(berlin, TimeZones{{"b", {3600, 7200}}, {"c", {3600, 7200, 3600, 3600}}}).passed);
    const TimeZones one_in_lagos{{"b", berlin.at("a")}, {"c", {3600, 3600, 3600, 3600}}};
    EXPECT_THAT(time_zones_gate(berlin, one_in_lagos).detail,
                HasSubstr("node c of the target reads '2030-07-15 12:00:00' as UTC+01:00, and node a of the source as "
                          "UTC+02:00"));
    EXPECT_FALSE(time_zones_gate(one_in_lagos, berlin).passed);
    EXPECT_FALSE(time_zones_gate(berlin, fail(Errc::timeout, "no answer")).passed);
}

TEST_F(ReadinessGates, AUserNeedsItsLoginAndItsPermissions) {
    writes("app", "orders");
    writes("elsewhere", "settings");
    source->users["app"].unlimited = source->users["elsewhere"].unlimited = true;
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("app cannot log in on the target. "));
    EXPECT_TRUE(judged(MoveGate::users_ready, routing::Side::source).passed);
    target->users["app"].given.add("SELECT", "<keyspace shop>");
    target->renaming = " (renamed)";
    EXPECT_THAT(judged(MoveGate::users_ready).detail,
                HasSubstr("needs GRANT MODIFY ON TABLE shop.orders TO app (renamed)"));
    target->users["app"].given.add("MODIFY", "<table shop.orders>");
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
}

Task<void> assess_all(testing::World* world, const PlayedProbe* shadow, int* requests) {
    const auto started = co_await world->start();
    EXPECT_TRUE(started);
    auto& watch = world->coordinator->readiness_watch();
    watch.start();
    // The first pass fills the caches.
    for (int pass = 0; pass < 2; ++pass) {
        const auto before = shadow->requests;
        co_await watch.refresh(routing::Side::target, true);
        *requests = shadow->requests - before;
    }
    co_await world->stop();
}

TEST_F(ReadinessGates, APassAsksNoMoreFor5000MigrationsThanForOne) {
    writes("app", "orders");
    source->users["app"].unlimited = true;
    const auto requests_for = [this](std::size_t migrations) {
        const testing::TempDirectory directory;
        {
            auto store = StateStore::open(directory.path()).value();
            for (std::size_t i = 0; i < migrations; ++i) {
                Migration migration;
                migration.name = std::to_string(i);
                migration.scope.tenants = {migration.name};
                migration.phase = routing::Phase::shadow_sync;
                migration.shadow_since = 1;
                EXPECT_TRUE(store.create(std::move(migration)));
            }
        }
        testing::World world(directory.path());
        world.readiness = &readiness;
        int requests = 0;
        testing::run_here(shard, assess_all(&world, target, &requests));
        const auto stored = StateStore::open(directory.path()).value().takeovers().value();
        const auto takeovers = decode_takeovers(stored).value();
        EXPECT_EQ(takeovers.size(), migrations);
        EXPECT_THAT(takeovers.rbegin()->second->gates(), HasSubstr("users_ready"));
        EXPECT_LT(stored.size(), 1000U);
        return requests;
    };
    const auto for_one = requests_for(1);
    EXPECT_GT(for_one, 0);
    EXPECT_EQ(requests_for(5000), for_one);
}

Task<void> judge_again_once(Readiness* readiness) {
    std::set<proxy::UsedTable> tables;
    tables.emplace("shop", "orders");
    const auto gates = co_await readiness->judge_again(routing::Side::target, std::move(tables), Seconds(10));
    EXPECT_FALSE(gates[0].passed || gates[1].passed);
}

TEST_F(ReadinessGates, FurtherJudgementsShareTheRefusalsUntilTheyAreForgotten) {
    writes("app", "orders");
    sends("SELECT 1");
    source->users["app"].unlimited = true;
    target->refusals["SELECT 1"] = "no";
    for (int i = 0; i < 100; ++i) testing::run_here(shard, judge_again_once(&readiness));
    EXPECT_EQ(target->requests, 2);
    target->refusals.clear();
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
}

TEST_F(ReadinessGates, AUserWithoutAKnownPasswordIsLookedUp) {
    usage.add_permission("nightly", {{"shop", "orders"}, proxy::Permission::select}, shard.clock().now());
    EXPECT_TRUE(judged(MoveGate::users_ready).passed) << "it was dropped on both";
    source->users["nightly"].unlimited = true;
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("nightly cannot log in on the target"));
    target->users["nightly"].given.add("SELECT", "<keyspace shop>");
    target->hides_roles = true;
    EXPECT_FALSE(judged(MoveGate::users_ready).passed);
    target->hides_roles = false;
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("1 of them checked by name"));
}

TEST_F(ReadinessGates, ViewsMasksAndFunctionsRequireFurtherRights) {
    auto schema = std::make_shared<cql::Schema>(*target->tables);
    auto table = *schema->table("shop", "orders");
    table.masks["total"] = "mask_null()";
    schema->add_table(table);
    table.is_view = true;
    table.base = std::exchange(table.name, "by_total");
    schema->add_table(table);
    schema->add_function({"shop", "tax(int)", "int", false});
    target->tables = schema;
    writes("app", "orders");
    const auto now = shard.clock().now();
    usage.add_permission("app", {{"shop", "orders"}, proxy::Permission::unmask}, now);
    usage.add_permission("app", {{"shop", "orders"}, proxy::Permission::execute, {"shop", "tax"}}, now);
    source->users["app"].unlimited = true;
    auto& given = target->users["app"].given;
    given.add("MODIFY", "<table shop.orders>");
    EXPECT_THAT(judged(MoveGate::users_ready).detail,
                ::testing::AllOf(HasSubstr("EXECUTE ON FUNCTION shop.tax(int) TO app"),
                                 HasSubstr("MODIFY ON TABLE shop.by_total"), HasSubstr("SELECT ON TABLE shop.orders"),
                                 HasSubstr("UNMASK ON TABLE shop.orders")));
    for (const auto* right : {"SELECT", "MODIFY", "UNMASK"}) given.add(right, "<keyspace shop>");
    given.add("EXECUTE", "<function shop.tax(int)>");
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
}

TEST_F(ReadinessGates, TheStoredFormIsBoundedAndHasNoPassword) {
    const Excess excess;
    set_capacities({.stored_usage_bytes = 56 << 10});
    writes("app", "orders");
    const std::string padding(4000, 'c');
    for (int i = 0; i < 2000; ++i) sends(fmt::format("SELECT {}{} FROM shop.orders", padding, i), Seconds(7200));
    sends("SELECT newest FROM shop.orders");
    const auto record = usage.changes_after(0);
    const auto notes = usage_notes(record, shard.clock());
    EXPECT_LE(notes.size(), kUsageNotes + 1);
    proxy::Usage restarted;
    for (const auto& [name, text] : notes) {
        EXPECT_LE(text.size(), capacities().stored_usage_bytes);
        restarted.merge(decode_usage(name, text, shard.clock()).value());
    }
    EXPECT_TRUE(restarted.changes_after(0).logins.empty());
    const auto recent = restarted.of({{"shop", "orders"}}, shard.clock().now() - Seconds(60));
    ASSERT_EQ(recent.statements.size(), 1U);
    EXPECT_EQ(recent.statements[0]->text, "SELECT newest FROM shop.orders");
    EXPECT_EQ(recent.users.at(0).name, "app");
    EXPECT_TRUE(recent.gaps.empty());
    EXPECT_EQ(restarted.of({{"shop", "orders"}}, SteadyTime::min()).gaps.size(), 1U) << "older ones were left out";

    proxy::Usage leader;
    for (const auto& text : usage_messages(record, shard.clock()))
        leader.merge(decode_usage("usage", text, shard.clock()).value());
    EXPECT_EQ(leader.changes_after(0).statements.size(), 2001U);
    EXPECT_EQ(*leader.changes_after(0).logins.at(0).logins[1], *cluster::plain_login({"app", "secret"}));
    sends("SELECT newest FROM shop.orders");
    EXPECT_EQ(usage.changes_after(record.version).statements.size(), 1U);
    EXPECT_GT(excess.of(Capacity::stored_usage_bytes), 0U);
}

TEST_F(ReadinessGates, OnlyHarmlessStatementsMakeRoom) {
    const Excess excess;
    set_capacities({.statement_shapes = 3, .unchecked_statements = 10});
    target->refusals["SELECT rare FROM shop.orders"] = "no index";
    sends("SELECT rare FROM shop.orders", Seconds(120));
    sends("DELETE FROM shop.orders WHERE id = ? IF EXISTS", Seconds(100));
    for (int i = 0; i < 100; ++i) {
        sends(fmt::format("SELECT c{} FROM shop.orders", i));
        trim();
    }
    EXPECT_EQ(usage.changes_after(0).statements.size(), 3U);
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("refuses `select rare"));
    target->refusals.clear();
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    proxy::Usage restarted;
    restarted.merge(usage.changes_after(0));
    EXPECT_TRUE(restarted.has_conditional_write({"shop", "orders"}, shard.clock().now() - Seconds(200)));
    EXPECT_GT(excess.of(Capacity::statement_shapes), 0U);
}

TEST_F(ReadinessGates, AFloodOfUncheckedStatementsClosesOnlyTheGateOfItsTable) {
    const Excess excess;
    set_capacities({.statement_shapes = 2, .unchecked_statements = 2});
    const auto now = shard.clock().now();
    for (std::uint64_t i = 0; i < 4; ++i) usage.add_statement(i, {{"shop", "logs"}, "SELECT * FROM shop.logs"}, now);
    sends("SELECT * FROM shop.orders");
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("all statement shapes that were seen (1)"));
    EXPECT_EQ(usage.of({{"shop", "logs"}}, now).gaps.size(), 1U);
    EXPECT_EQ(excess.of(Capacity::unchecked_statements), 4U);
}

TEST_F(ReadinessGates, AFloodOfRefusedStatementsClosesOnlyTheGateOfItsTable) {
    set_capacities({.statement_shapes = 0, .unchecked_statements = 4});
    const auto now = shard.clock().now();
    for (std::uint64_t i = 1; i <= 4; ++i) usage.add_statement(i, {{"shop", "logs"}, "SELECT * FROM shop.logs"}, now);
    for (const auto& one : usage.surplus(now)) usage.settle(one, proxy::Usage::Verdict::harmful, now);
    sends("SELECT * FROM shop.orders");
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    EXPECT_EQ(usage.of({{"shop", "logs"}}, now).gaps.size(), 1U);
}

TEST_F(ReadinessGates, ChangesIncludeEachTableThatWasUsedSince) {
    sends("SELECT * FROM shop.orders");
    const auto version = usage.changes_after(0).version;
    writes("app", "logs");
    sends("SELECT * FROM shop.orders");
    EXPECT_EQ(usage.changes_after(version).statements.size(), 1U);
    const auto news = usage.changes_after(version, proxy::Usage::Changes::news);
    EXPECT_TRUE(news.statements.empty());
    EXPECT_EQ(news.users.size(), 1U);
}

TEST_F(ReadinessGates, AGapClosesItsGateUntilTheWindowHasPassed) {
    const Excess excess;
    set_capacities({.incidents = 0, .users = 1});
    writes("one", "orders", Seconds(120));
    writes("two", "orders", Seconds(120));
    target->users["one"].unlimited = target->users["two"].unlimited = true;
    proxy::Usage follower;
    proxy::Incident incident;
    incident.table = {"shop", "orders"};
    incident.seen_at = shard.clock().now() - Seconds(120);
    follower.add_incident(incident);
    for (const auto& text : usage_messages(follower.changes_after(0), shard.clock()))
        usage.merge(decode_usage("usage", text, shard.clock()).value());
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("some passwords did not fit"));
    const auto gate = judged(MoveGate::statements_ready);
    EXPECT_FALSE(gate.passed);
    EXPECT_EQ(gate.remedy, Remedy::await_window);
    EXPECT_THAT(gate.detail, HasSubstr("some statements on shop.orders did not fit"));
    readiness.set_window(Seconds(60));
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    EXPECT_EQ(excess.of(Capacity::incidents), 1U);
    EXPECT_GT(excess.of(Capacity::users), 0U);
}

TEST_F(ReadinessGates, EntriesPastTheWindowMakeRoom) {
    set_capacities({.statement_shapes = 1, .unchecked_statements = 0, .users = 1, .user_permissions = 1});
    usage.set_window(Seconds(60));
    writes("old", "orders", Seconds(120));
    sends("SELECT old FROM shop.orders", Seconds(120));
    writes("new", "orders");
    sends("SELECT new FROM shop.orders");
    const auto record = usage.changes_after(0);
    EXPECT_TRUE(record.gaps.empty());
    EXPECT_EQ(record.users.at(0).name, "new");
}

TEST_F(ReadinessGates, PastTheCapacityOfPermissionsEveryRoleCounts) {
    const Excess excess;
    set_capacities({.user_permissions = 0});
    writes("rare", "orders");
    source->roles.checks_passwords = target->roles.checks_passwords = true;
    source->roles.roles["rare"].can_login = source->roles.roles["rare"].is_superuser = true;
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("rare has fewer rights on the target"));
    target->roles = source->roles;
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    target->roles.is_complete = false;
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("permissions on shop.orders did not fit"));
    EXPECT_GT(excess.of(Capacity::user_permissions), 0U);
}

TEST_F(ReadinessGates, ADemandThatDoesNotFitClosesTheGate) {
    const Excess excess;
    set_capacities({.guardrail_demands = 0});
    usage.add_demand({{"shop", "orders"}, "app", proxy::Measure::value_bytes, 1024, shard.clock().now()});
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("some statements on shop.orders did not fit"));
    EXPECT_EQ(excess.of(Capacity::guardrail_demands), 1U);
}

TEST_F(ReadinessGates, ThePermissionsOfFiveThousandTenantsFitIntoMemoryAndTheState) {
    const auto now = shard.clock().now();
    for (int tenant = 0; tenant < 5000; ++tenant) {
        const auto user = fmt::format("tenant_{}", tenant);
        for (int i = 0; i < 25; ++i) {
            const proxy::UsedTable table("marketplace", fmt::format("orders_by_day_{}", (tenant + i) % 2000));
            usage.add_permission(user, {table, proxy::Permission::select}, now);
            usage.add_permission(user, {table, proxy::Permission::modify}, now);
        }
    }
    EXPECT_FALSE(usage_notes(usage.changes_after(0), shard.clock()).contains("-gaps"));
}

TEST_F(ReadinessGates, AShardReportsEveryUseThatItsFilterCannotHold) {
    const Excess excess;
    set_capacities({.reported_uses = 1});
    proxy::UsageFilter filter;
    const auto now = shard.clock().now();
    EXPECT_TRUE(filter.is_due(1, now));
    EXPECT_TRUE(filter.is_due(2, now));
    EXPECT_FALSE(filter.is_due(1, now));
    EXPECT_EQ(excess.of(Capacity::reported_uses), 1U);
}

TEST_F(ReadinessGates, WhatBothClustersRefuseDoesNotCount) {
    writes("dropped", "orders", Seconds(120));
    writes("revoked", "orders");
    source->users["revoked"] = target->users["revoked"] = {};
    sends("SELECT gone FROM shop.orders");
    source->refusals["SELECT gone FROM shop.orders"] = target->refusals["SELECT gone FROM shop.orders"] = "no column";
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    writes("dropped", "orders");
    EXPECT_TRUE(judged(MoveGate::users_ready).passed) << "however recently it was used";
    writes("rotated", "orders");
    source->users["rotated"].unlimited = target->users["rotated"].unlimited = true;
    source->changed_passwords = target->changed_passwords = {"rotated"};
    EXPECT_THAT(judged(MoveGate::users_ready).detail, HasSubstr("clients of rotated use a password"));
}

TEST_F(ReadinessGates, ADroppedUserNeedsNoGrantAndIsNotTriedAgain) {
    writes("dropped", "orders");
    target->users["dropped"] = {};
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    const auto before = source->requests + target->requests;
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_EQ(source->requests + target->requests, before);
}

TEST_F(ReadinessGates, AGuardrailThatRefusesWhatAUserDemandsClosesTheGate) {
    using proxy::Measure;
    target->users["mover"] = source->users["admin"] =
        target->users["admin"] = {.user = {}, .unlimited = true, .given = {}, .is_superuser = true};
    source->users["app"].unlimited = target->users["app"].unlimited = true;
    writes("app", "orders");
    writes("admin", "orders");
    const auto demands = [&](const std::string& user, Measure measure, std::uint64_t amount) {
        proxy::Usage follower;
        follower.add_demand({{"shop", "orders"}, user, measure, amount, shard.clock().now()});
        for (const auto& text : usage_messages(follower.changes_after(0), shard.clock()))
            usage.merge(decode_usage("usage", text, shard.clock()).value());
        return judged(MoveGate::statements_ready);
    };
    target->limits = {{"write_consistency_levels_disallowed", "[ANY, LOCAL_ONE]"},
                      {"column_value_size_fail_threshold", "1KiB"}};
    EXPECT_TRUE(demands("app", Measure::write_level, static_cast<std::uint64_t>(cql::Consistency::one)).passed);
    EXPECT_TRUE(demands("app", Measure::value_bytes, 1024).passed);
    EXPECT_TRUE(demands("admin", Measure::value_bytes, 5000).passed) << "guardrails spare superusers";
    EXPECT_THAT(
        demands("app", Measure::value_bytes, 1025).detail,
        HasSubstr("guardrail column_value_size_fail_threshold = 1KiB refuses the values of 1025 bytes that app"));
    EXPECT_THAT(demands("app", Measure::write_level, static_cast<std::uint64_t>(cql::Consistency::local_one)).detail,
                HasSubstr("writes at LOCAL_ONE"));
    EXPECT_TRUE(judged(MoveGate::statements_ready, routing::Side::source).passed);
    target->limits = {{"column_value_size_fail_threshold", "null"}};
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    target->limits.clear();
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("guardrails were not checked"));
}

TEST_F(ReadinessGates, ALevelThatOnlyThePrimaryCanReachClosesTheGate) {
    using cql::Consistency;
    const auto schema_with = [](const std::string& replicas, bool is_scylla = false) {
        auto schema = std::make_shared<cql::Schema>();
        schema->add_keyspace("shop", "{'class': 'NetworkTopologyStrategy', " + replicas + "}");
        if (is_scylla) schema->add_table(cql::Table{"system_schema", "scylla_tables"});
        return schema;
    };
    const auto refusal = [&](Consistency level, proxy::Measure measure = proxy::Measure::read_level) {
        const proxy::Demand demand{{"shop", "orders"}, "app", measure, static_cast<std::uint64_t>(level)};
        return levels_gate(routing::Side::target, *target, *source, {demand}).detail;
    };
    source->tables = schema_with("'east': '3'");
    target->tables = schema_with("'east': '1', 'west': '1'");
    for (const auto level : {Consistency::two, Consistency::local_quorum, Consistency::each_quorum, Consistency::all})
        EXPECT_EQ(refusal(level), "");
    EXPECT_THAT(refusal(Consistency::three), HasSubstr("at THREE in keyspace shop: its replication factor is 2"));
    EXPECT_EQ(refusal(Consistency::three, proxy::Measure::page_size), "");
    target->tables = schema_with("'west': '3'", true);
    EXPECT_THAT(refusal(Consistency::local_one), HasSubstr("it has no replica in east"));
    EXPECT_THAT(refusal(Consistency::each_quorum), HasSubstr("only for writes"));
    EXPECT_EQ(refusal(Consistency::each_quorum, proxy::Measure::write_level), "");
    source->tables = target->tables;
    EXPECT_EQ(refusal(Consistency::local_one), "") << "both clusters refuse it";
}

TEST_F(ReadinessGates, ARefusalEndsWhenItsLimitIsRaised) {
    const auto refuses = [&] {
        usage.add_incident({proxy::Incident::Kind::refused,
                            routing::Side::target,
                            7,
                            {"shop", "orders"},
                            "insert",
                            "Batch too large",
                            shard.clock().now()});
    };
    const auto passes_at = [&](const std::string& limit) {
        target->limits = {{"batch_size_fail_threshold", limit}};
        return judged(MoveGate::statements_ready).passed;
    };
    refuses();
    EXPECT_FALSE(passes_at("50KiB"));
    EXPECT_FALSE(passes_at("10KiB"));
    EXPECT_TRUE(passes_at("1MiB"));
    refuses();
    EXPECT_FALSE(passes_at("1MiB")) << "the new limit is too low as well";
}

TEST_F(ReadinessGates, OnlyALimitWithASettingIsToBeRaised) {
    const auto detail_after = [&](const std::string& error) {
        usage.add_incident({proxy::Incident::Kind::refused,
                            routing::Side::target,
                            error.size(),
                            {"shop", "orders"},
                            "insert",
                            error,
                            shard.clock().now()});
        return judged(MoveGate::statements_ready).detail;
    };
    EXPECT_THAT(detail_after("Key length of 80000 is longer than maximum of 65535"),
                ::testing::AllOf(HasSubstr("Change the application"), ::testing::Not(HasSubstr("Raise"))));
    EXPECT_THAT(detail_after("Batch too large"), HasSubstr("(Batch too large). Raise the limit"));
}

TEST_F(ReadinessGates, ARefusedStatementIsShownWithoutValuesUntilTheWindowHasPassed) {
    const std::string text = "SELECT dateOf(id) FROM shop.orders WHERE k = 'private'";
    sends(text, Seconds(120));
    target->refusals[text] = "Unknown function near 'private'";
    const auto gate = judged(MoveGate::statements_ready);
    EXPECT_FALSE(gate.passed);
    EXPECT_THAT(gate.detail, HasSubstr("refuses `select dateof (id) from shop.orders where k = ?` (Unknown function"));
    EXPECT_THAT(gate.detail, Not(HasSubstr("private")));
    readiness.set_window(Seconds(60));
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
}

TEST_F(ReadinessGates, NoAnswerIsNoApproval) {
    writes("app", "orders");
    sends("SELECT * FROM shop.orders");
    target->is_silent = true;
    const auto expect_unmeasured = [this](const std::string& cluster) {
        for (const auto gate : {MoveGate::users_ready, MoveGate::statements_ready}) {
            EXPECT_FALSE(judged(gate).passed);
            EXPECT_THAT(judged(gate).detail, ::testing::AllOf(::testing::StartsWith("could not be measured"),
                                                              ::testing::EndsWith(cluster + " timed out (no answer)")));
        }
    };
    expect_unmeasured("target");
    // Only the source can tell whether the target's refusals are a loss.
    std::swap(source->is_silent, target->is_silent);
    target->refusals["SELECT * FROM shop.orders"] = "no";
    expect_unmeasured("source");
}

TEST_F(ReadinessGates, OnlyAChangeOfItsKeyspaceMakesAStatementBePreparedAgain) {
    const auto requests_after_creating = [this](const std::string& keyspace) {
        auto table = *target->tables->table("shop", "orders");
        table.keyspace = keyspace;
        table.name = "daily";
        auto schema = std::make_shared<cql::Schema>(*target->tables);
        schema->add_table(std::move(table));
        target->tables = schema;
        EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
        return target->requests;
    };
    sends("SELECT * FROM shop.orders");
    EXPECT_EQ(requests_after_creating("reports"), 1);
    EXPECT_EQ(requests_after_creating("billing"), 1);
    EXPECT_EQ(requests_after_creating("shop"), 2);
}

TEST_F(ReadinessGates, EveryLocalNodeMustHaveBuiltTheIndex) {
    add_index();
    using Names = std::set<std::pair<std::string, std::string>>;
    const Names built{{"shop", "by_total"}};
    target->nodes = {{"n1", true, built}, {"n2", true, Names()}, {"far", false, fail(Errc::timeout, "no route")}};
    EXPECT_THAT(judged(MoveGate::indexes_built).detail, HasSubstr("index shop.by_total is not built on n2. "));
    target->nodes[1].built = fail(Errc::server, "no", static_cast<int>(cql::ErrorCode::unauthorized));
    EXPECT_FALSE(judged(MoveGate::indexes_built).passed);
    EXPECT_THAT(judged(MoveGate::indexes_built).detail, HasSubstr("ON TABLE system.\"IndexInfo\" TO mover"));
    source->nodes = target->nodes;
    EXPECT_TRUE(judged(MoveGate::indexes_built, routing::Side::source).passed) << "the way back stays open";
    target->nodes[1].built = built;
    EXPECT_TRUE(judged(MoveGate::indexes_built).passed);
    add_index();
    target->nodes[1].built = Names();
    EXPECT_FALSE(judged(MoveGate::indexes_built).passed) << "it was created again";
}

TEST_F(ReadinessGates, FurtherSwitchesAskAlmostNothing) {
    for (int i = 0; i < 100; ++i) {
        writes(fmt::format("user{}", i), "orders");
        target->users[fmt::format("user{}", i)].unlimited = true;
        sends(fmt::format("SELECT c{} FROM shop.orders", i));
    }
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_EQ(target->requests, 200);
    for (int i = 0; i < 50; ++i) EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    EXPECT_LE(target->requests, 200 + static_cast<int>(UserGate::kAtOnce));
    EXPECT_EQ(source->requests, 0);
}

TEST_F(ReadinessGates, WhatTheShadowRefusedClosesTheGateToItAcrossARestart) {
    for (const auto side : routing::kSides) {
        proxy::Usage before;
        before.add_incident({proxy::Incident::Kind::refused,
                             side,
                             7,
                             {"shop", "orders"},
                             "insert",
                             "Batch too large",
                             shard.clock().now() - Seconds(120)});
        EXPECT_TRUE(judged(MoveGate::statements_ready, side).passed) << "only the other cluster has refused it";
        for (const auto& text : usage_messages(before.changes_after(0), shard.clock()))
            usage.merge(decode_usage("usage", text, shard.clock()).value());
        const auto gate = judged(MoveGate::statements_ready, side);
        EXPECT_FALSE(gate.passed);
        EXPECT_THAT(gate.detail, HasSubstr("refused `insert` as the shadow (Batch too large)"));
    }
    readiness.set_window(Seconds(60));
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
}

TEST_F(ReadinessGates, AMissingPermissionCountsUntilTheClusterListsIt) {
    writes("app", "orders");
    source->users["app"].unlimited = true;
    target->users["app"] = {};
    usage.add_incident({proxy::Incident::Kind::forbidden,
                        routing::Side::target,
                        7,
                        {"shop", "orders"},
                        "insert",
                        "no MODIFY permission",
                        shard.clock().now()});
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("no MODIFY permission"));
    target->users["app"].given.add("MODIFY", "<keyspace shop>");
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
}

TEST_F(ReadinessGates, ADifferenceCountsWhileItsStatementIsInUse) {
    const std::string text = "UPDATE shop.orders SET total = ?";
    usage.add_incident({proxy::Incident::Kind::differs,
                        routing::Side::target,
                        std::hash<std::string>()(text),
                        {"shop", "orders"},
                        "update",
                        "total",
                        shard.clock().now() - Seconds(120)});
    readiness.set_window(Seconds(60));
    EXPECT_TRUE(judged(MoveGate::statements_ready).passed);
    sends(text);
    EXPECT_THAT(judged(MoveGate::statements_ready).detail, HasSubstr("store different rows for `update` (total)"));
}

TEST_F(ReadinessGates, ARestrictionOfDseIsNotGivenUpSilently) {
    auto dse = std::make_shared<cql::Schema>(*source->tables);
    dse->add_keyspace("dse_security", "");
    source->tables = dse;
    writes("app", "orders");
    source->users["app"].given.add("MODIFY", "<keyspace shop>");
    target->users = source->users;
    EXPECT_TRUE(judged(MoveGate::users_ready).passed);
    source->users["app"].given.restrict("MODIFY on <table shop.settings>");
    EXPECT_THAT(judged(MoveGate::users_ready).detail,
                HasSubstr("DSE restricts MODIFY on <table shop.settings> for app"));
}

TEST_F(ReadinessGates, AStricterLimitIsNamedWithAStatementThatCanMeetIt) {
    const ServerSettings current{{"batch_size_fail_threshold_in_kb", "1024"}, {"page_size_fail_threshold", "100"}};
    const ServerSettings next{{"batch_size_fail_threshold", "50KiB"},
                              {"page_size_fail_threshold", "500"},
                              {"items_per_collection_fail_threshold", "-1"},
                              {"allow_filtering_enabled", "false"},
                              {"group_by_enabled", "false"}};
    const auto found = [&] {
        return stricter_limits(current, next, usage.of({{"shop", "orders"}}, SteadyTime::min()));
    };
    sends("SELECT * FROM shop.orders WHERE total = ? ALLOW FILTERING");
    EXPECT_THAT(found(), ::testing::IsEmpty()) << "guardrails apply only to users";
    writes("app", "orders");
    sends("DELETE FROM shop.orders WHERE id = ?");
    EXPECT_THAT(found(), ::testing::ElementsAre(HasSubstr("= 50KiB (now batch_size_fail_threshold_in_kb = 1024) may"),
                                                HasSubstr("allow_filtering_enabled = false may refuse `select")));
}

TEST_F(ReadinessGates, AGuardrailIsNamedOnlyForItsKindOfStatement) {
    writes("app", "orders");
    sends("DELETE FROM shop.orders WHERE id = ?");
    for (const auto& [guardrail, value, statement] : std::initializer_list<std::array<const char*, 3>>{
             {"page_size_fail_threshold", "10", "SELECT * FROM shop.orders"},
             {"partition_keys_in_select_fail_threshold", "2", "SELECT * FROM shop.orders WHERE id IN ?"},
             {"intersect_filtering_query_enabled", "false", "SELECT * FROM shop.orders WHERE id = ? ALLOW FILTERING"},
             {"user_timestamps_enabled", "false", "DELETE FROM shop.orders USING TIMESTAMP ? WHERE id = ?"}}) {
        const auto found = [&, next = ServerSettings{{guardrail, value}}] {
            return stricter_limits({}, next, usage.of({{"shop", "orders"}}, SteadyTime::min()));
        };
        EXPECT_THAT(found(), ::testing::IsEmpty()) << guardrail;
        sends(statement);
        EXPECT_THAT(found(), ::testing::ElementsAre(HasSubstr(guardrail)));
    }
}

/// The keeper tells nobody that it has stored a note, so this polls the store. Loop::run() bounds the wait.
Task<std::string> await_usage_note(Book* book, std::string name) {
    for (;;) {
        const auto notes = co_await book->on_store(&StateStore::usage_notes);
        if (notes.value().contains(name)) co_return notes.value().at(name);
        co_await sleep(Millis(1));
    }
}

TEST(HiddenSettings, AStatementIsPreparedAgainAfterTenMinutes) {
    ManualClock clock;
    Shard shard{"control", clock};
    proxy::Usage usage;
    auto* const target = new PlayedProbe;
    Readiness readiness{usage, std::make_unique<PlayedProbe>(), std::unique_ptr<ClusterProbe>(target)};
    usage.add_statement(1, {{"shop", "orders"}, "SELECT 1"}, clock.now());
    usage.add_demand({{"shop", "orders"}, "app", proxy::Measure::group_by, 1, clock.now()});
    const auto passes_after = [&](Nanos time) {
        clock.advance(time);
        std::vector<GateResult> gates;
        testing::run_here(shard, judge_into(&readiness, routing::Side::target, &gates));
        return std::ranges::find(gates, MoveGate::statements_ready, &GateResult::gate)->passed;
    };
    EXPECT_TRUE(passes_after(Seconds(1)));
    target->refusals["SELECT 1"] = "Guardrail group_by violated";
    EXPECT_TRUE(passes_after(Seconds(599))) << "the first answer is cached";
    EXPECT_FALSE(passes_after(Seconds(1)));
}

Task<void> read_roles_once(RightsCheck* rights) {
    const auto read = co_await rights->read_both(Deadline::never());
    EXPECT_TRUE(read);
}

TEST(RightsCheck, ALoginThatACacheAcceptsAfterItsRoleIsDroppedIsTriedAgainSoon) {
    ManualClock clock;
    Shard shard{"control", clock};
    proxy::Usage usage;
    PlayedProbe source;
    PlayedProbe target;
    const proxy::LoginPolicy policy;
    RightsCheck rights(usage, {&source, &target}, policy);
    const auto login = cluster::plain_login({"app", "secret"});
    usage.add_login(1, "app", {login, login}, clock.now());
    source.roles.checks_passwords = target.roles.checks_passwords = true;
    const auto findings_after = [&](Nanos time) {
        clock.advance(time);
        testing::run_here(shard, read_roles_once(&rights));
        return rights.compare(routing::Side::target, {{"shop", "orders"}}).value().gained.size();
    };
    target.roles.roles["app"].can_login = target.users["app"].unlimited = true;
    target.roles.roles["app"].hash = "hash";
    EXPECT_EQ(findings_after(Seconds(1)), 1U);
    target.roles.roles.clear();
    EXPECT_EQ(findings_after(Seconds(10)), 1U) << "the cache accepts the password";
    target.users.clear();
    EXPECT_EQ(findings_after(Seconds(10)), 0U);
}

TEST(UsageKeeper, AGapStandsForEachNewEntryThatFindsNoRoom) {
    using Kind = proxy::UsageGap::Kind;
    const testing::TempDirectory directory;
    cluster::testing::Loop loop;
    auto store = StateStore::open(directory.path()).value();
    Book book(store);
    proxy::Usage usage;
    UsageKeeper keeper(usage, book);
    const auto now = loop.shard().clock().now();
    set_capacities({.stored_usage_bytes = 0});
    usage.add_statement(0, {{"shop", "early"}, "SELECT * FROM shop.early"}, now);
    EXPECT_TRUE(loop.run<Status>([&] { return keeper.start(); }));
    loop.run<std::string>([&] { return await_usage_note(&book, "0"); });

    usage.add_statement(1, {{"shop", "read"}, "SELECT * FROM shop.read"}, now);
    usage.add_permission("app", {{"shop", "granted"}}, now);
    usage.add_demand({{"shop", "paged"}, "app", proxy::Measure::page_size, 5000, now});
    usage.add_incident({.shape = 2, .table = {"shop", "refused"}, .seen_at = now});
    usage.add_incident({.kind = proxy::Incident::Kind::clock, .statement = "a client", .seen_at = now});
    const auto note = loop.run<std::string>([&] { return await_usage_note(&book, "new-0"); });
    loop.run_void([&] { return keeper.stop(); });
    set_capacities({});

    const auto stored = decode_usage("new-0", note, loop.shard().clock()).value();
    std::map<std::string, Kind> gaps;
    for (const auto& gap : stored.gaps) gaps[gap.table.second] = gap.kind;
    const std::map<std::string, Kind> expected{{"read", Kind::statements},
                                               {"granted", Kind::permissions},
                                               {"paged", Kind::statements},
                                               {"refused", Kind::statements}};
    EXPECT_EQ(gaps, expected) << "a wrong clock has no table, and closes no gate";
    EXPECT_TRUE(stored.statements.empty());
}

TEST(OwnRoles, ARefusedPasswordHasNoRolesAndAnyOtherErrorIsNoAnswer) {
    cluster::testing::Loop loop;
    auto node = loop.on([] { return std::make_unique<cluster::testing::LyingServer>("node"); });
    node->authenticator = "org.apache.cassandra.auth.PasswordAuthenticator";
    node->users = {{"mover", "secret"}, {"app", "new"}};
    node->on_request = [](const auto& one) { one.server->error(one, cql::ErrorCode::server_error); };
    cluster::ClusterOptions options;
    options.pool.credentials = {"mover", "secret"};
    options.contact_points = {{"127.0.0.1", node->port()}};
    auto cluster = std::make_unique<cluster::Cluster>(options, loop.shard(), std::vector<Shard*>{&loop.shard()});
    const auto by = Deadline::in(Clock::system(), Seconds(30));
    EXPECT_TRUE(loop.run<Status>([&] { return cluster->start(by); }));
    OwnRoles roles(*cluster);
    RoleCatalog catalog;
    const auto ask = [&](const char* password) {
        return loop.run<Status>([&] { return roles.add_to(&catalog, {cluster::plain_login({"app", password})}, by); });
    };
    const auto refused = ask("old");
    EXPECT_TRUE(refused) << refused.error().what;
    EXPECT_TRUE(catalog.roles.empty());
    EXPECT_FALSE(ask("new"));
    loop.run_void([&] { return cluster->stop(); });
    loop.on([&] { node.reset(); });
    loop.turn();
    loop.on([&] { cluster.reset(); });
}

TEST(ClusterProbe, AMissingControlConnectionIsNoOutage) {
    cluster::testing::Loop loop;
    const auto by = Deadline::in(Clock::system(), Seconds(60));
    auto unconnected = loop.on([&] {
        return std::make_unique<cluster::Cluster>(cluster::ClusterOptions(), loop.shard(), std::vector{&loop.shard()});
    });
    EXPECT_FALSE(loop.run<Status>([&] { return unconnected->start(by); })) << "it has no contact point";
    auto probe = loop.on([&] { return probe_of(*unconnected); });
    const auto read = loop.run<Result<RoleCatalog>>([&] { return probe->access({}, by); });
    EXPECT_EQ(read ? "" : read.error().what, "Penumbra was still connecting to it");
    loop.on([&] { probe.reset(); });
    loop.run_void([&] { return unconnected->stop(); });
    loop.on([&] { unconnected.reset(); });
}

}  // namespace
}  // namespace penumbra::control
