// Mutexes, condition variables, read-write locks, pthread_once and futexes.
//
// The state stays in glibc's own structures, and a free lock looks as glibc leaves it. So a static lock works both
// inside and outside a simulation.

#include <array>
#include <cstdarg>

#include <linux/futex.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "sim/os/kernel/clocks.h"
#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

// The values of glibc.
constexpr int kFree = 0, kLocked = 1, kContended = 2;
constexpr int kMutexKindMask = 3;
constexpr unsigned kConditionIsMonotonic = 2;
constexpr int kOnceRuns = 1, kOnceIsDone = 2;

bool wait_at(const void* address, Time deadline, const char* waits_for) {
    auto& scheduler = Kernel::running()->scheduler();
    return scheduler.wait(scheduler.queue_at(address), deadline, waits_for);
}

void wake_all_at(const void* address) {
    Kernel::running()->scheduler().wake_all_at(address);
}

bool try_lock(pthread_mutex_t* mutex, Thread& thread) {
    auto& state = mutex->__data;
    const bool is_recursive = (state.__kind & kMutexKindMask) == PTHREAD_MUTEX_RECURSIVE;
    if (state.__lock == kFree) {
        state.__lock = kLocked;
        state.__owner = thread.id;
        state.__count = 0;
    } else if (!is_recursive || state.__owner != thread.id) {
        return false;
    }
    ++state.__count;
    ++thread.locks_held;
    return true;
}

int lock(pthread_mutex_t* mutex, Thread& thread, Time deadline) {
    while (!try_lock(mutex, thread)) {
        mutex->__data.__lock = kContended;
        if (!wait_at(mutex, deadline, "a mutex")) return ETIMEDOUT;
    }
    return 0;
}

int unlock(pthread_mutex_t* mutex, Thread& thread) {
    auto& state = mutex->__data;
    if (state.__owner != thread.id) Kernel::running()->crash(SIGABRT, "it unlocked a mutex that it does not hold");
    --thread.locks_held;
    if (--state.__count > 0) return 0;
    if (state.__lock == kContended) wake_all_at(mutex);
    state.__lock = kFree;
    state.__owner = 0;
    return 0;
}

int wait_for_condition(pthread_cond_t* condition, pthread_mutex_t* mutex, Time deadline) {
    Thread& thread = Kernel::running()->thread();
    unlock(mutex, thread);
    const bool was_woken = wait_at(condition, deadline, "a condition variable");
    lock(mutex, thread, kNever);
    return was_woken ? 0 : ETIMEDOUT;
}

enum class Access { read, write };
enum class Wait { no, yes };

/// glibc leaves its own fields in several states when the lock is free, so this uses two words that it never touches.
int lock(pthread_rwlock_t* rwlock, Access access, Wait wait) {
    auto& readers = rwlock->__data.__pad3;
    auto& writers = rwlock->__data.__pad4;
    while (writers > 0 || (access == Access::write && readers > 0)) {
        if (wait == Wait::no) return EBUSY;
        wait_at(rwlock, kNever, "a read-write lock");
    }
    ++(access == Access::write ? writers : readers);
    ++Kernel::running()->thread().locks_held;
    return 0;
}

long futex(Kernel& system, const int* word, int operation, int value, const timespec* time) {
    auto& scheduler = system.scheduler();
    const int command = operation & FUTEX_CMD_MASK;
    if (command == FUTEX_WAKE || command == FUTEX_WAKE_BITSET) {
        // Callers of a futex must expect more wakes than they asked for.
        wake_all_at(word);
        return 0;
    }
    if (command != FUTEX_WAIT && command != FUTEX_WAIT_BITSET) system.unsupported("this futex operation");
    if (*word != value) return -EAGAIN;
    const clockid_t clock = (operation & FUTEX_CLOCK_REALTIME) != 0 ? CLOCK_REALTIME : CLOCK_MONOTONIC;
    auto deadline = kNever;
    if (time) deadline = command == FUTEX_WAIT ? scheduler.in(to_nanos(*time)) : deadline_at(clock, *time);
    return wait_at(word, deadline, "a future or an atomic") ? 0 : -ETIMEDOUT;
}

}  // namespace

extern "C" {

int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
    const auto* system = Kernel::running();
    return system ? lock(mutex, system->thread(), kNever) : REAL(pthread_mutex_lock)(mutex);
}

int pthread_mutex_trylock(pthread_mutex_t* mutex) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_mutex_trylock)(mutex);
    system->scheduler().charge_call();
    return try_lock(mutex, system->thread()) ? 0 : EBUSY;
}

int pthread_mutex_timedlock(pthread_mutex_t* mutex, const timespec* time) noexcept {
    return pthread_mutex_clocklock(mutex, CLOCK_REALTIME, time);
}

int pthread_mutex_clocklock(pthread_mutex_t* mutex, clockid_t clock, const timespec* time) noexcept {
    const auto* system = Kernel::running();
    if (!system) return REAL(pthread_mutex_clocklock)(mutex, clock, time);
    return lock(mutex, system->thread(), deadline_at(clock, *time));
}

int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
    const auto* system = Kernel::running();
    return system ? unlock(mutex, system->thread()) : REAL(pthread_mutex_unlock)(mutex);
}

int pthread_cond_wait(pthread_cond_t* condition, pthread_mutex_t* mutex) {
    return Kernel::running() ? wait_for_condition(condition, mutex, kNever) : REAL(pthread_cond_wait)(condition, mutex);
}

int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* time) {
    if (!Kernel::running()) return REAL(pthread_cond_timedwait)(condition, mutex, time);
    const bool is_monotonic = (condition->__data.__wrefs & kConditionIsMonotonic) != 0;
    return wait_for_condition(condition, mutex, deadline_at(is_monotonic ? CLOCK_MONOTONIC : CLOCK_REALTIME, *time));
}

int pthread_cond_clockwait(pthread_cond_t* condition, pthread_mutex_t* mutex, clockid_t clock, const timespec* time) {
    if (!Kernel::running()) return REAL(pthread_cond_clockwait)(condition, mutex, clock, time);
    return wait_for_condition(condition, mutex, deadline_at(clock, *time));
}

int pthread_cond_signal(pthread_cond_t* condition) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_cond_signal)(condition);
    system->scheduler().wake_one(system->scheduler().queue_at(condition));
    system->scheduler().maybe_preempt();
    return 0;
}

int pthread_cond_broadcast(pthread_cond_t* condition) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_cond_broadcast)(condition);
    wake_all_at(condition);
    system->scheduler().maybe_preempt();
    return 0;
}

int pthread_rwlock_rdlock(pthread_rwlock_t* rwlock) noexcept {
    return Kernel::running() ? lock(rwlock, Access::read, Wait::yes) : REAL(pthread_rwlock_rdlock)(rwlock);
}

int pthread_rwlock_tryrdlock(pthread_rwlock_t* rwlock) noexcept {
    return Kernel::running() ? lock(rwlock, Access::read, Wait::no) : REAL(pthread_rwlock_tryrdlock)(rwlock);
}

int pthread_rwlock_wrlock(pthread_rwlock_t* rwlock) noexcept {
    return Kernel::running() ? lock(rwlock, Access::write, Wait::yes) : REAL(pthread_rwlock_wrlock)(rwlock);
}

int pthread_rwlock_trywrlock(pthread_rwlock_t* rwlock) noexcept {
    return Kernel::running() ? lock(rwlock, Access::write, Wait::no) : REAL(pthread_rwlock_trywrlock)(rwlock);
}

int pthread_rwlock_unlock(pthread_rwlock_t* rwlock) noexcept {
    const auto* system = Kernel::running();
    if (!system) return REAL(pthread_rwlock_unlock)(rwlock);
    auto& readers = rwlock->__data.__pad3;
    auto& writers = rwlock->__data.__pad4;
    --(writers > 0 ? writers : readers);
    --system->thread().locks_held;
    if (readers == 0) wake_all_at(rwlock);
    return 0;
}

int pthread_once(pthread_once_t* once, void (*initialize)()) {
    const auto* system = Kernel::running();
    if (!system) return REAL(pthread_once)(once, initialize);
    while (*once == kOnceRuns) wait_at(once, kNever, "pthread_once");
    if (*once == kOnceIsDone) return 0;
    *once = kOnceRuns;
    ++system->thread().locks_held;
    const auto finish = [&](int state) {
        --system->thread().locks_held;
        *once = state;
        wake_all_at(once);
    };
    try {
        initialize();
    } catch (...) {
        finish(PTHREAD_ONCE_INIT);
        throw;
    }
    finish(kOnceIsDone);
    return 0;
}

/// libstdc++ reaches futexes through this function.
long syscall(long number, ...) noexcept {
    // Like glibc, this takes six arguments whatever the caller has passed.
    std::array<long, 6> word{};
    va_list arguments;
    va_start(arguments, number);
    for (auto& next : word) next = va_arg(arguments, long);
    va_end(arguments);

    auto* system = Kernel::running();
    // write_real() relies on SYS_write.
    if (!system || number == SYS_write)
        return REAL(syscall)(number, word[0], word[1], word[2], word[3], word[4], word[5]);
    if (number == SYS_gettid) return system->thread().id;
    if (number != SYS_futex) system->unsupported("the system call " + std::to_string(number));
    // NOLINTBEGIN(performance-no-int-to-ptr): a system call takes pointers as numbers
    return to_libc(futex(*system, reinterpret_cast<const int*>(word[0]), static_cast<int>(word[1]),
                         static_cast<int>(word[2]), reinterpret_cast<const timespec*>(word[3])));
    // NOLINTEND(performance-no-int-to-ptr)
}

}  // extern "C"

}  // namespace penumbra::sim::libc
