// An administrator changes one cluster alone, either the primary or the shadow of a migration. Each step brings its own
// keyspace and role and removes them again, so the application's model does not change.

#include <algorithm>
#include <thread>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "sim/os/simulation.h"
#include "sim/steps/place.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// How a migration's health names a change. A closed gate says more than a note.
enum class Notice : std::uint8_t { none, note, gate };

/// What docs/failover.md and docs/phases.md promise for a change.
struct Promised {
    Notice notice;
    /// `schema` or `roles`, if that group's `copy` is the remedy. Otherwise the other cluster gets the change by hand.
    std::string_view copy = {};
};

constexpr Promised kNoGate{Notice::none};
constexpr Promised kNoteOnly{Notice::note};
constexpr Promised kClosedGate{Notice::gate};
constexpr Promised kSchemaCopy{Notice::gate, "schema"};
constexpr Promised kRolesCopy{Notice::note, "roles"};

/// In a statement, {0} is the name of the keyspace and of the role, and {1} is the tenant.
struct OneSidedChange {
    Words before;  ///< through the proxy
    Words statements;
    /// For a change of the primary and of the shadow while the source is the primary, and then while the target is.
    std::array<Promised, 4> promises;
    std::optional<Feature> feature = {};  ///< that it requires
};

std::vector<OneSidedChange> one_sided_changes(const Features& features) {
    const Words index{"CREATE INDEX by_n ON {0}.notes (n)"};
    const Words view{
        "CREATE MATERIALIZED VIEW {0}.notes_by_n AS SELECT * FROM {0}.notes WHERE tenant_id IS NOT NULL AND n IS NOT "
        "NULL AND id IS NOT NULL PRIMARY KEY ((tenant_id), n, id)"};
    const Words type{"CREATE TYPE {0}.address (street text)"};
    const Words role{"CREATE ROLE {0} WITH LOGIN = true AND PASSWORD = '" + kFirstPassword + "'",
                     "GRANT SELECT ON ALL KEYSPACES TO {0}"};
    // A surplus index or view of the shadow breaks no failover. On the target it would close the way back.
    constexpr std::array kDerivedAdded{kSchemaCopy, kNoteOnly, kSchemaCopy, kNoGate};
    constexpr std::array kDerivedDropped{kNoteOnly, kSchemaCopy, kNoGate, kSchemaCopy};
    constexpr std::array kColumnAdded{kSchemaCopy, kClosedGate, kClosedGate, kClosedGate};
    constexpr std::array kAlwaysClosed{kClosedGate, kClosedGate, kClosedGate, kClosedGate};
    std::vector<OneSidedChange> changes{
        {{}, index, kDerivedAdded},
        {index, {"DROP INDEX {0}.by_n"}, kDerivedDropped},
        {{}, view, kDerivedAdded},
        {view, {"DROP MATERIALIZED VIEW {0}.notes_by_n"}, kDerivedDropped},
        {{}, {"ALTER TABLE {0}.notes ADD item text"}, kColumnAdded},
        {{}, {"ALTER TABLE {0}.notes DROP n"}, {kClosedGate, kSchemaCopy, kClosedGate, kClosedGate}},
        {{}, {"ALTER TABLE {0}.notes RENAME id TO line"}, kAlwaysClosed},
        {{},
         {"ALTER TABLE {0}.notes WITH default_time_to_live = 600"},
         {kSchemaCopy, kSchemaCopy, kClosedGate, kClosedGate}},
        {{}, {"ALTER TABLE {0}.notes WITH gc_grace_seconds = 30"}, {kNoGate, kClosedGate, kNoGate, kNoGate}},
        {{}, type, {kNoGate, kNoGate, kNoGate, kNoGate}},
        {{type.front(), "ALTER TABLE {0}.notes ADD place frozen<address>"},
         {"ALTER TYPE {0}.address ADD city text"},
         kColumnAdded},
        {{}, {"DROP KEYSPACE {0}"}, {kNoGate, kSchemaCopy, kNoGate, kClosedGate}},
        {{},
         {"ALTER KEYSPACE {0} WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': 2}}"},
         {kNoGate, kNoteOnly, kNoGate, kNoteOnly},
         Feature::replicas},
        {{}, role, {kRolesCopy, kClosedGate, kRolesCopy, kClosedGate}, Feature::logins},
        {role, {"DROP ROLE {0}"}, {kClosedGate, kRolesCopy, kClosedGate, kRolesCopy}, Feature::logins},
        {role,
         {"ALTER ROLE {0} WITH LOGIN = false"},
         {kClosedGate, kNoteOnly, kClosedGate, kNoteOnly},
         Feature::logins},
        {role, {"ALTER ROLE {0} WITH PASSWORD = 'second'"}, kAlwaysClosed, Feature::logins},
    };
    std::erase_if(changes, [&](const OneSidedChange& one) { return one.feature && !features.has(*one.feature); });
    return changes;
}

/// The tenants that a standby would have in a table of a new keyspace. Before shadow_sync, `defer-indexes` may drop an
/// index. A lasting change of another step could hide this one's, or be undone by its remedy.
Words tenants_on_standby(World& world) {
    if (!is_at_rest(world) || !world.remedies.empty()) return {};
    auto tenants = world.application.tables.tenants();
    std::erase_if(tenants, [&world](const std::string& tenant) {
        const auto* const owner = world.view.owner_of("drafts", "notes", tenant);
        return !owner || !routing::waits_for_shadow(owner->phase) || owner->sync != "in_step" || !owner->is_served;
    });
    return tenants;
}

/// A keyspace with the table `notes`, in the scope of `migration`.
struct Drafts {
    World& world;
    MigrationView migration;
    std::string name;
    std::string tenant;  ///< as a literal

    std::string bind(const std::string& statement) const { return fmt::format(fmt::runtime(statement), name, tenant); }
    bool send(const std::string& statement) const {
        return world.session.send_ddl(bind(statement)) == Outcome::applied;
    }
    void run_on(Side side, const Words& statements) const {
        for (const auto& statement : statements) run_directly(world, place_of(side), bind(statement));
    }

    /// Waits, and then requires that the migration's health names the keyspace or the role within these bounds.
    void expect(Notice least, Notice most, const char* kind, const std::string& event) const {
        await_notice();
        const auto shown = world.deployment.get("/v1/migrations/" + migration.name).value_or(nullptr);
        const auto gates = serialize(cli::list(shown, "health/obstacles"));
        const auto notes = serialize(cli::list(shown, "health/notes"));
        const auto notice = gates.find(name) != std::string::npos   ? Notice::gate
                            : notes.find(name) != std::string::npos ? Notice::note
                                                                    : Notice::none;
        world.history.count("one-sided changes judged");
        if (notice >= least && notice <= most) return;
        world.history.violate({kind, fmt::format("a minute after {}, {} has the closed gates {} and the notes {}",
                                                 event, migration.name, gates, notes)});
    }
};

/// Calls `change` between the creation and the removal of the keyspace. It does not if the schemas differ already.
void with_drafts(World& world, Dice& dice, Words before, const std::function<void(const Drafts&)>& change) {
    world.disturbances.await_calm();
    if (!world.command({"schema", "diff"}).succeeded() || !world.refresh()) return;
    const auto tenants = tenants_on_standby(world);
    if (tenants.empty()) return;
    const auto& tables = world.application.tables;
    const auto& tenant = dice.pick(tenants);
    const Drafts drafts{world, *world.view.owner_of("drafts", "notes", tenant),
                        fmt::format("drafts{}", dice.between(100'000, 999'999)), tables.literal_of(tenant)};
    world.older_files = {};  // An older schema would be another fault.
    const auto set_up = [&world, began = elapsed()](const std::string& statement) {
        const bool is_applied = world.session.send_ddl(statement) == Outcome::applied;
        if (!is_applied && world.disturbances.was_calm_since(began))
            world.history.violate({"needless_error", statement + " failed without a fault"});
        return is_applied;
    };
    if (!set_up(tables.keyspace_definition(drafts.name))) return;
    before.insert(before.begin(),
                  fmt::format("CREATE TABLE {{0}}.notes (tenant_id {}, id int, n int, PRIMARY KEY (tenant_id, id))",
                              tables.tenant_type()));
    if (std::ranges::all_of(before, [&](const std::string& statement) { return set_up(drafts.bind(statement)); })) {
        std::this_thread::sleep_for(kLongestBuild + kLateWrites);
        change(drafts);
    }
    if (world.history.violation()) return;
    if (world.features.has(Feature::logins)) drafts.send("DROP ROLE IF EXISTS {0}");
    drafts.send("DROP KEYSPACE IF EXISTS {0}");
}

/// The gates try only the passwords that the leader has seen.
void log_in_everywhere(const Drafts& drafts) {
    const Login login{drafts.name, kFirstPassword};
    for (const auto& proxy : drafts.world.deployment.contact_points()) {
        const auto result =
            Client({proxy}, &login).execute({drafts.bind("SELECT n FROM {0}.notes WHERE tenant_id = {1}")});
        drafts.world.history.note(fmt::format("{} reads -> {}", login.user, result ? "ok" : result.error().what));
    }
}

void alter_one_side(World& world, Dice& dice) {
    const auto changes = one_sided_changes(world.features);
    const auto& change = dice.pick(changes);
    const auto side = dice.pick(routing::kSides);
    with_drafts(world, dice, change.before, [&](const Drafts& drafts) {
        const auto primary = drafts.migration.primary();
        const auto promised = change.promises.at((primary == Side::source ? 0 : 2) + (side == primary ? 0 : 1));
        const auto event = fmt::format("{} on the {}", drafts.bind(change.statements.front()), to_string(side));
        if (change.feature == Feature::logins && !change.before.empty()) log_in_everywhere(drafts);
        drafts.run_on(side, change.statements);
        if (promised.notice == Notice::none) {
            drafts.expect(Notice::none, Notice::note, "needless_gate", event);
        } else {
            drafts.expect(promised.notice, Notice::gate, "missed_difference", event);
        }
        if (world.history.violation()) return;
        if (promised.copy.empty()) drafts.run_on(other(side), change.statements);
        if (promised.copy == "schema") run_predicted(world, dice, {"schema", "copy"});
        // A role that only the target has may be somebody else's.
        if (promised.copy == "roles" && primary == Side::target)
            world.command({"roles", "copy", "--to", "source", "--adopt", drafts.name});
        if (promised.copy == "roles" && primary == Side::source) world.command({"roles", "copy", "--to", "target"});
        drafts.expect(Notice::none, Notice::none, "advice_ends_nowhere", "the remedy for " + event);
    });
}

/// The primary's guardrail decides a request, and the shadow's closes a gate. A refusal may count until `usage-window`
/// has passed, so the gate need not open with the guardrail's removal.
void guard_one_side(World& world, Dice& dice) {
    const auto side = dice.pick(routing::kSides);
    with_drafts(world, dice, {}, [&](const Drafts& drafts) {
        const bool is_primary = side == drafts.migration.primary();
        const auto event = fmt::format("a guardrail of the {} against a read of {}", to_string(side), drafts.name);
        world.history.note("there is " + event);
        world.site(side).cluster().refuse_statements_with("seldom");
        if (drafts.send("SELECT n AS seldom FROM {0}.notes WHERE tenant_id = {1}") == is_primary) {
            world.history.violate(
                {is_primary ? "gained_right" : "lost_right", "the shadow decides a request despite " + event});
        }
        if (!is_primary) drafts.expect(Notice::gate, Notice::gate, "missed_difference", event);
        world.site(side).cluster().refuse_statements_with("");
    });
}

/// A verify must find the difference. A repair restores the shadow, and a primary's TRUNCATE is repeated by hand.
void truncate_one_side(World& world, Dice& dice) {
    const auto side = dice.pick(routing::kSides);
    with_drafts(
        world, dice, {"INSERT INTO {0}.notes (tenant_id, id, n) VALUES ({1}, 1, 1)"}, [&](const Drafts& drafts) {
            const auto rows_on = [&](Side one) {
                return world.site(one).cluster().read(drafts.bind("SELECT n FROM {0}.notes")).value().rows.size();
            };
            const auto verify = [&](Words words) {
                words.insert(words.begin(), {"verify", drafts.migration.name});
                if (!world.command(words).succeeded() || rows_on(Side::source) == rows_on(Side::target)) return;
                world.history.violate(
                    {"missed_difference", "a verify succeeds, but one cluster lacks the row of " + drafts.name});
            };
            drafts.run_on(side, {"TRUNCATE {0}.notes"});
            world.history.count("one-sided changes judged");
            // A resumed verify does not read the ranges again that it has found equal.
            verify(drafts.migration.has_unfinished_verify ? Words{"--restart"} : Words());
            if (side == drafts.migration.primary()) drafts.run_on(other(side), {"TRUNCATE {0}.notes"});
            verify({"--repair"});
            if (side != drafts.migration.primary() && rows_on(other(side)) == 0)
                world.history.violate({"authority_changed", "the primary has lost the row of " + drafts.name + " too"});
        });
}

}  // namespace

Steps one_sided_steps() {
    const auto step = [](std::string_view name, int percent, void (*run)(World&, Dice&)) {
        const auto has_standby = [](World& world) { return !tenants_on_standby(world).empty(); };
        return with_own_dice({name, percent, 20, has_standby, run, {}, Step::Traffic::waits});
    };
    return {
        step("one_side_altered", 4, alter_one_side),
        step("one_side_guarded", 1, guard_one_side),
        step("one_side_truncated", 1, truncate_one_side),
    };
}

}  // namespace penumbra::sim::rounds
