#include "sim/world/features.h"

#include <algorithm>
#include <array>

namespace penumbra::sim::rounds {

namespace {

struct FeatureOdds {
    Feature feature;
    std::string_view name;
    int percent;  ///< of the rounds
};

/// Only scenarios and companions turn such a feature on.
constexpr int kOnlyByName = -1;

constexpr auto kOdds = std::to_array<FeatureOdds>({
    {Feature::fleet, "fleet", 20},                            // three proxies
    {Feature::etcd_state, "etcd_state", 15},                  // a single proxy starts with its state in etcd
    {Feature::replicas, "replicas", 25},                      // three nodes in each cluster
    {Feature::distance, "distance", 15},                      // one cluster is up to 150 ms away
    {Feature::routes, "routes", kOnlyByName},                 // nodes advertise addresses that no host has
    {Feature::from_5_0, "from_5_0", 30},                      // the source is Cassandra 5.0, the target 4.1
    {Feature::small_quota, "small_quota", 25},                // a journal of 1 MiB, and large values
    {Feature::automatic_failover, "automatic_failover", 25},  // the setting failover.after
    {Feature::deferred_indexes, "deferred_indexes", 30},      // the setting defer-indexes
    {Feature::intent_durability, "intent_durability", 20},    // the setting durability
    {Feature::continuous_verify, "continuous_verify", 15},    // the setting verify.continuous
    {Feature::uuid_tenants, "uuid_tenants", 30},              // UUIDs, which have several spellings
    {Feature::prefixes, "prefixes", 20},                      // a table whose key begins with the tenant
    {Feature::key_only_tables, "key_only_tables", 45},
    {Feature::collections, "collections", 30},
    {Feature::counters, "counters", 25},
    {Feature::statics, "statics", 25},
    {Feature::shared_tables, "shared_tables", 40},  // tables without the tenant column
    {Feature::views, "views", 30},                  // and indexes
    {Feature::conditions, "conditions", 45},
    {Feature::ttls, "ttls", 25},
    {Feature::batches, "batches", 35},
    {Feature::cursors, "cursors", 35},  // paging states that the application keeps for later
    {Feature::reads_over_tenants, "reads_over_tenants", 40},
    {Feature::client_timestamps, "client_timestamps", 50},
    {Feature::old_timestamps, "old_timestamps", 15},
    {Feature::future_timestamps, "future_timestamps", 8},
    {Feature::concurrent_clients, "concurrent_clients", 50},
    {Feature::logins, "logins", 20},           // both clusters check passwords and permissions
    {Feature::spare_nodes, "spare_nodes", 0},  // two more hosts for each cluster of three nodes
    {Feature::consistency_levels, "consistency_levels", 35},
    {Feature::skewed_clocks, "skewed_clocks", 6},  // of the application's hosts
    {Feature::retries, "retries", 20},             // the driver repeats an idempotent request
    {Feature::batch_frames, "batch_frames", 0},    // a driver's batch objects
    {Feature::ttl_locks, "ttl_locks", 3},          // TTLs on key-only rows
    {Feature::ttl_elements, "ttl_elements", 3},    // TTLs on collections
    {Feature::cold_table, "cold_table", 8},        // a larger table that is never written
    {Feature::small_capacities, "small_capacities", 20},
    {Feature::standby, "standby", 15},  // lives through the clusters' events, and then loses its primary
    {Feature::slow_reads, "slow_reads", 2},
    {Feature::steady_timeouts, "steady_timeouts", 2},
    {Feature::steady_appends, "steady_appends", 2},
    {Feature::table_moves, "table_moves", 10},           // migrations name single tables
    {Feature::tuning, "tuning", 20},                     // settings that must not change any response
    {Feature::open_target, "open_target", kOnlyByName},  // the target checks no passwords, whatever the source does
    {Feature::renamed_keyspaces, "renamed_keyspaces", kOnlyByName},  // map-keyspace and a decoy; see draw()
    {Feature::live_config, "live_config", kOnlyByName},              // files change without a signal; see draw()
    {Feature::short_lists, "short_lists", kOnlyByName},              // further small capacities; see draw()
    {Feature::open_source, "open_source", kOnlyByName},              // with logins, only the target checks passwords
    {Feature::second_state, "second_state", kOnlyByName},            // steps/second_state_steps.cc; see draw()
    {Feature::bypassing_writer, "bypassing_writer", kOnlyByName},    // steps/bypass_steps.cc; see draw()
    {Feature::returning_site, "returning_site", kOnlyByName},        // steps/second_state_steps.cc; see draw()
    {Feature::default_watches, "default_watches", kOnlyByName},      // see has_default_watches() and draw()
    {Feature::record_refused, "record_refused", kOnlyByName},        // full disks refuse the record too; see draw()
    {Feature::server_timestamps, "server_timestamps", kOnlyByName},  // nodes date writes as Cassandra does; see draw()
    {Feature::skewed_clusters, "skewed_clusters", kOnlyByName},      // within allowed-skew; see draw()
    {Feature::probes, "probes", kOnlyByName},                        // probe-ttls has its default; see draw()
    {Feature::refused_old_writes, "refused_old_writes", kOnlyByName},  // nobody accepts the loss of tombstones
});

/// A feature gives another one a further chance. The rules apply in this order.
struct Companion {
    Feature feature;
    Feature companion;
    int percent;
};

constexpr auto kCompanions = std::to_array<Companion>({
    {Feature::standby, Feature::logins, 40},
    {Feature::standby, Feature::replicas, 40},
    {Feature::standby, Feature::cold_table, 25},
    {Feature::standby, Feature::ttls, 40},
    {Feature::steady_appends, Feature::ttl_locks, 60},
    {Feature::ttl_locks, Feature::key_only_tables, 100},
    {Feature::ttl_elements, Feature::collections, 100},
    {Feature::replicas, Feature::spare_nodes, 60},
    {Feature::batches, Feature::batch_frames, 70},
    {Feature::table_moves, Feature::shared_tables, 70},
    {Feature::replicas, Feature::routes, 25},
    {Feature::fleet, Feature::routes, 15},
});

}  // namespace

Features Features::draw(std::uint64_t seed) {
    Dice dice(seed ^ 0xFEA7);
    Features features;
    const auto bit = [&features](Feature feature) { return features.on_[static_cast<std::size_t>(feature)]; };
    for (const auto& odds : kOdds) bit(odds.feature) = odds.percent != kOnlyByName && dice.percent(odds.percent);
    for (const auto& [feature, companion, percent] : kCompanions) {
        if (dice.percent(percent) && features.has(feature)) bit(companion) = true;
    }
    // Dice of its own keep the other features of each seed.
    bit(Feature::renamed_keyspaces) = Dice(seed ^ 0x4E41).percent(15);
    bit(Feature::live_config) = Dice(seed ^ 0x11FE).percent(10);
    bit(Feature::short_lists) = Dice(seed ^ 0x5407).percent(8);
    bit(Feature::second_state) = Dice(seed ^ 0x2D57).percent(8);
    bit(Feature::bypassing_writer) = Dice(seed ^ 0xB1FA).percent(features.has(Feature::standby) ? 30 : 8);
    bit(Feature::returning_site) = Dice(seed ^ 0x517E).percent(12);
    bit(Feature::record_refused) = Dice(seed ^ 0xF011).percent(50);
    bit(Feature::probes) = Dice(seed ^ 0x960B).percent(75);
    // The gate would keep a standby from being ready, which its checkers take for a fault.
    bit(Feature::refused_old_writes) =
        Dice(seed ^ 0x01D5).percent(30) && features.has(Feature::old_timestamps) && !features.has(Feature::standby);
    // The continuous verify reads the cold table, which would hide a needless scan.
    bit(Feature::default_watches) = Dice(seed ^ 0xDEFA).percent(70) && !features.has(Feature::cold_table);
    // The server dates a conditional write, so even one cluster loses writes that a skewed client mixes with it.
    if (features.has(Feature::skewed_clocks)) bit(Feature::conditions) = false;
    // One cluster, too, loses a conditional write in the millisecond of a write that its client has dated.
    const bool has_dates = features.has(Feature::client_timestamps) || features.has(Feature::skewed_clocks) ||
                           features.has(Feature::retries);
    bit(Feature::server_timestamps) =
        Dice(seed ^ 0x0DE4).percent(40) && features.has(Feature::conditions) && !has_dates;
    bit(Feature::skewed_clusters) = Dice(seed ^ 0x5CE3).percent(50) && features.has(Feature::server_timestamps);
    return features;
}

Result<Features> Features::parse(const std::vector<std::string>& names) {
    Features features;
    for (const auto& name : names) {
        const auto* const odds = std::ranges::find(kOdds, name, &FeatureOdds::name);
        if (odds == kOdds.end()) return fail(Errc::invalid_argument, "there is no feature " + name);
        features.on_.set(static_cast<std::size_t>(odds->feature));
    }
    return features;
}

std::vector<std::string_view> Features::names() const {
    std::vector<std::string_view> names;
    for (const auto& odds : kOdds) {
        if (has(odds.feature)) names.push_back(odds.name);
    }
    return names;
}

}  // namespace penumbra::sim::rounds
