#include "sim/os/kernel/file_system.h"

#include <algorithm>
#include <vector>

#include "sim/os/kernel/clocks.h"
#include "sim/os/kernel/program.h"

namespace penumbra::sim::kernel {

namespace {

constexpr mode_t kUmask = 022;

/// There are no symbolic links, so ".." can be resolved in the text.
std::vector<std::string> names_in(std::string_view path) {
    std::vector<std::string> names;
    while (!path.empty()) {
        const auto name = path.substr(0, path.find('/'));
        path.remove_prefix(std::min(name.size() + 1, path.size()));
        if (name == ".." && !names.empty()) names.pop_back();
        if (!name.empty() && name != "." && name != "..") names.emplace_back(name);
    }
    return names;
}

}  // namespace

FileSystem::Place FileSystem::find(const std::string& path) {
    scheduler_.charge_call();
    const auto names = names_in(path);
    auto name = names.begin();
    Place place{.machine = scheduler_.current().program->machine};
    place.inode = place.machine->disk.volatile_root();
    if (name != names.end() && *name == kRoot.substr(1)) {
        if (++name == names.end()) return {.machine = place.machine, .inode = top_};
        const auto mounted = machines_.find(*name++);
        if (mounted == machines_.end()) return {.error = -ENOENT};
        place = {.machine = mounted->second, .inode = mounted->second->disk.root()};
    }
    for (; name != names.end(); ++name) {
        if (!place.inode) return {.error = -ENOENT};
        if (!place.inode->is_directory()) return {.error = -ENOTDIR};
        place.directory = place.inode;
        place.name = *name;
        const auto entry = place.directory->entries.find(*name);
        place.inode = entry == place.directory->entries.end() ? nullptr : entry->second;
    }
    return place;
}

InodePtr FileSystem::create(const Place& place, mode_t mode) {
    auto inode = place.machine->disk.make_inode(mode & ~kUmask);
    inode->changed_at = wall_origin(*place.machine) + scheduler_.now();
    place.machine->disk.link(place.directory, place.name, inode);
    return inode;
}

int FileSystem::open(const std::string& path, int flags, mode_t mode) {
    auto place = find(path);
    if (place.error != 0) return place.error;
    const bool may_create = (flags & O_CREAT) != 0;
    if (!place.inode && !may_create) return -ENOENT;
    if (place.inode && may_create && (flags & O_EXCL) != 0) return -EEXIST;
    if (!place.inode) place.inode = create(place, S_IFREG | (mode & ALLPERMS));
    if (place.inode->is_directory() && (flags & O_ACCMODE) != O_RDONLY) return -EISDIR;
    if (!place.inode->is_directory() && (flags & O_DIRECTORY) != 0) return -ENOTDIR;
    auto& file = descriptors_.open<OpenFile>(*scheduler_.current().program, scheduler_, *place.machine, place.inode,
                                             path, flags);
    if ((flags & O_TRUNC) != 0 && file.size() > 0) file.resize(0);
    return file.number();
}

int FileSystem::status(const std::string& path, struct stat& status) {
    const auto place = find(path);
    if (const int error = place.error_if_missing()) return error;
    describe(*place.machine, *place.inode, status);
    return 0;
}

int FileSystem::set_mode(const std::string& path, mode_t mode) {
    const auto place = find(path);
    if (const int error = place.error_if_missing()) return error;
    place.inode->set_permissions(mode);
    return 0;
}

int FileSystem::make_directory(const std::string& path, mode_t mode) {
    const auto place = find(path);
    if (place.error != 0) return place.error;
    if (place.inode) return -EEXIST;
    create(place, S_IFDIR | (mode & ALLPERMS));
    return 0;
}

int FileSystem::remove_file(const std::string& path) {
    const auto place = find(path);
    if (const int error = place.error_if_missing()) return error;
    if (place.inode->is_directory()) return -EISDIR;
    place.machine->disk.link(place.directory, place.name, nullptr);
    return 0;
}

int FileSystem::remove_directory(const std::string& path) {
    const auto place = find(path);
    if (const int error = place.error_if_missing()) return error;
    if (!place.inode->is_directory()) return -ENOTDIR;
    if (!place.directory) return -EBUSY;
    if (!place.inode->entries.empty()) return -ENOTEMPTY;
    place.machine->disk.link(place.directory, place.name, nullptr);
    return 0;
}

int FileSystem::rename(const std::string& from, const std::string& to) {
    const auto source = find(from);
    const auto target = find(to);
    if (const int error = source.error_if_missing()) return error;
    if (target.error != 0) return target.error;
    if (!source.directory || !target.directory) return -EBUSY;
    if (source.machine != target.machine || from.starts_with(kRoot) != to.starts_with(kRoot)) return -EXDEV;
    if (source.inode == target.inode) return 0;
    if (to.starts_with(from + '/')) return -EINVAL;
    if (target.inode) {
        if (source.inode->is_directory() != target.inode->is_directory())
            return source.inode->is_directory() ? -ENOTDIR : -EISDIR;
        if (!target.inode->entries.empty()) return -ENOTEMPTY;
    }
    source.machine->disk.rename(source.directory, source.name, target.directory, target.name);
    return 0;
}

void* FileSystem::map(const OpenFile& file, std::size_t offset, std::size_t length) {
    return mappings_.emplace(file.inode()->contents.map(offset, length), file.inode())->first;
}

bool FileSystem::unmap(void* address) {
    const auto found = mappings_.find(address);
    if (found == mappings_.end()) return false;
    mappings_.erase(found);
    return true;
}

}  // namespace penumbra::sim::kernel
