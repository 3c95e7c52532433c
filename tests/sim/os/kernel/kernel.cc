#include "sim/os/kernel/kernel.h"

#include <algorithm>
#include <array>
#include <cstdlib>

#include <arpa/inet.h>
#include <execinfo.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/assert.h"
#include "sim/os/kernel/standard_streams.h"

namespace penumbra::sim::kernel {

namespace {

constexpr int kFirstPid = 1000;

/// One line for each frame. `addr2line -Cfe PROGRAM OFFSET` names the function.
std::string stack_trace() {
    std::array<void*, 48> frames{};
    const int count = backtrace(frames.data(), frames.size());
    char** const lines = backtrace_symbols(frames.data(), count);
    std::string text;
    for (int i = 0; lines && i < count; ++i) text += fmt::format("    {}\n", lines[i]);
    std::free(static_cast<void*>(lines));
    return text;
}

}  // namespace

Kernel::Kernel(std::uint64_t seed, const SimulationOptions& options)
    : options_(options),
      seeds_(seed),
      entropy_(seeds_.next()),
      disk_random_(seeds_.next()),
      scheduler_(seeds_.next(), options.time_limit),
      network_(scheduler_, descriptors_, seeds_.next()),
      files_(scheduler_, descriptors_) {}

Kernel& Kernel::get() {
    ASSERT(running_ != nullptr);
    return *running_;
}

Machine& Kernel::add_machine(const std::string& name, const std::string& address) {
    in_addr parsed{};
    if (inet_pton(AF_INET, address.c_str(), &parsed) != 1)
        throw std::invalid_argument(fmt::format("'{}' is not an IPv4 address", address));
    if (name.empty() || name.find('/') != std::string::npos)
        throw std::invalid_argument(fmt::format("'{}' is not a host name", name));
    for (const auto& other : machines_) {
        if (other.name == name || other.address == address)
            throw std::invalid_argument(fmt::format("host {} at {} exists already", other.name, other.address));
    }
    auto& added = machines_.emplace_back(Machine{name, address, ntohl(parsed.s_addr), Disk(scheduler_)});
    network_.attach(added);
    files_.mount(added);
    return added;
}

Program& Kernel::spawn(Machine& machine, std::string name, std::function<int()> main) {
    auto& spawned = programs_.emplace_back();
    spawned.pid = kFirstPid + static_cast<int>(programs_.size());
    spawned.name = std::move(name);
    spawned.machine = &machine;
    start_thread(spawned, "main", [this, &spawned, run = std::move(main)]() mutable {
        const int code = std::exchange(run, nullptr)();
        run_thread_destructors();
        end(spawned, {ExitStatus::Kind::exited, code});
    });
    return spawned;
}

Thread& Kernel::start_thread(Program& program, std::string name, std::function<void()> body) {
    // An exception that leaves the body calls std::terminate, as in a real thread.
    // NOLINTNEXTLINE(bugprone-exception-escape)
    return scheduler_.start(program, std::move(name), [this, run = std::move(body)]() noexcept {
        running_ = this;
        run();
        run_thread_destructors();
    });
}

void Kernel::run_thread_destructors() {
    auto& destructors = thread().destructors;
    while (!destructors.empty()) {
        const auto last = std::move(destructors.back());
        destructors.pop_back();
        last();
    }
}

void Kernel::end(Program& program, ExitStatus status) {
    if (program.status) return;
    if (&program == &programs_.front()) scheduler_.fail("the first process " + to_string(status));
    program.status = status;
    for (Thread* member : program.threads) scheduler_.kill(*member);
    descriptors_.close_all(program);
    scheduler_.wake_all(program.exit_waiters);
}

void Kernel::signal(Program& program, int number) {
    if (program.status) return;
    const auto accepts = [number](const Thread* member) {
        return member->state != Thread::State::ended && sigismember(&member->blocked_signals, number) == 0;
    };
    if (number != SIGKILL && std::ranges::none_of(program.threads, accepts)) {
        program.pending_signals.insert(number);
        return scheduler_.wake_all(program.signal_waiters);
    }
    const auto action = program.signal_actions.find(number);
    const auto handler = action == program.signal_actions.end() ? SIG_DFL : action->second.sa_handler;
    if (number == SIGKILL || handler == SIG_DFL) return end(program, {ExitStatus::Kind::killed, number});
    if (handler != SIG_IGN) start_thread(program, "signal", [handler, number] { handler(number); });
}

void Kernel::lose_power(Machine& machine, Unsynced unsynced) {
    network_.silence(machine);
    for (auto& victim : programs_) {
        if (victim.machine == &machine) end(victim, {ExitStatus::Kind::killed, SIGKILL});
    }
    machine.disk.lose_power(unsynced == Unsynced::partly_lost ? &disk_random_ : nullptr);
}

void Kernel::exit(ExitStatus status) {
    end(program(), status);
    scheduler_.leave_if_ended();
    __builtin_unreachable();
}

void Kernel::crash(int signal, std::string_view reason) {
    if (is_in_first_program()) scheduler_.fail(fmt::format("{}\n{}", reason, stack_trace()));
    capture(STDERR_FILENO, fmt::format("thread {} crashed: {}\n{}", thread().name, reason, stack_trace()));
    exit({ExitStatus::Kind::crashed, signal});
}

void Kernel::unsupported(std::string_view call) {
    scheduler_.fail(fmt::format("the simulation does not support {}\n{}", call, stack_trace()));
}

// NOLINTNEXTLINE(bugprone-exception-escape): fmt throws only for a precision that this format does not have
void Kernel::capture(int descriptor, std::string_view text) noexcept {
    auto& captured = descriptor == STDOUT_FILENO ? program().output : program().errors;
    captured += text;
    if (!options_.echo_output) return;
    // Only whole lines are echoed, so that those of different processes do not mix.
    const auto last_end = captured.rfind('\n', captured.size() - text.size() - 1);
    std::size_t begin = captured.size() == text.size() || last_end == std::string::npos ? 0 : last_end + 1;
    for (std::size_t end = 0; (end = captured.find('\n', begin)) != std::string::npos; begin = end + 1) {
        // This allocates nothing, so that the echo does not change the addresses of objects.
        std::array<char, 80> prefix{};
        const auto seconds = std::chrono::duration<double>(scheduler_.now()).count();
        const auto written = fmt::format_to_n(prefix.data(), prefix.size(), "[{:11.6f} {}] ", seconds, program().name);
        write_real(STDERR_FILENO, {prefix.data(), written.out});
        write_real(STDERR_FILENO, std::string_view(captured).substr(begin, end + 1 - begin));
    }
}

}  // namespace penumbra::sim::kernel
