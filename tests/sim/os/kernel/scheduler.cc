#include "sim/os/kernel/scheduler.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <sys/mman.h>

#include "sim/os/kernel/program.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::kernel {

namespace {

namespace context = boost::context::detail;

/// As large as a real thread's stack. Only the pages that are touched cost memory.
constexpr std::size_t kStackBytes = 8 << 20;
constexpr std::size_t kGuardBytes = 64 << 10;

constexpr Nanos kCallCost{50};
constexpr unsigned kCallsPerStep = 10'000;
constexpr Micros kStepCost{1};
/// Threads that stay busy for this many steps probably poll for a later time. Larger steps take them there sooner.
constexpr std::uint64_t kPollingSteps = 20'000;
constexpr Micros kPollingStepCost{200};
constexpr std::uint64_t kLivelockSteps = 1'000'000;
constexpr std::uint64_t kPreemptOneIn = 8;

}  // namespace

Scheduler::~Scheduler() {
    for (const auto& thread : threads_) {
        if (thread.stack) munmap(thread.stack, kStackBytes);
    }
    for (void* stack : free_stacks_) munmap(stack, kStackBytes);
}

void Scheduler::run() {
    ThreadStorage outside;
    outside.save();
    {
        const SuspendedRuntime runtime;
        loop();
    }
    outside.load();
    if (failure_.empty()) return;
    throw SimulationError(
        fmt::format("{} (at {:.6f} s)\n{}", failure_, std::chrono::duration<double>(now_).count(), describe_threads()));
}

void Scheduler::loop() {
    while (!is_stopped_ && failure_.empty()) {
        fire_due_timers();
        if (now_ > limit_) {
            failure_ = "the simulation has reached its time limit";
        } else if (busy_steps_ > kLivelockSteps) {
            failure_ = fmt::format("livelock: threads have run {} times without a pause", kLivelockSteps);
        } else if (!runnable_.empty()) {
            std::swap(runnable_[random_.below(runnable_.size())], runnable_.back());
            Thread& next = *runnable_.back();
            runnable_.pop_back();
            step(next);
        } else if (!timers_.empty()) {
            now_ = timers_.begin()->first.at;
            busy_steps_ = 0;
        } else {
            failure_ = "deadlock: every thread waits, and no timer is set";
        }
    }
}

void Scheduler::fire_due_timers() {
    while (!timers_.empty() && timers_.begin()->first.at <= now_) timers_.extract(timers_.begin()).mapped()();
}

void Scheduler::step(Thread& thread) {
    ++steps_;
    now_ += ++busy_steps_ < kPollingSteps ? kStepCost : kPollingStepCost;
    calls_in_step_ = 0;
    trace(static_cast<std::uint64_t>(thread.id));
    trace(static_cast<std::uint64_t>(now_.count()));

    if (loaded_ != &thread) {
        if (loaded_ && loaded_->storage) loaded_->storage->save();
        thread.storage->load();
        loaded_ = &thread;
    }
    current_ = &thread;
    const auto back = context::jump_fcontext(thread.context, this);
    current_ = nullptr;
    thread.context = back.fctx;
    // The stack of a killed thread is not used again, because other threads may still point into it.
    const bool has_returned = back.data != nullptr;
    if (has_returned) free_stacks_.push_back(std::exchange(thread.stack, nullptr));
}

void Scheduler::enter(context::transfer_t from) {
    auto& self = *static_cast<Scheduler*>(from.data);
    self.loop_context_ = from.fctx;
    Thread& thread = self.current();
    // On this stack the captures are dropped with a killed thread.
    std::exchange(thread.body, nullptr)();
    self.kill(thread);
    context::jump_fcontext(self.loop_context_, &thread);
}

void Scheduler::suspend() {
    const SuspendedRuntime runtime;
    loop_context_ = context::jump_fcontext(loop_context_, nullptr).fctx;
}

void Scheduler::stop() {
    is_stopped_ = true;
    suspend();
    __builtin_unreachable();
}

void Scheduler::fail(std::string reason) {
    failure_ = fmt::format("{}/{}: {}", current_->program->name, current_->name, std::move(reason));
    stop();
}

void* Scheduler::take_stack() {
    if (!free_stacks_.empty()) {
        void* const stack = free_stacks_.back();
        free_stacks_.pop_back();
        return stack;
    }
    void* const stack = mmap(nullptr, kStackBytes, PROT_READ | PROT_WRITE,
                             MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED || mprotect(stack, kGuardBytes, PROT_NONE) != 0) throw std::bad_alloc();
    return stack;
}

Thread& Scheduler::start(Program& program, std::string name, std::function<void()> body) {
    void* const stack = take_stack();
    Thread& thread = threads_.emplace_back();
    thread.id = static_cast<int>(threads_.size());
    thread.name = std::move(name);
    thread.program = &program;
    thread.body = std::move(body);
    thread.storage.emplace();
    thread.stack = stack;
    thread.context = context::make_fcontext(static_cast<char*>(stack) + kStackBytes, kStackBytes - kGuardBytes, enter);
    program.threads.push_back(&thread);
    enqueue(thread);
    return thread;
}

Thread* Scheduler::find(std::uint64_t id) {
    return id >= 1 && id <= threads_.size() ? &threads_[id - 1] : nullptr;
}

void Scheduler::kill(Thread& thread) {
    if (thread.state == Thread::State::ended) return;
    thread.state = Thread::State::ended;
    thread.storage.reset();
    cancel(thread.timeout);
    std::erase(runnable_, &thread);
    std::erase(parked_, &thread);
    wake_all(thread.joiners);
}

void Scheduler::leave_if_ended() {
    if (current_->state == Thread::State::ended) suspend();
}

void Scheduler::apply_freezes() {
    std::ranges::copy(std::exchange(parked_, {}), std::back_inserter(runnable_));
    for (Thread* thread : std::exchange(runnable_, {})) enqueue(*thread);
    if (current_->program->is_frozen) yield();
}

void Scheduler::enqueue(Thread& thread) {
    (thread.program->is_frozen ? parked_ : runnable_).push_back(&thread);
}

bool Scheduler::wait(std::span<WaitQueue* const> queues, Time deadline, const char* waits_for) {
    Thread& thread = *current_;
    thread.state = Thread::State::blocked;
    thread.waits_for = waits_for;
    thread.timed_out = false;
    for (WaitQueue* queue : queues) queue->push_back(&thread);
    if (deadline != kNever) {
        thread.timeout = call_at(deadline, [this, &thread] {
            thread.timeout.reset();
            thread.timed_out = true;
            wake(thread);
        });
    }
    suspend();
    for (WaitQueue* queue : queues) std::erase(*queue, &thread);
    return !thread.timed_out;
}

bool Scheduler::wait(WaitQueue& queue, Time deadline, const char* waits_for) {
    return wait(std::array{&queue}, deadline, waits_for);
}

void Scheduler::sleep_until(Time deadline, const char* waits_for) {
    wait({}, deadline, waits_for);
}

void Scheduler::wake(Thread& thread) {
    if (thread.state != Thread::State::blocked) return;
    thread.state = Thread::State::runnable;
    cancel(thread.timeout);
    enqueue(thread);
}

void Scheduler::wake_all(WaitQueue& queue) {
    for (Thread* thread : queue) wake(*thread);
    queue.clear();
}

void Scheduler::wake_all_at(const void* address) {
    if (const auto found = by_address_.find(address); found != by_address_.end()) wake_all(found->second);
}

void Scheduler::wake_one(WaitQueue& queue) {
    const auto first = std::ranges::find(queue, Thread::State::blocked, &Thread::state);
    if (first != queue.end()) wake(**first);
}

void Scheduler::yield() {
    enqueue(*current_);
    suspend();
}

void Scheduler::maybe_preempt() {
    if (current_->locks_held == 0 && !runnable_.empty() && random_.one_in(kPreemptOneIn)) yield();
}

void Scheduler::charge_call() {
    now_ += kCallCost;
    if (++calls_in_step_ >= kCallsPerStep && current_->locks_held == 0) yield();
}

TimerKey Scheduler::call_at(Time at, std::function<void()> action) {
    const TimerKey key{at, ++timers_made_};
    timers_.emplace(key, std::move(action));
    return key;
}

void Scheduler::cancel(std::optional<TimerKey>& timer) {
    if (timer) timers_.erase(*timer);
    timer.reset();
}

void Scheduler::trace(std::uint64_t value) {
    hash_ = (hash_ ^ value) * 0x9e3779b97f4a7c15;
    hash_ ^= hash_ >> 32;
}

void Scheduler::trace(std::string_view bytes) {
    trace(bytes.size());
    for (std::size_t at = 0; at < bytes.size(); at += sizeof(std::uint64_t)) {
        std::uint64_t word = 0;
        std::memcpy(&word, bytes.data() + at, std::min(sizeof word, bytes.size() - at));
        trace(word);
    }
}

std::string Scheduler::describe_threads() const {
    std::string text;
    for (const auto& thread : threads_) {
        if (thread.state == Thread::State::ended) continue;
        const bool is_blocked = thread.state == Thread::State::blocked;
        text += fmt::format("  {}/{} {}{}{}\n", thread.program->name, thread.name, is_blocked ? "waits for " : "runs",
                            is_blocked ? thread.waits_for : "", thread.program->is_frozen ? " (frozen)" : "");
    }
    return text;
}

}  // namespace penumbra::sim::kernel
