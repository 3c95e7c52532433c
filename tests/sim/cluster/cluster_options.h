#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"
#include "runtime/endpoint.h"
#include "sim/store/release.h"

namespace penumbra::sim {

struct ClusterOptions {
    std::string name = "simulated";
    std::string datacenter = "datacenter1";
    Release release = Release::v5_0;
    std::vector<Endpoint> nodes = {};  ///< the CQL address of each node
    /// Determines tokens, host ids, table ids and the format of paging states. Give each cluster its own.
    std::uint64_t seed = 0;
    std::size_t tokens_per_node = 4;
    Nanos write_timeout = Seconds(2);
    Nanos read_timeout = Seconds(5);
    /// A node finds the events that other nodes and the test have caused by polling, because it may run in another
    /// simulated process.
    Nanos event_interval = Millis(250);
    const Clock* clock = &Clock::system();
};

}  // namespace penumbra::sim
