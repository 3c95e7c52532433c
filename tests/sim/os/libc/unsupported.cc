// Calls that would leave the simulation or block its real thread. Inside a simulation, each ends it with an error.

#include <poll.h>
#include <semaphore.h>
#include <sys/epoll.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

#define ONLY_OUTSIDE(name) (refuse_inside(#name), REAL(name))

namespace penumbra::sim::libc {

namespace {

void refuse_inside(const char* call) {
    if (auto* system = Kernel::running()) system->unsupported(call);
}

}  // namespace

extern "C" {

pid_t fork() noexcept {
    return ONLY_OUTSIDE(fork)();
}

int pipe(int ends[2]) noexcept {
    return ONLY_OUTSIDE(pipe)(ends);
}

int pipe2(int ends[2], int flags) noexcept {
    return ONLY_OUTSIDE(pipe2)(ends, flags);
}

int socketpair(int family, int type, int protocol, int ends[2]) noexcept {
    return ONLY_OUTSIDE(socketpair)(family, type, protocol, ends);
}

int dup(int descriptor) noexcept {
    return ONLY_OUTSIDE(dup)(descriptor);
}

int signalfd(int descriptor, const sigset_t* signals, int flags) noexcept {
    return ONLY_OUTSIDE(signalfd)(descriptor, signals, flags);
}

int select(int count, fd_set* readable, fd_set* writable, fd_set* failed, timeval* timeout) {
    return ONLY_OUTSIDE(select)(count, readable, writable, failed, timeout);
}

int ppoll(pollfd* entries, nfds_t count, const timespec* timeout, const sigset_t* signals) {
    return ONLY_OUTSIDE(ppoll)(entries, count, timeout, signals);
}

int epoll_pwait(int descriptor, epoll_event* events, int capacity, int millis, const sigset_t* signals) {
    return ONLY_OUTSIDE(epoll_pwait)(descriptor, events, capacity, millis, signals);
}

int sem_wait(sem_t* semaphore) {
    return ONLY_OUTSIDE(sem_wait)(semaphore);
}

int sem_timedwait(sem_t* semaphore, const timespec* time) {
    return ONLY_OUTSIDE(sem_timedwait)(semaphore, time);
}

int link(const char* from, const char* to) noexcept {
    return ONLY_OUTSIDE(link)(from, to);
}

int symlink(const char* from, const char* to) noexcept {
    return ONLY_OUTSIDE(symlink)(from, to);
}

}  // extern "C"

}  // namespace penumbra::sim::libc
