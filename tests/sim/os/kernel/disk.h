#pragma once

#include <deque>
#include <string>

#include "sim/os/kernel/inode.h"
#include "sim/os/kernel/scheduler.h"

namespace penumbra::sim::kernel {

/// The file system of one machine. As in ext4, changes of names become durable in the order in which they were made.
/// Only the sync of a directory forces them, and only the sync of a file forces its contents.
class Disk {
  public:
    explicit Disk(Scheduler& scheduler);

    const InodePtr& root() const { return root_; }
    /// Holds /dev/shm and /tmp. A power loss empties both.
    const InodePtr& volatile_root() const { return volatile_root_; }
    InodePtr make_inode(mode_t mode);

    /// Sets a name in a directory. A null `inode` removes the name.
    void link(const InodePtr& directory, const std::string& name, InodePtr inode);
    /// A power loss keeps or drops both halves of a rename together.
    void rename(const InodePtr& from, const std::string& old_name, const InodePtr& to, const std::string& new_name);
    /// Blocks for the latency of a sync.
    void sync(Inode& inode);

    void set_sync_latency(Nanos latency) { sync_latency_ = latency; }
    void stall() { is_stalled_ = true; }
    void resume();
    void wait_while_stalled();

    /// With `random`, a drawn part of the unsynced changes survives.
    void lose_power(Random* random);
    void erase() { root_->entries.clear(); }

  private:
    /// How to take back one change of a name.
    struct Undo {
        std::uint64_t version;
        InodePtr directory;
        std::string name;
        InodePtr previous;
    };

    void set_entry(const InodePtr& directory, const std::string& name, InodePtr inode);
    void make_volatile_root();

    Scheduler& scheduler_;
    std::uint64_t inodes_made_ = 0;
    InodePtr root_;
    InodePtr volatile_root_;
    std::deque<Undo> unsynced_;  // oldest first
    std::uint64_t version_ = 0;  // counts the changes of names
    Nanos sync_latency_ = Micros(500);
    bool is_stalled_ = false;
    WaitQueue stalled_;
};

}  // namespace penumbra::sim::kernel
