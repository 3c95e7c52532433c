#pragma once

#include <deque>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>

#include <boost/context/detail/fcontext.hpp>

#include "sim/os/kernel/random.h"
#include "sim/os/kernel/thread.h"

namespace penumbra::sim::kernel {

/// Runs threads as fibers on the calling thread, and owns virtual time and the trace hash.
///
/// A step runs one thread, drawn from the runnable ones, until it blocks or yields. When no thread is runnable, time
/// jumps to the next timer. Timers fire between steps and must not block.
///
/// It uses Boost's fcontext and not its `fiber`, because that class unwinds a stack that is dropped, and a killed
/// thread must run no destructor.
class Scheduler {
  public:
    Scheduler(std::uint64_t seed, Time limit) : random_(seed), limit_(limit) {}
    ~Scheduler();
    Scheduler(const Scheduler&) = delete;
    Scheduler& operator=(const Scheduler&) = delete;

    /// Returns after stop(). Throws SimulationError after fail(), a deadlock, a livelock or the time limit.
    void run();
    /// Both end the simulation. A thread must call them.
    [[noreturn]] void stop();
    [[noreturn]] void fail(std::string reason);

    Thread& start(Program& program, std::string name, std::function<void()> body);
    Thread& current() const { return *current_; }
    bool is_in_thread() const { return current_ != nullptr; }
    Thread* find(std::uint64_t id);
    /// The thread never runs again. The current thread continues until leave_if_ended().
    void kill(Thread& thread);
    void leave_if_ended();
    /// Follows a change of Program::is_frozen.
    void apply_freezes();

    /// Blocks until a wake on one of the queues. Returns false if the deadline came first.
    bool wait(std::span<WaitQueue* const> queues, Time deadline, const char* waits_for);
    bool wait(WaitQueue& queue, Time deadline, const char* waits_for);
    void sleep_until(Time deadline, const char* waits_for = "the end of a sleep");
    void wake_all(WaitQueue& queue);
    void wake_one(WaitQueue& queue);
    /// The queue of a mutex, a condition variable or a futex.
    WaitQueue& queue_at(const void* address) { return by_address_[address]; }
    void wake_all_at(const void* address);
    void yield();
    /// Sometimes lets other threads run first. Calls with an effect on other threads use it.
    void maybe_preempt();

    Time now() const { return now_; }
    /// The time `duration` from now, or kNever if that would overflow.
    Time in(Nanos duration) const { return duration >= kNever - now_ ? kNever : now_ + duration; }
    /// Accounts for a call that does not block. A loop of such calls lets time pass and other threads run.
    void charge_call();
    TimerKey call_at(Time at, std::function<void()> action);
    void cancel(std::optional<TimerKey>& timer);

    void trace(std::uint64_t value);
    void trace(std::string_view bytes);
    std::uint64_t trace_hash() const { return hash_; }
    std::uint64_t steps() const { return steps_; }

  private:
    static void enter(boost::context::detail::transfer_t from);
    void loop();
    void fire_due_timers();
    void step(Thread& thread);
    void suspend();
    void wake(Thread& thread);
    void enqueue(Thread& thread);
    void* take_stack();
    std::string describe_threads() const;

    Random random_;
    const Time limit_;
    Time now_{};
    std::uint64_t hash_ = 0;
    std::uint64_t steps_ = 0;
    std::uint64_t busy_steps_ = 0;  // since all threads were last blocked
    unsigned calls_in_step_ = 0;

    // A runnable thread that is not the current one is in `runnable_`, or in `parked_` if its process is frozen.
    std::deque<Thread> threads_;
    std::vector<Thread*> runnable_;
    std::vector<Thread*> parked_;
    Thread* current_ = nullptr;
    Thread* loaded_ = nullptr;  // whose thread_local variables are in place
    void* loop_context_ = nullptr;
    std::vector<void*> free_stacks_;

    std::map<TimerKey, std::function<void()>> timers_;
    std::uint64_t timers_made_ = 0;
    std::unordered_map<const void*, WaitQueue> by_address_;  // never iterated: addresses may differ between runs

    bool is_stopped_ = false;
    std::string failure_;
};

}  // namespace penumbra::sim::kernel
