#pragma once

#include <array>
#include <csignal>
#include <exception>
#include <vector>

namespace penumbra::sim::kernel {

/// While it exists, a memory fault or std::terminate crashes only the simulated process that caused it. A thread that
/// computes for a long time without any call ends the simulation.
class CrashGuard {
  public:
    CrashGuard();
    ~CrashGuard();
    CrashGuard(const CrashGuard&) = delete;
    CrashGuard& operator=(const CrashGuard&) = delete;

  private:
    static constexpr std::array kSignals{SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGVTALRM};

    std::vector<char> handler_stack_;  // the handler must also run after a stack overflow
    stack_t previous_stack_{};
    std::array<struct sigaction, kSignals.size()> previous_actions_{};
    std::terminate_handler previous_terminate_;
};

}  // namespace penumbra::sim::kernel
