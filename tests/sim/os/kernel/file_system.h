#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "sim/os/kernel/open_file.h"

namespace penumbra::sim::kernel {

/// The calls that take a path. /sim/NAME is the disk of the machine NAME. /tmp and /dev/shm belong to the caller's
/// machine. No other path exists.
class FileSystem {
  public:
    static constexpr std::string_view kRoot = "/sim";

    FileSystem(Scheduler& scheduler, DescriptorTable& descriptors) : scheduler_(scheduler), descriptors_(descriptors) {}

    void mount(Machine& machine) { machines_.emplace(machine.name, &machine); }

    int open(const std::string& path, int flags, mode_t mode);
    int status(const std::string& path, struct stat& status);
    int set_mode(const std::string& path, mode_t mode);
    int make_directory(const std::string& path, mode_t mode);
    int remove_file(const std::string& path);
    int remove_directory(const std::string& path);
    int rename(const std::string& from, const std::string& to);

    /// A mapping keeps its file alive, also after the file was closed and removed.
    void* map(const OpenFile& file, std::size_t offset, std::size_t length);
    /// Returns false if `address` is no mapping of a simulated file.
    bool unmap(void* address);

  private:
    /// Where a path leads.
    struct Place {
        int error = 0;  ///< if set, the directory above does not exist
        Machine* machine = nullptr;
        InodePtr directory;  ///< null for a root
        std::string name;
        InodePtr inode;  ///< null if the name does not exist

        int error_if_missing() const { return error != 0 ? error : inode ? 0 : -ENOENT; }
    };

    Place find(const std::string& path);
    InodePtr create(const Place& place, mode_t mode);

    Scheduler& scheduler_;
    DescriptorTable& descriptors_;
    std::map<std::string, Machine*> machines_;
    const InodePtr top_ = std::make_shared<Inode>(Inode{.mode = S_IFDIR | 0555});  // kRoot itself
    std::multimap<void*, InodePtr> mappings_;
};

}  // namespace penumbra::sim::kernel
