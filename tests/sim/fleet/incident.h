#pragma once

#include <string_view>
#include <vector>

#include "sim/fleet/testbed.h"

namespace penumbra::sim::incidents {

/// A sequence of faults that reaches one of the narrow cases of the fleet's protocol. The seed varies its times.
struct Incident {
    std::string_view name;
    Start start;
    void (*disturb)(Testbed&);
};
using Incidents = std::vector<Incident>;

Incidents lease_incidents();
Incidents phase_incidents();
Incidents write_incidents();
Incidents share_incidents();

inline Incidents all_incidents() {
    Incidents all;
    for (const auto& some : {lease_incidents(), phase_incidents(), write_incidents(), share_incidents()})
        all.insert(all.end(), some.begin(), some.end());
    return all;
}

}  // namespace penumbra::sim::incidents
