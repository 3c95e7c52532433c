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

constexpr auto kOdds = std::to_array<FeatureOdds>({
    {Feature::fleet, "fleet", 20},                            // three proxies
    {Feature::etcd_state, "etcd_state", 15},                  // a single proxy starts with its state in etcd
    {Feature::replicas, "replicas", 25},                      // three nodes in each cluster
    {Feature::distance, "distance", 15},                      // one cluster is up to 150 ms away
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
});

}  // namespace

Features Features::draw(Dice& dice) {
    Features features;
    for (const auto& odds : kOdds) features.on_[static_cast<std::size_t>(odds.feature)] = dice.percent(odds.percent);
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
