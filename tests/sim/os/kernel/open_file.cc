#include "sim/os/kernel/open_file.h"

#include <sys/epoll.h>
#include <sys/file.h>
#include <unistd.h>

#include "sim/os/kernel/clocks.h"
#include "sim/os/kernel/program.h"

namespace penumbra::sim::kernel {

void describe(const Machine& machine, const Inode& inode, struct stat& status) {
    status = {};
    status.st_dev = machine.ip;
    status.st_ino = inode.number;
    status.st_mode = inode.mode;
    status.st_nlink = 1;
    status.st_uid = geteuid();
    status.st_gid = getegid();
    status.st_size = static_cast<off_t>(inode.contents.size());
    status.st_blksize = 4096;
    status.st_blocks = (status.st_size + 511) / 512;
    status.st_atim = status.st_mtim = status.st_ctim = to_timespec(inode.changed_at);
}

OpenFile::OpenFile(Scheduler& scheduler, Machine& machine, InodePtr inode, std::string path, int flags)
    : Descriptor(scheduler), machine_(machine), inode_(std::move(inode)), path_(std::move(path)), flags_(flags) {}

std::uint32_t OpenFile::events() const {
    return EPOLLIN | EPOLLOUT;
}

ssize_t OpenFile::read(std::span<char> into) {
    const auto count = read_at(position_, into);
    if (count > 0) position_ += count;
    return count;
}

ssize_t OpenFile::write(std::string_view bytes) {
    machine_.disk.wait_while_stalled();
    if ((flags_ & O_APPEND) != 0 && is_open()) position_ = size();
    const auto count = write_at(position_, bytes);
    if (count > 0) position_ += count;
    return count;
}

ssize_t OpenFile::read_at(off_t offset, std::span<char> into) const {
    if ((flags_ & O_ACCMODE) == O_WRONLY) return -EBADF;
    if (inode_->is_directory()) return -EISDIR;
    if (offset < 0) return -EINVAL;
    return static_cast<ssize_t>(inode_->contents.read(static_cast<std::size_t>(offset), into));
}

ssize_t OpenFile::write_at(off_t offset, std::string_view bytes) {
    machine_.disk.wait_while_stalled();
    if (!is_open() || (flags_ & O_ACCMODE) == O_RDONLY) return -EBADF;
    if (offset < 0) return -EINVAL;
    inode_->contents.write(static_cast<std::size_t>(offset), bytes);
    touch();
    return static_cast<ssize_t>(bytes.size());
}

off_t OpenFile::seek(off_t offset, int whence) {
    const auto target = offset + (whence == SEEK_CUR ? position_ : whence == SEEK_END ? size() : 0);
    if (target < 0) return -EINVAL;
    return position_ = target;
}

int OpenFile::resize(off_t size) {
    if ((flags_ & O_ACCMODE) == O_RDONLY || size < 0) return -EINVAL;
    inode_->contents.resize(static_cast<std::size_t>(size));
    touch();
    return 0;
}

void OpenFile::sync() {
    const auto inode = inode_;  // another thread may close the file meanwhile
    machine_.disk.sync(*inode);
}

void OpenFile::touch() {
    inode_->changed_at = wall_origin(machine_) + scheduler_.now();
}

int OpenFile::lock_whole(int operation) {
    auto& locks = inode_->locks.by_descriptor;
    const RangeLocks::Lock whole{.owner = number(), .is_exclusive = (operation & LOCK_EX) != 0};
    if ((operation & LOCK_UN) == 0) return locks.try_lock(whole) ? 0 : -EWOULDBLOCK;
    locks.unlock(whole);
    return 0;
}

RangeLocks::Lock OpenFile::range_of(const struct flock& request) const {
    const auto begin = request.l_start + (request.l_whence == SEEK_CUR   ? position_
                                          : request.l_whence == SEEK_END ? size()
                                                                         : 0);
    return {owner().pid, begin, request.l_len == 0 ? INT64_MAX : begin + request.l_len, request.l_type == F_WRLCK};
}

int OpenFile::lock_range(const struct flock& request) {
    auto& locks = inode_->locks.by_process;
    if (request.l_type != F_UNLCK) return locks.try_lock(range_of(request)) ? 0 : -EAGAIN;
    locks.unlock(range_of(request));
    return 0;
}

int OpenFile::test_range(struct flock& request) const {
    const auto* held = inode_->locks.by_process.find_conflict(range_of(request));
    request.l_type = !held ? F_UNLCK : held->is_exclusive ? F_WRLCK : F_RDLCK;
    if (!held) return 0;
    request.l_whence = SEEK_SET;
    request.l_start = held->begin;
    request.l_len = held->end == INT64_MAX ? 0 : held->end - held->begin;
    request.l_pid = held->owner;
    return 0;
}

dirent* OpenFile::next_entry() {
    if (!entry_) entry_ = std::make_unique<dirent>();
    const auto next = inode_->entries.upper_bound(entry_->d_name);
    if (next == inode_->entries.end()) return nullptr;
    *entry_ = {};
    entry_->d_ino = next->second->number;
    entry_->d_type = next->second->is_directory() ? DT_DIR : DT_REG;
    next->first.copy(entry_->d_name, sizeof entry_->d_name - 1);
    return entry_.get();
}

void OpenFile::on_close() {
    inode_->locks.by_descriptor.unlock({.owner = number()});
    // POSIX: closing any descriptor of a file releases all of the process's locks on it.
    inode_->locks.by_process.unlock({.owner = owner().pid});
    inode_.reset();
    entry_.reset();
}

}  // namespace penumbra::sim::kernel
