#include "app/process/process_metrics.h"

#include <chrono>
#include <cstdlib>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/bounded_cache.h"

namespace penumbra::app {
namespace {

double value_of(const std::string& text, const std::string& name) {
    const auto at = text.find("\n" + name + " ");
    return at == std::string::npos ? -1 : std::strtod(text.c_str() + at + name.size() + 2, nullptr);
}

TEST(ProcessMetrics, TellWhatRunsSinceWhenAndWhatItTakes) {
    metrics::MetricWriter out;
    collect_process(out, {"0.1.0", "8aa4295"});
    const auto text = out.text();
    EXPECT_THAT(text, testing::HasSubstr("penumbra_build_info{version=\"0.1.0\",commit=\"8aa4295\"} 1\n"));
    const auto now = std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count();
    const auto started = value_of(text, "process_start_time_seconds");
    EXPECT_GT(started, now - 24 * 3600.0);
    EXPECT_LT(started, now + 60);
    const auto used = value_of(text, "process_cpu_seconds_total");
    EXPECT_GT(used, 0);
    EXPECT_LT(used, 3600);
    const auto resident = value_of(text, "process_resident_memory_bytes");
    EXPECT_GT(resident, 1 << 20);
    EXPECT_LT(resident, 1e12);
}

TEST(ProcessMetrics, CountWhatExceedsEachCapacity) {
    const auto exceeded = [](const std::string& capacity) {
        metrics::MetricWriter out;
        collect_process(out, {});
        return value_of(out.text(), "penumbra_capacity_exceeded_total{capacity=\"" + capacity + "\"}");
    };
    const auto texts = exceeded("cached_texts");
    const auto pools = exceeded("pools");
    ASSERT_GE(pools, 0) << "a series exists before its first increase";
    BoundedCache<int, int> cache(2, Capacity::cached_texts);
    for (int key = 0; key < 5; ++key) cache.put(key, key);
    EXPECT_EQ(exceeded("cached_texts"), texts + 3);
    EXPECT_EQ(exceeded("pools"), pools);
}

}  // namespace
}  // namespace penumbra::app
