// A second proxy with a state of its own: beside the deployment, or in its place after the loss of its site.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/application/mutations.h"
#include "sim/os/network.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// A proxy's heartbeat in the record lasts 5 s.
constexpr Seconds kUntilHeartbeatEnds{8};
/// A proxy whose link has returned connects again and reads the record within this time.
constexpr Seconds kUntilRecordIsRead{10};

/// Each proxy must show what the other one has acknowledged. `second` may get errors. Returns whether the
/// deployment has answered a read.
bool use_both_proxies(World& world, Session& second, Dice& dice) {
    bool has_answer = false;
    const auto end = elapsed() + Seconds(15);
    for (auto* partition : world.application.tables.partitions()) {
        if (partition->is_excused || elapsed() > end) continue;
        const auto write_through = [&](Session& session) {
            return dice.percent(50) && !partition->is_vague() && !world.application.failing.contains(partition) &&
                   session.write(*partition, draw_simple_mutation(partition->table(), dice), dice);
        };
        write_through(world.session);
        world.history.count(second.read(*partition, dice) ? "reads of a second state judged"
                                                          : "reads that a second state refused");
        write_through(second);
        has_answer = world.session.read(*partition, dice);
    }
    return has_answer;
}

/// The operator takes a migration as far as Penumbra allows.
void advance_a_move(World& world, Dice& dice) {
    if (!is_healthy(world) || world.features.has(Feature::standby) || !world.refresh()) return;
    const auto is_unfinished = [](const MigrationView& one) { return one.phase != routing::Phase::target_only; };
    const auto migration = pick_migration(world, dice, is_unfinished);
    if (!migration) return;
    const bool has_switched =
        migration->primary() == Side::target || world.command({"run", migration->name, "--allow-empty"}).succeeded();
    if (has_switched && dice.percent(60)) world.command({"complete", migration->name});
    world.refresh();
}

void end_second_proxy(World& world, Dice& dice) {
    auto& second = world.deployment.second();
    const bool is_killed = dice.percent(50);
    world.history.note(is_killed ? "the second proxy is killed" : "the second proxy gets SIGTERM");
    if (is_killed) {
        world.deployment.kill(second);
    } else if (!world.deployment.stop(second)) {
        world.history.violate({"slow_stop", "the second proxy still runs 16 s after SIGTERM"});
    }
    std::this_thread::sleep_for(kUntilHeartbeatEnds);
}

/// The second proxy runs while the operator tries a move. It may return after that move, with the state that it had.
void run_second_state(World& world, Dice& dice) {
    auto& deployment = world.deployment;
    auto& second = deployment.second();
    Session session(world.application, {Deployment::contact_point_of(second)}, kWriter, 0);
    session.tolerate_errors();
    const bool is_empty = dice.percent(50) || !second.process;
    if (is_empty) second.host.lose_disk();
    world.history.note(is_empty ? "a second proxy starts with an empty state" : "the second proxy starts again");
    deployment.start(second);
    const bool has_clients = dice.percent(70) && use_both_proxies(world, session, dice);
    // A state without clients does not keep another one from moving its tables.
    if (dice.percent(40) && has_clients && is_healthy(world)) {
        std::this_thread::sleep_for(Seconds(2));
        world.command({"run", "--all", "--create"}, Seconds(40), &second);
    }
    if (dice.percent(60)) advance_a_move(world, dice);
    use_both_proxies(world, session, dice);
    end_second_proxy(world, dice);
    if (dice.percent(40)) return;

    advance_a_move(world, dice);
    world.history.note("the second proxy starts again");
    deployment.start(second);
    use_both_proxies(world, session, dice);
    end_second_proxy(world, dice);
}

/// The partitions that a restored state must serve rightly from the other site. It cannot know their hidden times.
std::vector<Partition*> partitions_with_standby(World& world) {
    auto partitions = world.application.tables.partitions();
    std::erase_if(partitions, [&world](const Partition* one) {
        const auto* const owner = world.owner_of(*one);
        return !owner || !owner->survives_site_loss() || one->is_excused || one->is_vague() ||
               world.may_hide_times(*one);
    });
    return partitions;
}

/// The site of a primary and of the proxy, which is cut off and goes on serving its own clients.
class LostSite {
  public:
    LostSite(World& world, Side side, std::vector<Partition*> partitions)
        : world_(world),
          side_(side),
          partitions_(std::move(partitions)),
          client_(world.deployment.contact_points(), world.application.login_of(kAdmin)) {
        std::erase_if(partitions_, [&](const Partition* one) { return world.authority_of(*one) != side; });
    }

    /// Changes the links between the two sites.
    void set_links(void (*change)(Host, Host)) {
        world_.change_links(other(side_), change);
        for (const auto node : world_.site(side_).hosts()) change(world_.deployment.second().host, node);
    }

    /// The model follows the other site, so that a read there fails if it shows this write.
    bool write(Dice& dice) {
        const auto& partition = *dice.pick(partitions_);
        const auto text = partition.bind(draw_simple_mutation(partition.table(), dice).text);
        const auto result = client_.execute({text});
        world_.history.note(fmt::format("the lost site sends {} -> {}", text, result ? "ok" : result.error().what),
                            partition.name());
        acknowledged_ += result ? 1 : 0;
        return result.has_value();
    }

    /// Requires that the old proxy acknowledges no write, and still has those that only its site knows.
    void expect_stopped(Dice& dice) {
        for (int count = 0; count < 5; ++count) {
            if (write(dice)) world_.history.violate({"two_primaries", "the old proxy acknowledges a write"});
        }
        // One token range can stand for many writes.
        const auto least = world_.features.has(Feature::small_capacities) ? std::min(acknowledged_, 1U) : acknowledged_;
        if (world_.refresh() && world_.view.pending >= least) return;
        world_.history.violate(
            {"journal_dropped", world_.is_view_fresh
                                    ? fmt::format("the old proxy has acknowledged {} writes, and keeps {}",
                                                  acknowledged_, world_.view.pending)
                                    : "the admin API of the old proxy does not answer"});
    }

  private:
    World& world_;
    Side side_;
    std::vector<Partition*> partitions_;
    Client client_;
    unsigned acknowledged_ = 0;
};

/// Follows the runbook "The site is lost" on the second proxy's host.
void take_over_at_other_site(World& world, const std::string& backup, Side survivor) {
    auto& second = world.deployment.second();
    second.host.lose_disk();
    world.command({"state", "restore", "--state", Deployment::directory_of(second), "--from", backup});
    world.deployment.start(second);
    std::this_thread::sleep_for(kUntilHeartbeatEnds);
    world.command({"failover", "--all", "--to", std::string(to_string(survivor)), "--force"}, Seconds(40), &second);
    world.apply_remedies();  // No verdict after a restore is `safe`.
}

/// The new proxy must serve these partitions, with its own writes and without those of the lost site.
void use_new_proxy(World& world, const std::vector<Partition*>& partitions, Dice& dice) {
    Session session(world.application, {Deployment::contact_point_of(world.deployment.second())}, kAdmin, 0);
    for (auto* partition : partitions) {
        if (!session.read(*partition, dice))
            return world.history.violate({"no_recovery", "the new proxy does not serve " + partition->name()});
        if (dice.percent(50)) session.write(*partition, draw_simple_mutation(partition->table(), dice), dice);
    }
}

/// The round ends with this step, because its deployment may serve nothing afterwards.
void lose_site_and_return(World& world, Dice& dice) {
    auto& deployment = world.deployment;
    world.disturbances.end_all();
    world.disturbances.await_calm();
    world.supervise();
    if (!world.refresh() || !world.view.are_both_up()) return;
    const auto partitions = partitions_with_standby(world);
    if (partitions.empty()) return;
    const auto lost = world.authority_of(*dice.pick(partitions));
    auto& old_proxy = deployment.proxies().front();
    const std::string backup = Host::current().directory() / "site.backup";
    if (!world.command({"state", "backup", "--state", Deployment::directory_of(old_proxy), "--to", backup}).succeeded())
        return;

    world.history.note(fmt::format("the site of the {} and the proxy is cut off", to_string(lost)));
    world.is_superseded = true;
    world.only_copies.clear();
    world.disturbances.begin({.subject = "penumbra", .end = [] {}, .stalls_proxy = true});
    LostSite site(world, lost, partitions);
    site.set_links(dice.percent(50) ? network::cut : network::blackhole);
    for (int count = dice.between(0, 6); count > 0; --count) site.write(dice);
    take_over_at_other_site(world, backup, other(lost));
    use_new_proxy(world, partitions, dice);
    for (int count = dice.between(0, 6); count > 0; --count) site.write(dice);

    world.history.note("the link between the sites returns");
    site.set_links(network::reset);  // TCP has given up on what was in flight.
    site.set_links(network::open);
    // Until it has read the record, the old proxy cannot tell this from the outage.
    for (const auto end = elapsed() + kUntilRecordIsRead; elapsed() < end;) {
        site.write(dice);
        std::this_thread::sleep_for(dice.between(Millis(1), Seconds(1)));
    }
    site.expect_stopped(dice);
    if (dice.percent(40)) {
        world.history.note("the old proxy is killed, and starts again");
        deployment.kill(old_proxy);
        deployment.start(old_proxy);
    }
    std::this_thread::sleep_for(Disturbances::kRecovery);
    site.expect_stopped(dice);
    use_new_proxy(world, partitions, dice);
    for (auto* partition : partitions) world.session.read(*partition, dice);
    world.history.count("returning sites judged");
}

}  // namespace

Steps second_state_steps() {
    const auto has_both_clusters = [](World& world) {
        return world.is_view_fresh && !world.retired && world.rebuilt.empty();
    };
    // One cluster may have a fault.
    const auto can_start = [has_both_clusters](World& world) {
        const auto has_fault = [&world](std::string_view subject) { return world.disturbances.has_fault(subject); };
        return has_both_clusters(world) && !has_fault("penumbra") && !has_fault("etcd") &&
               !(has_fault("source") && has_fault("target"));
    };
    const auto has_two_sites = [has_both_clusters](World& world) {
        return has_both_clusters(world) && !world.deployment.is_in_etcd() && !world.view.has_running_rollout() &&
               std::ranges::any_of(world.view.migrations, &MigrationView::is_shadowed);
    };
    return {
        of_feature(Feature::second_state,
                   {"second_proxy_runs", 0, 10, can_start, run_second_state, {}, Step::Traffic::waits}),
        of_feature(Feature::returning_site,
                   {"site_returns", 0, 0, has_two_sites, lose_site_and_return, {}, Step::Traffic::waits}),
    };
}

}  // namespace penumbra::sim::rounds
