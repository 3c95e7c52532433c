#include "app/process/process_metrics.h"

#include <fstream>
#include <sstream>

#include <time.h>
#include <unistd.h>

#include "base/capacities.h"

namespace penumbra::app {

namespace {

/// A number behind `name` in a file of "name number" lines, such as "btime 1795370400"; 0 where there is none.
std::uint64_t number_after(const char* file, std::string_view name) {
    std::ifstream in(file);
    for (std::string word; in >> word;) {
        std::uint64_t number = 0;
        if (word == name) return in >> number ? number : 0;
    }
    return 0;
}

/// Field 22 of /proc/self/stat: ticks from the machine's start to ours. The name in field 2 may hold spaces, and ends
/// with the last ')'.
std::uint64_t started_at_tick() {
    std::ifstream in("/proc/self/stat");
    std::string line;
    std::getline(in, line);
    std::istringstream fields(line.substr(line.rfind(')') + 1));
    std::string skipped;
    for (int field = 3; field < 22; ++field) fields >> skipped;
    std::uint64_t tick = 0;
    return fields >> tick ? tick : 0;
}

}  // namespace

void collect_process(metrics::MetricWriter& out, const Build& build) {
    out.gauge("penumbra_build_info", "Always 1. The labels identify the build.", 1,
              {{"version", build.version}, {"commit", build.commit}});
    for (const auto& [capacity, count] : exceeded_counts()) {
        out.counter("penumbra_capacity_exceeded_total", "Items that did not fit into a fixed capacity.", count,
                    {{"capacity", capacity}});
    }
    const auto ticks = sysconf(_SC_CLK_TCK);
    const auto booted = number_after("/proc/stat", "btime");
    if (ticks > 0 && booted > 0) {
        out.gauge("process_start_time_seconds", "When the process started, in seconds since 1970-01-01 UTC.",
                  static_cast<double>(booted) + static_cast<double>(started_at_tick()) / static_cast<double>(ticks));
    }
    timespec used{};
    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &used) == 0) {
        out.seconds("process_cpu_seconds_total", "CPU time of all threads.",
                    Seconds(used.tv_sec) + Nanos(used.tv_nsec));
    }
    // In kB.
    const auto resident = number_after("/proc/self/status", "VmRSS:");
    if (resident > 0) {
        out.gauge("process_resident_memory_bytes", "Resident memory of the process.",
                  static_cast<double>(resident) * 1024);
    }
}

}  // namespace penumbra::app
