#pragma once

#include "control/store/state_store.h"

namespace penumbra::control {

/// Writes a consistent backup, also beside a running server. For a place in etcd, `place.directory` may be empty here
/// and in restore_state(). All three functions return the state that they saved or stored.
/// The file "-" is the standard output or input.
Result<RoutingState> back_up_state(const StatePlace& place, const std::filesystem::path& file);

struct RestoreOptions {
    bool force = false;           ///< replaces an existing state
    bool allow_rollback = false;  ///< even if that returns tenants to a cluster that they left
};
/// Replaces the state of a stopped server, with the consequences of StateStore::rebuild().
Result<RoutingState> restore_state(const StatePlace& place, const std::filesystem::path& file, RestoreOptions options,
                                   WallMicros now);

/// Rebuilds etcd from the copy in the directory of a stopped server. Without `force`, etcd must be older than the copy.
Result<RoutingState> rebuild_from_copy(const etcd::Options& etcd, const std::filesystem::path& directory, bool force,
                                       WallMicros now);

}  // namespace penumbra::control
