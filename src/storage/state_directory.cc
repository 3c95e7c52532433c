#include "storage/state_directory.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <iterator>
#include <random>
#include <string>
#include <system_error>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/whole_file.h"

namespace penumbra::storage {

namespace {

/// The words of this file are a deferred run, its previous run, and its stored runs.
constexpr auto* kStartingName = "starting";

Status sync_directory(const std::filesystem::path& path) {
    const int fd = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const bool synced = fd >= 0 && ::fsync(fd) == 0;
    const int error = errno;
    if (fd >= 0) ::close(fd);
    // A place that is not ours, of which we may read nothing: its owner synced it.
    constexpr std::array kNotOurs{EACCES, EPERM, EROFS, EINVAL, ENOTSUP};
    if (synced || std::ranges::find(kNotOurs, error) != kNotOurs.end()) return ok();
    return fail(system_error("fsync directory", path.string(), error));
}

std::string_view read_only_advice(int error) {
    return error == EROFS ? "; under systemd, add the directory to ReadWritePaths= with `systemctl edit penumbra`" : "";
}

/// The directory and those above it that are missing, each known to its parent on disk: what is acknowledged out of it
/// must not go with a name that the parent had not written yet. Ours alone: it will hold users' data.
Status make_directory(const std::filesystem::path& directory) {
    std::error_code error;
    if (std::filesystem::exists(directory, error)) return ok();
    const auto parent = directory.has_parent_path() ? directory.parent_path() : std::filesystem::path(".");
    if (parent != directory) {
        TRY(make_directory(parent));
    }
    if (::mkdir(directory.c_str(), 0700) != 0 && errno != EEXIST) {
        const int reason = errno;
        return fail(Errc::io,
                    fmt::format("cannot create the state directory {}: {}{}", directory.string(),
                                std::generic_category().message(reason), read_only_advice(reason)),
                    reason);
    }
    return sync_directory(parent);
}

/// Every release rewrites the lock file when it takes the directory, and no copy can keep a file's ctime.
Result<std::string> run_name(int lock, const std::filesystem::path& path) {
    struct stat status{};
    if (::fstat(lock, &status) != 0) return fail(system_error("stat", path.string(), errno));
    return fmt::format("{:x}-{:x}-{}.{}", status.st_dev, status.st_ino, status.st_ctim.tv_sec, status.st_ctim.tv_nsec);
}

/// The lock file has the owner's process id.
std::string lock_text(int lock) {
    std::array<char, 128> text{};
    const auto got = ::pread(lock, text.data(), text.size(), 0);
    return {text.data(), static_cast<std::size_t>(std::max<ssize_t>(got, 0))};
}

Status write_lock(int lock, const std::filesystem::path& path, std::string_view text) {
    if (::ftruncate(lock, 0) == 0 && ::pwrite(lock, text.data(), text.size(), 0) >= 0) return ok();
    return fail(system_error("write", path.string(), errno));
}

/// The last run that has begun, and then the stored runs that were deferred since.
std::vector<std::string> runs_until(const std::string& last, const std::filesystem::path& directory) {
    std::ifstream in(directory / kStartingName);
    const std::vector<std::string> words(std::istream_iterator<std::string>(in), {});
    if (words.size() < 2 || without_device(words.front()) != without_device(last)) return {last};
    return {words.begin() + 1, words.end()};
}

}  // namespace

std::string without_device(const std::string& run) {
    return run.substr(run.find('-') + 1);
}

Result<std::unique_ptr<StateDirectory>> StateDirectory::open(const std::filesystem::path& directory) {
    TRY(make_directory(directory.has_filename() ? directory : directory.parent_path()));
    const auto path = directory / "lock";
    const int lock = ::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (lock < 0) {
        const int reason = errno;
        auto error = system_error("open", path.string(), reason);
        error.what += read_only_advice(reason);
        return fail(std::move(error));
    }
    std::unique_ptr<StateDirectory> made(new StateDirectory(directory, lock));
    if (::flock(lock, LOCK_EX | LOCK_NB) != 0) {
        const auto pid = lock_text(lock);
        return fail(
            Errc::conflict,
            fmt::format(
                "state directory {} is in use by another penumbra{}. Stop it, or set --state to another directory",
                directory.string(), pid.empty() ? "" : fmt::format(" (process {})", pid)));
    }
    TRY(const auto last, run_name(lock, path));
    const auto runs = runs_until(last, directory);
    made->previous_run_ = runs.front();
    made->stored_runs_.assign(runs.begin() + 1, runs.end());
    TRY(write_lock(lock, path, std::to_string(::getpid())));
    TRY(made->run_, run_name(lock, path));
    return made;
}

Status StateDirectory::defer_run() {
    return write_whole(path_ / kStartingName,
                       fmt::format("{} {} {}\n", run_, previous_run_, fmt::join(stored_runs_, " ")));
}

Status StateDirectory::defer_stored_run() {
    constexpr std::size_t kMostRuns = 100;  // A forgotten one costs a full verify.
    if (stored_runs_.size() >= kMostRuns) stored_runs_.erase(stored_runs_.begin());
    stored_runs_.push_back(without_device(run_));
    return defer_run();
}

Status StateDirectory::begin_run() {
    const auto file = path_ / kStartingName;
    std::error_code error;
    const bool was_deferred = std::filesystem::remove(file, error);
    if (error) return fail(system_error("remove", file.string(), error.value()));
    return was_deferred ? sync_directory(path_) : ok();
}

bool StateDirectory::knows_writes_of(const std::string& stored_run) const {
    return stored_run == without_device(previous_run_) || std::ranges::count(stored_runs_, stored_run) > 0;
}

Result<std::string> StateDirectory::id() const {
    const auto file = path_ / "directory-id";
    std::string id;
    if (std::ifstream in(file); in >> id) return id;
    std::random_device random;
    for (int i = 0; i < 4; ++i) id += fmt::format("{:08x}", random());
    const auto fresh = path_ / "directory-id.new";
    const int fd = ::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return fail(system_error("open", fresh.string(), errno));
    const bool written = ::write(fd, id.data(), id.size()) == static_cast<ssize_t>(id.size()) && ::fsync(fd) == 0;
    const int error = errno;
    ::close(fd);
    if (!written) return fail(system_error("write", fresh.string(), error));
    if (::rename(fresh.c_str(), file.c_str()) != 0) return fail(system_error("rename", fresh.string(), errno));
    TRY(sync_directory(path_));
    return id;
}

StateDirectory::~StateDirectory() {
    ::close(lock_);
}

}  // namespace penumbra::storage
