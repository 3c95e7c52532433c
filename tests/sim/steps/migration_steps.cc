// The commands of a move: migrations, phases, jobs, rollouts and cleanups.

#include <algorithm>

#include <boost/algorithm/string/case_conv.hpp>

#include "cli/text/json_view.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Phase;

constexpr std::size_t kMostMigrations = 4;

bool is_shadowed(const MigrationView& migration) {
    return migration.is_shadowed();
}
bool is_idle_in_shadow(const MigrationView& migration) {
    return migration.is_shadowed() && !migration.has_job;
}
bool has_job(const MigrationView& migration) {
    return migration.has_job;
}
bool has_advice(const MigrationView& migration) {
    return !migration.next_command.empty();
}
bool is_before_switch(const MigrationView& migration) {
    return migration.phase < Phase::target_primary;
}
MigrationTest is_in(Phase phase) {
    return [phase](const MigrationView& migration) { return migration.phase == phase; };
}

/// A step that runs `VERB... NAME FLAGS...` for a migration that passes the test.
Step command_step(std::string_view name, int percent, int weight, const MigrationTest& test, Words verb,
                  std::string_view operation, Words (*flags)(Dice&, const MigrationView&) = nullptr) {
    const auto run = [test, verb = std::move(verb), flags](World& world, Dice& dice) {
        const auto migration = pick_migration(world, dice, test);
        if (!migration) return;
        auto words = verb;
        // Names differ in their numbers, so the pattern selects this one.
        const bool by_pattern = verb[0] != "run" && dice.percent(10);
        words.push_back(by_pattern ? "?" + migration->name.substr(1) : migration->name);
        if (flags) std::ranges::copy(flags(dice, *migration), std::back_inserter(words));
        // The exit status of a job tells its result, which no dry run knows.
        const bool awaits_job = (verb[0] == "copy" || verb[0] == "verify" || verb[0] == "run") &&
                                std::ranges::find(words, "--detach") == words.end();
        if (awaits_job) {
            world.command(words);
        } else {
            run_predicted(world, dice, std::move(words));
        }
    };
    return {name, percent, weight, some_migration(test), run, {operation}};
}

/// A slow job in the background, so that later steps meet it.
Words draw_pace(Dice& dice) {
    return dice.percent(35) ? Words{"--rate", dice.pick({"1", "5"}), "--detach"} : Words{};
}

std::string draw_tenant(World& world, Dice& dice) {
    auto tenants = world.application.tables.tenants();
    const auto is_taken = [&world](const std::string& tenant) {
        return std::ranges::any_of(world.view.migrations,
                                   [&](const auto& one) { return std::ranges::count(one.tenants, tenant) > 0; });
    };
    if (!dice.percent(20) && !std::ranges::all_of(tenants, is_taken)) std::erase_if(tenants, is_taken);
    const auto tenant = dice.pick(tenants);
    return dice.percent(50) && world.features.has(Feature::uuid_tenants) ? boost::to_upper_copy(tenant) : tenant;
}

void create(World& world, Dice& dice) {
    Words words{"migration", "create", "m" + std::to_string(++world.migrations_created)};
    const auto form = dice.between(0, 99);
    if (const auto tables = world.application.tables.in_use();
        world.features.has(Feature::table_moves) && !tables.empty()) {
        words.insert(words.end(), {"--table", dice.pick(tables)->full_name()});
    } else if (form < (world.view.migrations.empty() ? 85 : 55)) {
        words.insert(words.end(), {"--tenant", draw_tenant(world, dice)});
        if (dice.percent(15)) words.insert(words.end(), {"--tenant", draw_tenant(world, dice)});
        if (dice.percent(30)) words.insert(words.end(), {"--table", "shop.*"});
    } else if (dice.percent(50)) {
        words.emplace_back("--rest");
    } else {
        const bool has_shared = world.features.has(Feature::shared_tables);
        words.insert(words.end(), {"--table", dice.percent(70) && has_shared ? "ref.*" : "shop.*"});
    }
    run_predicted(world, dice, std::move(words));
}

void edit(World& world, Dice& dice) {
    const auto migration = pick_migration(world, dice, is_in(Phase::source_only));
    if (!migration) return;
    Words words{"migration", "edit", migration->name, "--add-tenant", draw_tenant(world, dice)};
    if (const auto tables = world.application.tables.in_use(); !tables.empty() && dice.percent(50))
        words = {"migration", "edit", migration->name, "--exclude-table", dice.pick(tables)->full_name()};
    run_predicted(world, dice, std::move(words));
}

void clean_up(World& world, Dice& dice, const MigrationTest& test) {
    const auto migration = pick_migration(world, dice, test);
    if (!migration) return;
    if (migration->phase == Phase::source_only) {
        for (const auto* partition : world.partitions_of(migration->name)) world.application.cleaned.insert(partition);
    }
    Words words{"cleanup", migration->name, "--confirm", migration->name};
    std::ranges::copy(draw_pace(dice), std::back_inserter(words));
    world.command(words);
}

/// The operator gives a migration up, and may add its tenants or tables to another one.
void regroup(World& world, Dice& dice) {
    const auto given_up = pick_migration(world, dice, is_idle_in_shadow);
    if (!given_up || !world.command({"cancel", given_up->name}).succeeded() || !world.refresh()) return;
    for (const auto* partition : world.partitions_of(given_up->name)) world.application.cleaned.insert(partition);
    world.command({"cleanup", given_up->name, "--confirm", given_up->name});
    if (!world.command({"migration", "delete", given_up->name}).succeeded() || !world.refresh()) return;
    const auto heir = pick_migration(world, dice, is_in(Phase::source_only));
    if (!heir) return;
    Words words{"migration", "edit", heir->name};
    for (const auto& tenant : given_up->tenants) words.insert(words.end(), {"--add-tenant", tenant});
    for (const auto* patterns : {&heir->allowed, &given_up->allowed}) {
        for (const auto& pattern : *patterns) words.insert(words.end(), {"--table", pattern.text()});
    }
    if (words.size() > 3) world.command(words);
}

bool may_need_cleanup(const MigrationView& migration) {
    const bool is_cancelled = migration.phase == Phase::source_only && migration.has_switched;
    return (is_cancelled || migration.phase == Phase::target_only) && !migration.has_job;
}

void start_rollout(World& world, Dice& dice) {
    Words words{"run"};
    for (const auto& migration : world.view.migrations) {
        if (is_before_switch(migration)) words.push_back(migration.name);
    }
    if (words.size() == 1) return;
    if (dice.percent(15)) words = {"run", "--all", "--create", "--prepare"};
    words.insert(words.end(), {"--detach", "--wave", dice.pick({"1", "2"}), "--soak", dice.pick({"2s", "20s"})});
    if (dice.percent(30)) words.insert(words.end(), {"--copy-batch", "2"});
    if (dice.percent(30)) words.emplace_back("--wait");
    if (dice.percent(30)) words.emplace_back("--repair");
    world.command(words);
}

/// A step that runs `rollout VERB ID` for a rollout in this state.
Step rollout_step(std::string_view name, int weight, const char* verb, std::string_view state,
                  std::string_view operation) {
    const auto find = [state](World& world) {
        return std::ranges::find(world.view.rollouts, state, &RolloutView::state);
    };
    const auto is_possible = [find](World& world) { return find(world) != world.view.rollouts.end(); };
    const auto run = [find, verb](World& world, Dice& /*dice*/) { world.command({"rollout", verb, find(world)->id}); };
    return {name, 100, weight, is_possible, run, {operation}};
}

Words draw_run_flags(Dice& dice, const MigrationView& migration) {
    const auto goal = dice.pick({Phase::shadow_async, Phase::shadow_sync, Phase::shadow_sync, Phase::target_primary,
                                 Phase::target_primary, Phase::target_primary});
    Words flags{"--until", std::string(to_string(goal > migration.phase ? goal : Phase::target_primary))};
    if (dice.percent(25)) flags.emplace_back("--repair");
    if (dice.percent(10)) flags.emplace_back("--preloaded");
    if (dice.percent(80)) flags.emplace_back("--allow-empty");
    return flags;
}

Words draw_verify_flags(Dice& dice, const MigrationView& /*migration*/) {
    auto flags = draw_pace(dice);
    const auto form =
        dice.pick<Words>({{}, {"--repair"}, {"--repair", "--discard-newer"}, {"--sample", "50"}, {"--in-doubt"}});
    flags.insert(flags.end(), form.begin(), form.end());
    return flags;
}

Words draw_neighbour(Dice& dice, const MigrationView& migration) {
    auto phases = std::vector(routing::kPhases.begin(), routing::kPhases.end());
    if (!dice.percent(10) && migration.phase != Phase::target_only)
        std::erase_if(phases, [&](Phase phase) { return !routing::can_follow(migration.phase, phase); });
    return {"--to", std::string(to_string(dice.pick(phases)))};
}

}  // namespace

Steps migration_steps() {
    const auto has_none = [](World& world) { return world.is_view_fresh && world.view.migrations.empty(); };
    const auto has_room = [](World& world) {
        return world.is_view_fresh && world.view.migrations.size() < kMostMigrations;
    };
    const auto advise = [](World& world, Dice& dice) {
        const auto migration = pick_migration(world, dice, has_advice);
        if (migration && has_advice(*migration)) follow_advice(world, *migration);
    };
    const auto is_paused = [](const MigrationView& migration) { return migration.is_job_paused; };
    Steps steps{
        {"create_first", 100, 200, has_none, create, {"createMigration"}},
        {"create", 85, 8, has_room, create, {"createMigration"}},
        {"edit", 30, 4, some_migration(is_in(Phase::source_only)), edit, {"editMigration"}},
        command_step("purpose", 25, 4, is_shadowed, {"migration", "edit"}, "editMigration",
                     [](Dice&, const MigrationView& migration) {
                         return Words{"--purpose", migration.is_standby ? "move" : "standby"};
                     }),
        command_step("delete", 30, 3, is_in(Phase::source_only), {"migration", "delete"}, "deleteMigration"),
        {"follow_advice", 80, 12, some_migration(has_advice), advise},
        command_step("run", 100, 40, is_before_switch, {"run"}, "createRollout", draw_run_flags),
        command_step("copy", 40, 5, is_idle_in_shadow, {"copy"}, "copy",
                     [](Dice& dice, const MigrationView&) { return draw_pace(dice); }),
        command_step("verify", 50, 8, is_idle_in_shadow, {"verify"}, "verify", draw_verify_flags),
        command_step("switch", 45, 8, is_shadowed, {"switch"}, "switch", draw_neighbour),
        command_step("reverse", 50, 10, is_in(Phase::target_primary), {"reverse"}, "reverse"),
        command_step("complete", 60, 15, is_in(Phase::target_primary), {"complete"}, "complete"),
        command_step("cancel", 45, 10, is_shadowed, {"cancel"}, "cancel"),
        {"regroup", 20, 10, some_migration(is_idle_in_shadow), regroup},
        {"cleanup",
         60,
         30,
         some_migration(may_need_cleanup),
         [](World& world, Dice& dice) { clean_up(world, dice, may_need_cleanup); },
         {"cleanup"}},
        command_step("job_stop", 70, 15, has_job, {"job", "stop"}, "stopJob"),
        command_step("job_pause", 50, 8, has_job, {"job", "pause"}, "pauseJob"),
        command_step("job_resume", 100, 20, is_paused, {"job", "resume"}, "resumeJob"),
        command_step("job_pace", 50, 8, has_job, {"job", "pace"}, "paceJob",
                     [](Dice& dice, const MigrationView&) { return Words{"--rate", dice.pick({"2", "1000"})}; }),
        {"rollout", 30, 25, some_migration(is_before_switch), start_rollout, {"createRollout"}},
        rollout_step("rollout_pause", 8, "pause", "running", "pauseRollout"),
        rollout_step("rollout_resume", 30, "resume", "paused", "resumeRollout"),
        rollout_step("rollout_cancel", 5, "cancel", "running", "cancelRollout"),
        {"schema_copy",
         40,
         3,
         is_healthy,
         [](World& world, Dice& dice) { run_predicted(world, dice, {"schema", "copy"}); },
         {"copySchema"}},
        {"roles_copy",
         15,
         2,
         is_healthy,
         [](World& world, Dice& dice) { run_predicted(world, dice, {"roles", "copy"}); },
         {"copyRoles"}},
    };
    for (auto& step : steps) step.wants_both_clusters = true;
    return steps;
}

}  // namespace penumbra::sim::rounds
