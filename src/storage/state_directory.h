#pragma once

#include <filesystem>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "storage/disk_room.h"

namespace penumbra::storage {

/// A directory that one process has at a time, until the object or the process ends. Blocks on the disk.
class StateDirectory {
  public:
    /// Makes it where it is missing, readable by its owner alone. Errc::conflict when another process has it.
    static Result<std::unique_ptr<StateDirectory>> open(const std::filesystem::path& directory);
    ~StateDirectory();
    StateDirectory(const StateDirectory&) = delete;

    const std::filesystem::path& path() const { return path_; }
    DiskRoom& room() { return room_; }
    /// Tells this directory from others, also after it was moved to another machine. Made and stored by the first call.
    Result<std::string> id() const;
    /// Names this process's tenure of the directory, and the one before. A copy of the directory has other names.
    const std::string& run() const { return run_; }
    const std::string& previous_run() const { return previous_run_; }
    /// The next process inherits previous_run() if this one ends before begin_run(), even by a signal.
    Status defer_run();
    /// The same, for a process that is about to store run() in etcd as the name of the state's owner.
    Status defer_stored_run();
    /// Call it before this process changes what the last writes describe.
    Status begin_run();
    /// Whether the writes of previous_run() are the last ones, if the state's last owner had this name.
    bool knows_writes_of(const std::string& stored_run) const;
    /// True if the state has had another owner since previous_run(), which thus does not know the last writes.
    bool is_outdated() const { return is_outdated_; }
    void mark_outdated() { is_outdated_ = true; }

  private:
    StateDirectory(std::filesystem::path path, int lock) : path_(std::move(path)), lock_(lock), room_(path_) {}

    std::filesystem::path path_;
    int lock_;  // the open file; the kernel lets go of it when we die, however that happens
    DiskRoom room_;
    std::string run_, previous_run_;
    std::vector<std::string> stored_runs_;  // deferred since previous_run(), without their devices
    bool is_outdated_ = false;
};

/// A run's name begins with the number of its device, which a reboot may change.
std::string without_device(const std::string& run);

}  // namespace penumbra::storage
