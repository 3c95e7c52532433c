#include "sim/os/host.h"

#include "sim/os/kernel/kernel.h"

namespace penumbra::sim {

using kernel::Kernel;

Host Host::add(const std::string& name, const std::string& address) {
    return Host(Kernel::get().add_machine(name, address));
}

Host Host::current() {
    return Host(Kernel::get().machine());
}

const std::string& Host::name() const {
    return machine_->name;
}

const std::string& Host::address() const {
    return machine_->address;
}

void Host::set_clock_offset(Nanos offset) const {
    machine_->clock_offset = offset;
}

void Host::lose_boot_time(Nanos time) const {
    machine_->boot_clock_lag += time;
}

Nanos Host::clock_offset() const {
    return machine_->clock_offset;
}

std::filesystem::path Host::directory() const {
    return std::filesystem::path(kernel::FileSystem::kRoot) / name();
}

void Host::set_sync_latency(Nanos latency) const {
    machine_->disk.set_sync_latency(latency);
}

void Host::stall_disk() const {
    machine_->disk.stall();
}

void Host::resume_disk() const {
    machine_->disk.resume();
}

void Host::power_loss(Unsynced unsynced) const {
    Kernel::get().lose_power(*machine_, unsynced);
    Kernel::get().scheduler().leave_if_ended();
}

void Host::lose_disk() const {
    Kernel::get().lose_power(*machine_, Unsynced::all_lost);
    machine_->disk.erase();
    Kernel::get().scheduler().leave_if_ended();
}

}  // namespace penumbra::sim
