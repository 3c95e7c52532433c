#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "runtime/endpoint.h"
#include "sim/store/release.h"

namespace penumbra::sim {

/// `system_views.clients` omits a client with this DRIVER_NAME, so that a checker can connect unnoticed.
inline constexpr std::string_view kHiddenDriver = "checker";
/// Penumbra writes its record here every second. So that this changes no other request, these writes take none of the
/// timeouts of time_out_writes(), count in no pending_writes(), and reach no observer's `on_change`.
inline constexpr std::string_view kRecordKeyspace = "penumbra";

struct ClusterOptions {
    std::string name = "simulated";
    std::string datacenter = "datacenter1";  ///< of the first members
    Release release = Release::v5_0;
    std::vector<Endpoint> nodes = {};  ///< the CQL address of each node
    /// Determines tokens, host ids, table ids and the format of paging states. Give each cluster its own.
    std::uint64_t seed = 0;
    std::size_t tokens_per_node = 4;
    Nanos write_timeout = Seconds(2);
    Nanos read_timeout = Seconds(5);
    /// A node finds the events that other nodes and the test have caused by polling, because it may run in another
    /// simulated process.
    Nanos event_interval = Millis(250);
    const Clock* clock = &Clock::system();
    /// PasswordAuthenticator. A new cluster has the superuser `cassandra` with the password `cassandra`.
    bool has_passwords = false;
    /// CassandraAuthorizer, or else AllowAllAuthorizer. It applies only with `has_passwords`.
    bool checks_permissions = true;
    std::size_t spare_nodes = 0;            ///< the last so many of `nodes` are not in the ring at first
    std::vector<Endpoint> advertised = {};  ///< what system tables and events call the nodes; empty: `nodes`
    /// The cluster's own name for keyspaces that the test calls otherwise. It applies to the statements, catalog and
    /// observer of Cluster, and not to clients.
    std::map<std::string, std::string, std::less<>> own_names = {};
    /// As in cassandra_latest.yaml, SAI and unified compaction are the defaults.
    bool has_latest_defaults = false;

    const Endpoint& advertised_by(std::size_t node) const { return (advertised.empty() ? nodes : advertised)[node]; }
    bool has_authorizer() const { return has_passwords && checks_permissions; }
};

/// Whether the new owners of ranges get their rows. `no` is `auto_bootstrap: false`, or `nodetool assassinate`.
enum class Streaming : std::uint8_t { yes, no };

}  // namespace penumbra::sim
