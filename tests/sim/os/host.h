#pragma once

#include <filesystem>
#include <string>

#include "base/clock.h"

namespace penumbra::sim {

namespace kernel {
struct Machine;
}

/// What a power loss does to writes that were not synced.
enum class Unsynced { all_lost, partly_lost };

/// A simulated machine with one IPv4 address, a wall clock and a disk. A handle: copies name the same host, and all are
/// valid until the simulation ends.
class Host {
  public:
    /// `name` and `address`, such as "10.0.0.1", must be new.
    static Host add(const std::string& name, const std::string& address);
    /// The host of the calling thread.
    static Host current();

    const std::string& name() const;
    const std::string& address() const;

    /// How far the wall clock is ahead of true time. The steady clock does not change.
    void set_clock_offset(Nanos offset) const;
    Nanos clock_offset() const;
    /// CLOCK_BOOTTIME misses this time, as if a hypervisor had paused the host. Call it while the host's processes are
    /// frozen, and for no more time than they have been.
    void lose_boot_time(Nanos time) const;

    /// "/sim/NAME", the root of the host's disk. The files are in memory. Every process can use them with ordinary
    /// calls.
    std::filesystem::path directory() const;
    /// How long fsync takes. The default is 500 microseconds.
    void set_sync_latency(Nanos latency) const;
    /// Writes and syncs block until resume_disk().
    void stall_disk() const;
    void resume_disk() const;

    /// Kills the host's processes, and drops shared memory and writes that were not synced. The host is up again at
    /// once. A peer notices nothing until it sends, and then gets a reset.
    void power_loss(Unsynced unsynced = Unsynced::partly_lost) const;
    /// A power loss that leaves an empty disk.
    void lose_disk() const;

    explicit Host(kernel::Machine& machine) : machine_(&machine) {}
    kernel::Machine& machine() const { return *machine_; }
    bool operator==(const Host&) const = default;

  private:
    kernel::Machine* machine_;
};

}  // namespace penumbra::sim
