#pragma once

#include <filesystem>

#include "base/log.h"
#include "control/store/routing_state.h"
#include "member/fleet_store.h"

namespace penumbra::member {

/// Names the command that fixes it.
Error older_etcd(const etcd::Options& etcd);

constexpr std::string_view kFleetCopyFile = "fleet.copy";
/// Returns an empty copy if the directory has none.
Result<FleetCopy> load_fleet_copy(const std::filesystem::path& directory);

/// Keeps the fleet's record and the routing state on this proxy's disk, and compares etcd with them. If etcd is older,
/// it uploads them for `penumbra state rebuild`. Blocks; one thread at a time.
class StateReplica {
  public:
    struct View {
        std::shared_ptr<const control::RoutingState> state;  ///< never older than the one before
        Addresses addresses = {};
        std::string secret = {};
        bool is_older = false;  ///< by this proxy's disk or by another's
        /// Another proxy has a record that ours does not descend from, so our routes may be wrong.
        bool is_behind = false;
    };

    /// Without a directory it keeps and uploads no copy. A worker has no say about the state.
    StateReplica(const etcd::Options& etcd, std::filesystem::path directory, fleet::MemberId self);

    /// `known`: the newest record that this process has heard of. `address`: announced to the others, if there is one.
    Result<View> refresh(const fleet::Stored& known, const std::optional<Address>& address);

  private:
    Status load();
    Result<View> compare(fleet::Revision known, const std::optional<Address>& address);
    /// False if etcd's is older.
    Result<bool> read_state(const fleet::Record& record);
    void save();

    const std::filesystem::path directory_;
    const fleet::MemberId self_;
    FleetStore store_;
    control::RoutingReader reader_;
    FleetCopy copy_;
    std::shared_ptr<const control::RoutingState> state_;
    std::uint32_t state_generation_ = 0;
    std::string saved_copy_;
    std::shared_ptr<const control::RoutingState> saved_state_;
    bool is_connected_ = false;
    bool disk_fails_ = false;
    Log log_{"fleet"};
};

}  // namespace penumbra::member
