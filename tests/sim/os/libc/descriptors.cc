// Calls that take any kind of descriptor.

#include <cstdarg>

#include <fcntl.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "sim/os/kernel/socket.h"
#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

/// True for stdin, stdout and stderr of a process whose output is captured. Its stdin is empty.
bool is_captured(int descriptor) {
    const auto* system = Kernel::running();
    return system && descriptor >= STDIN_FILENO && descriptor <= STDERR_FILENO && !system->is_in_first_program();
}

int control(Descriptor& target, int command, void* argument) {
    auto* const file = dynamic_cast<OpenFile*>(&target);
    switch (command) {
        case F_GETFD:
            return FD_CLOEXEC;
        case F_SETFD:
            return 0;  // nothing is executed in a simulation
        case F_GETFL:
            return (file ? file->flags() & ~O_NONBLOCK : O_RDWR) | (target.is_blocking() ? 0 : O_NONBLOCK);
        case F_SETFL:
            target.set_blocking((reinterpret_cast<std::intptr_t>(argument) & O_NONBLOCK) == 0);
            return 0;
        case F_SETLK:
            return file ? file->lock_range(*static_cast<struct flock*>(argument)) : -EBADF;
        case F_GETLK:
            return file ? file->test_range(*static_cast<struct flock*>(argument)) : -EBADF;
        default:
            Kernel::running()->unsupported("fcntl " + std::to_string(command));
    }
}

int control(int descriptor, int command, void* argument) {
    if (!is_simulated(descriptor)) return REAL(fcntl)(descriptor, command, argument);
    return with<Descriptor>(descriptor, [&](Descriptor& target) { return control(target, command, argument); });
}

int control_device(Descriptor& target, unsigned long request, int& value) {
    if (request == FIONBIO) {
        target.set_blocking(value == 0);
        return 0;
    }
    if (request != FIONREAD) return -ENOTTY;
    if (const auto* socket = dynamic_cast<Socket*>(&target)) {
        value = static_cast<int>(socket->readable_bytes());
    } else if (auto* file = dynamic_cast<OpenFile*>(&target)) {
        value = static_cast<int>(file->size() - file->seek(0, SEEK_CUR));
    } else {
        return -ENOTTY;
    }
    return 0;
}

}  // namespace

extern "C" {

ssize_t read(int descriptor, void* into, std::size_t size) {
    if (is_captured(descriptor)) return 0;
    if (!is_simulated(descriptor)) return REAL(read)(descriptor, into, size);
    return with<Descriptor>(descriptor, [&](Descriptor& from) { return from.read({static_cast<char*>(into), size}); });
}

ssize_t write(int descriptor, const void* data, std::size_t size) {
    const std::string_view bytes(static_cast<const char*>(data), size);
    if (is_captured(descriptor)) {
        Kernel::running()->capture(descriptor, bytes);
        return static_cast<ssize_t>(size);
    }
    if (!is_simulated(descriptor)) return REAL(write)(descriptor, data, size);
    return with<Descriptor>(descriptor, [&](Descriptor& to) { return to.write(bytes); });
}

ssize_t writev(int descriptor, const iovec* parts, int count) {
    if (!is_simulated(descriptor) && !is_captured(descriptor)) return REAL(writev)(descriptor, parts, count);
    const auto bytes = gather(parts, static_cast<std::size_t>(count));
    return write(descriptor, bytes.data(), bytes.size());
}

int close(int descriptor) {
    if (is_captured(descriptor)) return 0;
    if (!is_simulated(descriptor)) return REAL(close)(descriptor);
    return with<Descriptor>(descriptor, [](Descriptor& target) {
        Kernel::running()->descriptors().close(target);
        return 0;
    });
}

int fcntl(int descriptor, int command, ...) {
    va_list arguments;
    va_start(arguments, command);
    void* const argument = va_arg(arguments, void*);
    va_end(arguments);
    return control(descriptor, command, argument);
}

int fcntl64(int descriptor, int command, ...) {
    va_list arguments;
    va_start(arguments, command);
    void* const argument = va_arg(arguments, void*);
    va_end(arguments);
    return control(descriptor, command, argument);
}

int ioctl(int descriptor, unsigned long request, ...) noexcept {
    va_list arguments;
    va_start(arguments, request);
    void* const argument = va_arg(arguments, void*);
    va_end(arguments);
    if (is_captured(descriptor)) return to_libc(-ENOTTY);
    if (!is_simulated(descriptor)) return REAL(ioctl)(descriptor, request, argument);
    return with<Descriptor>(
        descriptor, [&](Descriptor& target) { return control_device(target, request, *static_cast<int*>(argument)); });
}

int isatty(int descriptor) noexcept {
    if (!is_simulated(descriptor) && !is_captured(descriptor)) return REAL(isatty)(descriptor);
    errno = ENOTTY;
    return 0;
}

}  // extern "C"

}  // namespace penumbra::sim::libc
