#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "control/coordinator.h"
#include "control/rollout/plan.h"

namespace penumbra::control {

/// What a rollout would read, and for how long. A pass that resumes counts in full.
struct Estimate {
    std::vector<JobKind> passes;
    std::size_t tables = 0;            ///< that were sampled
    std::vector<std::string> unknown;  ///< the other tables, each with its cause; the sizes lack them
    double rows = 0;                   ///< of one pass
    double bytes = 0;                  ///< the same, as in PartitionSize
    double rows_per_second = 0;
    bool is_rate_assumed = true;  ///< no limit sets the rate
    double seconds = 0;           ///< of all passes and soaks
};

/// Samples the source's tables for at most CoordinatorOptions::probe_timeout. It never fails.
Task<Estimate> estimate_rollout(const Coordinator* coordinator, std::vector<Migration> migrations, RolloutSpec spec,
                                WavePlan plan);

}  // namespace penumbra::control
