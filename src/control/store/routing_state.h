#pragma once

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "control/model/adjustment.h"
#include "control/model/migration.h"
#include "control/model/ownership.h"
#include "control/store/rows.h"
#include "cql/names/keyspace_map.h"
#include "etcd/options.h"
#include "sync/evidence/observations.h"

namespace penumbra::control {

/// The stored state without checkpoints, jobs and audit entries. It is enough to route and to rebuild etcd.
struct RoutingState {
    routing::Epoch epoch{0};                 ///< 0 in an empty store
    std::vector<Migration> migrations = {};  ///< by id
    ClusterRecords clusters = {};
    /// Also counts changes that keep the epoch, such as a doubt or a retired cluster.
    std::uint64_t version = 0;
    std::optional<routing::Phase> default_phase = {};
    WallMicros default_since = 0;
    std::string tenant_column = {};
    FailoverRecord failover = {};
    sync::Observations::Seen observations = {};
    std::uint64_t last_migration_id = 0, last_job_id = 0, last_audit_id = 0;
    Adjustments adjustments = {};
    TableRecords tables = {};
    ServiceRecord service = {};
    std::map<std::string, std::string> cleanups = {};  ///< the notes of the CleanupLog
    std::string keyspace_map = {};                     ///< cql::KeyspaceMap::text()
};

/// Errc::conflict if a process with this map, which may be null, would look elsewhere for rows that the target has got.
Status check_keyspace_map(const RoutingState& stored, const cql::KeyspaceMap* map);

/// Compares the epoch, then the version. Neither decreases in a healthy store.
bool is_older(const RoutingState& state, const RoutingState& than);

/// Returns checksummed bytes, which need not be UTF-8.
std::string encode(const RoutingState& state);
Result<RoutingState> decode_routing_state(std::string_view bytes);

/// The copy in a --data directory. The StateStore of a single process writes it. A fleet's proxy must keep its copy
/// with these functions too, so that the copy stays current when the directory changes between the two modes.
std::filesystem::path routing_copy_path(const std::filesystem::path& directory);
Status save_routing_copy(const std::filesystem::path& directory, const RoutingState& state);
Status save_routing_rows(const std::filesystem::path& directory, const Rows& rows);
Status remove_routing_copy(const std::filesystem::path& directory);
/// Returns an empty state if the directory has no copy.
Result<RoutingState> load_routing_copy(const std::filesystem::path& directory);

/// Follows the RoutingState in etcd without owning it. Works on a full etcd. Blocks; one thread at a time.
class RoutingReader {
  public:
    explicit RoutingReader(etcd::Options options);
    ~RoutingReader();

    /// Returns the same pointer while the state is unchanged. Makes one small call if the store wrote nothing,
    /// otherwise reads the changed rows, and reads all rows if etcd went back in time.
    /// Errc::conflict while a move, restore or rebuild is incomplete. StateStore::rebuild() works in that state.
    Result<std::shared_ptr<const RoutingState>> read();

  private:
    struct State;
    std::unique_ptr<State> state_;
};

/// Whether a phase comes from a backup, and may have changed since.
inline bool awaits_confirmation(const RoutingState& state) {
    return !state.service.unconfirmed.empty() ||
           std::ranges::any_of(state.migrations, [](const Migration& one) { return one.sync.is_unconfirmed; });
}

}  // namespace penumbra::control
