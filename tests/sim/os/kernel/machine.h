#pragma once

#include <cstdint>
#include <string>

#include "sim/os/kernel/disk.h"

namespace penumbra::sim::kernel {

/// The state behind a Host. The object lives until the simulation ends.
struct Machine {
    std::string name;
    std::string address;
    std::uint32_t ip = 0;  ///< in host byte order
    Disk disk;
    Nanos clock_offset{};
    Nanos boot_clock_lag{};
    std::uint16_t last_port = 0;  ///< the ephemeral port that was chosen last
};

}  // namespace penumbra::sim::kernel
