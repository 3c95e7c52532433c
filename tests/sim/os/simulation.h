#pragma once

#include <cstdint>
#include <functional>
#include <stdexcept>

#include "base/clock.h"

/// A simulated operating system (README.md). Inside simulate(), threads, clocks, sockets and files of unchanged code
/// run on one real thread in virtual time. All other functions of this folder require a running simulation.
namespace penumbra::sim {

/// The wall clock of a host without an offset when the simulation starts: 2030-01-01 00:00:00 UTC.
inline constexpr Seconds kEpoch{1'893'456'000};

struct SimulationOptions {
    Nanos time_limit = std::chrono::hours(24);  ///< of virtual time
    unsigned processors = 2;                    ///< that each host reports
    bool echo_output = false;  ///< copies the output of each process to the real stderr, with its name and the time
};

struct SimulationSummary {
    Nanos elapsed{};
    std::uint64_t steps = 0;  ///< how often the scheduler ran a thread
    std::uint64_t trace_hash = 0;
};

/// The simulation cannot continue: a deadlock, a livelock, the time limit, an unsupported call, or a crash of the first
/// process. The text names the threads and what they wait for.
class SimulationError : public std::runtime_error {
  public:
    using std::runtime_error::runtime_error;
};

/// Runs `main` as the first process, on the host "test" (10.255.255.1), and returns when `main` returns. The output of
/// that process is not captured. Threads that still run are dropped without unwinding. Throws SimulationError, or the
/// exception that left `main`.
SimulationSummary simulate(std::uint64_t seed, std::function<void()> main, const SimulationOptions& options = {});

/// Virtual time since the start. Unlike a clock, it costs no time to read.
Nanos elapsed();
/// A running hash of all scheduling steps, their times and all bytes sent.
std::uint64_t trace_hash();

/// Executes the program again without address space randomization, unless that is already off. Call it first in main().
/// Returns false if the kernel refuses. Objects from `new` have the same order in each run even then, but code that
/// hashes an address may differ.
bool fix_addresses(char** argv);

}  // namespace penumbra::sim
