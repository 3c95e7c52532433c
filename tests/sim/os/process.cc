#include "sim/os/process.h"

#include <fmt/format.h>

#include "sim/os/kernel/kernel.h"

namespace penumbra::sim {

using kernel::Kernel;

std::string to_string(const ExitStatus& status) {
    switch (status.kind) {
        case ExitStatus::Kind::exited:
            return fmt::format("exited with {}", status.code);
        case ExitStatus::Kind::killed:
            return fmt::format("was killed by signal {}", status.code);
        case ExitStatus::Kind::crashed:
            return fmt::format("crashed with signal {}", status.code);
    }
    __builtin_unreachable();
}

Process Process::spawn(Host host, std::string name, std::function<int()> main) {
    return Process(Kernel::get().spawn(host.machine(), std::move(name), std::move(main)));
}

Process Process::current() {
    return Process(Kernel::get().program());
}

std::vector<Process> Process::all() {
    std::vector<Process> processes;
    for (auto& program : Kernel::get().programs()) processes.emplace_back(program);
    return processes;
}

const std::string& Process::name() const {
    return program_->name;
}

Host Process::host() const {
    return Host(*program_->machine);
}

int Process::pid() const {
    return program_->pid;
}

void Process::signal(int number) const {
    if (number == SIGSTOP) return freeze();
    if (number == SIGCONT) return thaw();
    Kernel::get().signal(*program_, number);
    Kernel::get().scheduler().leave_if_ended();
}

void Process::kill() const {
    signal(SIGKILL);
}

void Process::freeze() const {
    program_->is_frozen = true;
    Kernel::get().scheduler().apply_freezes();
}

void Process::thaw() const {
    program_->is_frozen = false;
    Kernel::get().scheduler().apply_freezes();
}

void Process::set_user(unsigned user) const {
    program_->user = user;
}

std::optional<ExitStatus> Process::exit_status() const {
    return program_->status;
}

std::optional<ExitStatus> Process::wait(Nanos timeout) const {
    auto& scheduler = Kernel::get().scheduler();
    if (!program_->status) scheduler.wait(program_->exit_waiters, scheduler.in(timeout), "the end of a process");
    return program_->status;
}

const std::string& Process::output() const {
    return program_->output;
}

const std::string& Process::errors() const {
    return program_->errors;
}

}  // namespace penumbra::sim
