#include "base/output_file.h"

#include <cerrno>
#include <cstdio>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

namespace penumbra {

namespace {

/// Returns the first errno, or 0.
int write_and_close(int file, std::string_view text) {
    int error = 0;
    while (!text.empty() && error == 0) {
        const auto written = ::write(file, text.data(), text.size());
        if (written >= 0) text.remove_prefix(static_cast<std::size_t>(written));
        if (written < 0 && errno != EINTR) error = errno;
    }
    if (::close(file) != 0 && error == 0) error = errno;
    return error;
}

int write_through(const std::filesystem::path& path, std::string_view text, mode_t mode) {
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    return file < 0 ? errno : write_and_close(file, text);
}

int replace_file(const std::filesystem::path& path, std::string_view text, mode_t mode, bool keeps_mode) {
    const auto temporary = fmt::format("{}.{}.new", path.native(), ::getpid());
    const int file = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (file < 0) return errno;
    int error = write_and_close(file, text);
    if (error == 0 && keeps_mode && ::chmod(temporary.c_str(), mode) != 0) error = errno;
    if (error == 0 && std::rename(temporary.c_str(), path.c_str()) != 0) error = errno;
    if (error != 0) ::unlink(temporary.c_str());
    return error;
}

}  // namespace

Status write_output(const std::filesystem::path& path, std::string_view text, mode_t mode) {
    if (path == "-") {
        const int error = write_and_close(::dup(STDOUT_FILENO), text);
        return error == 0 ? ok() : Status(fail(system_error("write", "the standard output", error)));
    }
    struct stat known = {};
    const bool exists = ::lstat(path.c_str(), &known) == 0;
    const bool is_special = exists && !S_ISREG(known.st_mode);
    int error = is_special ? 0 : replace_file(path, text, exists ? known.st_mode & ALLPERMS : mode, exists);
    // A file may be writable in a directory that is not, or be a mount point of a container.
    if (is_special || (exists && (error == EACCES || error == EROFS || error == EBUSY)))
        error = write_through(path, text, mode);
    if (error != 0) return fail(system_error("write", path.native(), error));
    return ok();
}

}  // namespace penumbra
