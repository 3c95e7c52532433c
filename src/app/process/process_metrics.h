#pragma once

#include <string>

#include "metrics/exposition.h"

namespace penumbra::app {

struct Build {
    std::string version;  ///< "0.1.0"
    std::string commit;   ///< "8aa4295"; empty where it is not known
};

/// What this process was built from, when it started, and what it takes of processors and memory, by the names that
/// Prometheus' own clients use. Reads /proc/self; any thread.
void collect_process(metrics::MetricWriter& out, const Build& build);

}  // namespace penumbra::app
