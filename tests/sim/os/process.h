#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "sim/os/host.h"

namespace penumbra::sim {

namespace kernel {
struct Program;
}

struct ExitStatus {
    enum class Kind {
        exited,   ///< main returned, or a thread called _exit
        killed,   ///< by kill(), a power loss, or a signal that the process does not handle
        crashed,  ///< a failed ASSERT, abort(), an uncaught exception or a memory fault; Process::errors() has details
    };
    Kind kind = Kind::exited;
    int code = 0;  ///< the exit code, or else the signal

    bool operator==(const ExitStatus&) const = default;
};

/// Such as "exited with 2" or "crashed with signal 6".
std::string to_string(const ExitStatus& status);

/// A group of threads and descriptors on a host. All processes share one address space, and so they share static
/// variables. A handle: copies name the same process, and all are valid until the simulation ends.
class Process {
  public:
    /// The process ends when `main` returns. Its first thread is named "main".
    static Process spawn(Host host, std::string name, std::function<int()> main);
    /// The process of the calling thread.
    static Process current();
    /// Every process so far, in the order of their start.
    static std::vector<Process> all();

    const std::string& name() const;
    Host host() const;
    int pid() const;

    /// As kill(2). Like kill(), freeze() and thaw(), it does nothing if the process has ended.
    void signal(int number) const;
    /// SIGKILL. The threads never run again and no destructor runs. Descriptors are closed, which releases file locks.
    void kill() const;
    /// SIGSTOP. The host still accepts connections and data for the process.
    void freeze() const;
    void thaw() const;

    /// Its sockets belong to this user from now on. Files have no owners.
    void set_user(unsigned user) const;

    /// Empty while the process runs.
    std::optional<ExitStatus> exit_status() const;
    /// Empty if the process still runs after `timeout`.
    std::optional<ExitStatus> wait(Nanos timeout) const;
    /// What the process has written to stdout and to stderr.
    const std::string& output() const;
    const std::string& errors() const;

    explicit Process(kernel::Program& program) : program_(&program) {}
    bool operator==(const Process&) const = default;

  private:
    kernel::Program* program_;
};

}  // namespace penumbra::sim
