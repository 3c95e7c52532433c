#pragma once

#include <csignal>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "sim/os/kernel/thread.h"
#include "sim/os/process.h"

namespace penumbra::sim::kernel {

/// The state behind a Process. The object lives until the simulation ends.
struct Program {
    int pid = 0;
    std::string name;
    Machine* machine = nullptr;
    std::vector<Thread*> threads;
    std::optional<uid_t> user;  ///< of its sockets; empty: the user who runs the simulation

    bool is_frozen = false;
    std::optional<ExitStatus> status;
    WaitQueue exit_waiters;

    std::map<int, struct sigaction> signal_actions;
    std::set<int> pending_signals;
    WaitQueue signal_waiters;

    std::string output;
    std::string errors;
};

}  // namespace penumbra::sim::kernel
