#include "sync/scan/read_method.h"

#include <map>

#include <gtest/gtest.h>

namespace penumbra::sync {
namespace {

using enum ReadMethod;

constexpr double kPartitions = 1'000'000;

Nanos part_of(int seconds, double share) {
    return Nanos(static_cast<std::int64_t>(seconds * share * 1e9));
}

/// `seconds` is what each method takes for the whole table. Returns the number of probes.
int probe(MethodChooser& chooser, const std::map<ReadMethod, int>& seconds) {
    chooser.record(keys, 0.01, part_of(seconds.at(keys), 0.01));
    int probes = 0;
    for (; const auto next = chooser.start_probe(); ++probes) {
        const auto share = next->partitions / kPartitions;
        chooser.record_probe(next->method, share, part_of(seconds.at(next->method), share));
    }
    return probes;
}

TEST(MethodChooser, TakesTheFastestMethod) {
    const auto best_of = [](const std::map<ReadMethod, int>& seconds) {
        MethodChooser chooser;
        probe(chooser, seconds);
        return chooser.best();
    };
    EXPECT_EQ(best_of({{keys, 10}, {filter, 30}, {full, 30}}), keys);
    EXPECT_EQ(best_of({{keys, 30}, {filter, 10}, {full, 20}}), filter);
    EXPECT_EQ(best_of({{keys, 30}, {filter, 30}, {full, 10}}), full);
    EXPECT_EQ(best_of({{keys, 30}, {filter, 40}, {full, 20}}), keys) << "a full read must be twice as fast";
}

TEST(MethodChooser, CountsTheListingOfKeysOnlyIfThisScanPaidForIt) {
    for (const int listing : {0, 20}) {
        MethodChooser chooser;
        chooser.record_listing(0.01, part_of(listing, 0.01));
        probe(chooser, {{keys, 5}, {filter, 10}, {full, 100}});
        EXPECT_EQ(chooser.best(), listing == 0 ? keys : filter);
    }
}

TEST(MethodChooser, ProbesAHopelessMethodOnceAndARuledOutOneNever) {
    MethodChooser chooser;
    chooser.rule_out(filter);
    EXPECT_EQ(probe(chooser, {{keys, 1}, {filter, 0}, {full, 100}}), 1);
    EXPECT_EQ(chooser.best(), keys);
}

TEST(MethodChooser, LeavesAMethodThatGetsSlow) {
    MethodChooser chooser;
    probe(chooser, {{keys, 30}, {filter, 10}, {full, 100}});
    ASSERT_EQ(chooser.best(), filter);
    chooser.record(filter, 0.01, part_of(100, 0.01));
    EXPECT_EQ(chooser.best(), keys);
}

}  // namespace
}  // namespace penumbra::sync
