#pragma once

#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "sim/os/kernel/file_system.h"
#include "sim/os/kernel/heap.h"
#include "sim/os/kernel/network.h"
#include "sim/os/kernel/program.h"
#include "sim/os/simulation.h"

namespace penumbra::sim::kernel {

/// Everything that one simulation owns, and the life of its machines and processes.
class Kernel {
  public:
    Kernel(std::uint64_t seed, const SimulationOptions& options);

    /// The kernel of the calling thread. Null outside a simulation, and so on every other real thread.
    static Kernel* running() { return running_; }
    /// Asserts that the caller is in a simulation.
    static Kernel& get();

    Heap& heap() { return heap_; }
    Scheduler& scheduler() { return scheduler_; }
    DescriptorTable& descriptors() { return descriptors_; }
    Network& network() { return network_; }
    FileSystem& files() { return files_; }
    /// The source of all randomness that processes ask for.
    Random& entropy() { return entropy_; }
    const SimulationOptions& options() const { return options_; }

    Thread& thread() const { return scheduler_.current(); }
    Program& program() const { return *thread().program; }
    Machine& machine() const { return *program().machine; }
    /// The first process runs the test. It keeps the real stdout, stderr and file system.
    bool is_in_first_program() const { return &program() == &programs_.front(); }
    std::deque<Program>& programs() { return programs_; }

    /// Throws std::invalid_argument if the name or the address is malformed or taken.
    Machine& add_machine(const std::string& name, const std::string& address);
    Program& spawn(Machine& machine, std::string name, std::function<int()> main);
    Thread& start_thread(Program& program, std::string name, std::function<void()> body);

    /// A caller that may have ended its own process with one of these must call Scheduler::leave_if_ended() next.
    void end(Program& program, ExitStatus status);
    void signal(Program& program, int number);
    void lose_power(Machine& machine, Unsynced unsynced);

    /// Both end the calling process.
    [[noreturn]] void exit(ExitStatus status);
    [[noreturn]] void crash(int signal, std::string_view reason);
    /// Ends the simulation.
    [[noreturn]] void unsupported(std::string_view call);

    /// Takes what the calling process writes to descriptor 1 or 2.
    void capture(int descriptor, std::string_view text) noexcept;

  private:
    void run_thread_destructors();

    static inline constinit thread_local Kernel* running_ = nullptr;

    const SimulationOptions options_;
    Heap heap_;
    // Each part draws from its own generator, so that a draw in one does not shift the others.
    Random seeds_;
    Random entropy_;
    Random disk_random_;
    Scheduler scheduler_;
    DescriptorTable descriptors_;
    Network network_;
    FileSystem files_;
    std::deque<Machine> machines_;
    std::deque<Program> programs_;
};

}  // namespace penumbra::sim::kernel
