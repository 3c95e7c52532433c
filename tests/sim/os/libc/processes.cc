// The identity and the end of a process, and signals.

#include <csignal>
#include <cstdlib>

#include <fmt/format.h>
#include <unistd.h>

#include "sim/os/kernel/clocks.h"
#include "sim/os/libc/interpose.h"

// <cassert> declares it only without NDEBUG.
// NOLINTNEXTLINE(readability-redundant-declaration)
extern "C" [[gnu::noreturn]] void __assert_fail(const char*, const char*, unsigned, const char*) noexcept;
// Only a build that counts lines has it.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" [[gnu::weak]] int __llvm_profile_write_file();

namespace penumbra::sim::libc {

namespace {

/// Null also between two steps, where a failure is the simulation's own.
Kernel* system_of_thread() {
    auto* system = Kernel::running();
    return system && system->scheduler().is_in_thread() ? system : nullptr;
}

std::optional<int> take_pending(Program& program, const sigset_t& wanted) {
    for (const int number : program.pending_signals) {
        if (sigismember(&wanted, number) != 1) continue;
        program.pending_signals.erase(number);
        return number;
    }
    return std::nullopt;
}

}  // namespace

extern "C" {

pid_t getpid() noexcept {
    const auto* system = Kernel::running();
    return system ? system->program().pid : REAL(getpid)();
}

// NOLINTNEXTLINE(bugprone-exception-escape): the report throws only when memory is exhausted
void abort() noexcept {
    if (auto* system = system_of_thread()) system->crash(SIGABRT, "abort");
    REAL(abort)();
    __builtin_unreachable();
}

/// glibc's own would call its internal abort().
void __assert_fail(const char* expression, const char* file, unsigned line, const char* function) noexcept {
    fmt::print(stderr, "{}:{}: {}: assertion failed: {}\n", file, line, function, expression);
    abort();
}

void _exit(int code) {
    if (auto* system = system_of_thread()) system->exit({ExitStatus::Kind::exited, code});
    if (__llvm_profile_write_file && __llvm_profile_write_file() != 0) code = EXIT_FAILURE;
    REAL(_exit)(code);
    __builtin_unreachable();
}

/// Static objects belong to all processes, so a simulated process runs no exit handlers.
void exit(int code) noexcept {
    if (system_of_thread()) _exit(code);
    REAL(exit)(code);
    __builtin_unreachable();
}

int kill(pid_t pid, int number) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(kill)(pid, number);
    for (auto& program : system->programs()) {
        if (program.pid != pid || program.status || program.machine != &system->machine()) continue;
        if (number != 0) Process(program).signal(number);
        return 0;
    }
    return to_libc(-ESRCH);
}

int raise(int number) noexcept {
    return Kernel::running() ? kill(getpid(), number) : REAL(raise)(number);
}

int sigaction(int number, const struct sigaction* action, struct sigaction* previous) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(sigaction)(number, action, previous);
    if (action && (action->sa_flags & SA_SIGINFO) != 0) system->unsupported("SA_SIGINFO");
    auto& present = system->program().signal_actions[number];
    if (previous) *previous = present;
    if (action) present = *action;
    return 0;
}

sighandler_t signal(int number, sighandler_t handler) noexcept {
    const auto* system = Kernel::running();
    if (!system) return REAL(signal)(number, handler);
    return std::exchange(system->program().signal_actions[number].sa_handler, handler);
}

int pthread_sigmask(int how, const sigset_t* signals, sigset_t* previous) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(pthread_sigmask)(how, signals, previous);
    auto& blocked = system->thread().blocked_signals;
    const sigset_t before = blocked;
    for (int number = 1; signals && number < SIGRTMIN; ++number) {
        const bool is_named = sigismember(signals, number) == 1;
        if (is_named && how != SIG_UNBLOCK) sigaddset(&blocked, number);
        if (is_named ? how == SIG_UNBLOCK : how == SIG_SETMASK) sigdelset(&blocked, number);
    }
    if (previous) *previous = before;
    // A signal that is still blocked becomes pending again.
    for (const int number : std::exchange(system->program().pending_signals, {})) raise(number);
    return 0;
}

int sigprocmask(int how, const sigset_t* signals, sigset_t* previous) noexcept {
    return to_libc(-pthread_sigmask(how, signals, previous));
}

int sigtimedwait(const sigset_t* wanted, siginfo_t* details, const timespec* timeout) {
    auto* system = Kernel::running();
    if (!system) return REAL(sigtimedwait)(wanted, details, timeout);
    auto& scheduler = system->scheduler();
    const auto deadline = timeout ? scheduler.in(to_nanos(*timeout)) : kNever;
    do {
        if (const auto number = take_pending(system->program(), *wanted)) {
            if (details) *details = {.si_signo = *number};
            return *number;
        }
    } while (scheduler.wait(system->program().signal_waiters, deadline, "a signal"));
    return to_libc(-EAGAIN);
}

int sigwait(const sigset_t* wanted, int* number) {
    if (!Kernel::running()) return REAL(sigwait)(wanted, number);
    *number = sigtimedwait(wanted, nullptr, nullptr);
    return 0;
}

}  // extern "C"

}  // namespace penumbra::sim::libc
