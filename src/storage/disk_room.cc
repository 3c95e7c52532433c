#include "storage/disk_room.h"

#include <algorithm>
#include <system_error>

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

namespace penumbra::storage {

namespace {

constexpr const char* kForState = "state.reserve";
constexpr const char* kForJournal = "journal.reserve";

/// How much each file holds: a few thousand orders or changes of phase, and little of a small disk.
std::uint64_t share_of(std::uint64_t disk) {
    return std::clamp<std::uint64_t>(disk / 32, 256 << 10, 4 << 20);
}

}  // namespace

DiskRoom::Look DiskRoom::look() {
    struct statvfs disk{};
    if (::statvfs(directory_.c_str(), &disk) != 0) return last_;
    const auto share = share_of(disk.f_blocks * disk.f_frsize);
    last_.free = disk.f_bavail * disk.f_frsize;
    std::error_code ignored;
    if (last_.free < share / 4) std::filesystem::remove(directory_ / kForJournal, ignored);
    if (last_.free < share) last_.low = true;
    // With both files back there is still more left than what is called low.
    if (last_.free < 3 * share) return last_;
    last_.low = !keep(kForState, share) || !keep(kForJournal, share);
    return last_;
}

bool DiskRoom::give_up() {
    std::error_code ignored;
    return std::filesystem::remove(directory_ / kForState, ignored);
}

bool DiskRoom::keep(const char* name, std::uint64_t bytes) const {
    const auto path = directory_ / name;
    std::error_code missing;
    if (std::filesystem::file_size(path, missing) == bytes && !missing) return true;
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0) return false;
    const bool kept = ::posix_fallocate(file, 0, static_cast<off_t>(bytes)) == 0;
    ::close(file);
    // Half a reserve would be taken for a whole one.
    if (!kept) std::filesystem::remove(path, missing);
    return kept;
}

}  // namespace penumbra::storage
