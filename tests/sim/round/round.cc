#include "sim/round/round.h"

#include <algorithm>
#include <thread>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/os/simulation.h"
#include "sim/round/busy_clients.h"
#include "sim/round/move.h"

namespace penumbra::sim::rounds {

namespace {

/// A resync waits 150 s for a table that the shadow lacks, and is then rejected.
constexpr Seconds kLongestReplay{240};
/// Resyncs wait for spilled statements, so the wait for a second table may begin only when the first one has ended.
constexpr Seconds kLongestWaitForTable{180};
/// A standby meets each event of a cluster's life this many times as often as a move does.
constexpr int kStandbyFactor = 4;

const Features& features_of(Script& script) {
    if (!script.features) script.features = Features::draw(script.seed);
    return *script.features;
}

const Step* draw_step(World& world, const std::vector<const Step*>& enabled, Dice& dice) {
    int total = 0;
    for (const auto* step : enabled) total += step->weight;
    while (true) {
        auto roll = dice.between(0, total - 1);
        const auto* const step =
            *std::ranges::find_if(enabled, [&](const Step* one) { return (roll -= one->weight) < 0; });
        const bool is_hopeless = step->wants_both_clusters && !world.view.are_both_up() && dice.percent(80);
        if (!is_hopeless && step->is_possible(world)) return step;
    }
}

int percent_of(const Step& step, const Features& features) {
    const bool is_standby = features.has(Feature::standby);
    if (!is_standby && step.favoured_by && features.has(*step.favoured_by)) return 50;
    if (!is_standby || step.in_standby == Step::InStandby::drawn) return step.percent;
    return step.in_standby == Step::InStandby::frequent ? kStandbyFactor * step.percent : 0;
}

}  // namespace

Round::Round(Script& script, History& history)
    : script_(script),
      dice_(script.seed),
      world_(features_of(script), dice_, history),
      checkers_(world_),
      traffic_(world_) {}

void Round::start() {
    world_.deployment.start_all();
    if (!world_.command({"schema", "copy"}).succeeded())
        throw std::runtime_error("Penumbra does not start: " +
                                 tail_of(world_.deployment.proxies()[0].process->errors(), 5));
    if (world_.deployment.is_fleet()) std::this_thread::sleep_for(kFleetStart);
    if (world_.features.has(Feature::logins) && !world_.command({"roles", "copy"}).succeeded())
        throw std::runtime_error("Penumbra does not copy the roles");
    show_hidden_ttls();
    checkers_.check();
}

/// Penumbra is in front of the application before a move begins, and so has seen which tables get a TTL.
void Round::show_hidden_ttls() {
    Dice dice(script_.seed);
    for (auto* table : world_.application.tables.in_use()) {
        if (!has_hidden_ttls(*table, world_.features)) continue;
        for (std::size_t proxy = world_.deployment.proxies().size(); proxy-- > 0;) {
            world_.session.use(proxy);
            world_.session.write(table->partitions.front(), expiring_insertion(*table, 0, dice), dice);
        }
        std::this_thread::sleep_for(Seconds(1));  // A crash would lose what is not stored yet.
    }
}

void Round::play() {
    start();
    const BusyClients busy(world_);
    if (!script_.steps) {
        play_drawn_steps();
    } else {
        for (const auto& drawn : *script_.steps) {
            if (is_over()) break;
            if (drawn.step->is_possible(world_)) {
                play_step(drawn);
            } else {
                world_.history.note(fmt::format("the step {}:{} is not possible", drawn.step->name, drawn.seed));
            }
        }
    }
    if (is_over() || !recover()) return;

    Dice dice(~script_.seed);
    await_replay();
    read_everything(dice);
    checkers_.check();
    for (const auto& migration : std::vector(world_.view.migrations)) finish_move(world_, checkers_, migration.name);
    read_everything(dice);
    checkers_.check();
    if (!has_failed()) world_.history.count("rounds played to the end");
}

void Round::play_drawn_steps() {
    Dice own_dice(script_.seed ^ 0xADD5);
    Dice feature_dice(script_.seed ^ 0xD1CE);
    std::vector<const Step*> enabled;
    std::vector<const Step*> inserted;
    std::vector<const Step*> of_features;
    for (const auto& step : all_steps()) {
        if (step.drawn_by) {
            if (world_.features.has(*step.drawn_by)) of_features.push_back(&step);
            continue;
        }
        auto& dice = step.has_own_dice ? own_dice : dice_;
        if (dice.percent(percent_of(step, world_.features))) (step.has_own_dice ? inserted : enabled).push_back(&step);
    }
    script_.steps.emplace();
    const bool is_standby = world_.features.has(Feature::standby);
    if (is_standby) play_new_step(step_named("standby_begins"), dice_);
    for (int left = is_standby ? dice_.between(6, 20) : dice_.between(10, 36); left > 0 && !has_failed(); --left) {
        for (const auto* step : inserted) {
            if (own_dice.percent(step->weight)) play_new_step(*step, own_dice);
        }
        for (const auto* step : of_features) {
            if (feature_dice.percent(step->weight)) play_new_step(*step, feature_dice);
        }
        play_new_step(*draw_step(world_, enabled, dice_), dice_);
        // Another command usually ends a paused job before a resume is drawn.
        const auto& resume = step_named("job_resume");
        if (resume.is_possible(world_) && dice_.percent(40)) play_new_step(resume, dice_);
        if (world_.retired) left = std::min(left, 5);  // Little is left to do with one cluster.
    }
    if (world_.features.has(Feature::returning_site)) play_new_step(step_named("site_returns"), feature_dice);
    if (is_standby) play_new_step(step_named("primary_lost"), dice_);
}

void Round::play_new_step(const Step& step, Dice& dice) {
    if (is_over() || !step.is_possible(world_)) return;
    play_step(script_.steps->emplace_back(DrawnStep{&step, dice.next() % 1'000'000}));
}

void Round::play_step(const DrawnStep& drawn) {
    Dice dice(drawn.seed);
    Dice traffic_dice(dice.next());
    world_.deployment.change_live_config(Dice(drawn.seed));
    const auto epochs = [this] {
        std::vector<std::uint64_t> all;
        all.reserve(world_.view.migrations.size());
        for (const auto& migration : world_.view.migrations) all.push_back(migration.epoch);
        return all;
    };
    const auto before = epochs();
    world_.history.count(fmt::format("step {}", drawn.step->name));
    world_.deployment.prefer(traffic_dice.below(world_.deployment.proxies().size()));

    if (drawn.step->traffic == Step::Traffic::runs) traffic_.start(traffic_dice);
    drawn.step->run(world_, dice);
    if (world_.is_superseded) return checkers_.check_without_view();
    if (drawn.step->traffic == Step::Traffic::waits) traffic_.start(traffic_dice);
    traffic_.finish();
    if (is_healthy(world_)) world_.session.reset_excused(traffic_dice);
    world_.disturbances.finish_step();
    checkers_.check();

    // A change of ownership shows only in rows that are read before they are written again.
    if (!has_failed() && (before != epochs() || traffic_dice.percent(15))) {
        read_everything(traffic_dice);
        checkers_.check();
    }
    for (auto* partition : world_.application.tables.partitions()) partition->forget_past();
}

void Round::read_everything(Dice& dice) {
    world_.habits.check(world_);
    for (auto* partition : world_.application.tables.partitions()) {
        const bool is_up = world_.view.state_of(world_.authority_of(*partition)) == "up";
        const auto began = elapsed();
        if (partition->is_excused || !is_up || world_.session.read(*partition, dice)) continue;
        if (elapsed() - began > Seconds(1)) return;  // Each further read would wait for its timeout, too.
    }
}

bool Round::recover() {
    world_.history.note("the faults end");
    world_.disturbances.end_all();
    world_.deployment.start_all();
    // The move of a cluster that was given up has no end.
    if (world_.retired) {
        checkers_.check();
        return false;
    }
    world_.disturbances.await_calm();
    checkers_.check();
    if (!world_.rebuilt.empty() && !adopt_rebuilt()) return false;
    for (const auto& rollout : world_.view.rollouts) {
        if (rollout.state == "running" || rollout.state == "paused") world_.command({"rollout", "cancel", rollout.id});
    }
    world_.disturbances.await_calm();
    if (!world_.refresh()) {
        const auto& log = world_.deployment.proxies()[0].process->errors();
        world_.history.violate({"no_recovery", "the admin API does not answer: " + one_line(tail_of(log, 2))});
    }
    return !has_failed();
}

bool Round::adopt_rebuilt() {
    if (!world_.is_view_fresh) return false;
    for (const auto side : routing::kSides) {
        if (world_.view.state_of(side) != "replaced") continue;
        fail_over(world_, {"failover", "--all", "--to", std::string(to_string(other(side)))});
        const Words adoption{"cluster", "adopt", std::string(to_string(side))};
        if (!force_if_asked(world_, adoption, world_.command(adoption)).succeeded()) return false;
        world_.disturbances.mark();
    }
    // An earlier `cluster adopt` may have failed before it created the schema.
    const auto lacks_schema = [](const MigrationView& one) { return one.next_command == "penumbra schema copy"; };
    if (std::ranges::any_of(world_.view.migrations, lacks_schema)) world_.command({"schema", "copy"});
    return true;
}

void Round::await_replay() {
    const auto began = elapsed();
    const auto end = began + kLongestReplay;
    // A round that is never quiet always has pending writes, so it waits only for the earlier ones. The age of a
    // rejected write hides theirs.
    const auto is_pending = [&] {
        const auto& view = world_.view;
        return view.pending > view.rejected &&
               (!world_.features.is_never_quiet() || (view.rejected == 0 && view.oldest_pending > elapsed() - began));
    };
    for (Seconds pause(1); world_.refresh() && is_pending(); pause = std::min(2 * pause, Seconds(16))) {
        if (elapsed() > end) {
            const auto journal = world_.deployment.get("/v1/journal").value_or(nullptr);
            return world_.history.violate({"stays_pending", "between healthy clusters: " + serialize(journal)});
        }
        // The resyncs of rows that a primary has lost wait for the operator's choice.
        for (const auto& one : std::vector(world_.view.migrations)) {
            // They also wait for a running verify, whose pace the operator has chosen.
            if (one.is_primary_suspect && one.has_job && elapsed() > began + Seconds(60))
                world_.command({"job", "pace", one.name, "--rate", "1000"});
            const bool awaits_choice =
                one.is_primary_suspect && one.sync == "unknown" && (!one.has_job || one.is_job_paused);
            const bool awaits_table = one.next_command == "penumbra schema copy" && world_.view.rejected > 0 &&
                                      elapsed() > began + kLongestWaitForTable;
            if (awaits_table || (awaits_choice && elapsed() > began + Seconds(60) && !one.next_command.empty()))
                follow_advice(world_, one);
        }
        std::this_thread::sleep_for(pause);
    }
}

}  // namespace penumbra::sim::rounds
