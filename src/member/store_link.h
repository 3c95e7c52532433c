#pragma once

#include <functional>

#include "control/model/fleet_status.h"
#include "member/state_replica.h"
#include "runtime/notifier.h"

namespace penumbra::member {

/// A proxy's connection to etcd: it sends the member's reads and writes, and refreshes the StateReplica. An etcd that
/// is older than what this proxy knows gets no write, and its answers are dropped. Control shard; the calls run on two
/// threads, so that a slow disk delays no renewal.
class StoreLink {
  public:
    struct Listener {
        std::function<const fleet::Stored&()> known;
        std::function<void(SteadyTime asked, const StoreAnswer&)> answered;
        std::function<void()> refreshed;
    };

    StoreLink(const etcd::Options& etcd, const std::filesystem::path& directory, fleet::MemberId self);

    /// Also fails if etcd is older. May be called before start().
    Task<Status> refresh();
    /// Writes the first record of a fleet that has none. Without `first` that is Errc::not_found.
    Task<Status> require_record(std::optional<fleet::Record> first);
    void start(Address address, Listener listener);
    Task<void> stop();
    void ask(const fleet::Ask& ask);

    /// Requires a refresh() that succeeded.
    const StateReplica::View& view() const { return view_; }
    control::FleetStatus::Etcd status() const;
    /// Why etcd takes no change now, if that is certain.
    Status takes_writes() const;

  private:
    Task<void> send_asks();
    Task<void> keep_refreshing();
    void report();

    const etcd::Options etcd_;
    FleetStore store_;
    StateReplica replica_;
    StateReplica::View view_;
    std::optional<Address> address_;
    Listener listener_;
    std::optional<fleet::Ask> next_ask_;  ///< older ones are repeated or void
    bool is_asking_ = false;
    Result<StoreAnswer> answer_ = StoreAnswer();
    std::optional<std::uint64_t> bytes_;
    bool answer_is_older_ = false;
    control::FleetStatus::Etcd::State reported_ = control::FleetStatus::Etcd::State::ok;
    Notifier answered_;
    Log log_{"fleet"};
    Gate gate_;
    // Last, so that their threads end first.
    Worker asker_{"fleet"};
    Worker reader_{"fleet-reader"};
};

}  // namespace penumbra::member
