#pragma once

#include <csignal>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "sim/os/kernel/thread_storage.h"

namespace penumbra::sim::kernel {

/// Virtual time since the start of the simulation.
using Time = Nanos;
inline constexpr Time kNever = Time::max();

/// Names a timer of the scheduler. Timers of one time fire in the order of their creation.
struct TimerKey {
    Time at;
    std::uint64_t number;

    bool operator<(const TimerKey& other) const { return at != other.at ? at < other.at : number < other.number; }
};

struct Program;
struct Thread;

/// The threads that wait for something, oldest first. It may still list threads that have been woken or killed.
using WaitQueue = std::vector<Thread*>;

/// A simulated thread: a fiber, and what libc keeps for a thread. The object lives until the simulation ends.
struct Thread {
    enum class State { runnable, blocked, ended };

    int id = 0;
    std::string name;
    Program* program = nullptr;
    std::function<void()> body;

    State state = State::runnable;
    const char* waits_for = "";
    std::optional<TimerKey> timeout;
    bool timed_out = false;
    /// The thread is not preempted while it holds a lock. The lock may be static, and so shared with other processes,
    /// which a kill or a freeze of this thread would then block.
    int locks_held = 0;

    void* stack = nullptr;
    void* context = nullptr;
    std::optional<ThreadStorage> storage;

    WaitQueue joiners;
    void* result = nullptr;
    sigset_t blocked_signals{};
    std::map<unsigned, void*> specifics;             ///< by pthread_key_t
    std::vector<std::function<void()>> destructors;  ///< of thread_local variables, in the order of construction
};

}  // namespace penumbra::sim::kernel
