// Calls that take a path, and directory streams.
//
// A process sees the simulated files below /sim, /tmp and /dev/shm. It finds nothing in /proc, /sys and the rest of
// /dev, because their contents differ between runs. It may read other real files, such as certificates, but not change
// them. The first process sees the real file system everywhere outside /sim.

#include <algorithm>
#include <array>
#include <climits>
#include <cstdarg>
#include <cstdio>

#include <fmt/format.h>
#include <sys/mman.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

constexpr std::array<std::string_view, 4> kPrivateDirectories{"/tmp", "/dev", "/proc", "/sys"};
constexpr std::uint64_t kBlockBytes = 4096;
constexpr std::uint64_t kDiskBytes = 100ULL << 30;

enum class Use { read, change };

bool is_below(std::string_view path, std::string_view directory) {
    return path.starts_with(directory) && (path.size() == directory.size() || path[directory.size()] == '/');
}

/// The simulated file system if `path` belongs to it, and null for a real path.
FileSystem* files_for(const char* path, Use use) {
    auto* system = Kernel::running();
    if (!system) return nullptr;
    if (is_below(path, FileSystem::kRoot)) return &system->files();
    if (system->is_in_first_program()) return nullptr;
    if (std::ranges::any_of(kPrivateDirectories, [path](auto directory) { return is_below(path, directory); }))
        return &system->files();
    if (use == Use::change) system->unsupported(fmt::format("changing the real file {}", path));
    return nullptr;
}

OpenFile* file_of(int descriptor) {
    return is_simulated(descriptor) ? dynamic_cast<OpenFile*>(Kernel::running()->descriptors().find(descriptor))
                                    : nullptr;
}

/// Resolves the arguments of an *at function as far as they are simulated.
std::string path_at(int directory, const char* path) {
    const auto* file = file_of(directory);
    return file && path[0] != '/' ? file->path() + '/' + path : path;
}

mode_t mode_in(int flags, va_list arguments) {
    return (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE ? va_arg(arguments, mode_t) : 0;
}

int open_at(int directory, const char* path, int flags, mode_t mode) {
    const bool changes = (flags & O_ACCMODE) != O_RDONLY || (flags & O_CREAT) != 0;
    const auto full = path_at(directory, path);
    auto* files = files_for(full.c_str(), changes ? Use::change : Use::read);
    return files ? to_libc(files->open(full, flags, mode)) : REAL(openat)(directory, path, flags, mode);
}

/// The flags of open(2) for a mode of fopen(3).
int flags_of(std::string_view mode) {
    const auto has = [mode](char letter) { return mode.find(letter) != std::string_view::npos; };
    const int access = has('+') ? O_RDWR : has('r') ? O_RDONLY : O_WRONLY;
    return access | (has('w') ? O_CREAT | O_TRUNC : 0) | (has('a') ? O_CREAT | O_APPEND : 0) | (has('x') ? O_EXCL : 0);
}

// The handle of a simulated stream is its descriptor. No real pointer is that small.
void* to_handle(int descriptor) {
    return reinterpret_cast<void*>(static_cast<std::intptr_t>(descriptor));  // NOLINT(performance-no-int-to-ptr)
}
int to_descriptor(const void* handle) {
    return static_cast<int>(reinterpret_cast<std::intptr_t>(handle));
}
bool is_simulated_stream(const DIR* stream) {
    return Kernel::running() && reinterpret_cast<std::uintptr_t>(stream) <= INT_MAX && file_of(to_descriptor(stream));
}

FILE* open_stream(int descriptor, const char* mode) {
    const cookie_io_functions_t calls{
        [](void* file, char* into, std::size_t size) { return read(to_descriptor(file), into, size); },
        [](void* file, const char* data, std::size_t size) {
            return std::max<ssize_t>(write(to_descriptor(file), data, size), 0);
        },
        [](void* file, off64_t* offset, int whence) {
            *offset = lseek(to_descriptor(file), *offset, whence);
            return *offset < 0 ? -1 : 0;
        },
        [](void* file) { return close(to_descriptor(file)); }};
    FILE* const stream = fopencookie(to_handle(descriptor), mode, calls);
    // std::fstream asks for the descriptor and then bypasses the stream.
    if (stream) stream->_fileno = descriptor;
    return stream;
}

std::string shared_memory_path(const char* name) {
    return std::string("/dev/shm/") + name;
}

}  // namespace

extern "C" {

int open(const char* path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    const auto mode = mode_in(flags, arguments);
    va_end(arguments);
    return open_at(AT_FDCWD, path, flags, mode);
}

int open64(const char* path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    const auto mode = mode_in(flags, arguments);
    va_end(arguments);
    return open_at(AT_FDCWD, path, flags, mode);
}

int openat(int directory, const char* path, int flags, ...) {
    va_list arguments;
    va_start(arguments, flags);
    const auto mode = mode_in(flags, arguments);
    va_end(arguments);
    return open_at(directory, path, flags, mode);
}

FILE* fopen(const char* path, const char* mode) {
    const int flags = flags_of(mode);
    auto* files = files_for(path, flags == O_RDONLY ? Use::read : Use::change);
    if (!files) return REAL(fopen)(path, mode);
    const int descriptor = to_libc(files->open(path, flags, DEFFILEMODE));
    return descriptor < 0 ? nullptr : open_stream(descriptor, mode);
}

FILE* fopen64(const char* path, const char* mode) {
    return fopen(path, mode);
}

FILE* fdopen(int descriptor, const char* mode) noexcept {
    return is_simulated(descriptor) ? open_stream(descriptor, mode) : REAL(fdopen)(descriptor, mode);
}

int shm_open(const char* name, int flags, mode_t mode) {
    auto* system = Kernel::running();
    if (!system) return REAL(shm_open)(name, flags, mode);
    return to_libc(system->files().open(shared_memory_path(name), flags, mode));
}

int shm_unlink(const char* name) {
    auto* system = Kernel::running();
    return system ? to_libc(system->files().remove_file(shared_memory_path(name))) : REAL(shm_unlink)(name);
}

int stat(const char* path, struct stat* status) noexcept {
    auto* files = files_for(path, Use::read);
    return files ? to_libc(files->status(path, *status)) : REAL(stat)(path, status);
}

int stat64(const char* path, struct stat64* status) noexcept {
    return stat(path, reinterpret_cast<struct stat*>(status));
}

int lstat(const char* path, struct stat* status) noexcept {
    return files_for(path, Use::read) ? stat(path, status) : REAL(lstat)(path, status);
}

int lstat64(const char* path, struct stat64* status) noexcept {
    return lstat(path, reinterpret_cast<struct stat*>(status));
}

// A library that was built for glibc 2.32 or older calls these instead. GCC's libstdc++ can be such a library.
int __xstat(int /*version*/, const char* path, struct stat* status) noexcept {
    return stat(path, status);
}

int __lxstat(int /*version*/, const char* path, struct stat* status) noexcept {
    return lstat(path, status);
}

int __fxstat(int /*version*/, int descriptor, struct stat* status) noexcept {
    return fstat(descriptor, status);
}

int access(const char* path, int mode) noexcept {
    struct stat status{};
    return files_for(path, Use::read) ? stat(path, &status) : REAL(access)(path, mode);
}

ssize_t readlink(const char* path, char* into, std::size_t size) noexcept {
    if (!files_for(path, Use::read)) return REAL(readlink)(path, into, size);
    return access(path, F_OK) == 0 ? to_libc(-EINVAL) : -1;
}

int statvfs(const char* path, struct statvfs* disk) noexcept {
    if (!files_for(path, Use::read)) return REAL(statvfs)(path, disk);
    *disk = {};
    disk->f_bsize = disk->f_frsize = kBlockBytes;
    disk->f_blocks = disk->f_bfree = disk->f_bavail = kDiskBytes / kBlockBytes;
    return access(path, F_OK);
}

int fchmodat(int directory, const char* path, mode_t mode, int flags) noexcept {
    const auto full = path_at(directory, path);
    auto* files = files_for(full.c_str(), Use::change);
    return files ? to_libc(files->set_mode(full, mode)) : REAL(fchmodat)(directory, path, mode, flags);
}

int chmod(const char* path, mode_t mode) noexcept {
    return fchmodat(AT_FDCWD, path, mode, 0);
}

int truncate(const char* path, off_t size) noexcept {
    if (!files_for(path, Use::change)) return REAL(truncate)(path, size);
    const int descriptor = open(path, O_WRONLY);
    if (descriptor < 0) return -1;
    const int result = ftruncate(descriptor, size);
    close(descriptor);
    return result;
}

int mkdir(const char* path, mode_t mode) noexcept {
    // Code that creates a whole path also tries the real directories above the simulated ones.
    if (Kernel::running() && access(path, F_OK) == 0) return to_libc(-EEXIST);
    auto* files = files_for(path, Use::change);
    return files ? to_libc(files->make_directory(path, mode)) : REAL(mkdir)(path, mode);
}

int unlinkat(int directory, const char* path, int flags) noexcept {
    const auto full = path_at(directory, path);
    auto* files = files_for(full.c_str(), Use::change);
    if (!files) return REAL(unlinkat)(directory, path, flags);
    return to_libc((flags & AT_REMOVEDIR) != 0 ? files->remove_directory(full) : files->remove_file(full));
}

int unlink(const char* path) noexcept {
    return unlinkat(AT_FDCWD, path, 0);
}

int rmdir(const char* path) noexcept {
    return unlinkat(AT_FDCWD, path, AT_REMOVEDIR);
}

int remove(const char* path) noexcept {
    if (unlink(path) == 0) return 0;
    return errno == EISDIR ? rmdir(path) : -1;
}

int rename(const char* from, const char* to) noexcept {
    auto* source = files_for(from, Use::change);
    if (source != files_for(to, Use::change)) return to_libc(-EXDEV);
    return source ? to_libc(source->rename(from, to)) : REAL(rename)(from, to);
}

DIR* fdopendir(int descriptor) {
    return is_simulated(descriptor) ? static_cast<DIR*>(to_handle(descriptor)) : REAL(fdopendir)(descriptor);
}

DIR* opendir(const char* path) {
    if (!files_for(path, Use::read)) return REAL(opendir)(path);
    const int descriptor = open(path, O_RDONLY | O_DIRECTORY);
    return descriptor < 0 ? nullptr : fdopendir(descriptor);
}

dirent* readdir(DIR* stream) {
    return is_simulated_stream(stream) ? file_of(to_descriptor(stream))->next_entry() : REAL(readdir)(stream);
}

int dirfd(DIR* stream) noexcept {
    return is_simulated_stream(stream) ? to_descriptor(stream) : REAL(dirfd)(stream);
}

int closedir(DIR* stream) {
    return is_simulated_stream(stream) ? close(to_descriptor(stream)) : REAL(closedir)(stream);
}

}  // extern "C"

}  // namespace penumbra::sim::libc
