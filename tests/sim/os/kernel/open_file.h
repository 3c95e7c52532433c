#pragma once

#include <string>
#include <vector>

#include <dirent.h>
#include <fcntl.h>

#include "sim/os/kernel/descriptor.h"
#include "sim/os/kernel/machine.h"

namespace penumbra::sim::kernel {

/// Fills in the result of stat(2).
void describe(const Machine& machine, const Inode& inode, struct stat& status);

/// An open file or directory.
class OpenFile final : public Descriptor {
  public:
    /// `flags` are those of open(2).
    OpenFile(Scheduler& scheduler, Machine& machine, InodePtr inode, std::string path, int flags);

    ssize_t read(std::span<char> into) override;
    ssize_t write(std::string_view bytes) override;
    std::uint32_t events() const override;
    ssize_t read_at(off_t offset, std::span<char> into) const;
    ssize_t write_at(off_t offset, std::string_view bytes);
    off_t seek(off_t offset, int whence);
    int resize(off_t size);
    void sync();
    /// Sets the time of the last change to now.
    void touch();

    /// flock(2) with LOCK_NB.
    int lock_whole(int operation);
    /// F_SETLK and F_GETLK of fcntl(2).
    int lock_range(const struct flock& request);
    int test_range(struct flock& request) const;

    /// The next entry of a directory in the order of names, or null.
    dirent* next_entry();

    const InodePtr& inode() const { return inode_; }
    const Machine& machine() const { return machine_; }
    const std::string& path() const { return path_; }
    int flags() const { return flags_; }
    off_t size() const { return static_cast<off_t>(inode_->contents.size()); }

  private:
    void on_close() override;
    RangeLocks::Lock range_of(const struct flock& request) const;

    Machine& machine_;
    InodePtr inode_;
    const std::string path_;
    const int flags_;
    off_t position_ = 0;
    std::unique_ptr<dirent> entry_;  // that next_entry() returned last
};

}  // namespace penumbra::sim::kernel
