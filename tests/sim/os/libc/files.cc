// Calls on open files. On the 64-bit targets of the project, each *64 function is the same as the plain one.

#include <sys/file.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

static_assert(sizeof(off_t) == sizeof(off64_t) && sizeof(struct stat) == sizeof(struct stat64));

namespace {

int sync(int descriptor) {
    return with<OpenFile>(descriptor, [](OpenFile& file) {
        file.sync();
        return 0;
    });
}

}  // namespace

extern "C" {

ssize_t pread(int descriptor, void* into, std::size_t size, off_t offset) {
    if (!is_simulated(descriptor)) return REAL(pread)(descriptor, into, size, offset);
    return with<OpenFile>(descriptor,
                          [&](const OpenFile& file) { return file.read_at(offset, {static_cast<char*>(into), size}); });
}

ssize_t pread64(int descriptor, void* into, std::size_t size, off64_t offset) {
    return pread(descriptor, into, size, offset);
}

ssize_t pwrite(int descriptor, const void* data, std::size_t size, off_t offset) {
    if (!is_simulated(descriptor)) return REAL(pwrite)(descriptor, data, size, offset);
    return with<OpenFile>(
        descriptor, [&](OpenFile& file) { return file.write_at(offset, {static_cast<const char*>(data), size}); });
}

ssize_t pwrite64(int descriptor, const void* data, std::size_t size, off64_t offset) {
    return pwrite(descriptor, data, size, offset);
}

ssize_t pwritev(int descriptor, const iovec* parts, int count, off_t offset) {
    if (!is_simulated(descriptor)) return REAL(pwritev)(descriptor, parts, count, offset);
    const auto bytes = gather(parts, static_cast<std::size_t>(count));
    return pwrite(descriptor, bytes.data(), bytes.size(), offset);
}

off_t lseek(int descriptor, off_t offset, int whence) noexcept {
    if (!is_simulated(descriptor)) return REAL(lseek)(descriptor, offset, whence);
    return with<OpenFile>(descriptor, [&](OpenFile& file) { return file.seek(offset, whence); });
}

off64_t lseek64(int descriptor, off64_t offset, int whence) noexcept {
    return lseek(descriptor, offset, whence);
}

int fstat(int descriptor, struct stat* status) noexcept {
    if (!is_simulated(descriptor)) return REAL(fstat)(descriptor, status);
    return with<OpenFile>(descriptor, [&](const OpenFile& file) {
        describe(file.machine(), *file.inode(), *status);
        return 0;
    });
}

int fstat64(int descriptor, struct stat64* status) noexcept {
    return fstat(descriptor, reinterpret_cast<struct stat*>(status));
}

int ftruncate(int descriptor, off_t size) noexcept {
    if (!is_simulated(descriptor)) return REAL(ftruncate)(descriptor, size);
    return with<OpenFile>(descriptor, [&](OpenFile& file) { return file.resize(size); });
}

int ftruncate64(int descriptor, off64_t size) noexcept {
    return ftruncate(descriptor, size);
}

int posix_fallocate(int descriptor, off_t offset, off_t length) {
    if (!is_simulated(descriptor)) return REAL(posix_fallocate)(descriptor, offset, length);
    const auto grow = [&](OpenFile& file) { return file.size() < offset + length ? file.resize(offset + length) : 0; };
    return with<OpenFile>(descriptor, grow) == 0 ? 0 : errno;
}

int fsync(int descriptor) {
    return is_simulated(descriptor) ? sync(descriptor) : REAL(fsync)(descriptor);
}

int fdatasync(int descriptor) {
    return is_simulated(descriptor) ? sync(descriptor) : REAL(fdatasync)(descriptor);
}

int flock(int descriptor, int operation) noexcept {
    if (!is_simulated(descriptor)) return REAL(flock)(descriptor, operation);
    if ((operation & (LOCK_NB | LOCK_UN)) == 0) Kernel::running()->unsupported("flock without LOCK_NB");
    return with<OpenFile>(descriptor, [&](OpenFile& file) { return file.lock_whole(operation); });
}

int fchmod(int descriptor, mode_t mode) noexcept {
    if (!is_simulated(descriptor)) return REAL(fchmod)(descriptor, mode);
    return with<OpenFile>(descriptor, [&](const OpenFile& file) {
        file.inode()->set_permissions(mode);
        return 0;
    });
}

/// Every file belongs to the one user. SQLite calls this only when that user is root.
int fchown(int descriptor, uid_t user, gid_t group) noexcept {
    if (!is_simulated(descriptor)) return REAL(fchown)(descriptor, user, group);
    return user == geteuid() && group == getegid() ? 0 : to_libc(-EPERM);
}

/// std::filesystem::copy_file uses it.
ssize_t sendfile(int to, int from, off_t* offset, std::size_t size) noexcept {
    if (!is_simulated(to) && !is_simulated(from)) return REAL(sendfile)(to, from, offset, size);
    std::string bytes(size, '\0');
    const auto count = offset ? pread(from, bytes.data(), size, *offset) : read(from, bytes.data(), size);
    if (count <= 0) return count;
    const auto written = write(to, bytes.data(), static_cast<std::size_t>(count));
    if (offset && written > 0) *offset += written;
    return written;
}

void* mmap(void* hint, std::size_t length, int protection, int flags, int descriptor, off_t offset) noexcept {
    if (!is_simulated(descriptor)) return REAL(mmap)(hint, length, protection, flags, descriptor, offset);
    auto& system = *Kernel::running();
    if (flags != MAP_SHARED) system.unsupported("mapping a file with other flags than MAP_SHARED");
    void* memory = MAP_FAILED;
    with<OpenFile>(descriptor, [&](const OpenFile& file) {
        memory = system.files().map(file, static_cast<std::size_t>(offset), length);
        return 0;
    });
    return memory;
}

void* mmap64(void* hint, std::size_t length, int protection, int flags, int descriptor, off64_t offset) noexcept {
    return mmap(hint, length, protection, flags, descriptor, offset);
}

int munmap(void* address, std::size_t length) noexcept {
    auto* system = Kernel::running();
    return system && system->files().unmap(address) ? 0 : REAL(munmap)(address, length);
}

}  // extern "C"

}  // namespace penumbra::sim::libc
