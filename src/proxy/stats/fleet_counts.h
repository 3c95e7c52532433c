#pragma once

#include <array>
#include <cstdint>
#include <map>

#include "metrics/cells.h"
#include "proxy/stats/traffic.h"
#include "routing/scope.h"

namespace penumbra::proxy {

/// What followers have served without the leader. The leader adds it to its own figures.
struct FleetCounts {
    std::uint64_t requests = 0;
    std::uint64_t errors = 0;
    std::uint64_t journal_demand = 0;
    std::map<routing::ScopeId, ScopeOutcomes> outcomes = {};
    std::array<metrics::HistogramSnapshot, 2> answer_times = {};  ///< by Side

    void add(const FleetCounts& more);
    /// Leaves out the scopes without a change.
    FleetCounts since(const FleetCounts& before) const;
};

}  // namespace penumbra::proxy
