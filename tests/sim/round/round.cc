#include "sim/round/round.h"

#include <algorithm>
#include <set>
#include <thread>

#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include "cql/types/scalars.h"
#include "sim/application/mutations.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

/// A resync waits 150 s for a table that the shadow lacks, and is then rejected.
constexpr Seconds kLongestReplay{240};
/// Advice that has not changed is followed this often. The pauses double from 1 s, since some gates open by time alone.
constexpr int kMostRepeats = 7;
constexpr int kMostAdvice = 30;

const Features& features_of(Script& script) {
    Dice dice(script.seed ^ 0xFEA7);
    if (!script.features) script.features = Features::draw(dice);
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

/// The timestamps of the partition's postdated cells on one cluster.
std::set<std::int64_t> future_timestamps(World& world, routing::Side side, const Partition& partition) {
    const auto& table = partition.table();
    const auto result = world.site(side).cluster().read(
        partition.bind(fmt::format("SELECT writetime(n) FROM {} WHERE {}", table.full_name(), table.where())));
    std::set<std::int64_t> timestamps;
    if (!result) return timestamps;  // The table is gone.
    for (const auto& row : result.value().rows) {
        const auto cell = cql::view_of(row.front());
        const auto timestamp = cell.has_value() ? cql::decode_bigint(cell.bytes()).value() : 0;
        if (Micros(timestamp) > kEpoch + std::chrono::hours(24)) timestamps.insert(timestamp);
    }
    return timestamps;
}

/// A shadow that missed a TRUNCATE, or alone applied a failed write, keeps a cell from the future until the operator
/// deletes it at its timestamp. `names_remedy` is whether Penumbra has said so.
bool awaits_future_cell(World& world, const MigrationView& migration, bool names_remedy) {
    const auto has_cell_alone = [&](const Partition* partition) {
        const auto* const owner = world.owner_of(*partition);
        const bool has_cause = world.application.with_truncated_future_cells.contains(partition) ||
                               (names_remedy && partition->has_unknown_write());
        return owner && owner->name == migration.name && has_cause &&
               !std::ranges::includes(future_timestamps(world, migration.primary(), *partition),
                                      future_timestamps(world, other(migration.primary()), *partition));
    };
    return migration.sync != "in_step" && std::ranges::any_of(world.application.with_future_cells, has_cell_alone);
}

}  // namespace

Round::Round(Script& script, History& history)
    : script_(script),
      dice_(script.seed),
      world_(features_of(script), dice_, history),
      checkers_(world_),
      traffic_(world_) {}

void Round::play() {
    world_.deployment.start_all();
    if (!world_.command({"schema", "copy"}).succeeded())
        throw std::runtime_error("Penumbra does not start: " +
                                 tail_of(world_.deployment.proxies()[0].process->errors(), 5));
    if (world_.deployment.is_fleet()) std::this_thread::sleep_for(kFleetStart);
    checkers_.check();

    if (!script_.steps) {
        play_drawn_steps();
    } else {
        for (const auto& drawn : *script_.steps) {
            if (!has_failed() && drawn.step->is_possible(world_)) play_step(drawn);
        }
    }
    if (has_failed() || !recover()) return;

    Dice dice(~script_.seed);
    await_replay();
    read_everything(dice);
    checkers_.check();
    for (const auto& migration : std::vector(world_.view.migrations)) finish_move(migration.name);
    read_everything(dice);
    checkers_.check();
    if (!has_failed()) world_.history.count("rounds played to the end");
}

void Round::play_drawn_steps() {
    std::vector<const Step*> enabled;
    for (const auto& step : all_steps()) {
        if (dice_.percent(step.percent)) enabled.push_back(&step);
    }
    auto& steps = script_.steps.emplace();
    for (int left = dice_.between(10, 36); left > 0 && !has_failed(); --left) {
        steps.push_back({draw_step(world_, enabled, dice_), dice_.next() % 1'000'000});
        play_step(steps.back());
        if (world_.retired) left = std::min(left, 5);  // Little is left to do with one cluster.
    }
}

void Round::play_step(const DrawnStep& drawn) {
    Dice dice(drawn.seed);
    Dice traffic_dice(dice.next());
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
    if (drawn.step->traffic == Step::Traffic::waits) traffic_.start(traffic_dice);
    traffic_.finish();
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
    if (world_.is_cluster_rebuilt && !adopt_rebuilt()) return false;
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
        if (!world_.command({"cluster", "adopt", std::string(to_string(side))}).succeeded()) return false;
        world_.disturbances.mark();
    }
    // An earlier `cluster adopt` may have failed before it created the schema.
    const auto lacks_schema = [](const MigrationView& one) { return one.next_command == "penumbra schema copy"; };
    if (std::ranges::any_of(world_.view.migrations, lacks_schema)) world_.command({"schema", "copy"});
    return true;
}

void Round::await_replay() {
    const auto end = elapsed() + kLongestReplay;
    for (Seconds pause(1); world_.refresh() && world_.view.pending > world_.view.rejected;
         pause = std::min(2 * pause, Seconds(16))) {
        if (elapsed() > end) {
            const auto journal = world_.deployment.get("/v1/journal").value_or(nullptr);
            return world_.history.violate({"stays_pending", "between healthy clusters: " + serialize(journal)});
        }
        std::this_thread::sleep_for(pause);
    }
}

void Round::finish_move(const std::string& name) {
    // A rebuilt cluster lacks the tables that no migration had copied, and the operator's backup is not simulated.
    if (world_.is_cluster_rebuilt && std::ranges::any_of(world_.partitions_of(name), &Partition::is_excused)) return;
    // A table that the application no longer uses still belongs to the migration.
    const auto is_own = [&](const Partition* partition) {
        const auto* const owner = world_.owner_of(*partition);
        return owner && owner->name == name;
    };
    // No repair can remove a tombstone from the future, so the gate `verified` may rightly stay closed.
    const auto& future = world_.application.with_future_tombstones;
    if (std::ranges::any_of(future, is_own)) return;
    // Nor can a repair lower the time of a future cell that the primary has lost.
    const auto has_lost_future_cell = [&](const Partition* partition) {
        return partition->is_excused && is_own(partition);
    };
    if (std::ranges::any_of(world_.application.with_future_cells, has_lost_future_cell)) return;
    // A migration whose tables are gone has nothing to move. After a failover to an unknown shadow that lacks a table,
    // the operator has to create it by hand.
    const auto exists = [this](const Partition* partition) {
        const auto& table = partition->table();
        const auto& catalog = world_.site(world_.authority_of(*partition)).cluster().catalog();
        return catalog.table(table.keyspace, table.name) != nullptr;
    };
    if (const auto own = world_.partitions_of(name); own.empty() || !std::ranges::all_of(own, exists)) return;
    std::string last_advice;
    std::string last_answer;
    bool names_remedy = false;
    for (int count = 0, repeats = 0; !has_failed(); ++count) {
        const auto* const found = world_.view.find(name);
        if (!found || found->phase == routing::Phase::target_only) return;
        const auto migration = *found;
        if (migration.is_standby) {
            if (migration.next_command.starts_with("penumbra complete"))
                return world_.history.violate({"advice_ends_nowhere", name + " is a standby; next: complete"});
            world_.command({"migration", "edit", name, "--purpose", "move"});
        }
        repeats = std::exchange(last_advice, migration.next_command) == migration.next_command ? repeats + 1 : 0;
        // A RENAME that one cluster applied after its timeout is the operator's to finish, as `schema copy` says.
        if (world_.application.has_unanswered_rename && last_answer.find("column") != std::string::npos) return;
        // A conditional write would lose against a cell from the future until its time has come.
        const bool has_future_cells = !world_.application.with_future_cells.empty() || !future.empty();
        if (has_future_cells && last_answer.find("Switch after that time") != std::string::npos) return;
        // A tombstone from the future hides a write on one cluster only, which looks like a fault of its statement.
        if (!future.empty() && last_answer.find("store different rows") != std::string::npos) return;
        names_remedy |= last_answer.find("only the shadow has a cell") != std::string::npos;
        if (count == kMostAdvice || repeats > kMostRepeats) {
            if (awaits_future_cell(world_, migration, names_remedy)) return;
            const auto text = fmt::format("{} stays in {}, {}; next: {}; {}", name, to_string(migration.phase),
                                          migration.sync, migration.next_command, one_line(last_answer));
            return world_.history.violate({"advice_ends_nowhere", text});
        }
        if (repeats > 0) std::this_thread::sleep_for(Seconds(1 << (repeats - 1)));
        if (!migration.next_command.empty()) last_answer = follow_advice(world_, migration);
        checkers_.check();
    }
}

}  // namespace penumbra::sim::rounds
