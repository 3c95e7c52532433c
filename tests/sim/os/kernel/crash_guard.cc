#include "sim/os/kernel/crash_guard.h"

#include <cstdlib>
#include <cstring>

#include <fmt/format.h>
#include <sys/time.h>

#include "sim/os/kernel/kernel.h"

namespace penumbra::sim::kernel {

namespace {

constexpr std::size_t kHandlerStackBytes = 128 << 10;
constexpr time_t kWatchdogSeconds = 30;  // of processor time

std::uint64_t steps_at_last_alarm = 0;

Kernel* kernel_of_current_thread() {
    auto* kernel = Kernel::running();
    return kernel && kernel->scheduler().is_in_thread() ? kernel : nullptr;
}

/// The handler leaves by a switch of fibers. That is not async-signal-safe, but the interrupted thread never continues.
void on_signal(int number) {
    auto* kernel = kernel_of_current_thread();
    if (number != SIGVTALRM) {
        if (!kernel) std::abort();
        kernel->crash(number, sigdescr_np(number));
    }
    if (!kernel) return;
    const auto steps = kernel->scheduler().steps();
    if (std::exchange(steps_at_last_alarm, steps) != steps) return;
    kernel->scheduler().fail(
        fmt::format("livelock: the thread has computed for {} s without a call", kWatchdogSeconds));
}

[[noreturn]] void on_terminate() {
    std::string reason = "std::terminate";
    try {
        if (const auto thrown = std::current_exception()) std::rethrow_exception(thrown);
    } catch (const std::exception& error) {
        reason = fmt::format("uncaught exception: {}", error.what());
    } catch (...) {
        reason = "uncaught exception of an unknown type";
    }
    if (auto* kernel = kernel_of_current_thread()) kernel->crash(SIGABRT, reason);
    fmt::print(stderr, "{}\n", reason);
    std::abort();
}

void set_watchdog(time_t seconds) {
    const itimerval period{{seconds, 0}, {seconds, 0}};
    setitimer(ITIMER_VIRTUAL, &period, nullptr);
}

}  // namespace

CrashGuard::CrashGuard() : handler_stack_(kHandlerStackBytes), previous_terminate_(std::set_terminate(on_terminate)) {
    const stack_t stack{handler_stack_.data(), 0, handler_stack_.size()};
    sigaltstack(&stack, &previous_stack_);
    struct sigaction action{};
    action.sa_handler = on_signal;
    // Without SA_NODEFER the signal would stay blocked, because the handler does not return.
    action.sa_flags = SA_ONSTACK | SA_NODEFER | SA_RESTART;
    for (std::size_t i = 0; i < kSignals.size(); ++i) sigaction(kSignals[i], &action, &previous_actions_[i]);
    steps_at_last_alarm = 0;
    set_watchdog(kWatchdogSeconds);
}

CrashGuard::~CrashGuard() {
    set_watchdog(0);
    for (std::size_t i = 0; i < kSignals.size(); ++i) sigaction(kSignals[i], &previous_actions_[i], nullptr);
    sigaltstack(&previous_stack_, nullptr);
    std::set_terminate(previous_terminate_);
}

}  // namespace penumbra::sim::kernel
