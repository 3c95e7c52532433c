#pragma once

#include <bitset>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "sim/world/dice.h"

namespace penumbra::sim::rounds {

/// What a round may have. features.cc describes each one.
enum class Feature : std::uint8_t {
    fleet,
    etcd_state,
    replicas,
    distance,
    from_5_0,
    small_quota,
    automatic_failover,
    deferred_indexes,
    intent_durability,
    continuous_verify,
    uuid_tenants,
    prefixes,
    key_only_tables,
    collections,
    counters,
    statics,
    shared_tables,
    views,
    conditions,
    ttls,
    batches,
    cursors,
    reads_over_tenants,
    client_timestamps,
    old_timestamps,
    future_timestamps,
    concurrent_clients,
    logins,
    spare_nodes,
    consistency_levels,
    skewed_clocks,
    retries,
    batch_frames,
    ttl_locks,
    ttl_elements,
    cold_table,
    small_capacities,
    standby,
    slow_reads,
    steady_timeouts,
    steady_appends,
    table_moves,
    tuning,
    routes,
    open_target,
    renamed_keyspaces,
    live_config,
    short_lists,
    open_source,
    second_state,
    bypassing_writer,
    returning_site,
    default_watches,
    record_refused,
    server_timestamps,
    skewed_clusters,
    probes,
    refused_old_writes,
};

/// Each seed turns on a random subset, so that rare combinations are frequent in some rounds.
class Features {
  public:
    static Features draw(std::uint64_t seed);
    static Result<Features> parse(const std::vector<std::string>& names);

    bool has(Feature feature) const { return on_[static_cast<std::size_t>(feature)]; }
    bool includes(const Features& other) const { return (on_ & other.on_) == other.on_; }
    bool is_never_quiet() const {
        return has(Feature::slow_reads) || has(Feature::steady_timeouts) || has(Feature::steady_appends);
    }
    /// Whether Penumbra lists the clusters' clients and compares its standbys continuously, as it does by default.
    bool has_default_watches() const {
        return has(Feature::default_watches) || has(Feature::second_state) || has(Feature::bypassing_writer) ||
               has(Feature::returning_site);
    }
    std::vector<std::string_view> names() const;

  private:
    std::bitset<64> on_;
};

}  // namespace penumbra::sim::rounds
