#include "sim/os/kernel/disk.h"

#include <utility>

namespace penumbra::sim::kernel {

namespace {

constexpr mode_t kDirectory = S_IFDIR | 0755;

InodePtr exchange_entry(Inode& directory, const std::string& name, InodePtr inode) {
    const bool is_removal = inode == nullptr;
    auto previous = std::exchange(directory.entries[name], std::move(inode));
    if (is_removal) directory.entries.erase(name);
    return previous;
}

void lose_unsynced_contents(Inode& inode, Random* random) {
    inode.contents.lose_unsynced(random);
    for (const auto& [name, entry] : inode.entries) lose_unsynced_contents(*entry, random);
}

}  // namespace

Disk::Disk(Scheduler& scheduler) : scheduler_(scheduler), root_(make_inode(kDirectory)) {
    make_volatile_root();
}

void Disk::make_volatile_root() {
    volatile_root_ = make_inode(kDirectory);
    volatile_root_->entries["tmp"] = make_inode(kDirectory);
    const auto& devices = volatile_root_->entries["dev"] = make_inode(kDirectory);
    devices->entries["shm"] = make_inode(kDirectory);
}

InodePtr Disk::make_inode(mode_t mode) {
    return std::make_shared<Inode>(Inode{.number = ++inodes_made_, .mode = mode});
}

void Disk::set_entry(const InodePtr& directory, const std::string& name, InodePtr inode) {
    unsynced_.push_back({version_, directory, name, exchange_entry(*directory, name, std::move(inode))});
}

void Disk::link(const InodePtr& directory, const std::string& name, InodePtr inode) {
    ++version_;
    set_entry(directory, name, std::move(inode));
}

void Disk::rename(const InodePtr& from, const std::string& old_name, const InodePtr& to, const std::string& new_name) {
    link(to, new_name, from->entries.at(old_name));
    set_entry(from, old_name, nullptr);
}

void Disk::sync(Inode& inode) {
    // A change that is made during the sync is not covered by it.
    const auto version = inode.is_directory() ? version_ : inode.contents.version();
    scheduler_.sleep_until(scheduler_.in(sync_latency_), "fsync");
    wait_while_stalled();
    if (!inode.is_directory()) return inode.contents.sync(version);
    while (!unsynced_.empty() && unsynced_.front().version <= version) unsynced_.pop_front();
}

void Disk::resume() {
    is_stalled_ = false;
    scheduler_.wake_all(stalled_);
}

void Disk::wait_while_stalled() {
    while (is_stalled_) scheduler_.wait(stalled_, kNever, "a stalled disk");
}

void Disk::lose_power(Random* random) {
    if (!unsynced_.empty()) {
        const auto synced = unsynced_.front().version - 1;
        const auto kept = synced + (random ? random->below(version_ - synced + 1) : 0);
        for (auto undo = unsynced_.rbegin(); undo != unsynced_.rend() && undo->version > kept; ++undo)
            exchange_entry(*undo->directory, undo->name, undo->previous);
        unsynced_.clear();
    }
    lose_unsynced_contents(*root_, random);
    make_volatile_root();
}

}  // namespace penumbra::sim::kernel
