#include "sim/steps/world.h"

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "sim/application/mutations.h"
#include "sim/os/network.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

Words flags_of(const Features& features, Dice& dice, const Site& source, const Site& target) {
    const auto seconds = [](Seconds duration) { return fmt::format("{}s", duration.count()); };
    Words flags;
    const auto set = [&flags](const char* name, std::string value) {
        flags.insert(flags.end(), {name, std::move(value)});
    };
    set("--source", source.contact_points());
    set("--target", target.contact_points());
    set("--tenant-column", std::string(kTenantColumn));
    set("--request-timeout", seconds(kRequestTimeout));
    set("--shadow-timeout", seconds(kShadowTimeout));
    set("--hold-timeout", seconds(kHoldTimeout));
    set("--late-writes", seconds(kLateWrites));
    set("--unmergeable-reads", "refuse");
    set("--log-format", "text");
    set("--shards", dice.pick({"1", "1", "2"}));
    if (features.has(Feature::prefixes)) set("--tenant-rules", std::string(kTenantRule));
    if (features.has(Feature::small_quota)) set("--journal.quota", "1MiB");
    if (features.has(Feature::automatic_failover)) set("--failover.after", seconds(kFailoverAfter));
    if (features.has(Feature::deferred_indexes)) set("--defer-indexes", "on");
    if (features.has(Feature::intent_durability)) set("--durability", "intent");
    if (features.has(Feature::continuous_verify)) set("--verify.continuous", "30s");
    return flags;
}

/// Such as "verify" or "job stop".
std::string verb_of(const Words& words) {
    constexpr std::array kGroups{"at-risk", "cluster", "job",    "journal", "migration", "rejected",
                                 "roles",   "rollout", "schema", "state",   "undo"};
    const bool is_group = std::ranges::find(kGroups, words.front()) != kGroups.end();
    return is_group ? words[0] + " " + words.at(1) : words[0];
}

}  // namespace

World::World(const Features& chosen, Dice& dice, History& notes)
    : features(chosen),
      history(notes),
      application{chosen, Tables(chosen, dice), notes},
      source_(Side::source, chosen, dice.next()),
      target_(Side::target, chosen, dice.next()),
      deployment(chosen, flags_of(chosen, dice, source_, target_)),
      session(application, deployment.contact_points()) {
    const auto far_side = dice.pick(routing::kSides);
    const auto distance = dice.between(Millis(1), Millis(150));
    if (features.has(Feature::distance)) set_distance(far_side, distance);
    application.was_calm = [this](Nanos began) { return disturbances.was_calm_since(began); };
    application.longest_wait = [this](Nanos began) {
        if (disturbances.was_proxy_stalled_since(began)) return Nanos::max();
        // A follower waits for a leader, and a new connection prepares its statement first.
        return kRequestTimeout + kHoldTimeout + kShadowTimeout + Seconds(deployment.is_fleet() ? 3 : 1) +
               4 * round_trip;
    };

    for (const auto side : routing::kSides) {
        site(side).cluster().set_hint_delay(Seconds(2));
        site(side).cluster().set_build_time(dice.between(Seconds(0), kLongestBuild));
    }
    source_.cluster().set_build_time({});
    for (const auto& keyspace : kKeyspaces) source_.execute(application.tables.keyspace_definition(keyspace));
    for (auto* table : application.tables.in_use()) {
        source_.execute(table->definition);
        history.note("the source has " + table->definition);
        if (table->has_view) source_.execute(table->view_definition());
    }
    for (auto* partition : application.tables.partitions()) {
        for (int row = 0; row < kRows; ++row) {
            if (dice.percent(60)) write_directly(Side::source, *partition, insertion(partition->table(), row, dice));
        }
    }
}

const MigrationView* World::owner_of(const Partition& partition) const {
    const auto& table = partition.table();
    return view.owner_of(table.keyspace, table.name, table.has_tenants() ? partition.tenant() : "");
}

Side World::authority_of(const Partition& partition) const {
    const auto* const owner = owner_of(partition);
    return owner ? owner->primary() : Side::source;
}

std::vector<Partition*> World::partitions_of(const std::string& migration) {
    auto partitions = application.tables.partitions();
    std::erase_if(partitions, [&](const Partition* partition) {
        const auto* const owner = owner_of(*partition);
        return !owner || owner->name != migration;
    });
    return partitions;
}

bool World::refresh() {
    auto fetched = View::fetch(deployment);
    is_view_fresh = fetched.has_value();
    if (!fetched) return false;
    for (const auto& now : fetched->migrations) {
        const auto* const before = view.find(now.name);
        if (before && before->phase == now.phase && before->sync == now.sync) continue;
        history.note(
            fmt::format("    {} is in {}{}", now.name, to_string(now.phase), now.is_shadowed() ? ", " + now.sync : ""));
        history.count(fmt::format("reached {}", to_string(now.phase)));
    }
    view = std::move(*fetched);
    if (std::ranges::none_of(view.migrations, &MigrationView::at_risk_listed)) return true;
    const auto listed = deployment.get("/v1/at-risk");
    if (!listed) return is_view_fresh = false;
    for (const auto& entry : cli::list(*listed, "at_risk")) {
        const auto table = cli::text(entry, "table");
        for (auto* partition : partitions_of(cli::text(entry, "migration"))) {
            if (table == partition->table().full_name() || table.find('.') == std::string::npos)
                excuse_gap(*partition, "it is listed as at risk");
        }
    }
    return true;
}

CommandResult World::command(const Words& words, Nanos patience) {
    auto result = deployment.run(words, patience);
    const bool is_dry_run = std::ranges::find(words, "--dry-run") != words.end();
    const auto* const verdict = result.succeeded() ? "accepted" : result.status ? "refused" : "interrupted";
    const auto said = result.errors.empty() ? result.output : result.errors;
    history.note(
        fmt::format("$ penumbra {}{}", fmt::join(words, " "),
                    result.succeeded() ? "" : fmt::format("    # {}: {}", verdict, abbreviated(one_line(said), 160))));
    if (!is_dry_run) history.count(fmt::format("command {}: {}", verb_of(words), verdict));
    if (result.status == 2) throw std::logic_error(fmt::format("wrong usage: {}: {}", fmt::join(words, " "), said));
    return result;
}

void World::set_distance(Side side, Nanos distance) {
    round_trip = distance;
    history.note(fmt::format("the {} is {} ms away", to_string(side), round_trip / Millis(1)));
    for (const auto& proxy : deployment.proxies()) {
        for (const auto host : site(side).hosts())
            network::set_delay(proxy.host, host, round_trip / 2, round_trip / 20);
    }
}

void World::change_links(Side side, void (*change)(Host, Host)) {
    for (const auto& proxy : deployment.proxies()) {
        for (const auto node : site(side).hosts()) change(proxy.host, node);
    }
}

void World::write_directly(Side side, Partition& partition, const Mutation& mutation) {
    std::this_thread::sleep_for(Micros(10));  // No two writes have the same timestamp.
    const auto text = partition.bind(mutation.text);
    site(side).execute(text);
    history.note(fmt::format("directly on the {}: {}", to_string(side), text), partition.name());
    if (side != authority_of(partition)) return;
    partition.begin(mutation);
    partition.end(Outcome::applied);
}

void World::excuse(Partition& partition, const std::string& why) {
    only_copies.erase(&partition);
    if (std::exchange(partition.is_excused, true)) return;
    history.note("no longer judged, because " + why, partition.name());
    history.count("partitions excused");
}

void World::excuse_gap(Partition& partition, const std::string& why) {
    if (partition.is_excused) return;
    auto rows = partition.certain_rows();
    auto stored = rows_on(Side::source, partition);
    stored.merge(rows_on(Side::target, partition));
    std::erase_if(rows, [&](int row) { return !stored.contains(row); });
    excuse(partition, why);
    only_copies[&partition] = std::move(rows);
}

void World::give_up(Side side) {
    only_copies.clear();
    for (auto* partition : application.tables.partitions()) {
        const auto* const owner = owner_of(*partition);
        if (authority_of(*partition) == side && !(owner && owner->is_shadowed()))
            excuse_gap(*partition, "its only authority is lost");
    }
}

std::set<int> World::rows_on(Side side, const Partition& partition) {
    std::set<int> ids;
    if (side == retired) return ids;
    const auto& table = partition.table();
    if (!site(side).cluster().catalog().table(table.keyspace, table.name)) return ids;
    // A cluster that lacks a change of the schema may refuse the read.
    const auto result = site(side).cluster().read(partition.select());
    if (!result) return ids;
    for (const auto& row : result.value().rows) {
        if (const auto id = int_of(result.value(), row, "id")) ids.insert(*id);
    }
    return ids;
}

}  // namespace penumbra::sim::rounds
