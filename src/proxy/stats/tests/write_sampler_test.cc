#include "proxy/stats/write_sampler.h"

#include <gtest/gtest.h>

#include "base/tests/excess.h"

namespace penumbra::proxy {
namespace {

/// Writes each of the keys once, at 50,000 writes a second. Returns the number of samples.
std::size_t write_keys(WriteSampler& sampler, std::uint64_t keys, SteadyTime& now) {
    std::size_t samples = 0;
    for (std::uint64_t key = 0; key < keys; ++key) {
        now += Micros(20);
        if (!sampler.is_due(key, now)) continue;
        sampler.taken(key, now);
        ++samples;
    }
    return samples;
}

TEST(WriteSampler, SamplesFewWritesPastItsCapacity) {
    constexpr std::uint64_t kKeys = 20'000;
    set_capacities({.sampled_write_keys = 16'384});
    WriteSampler sampler;
    set_capacities({});
    SteadyTime now;
    for (int round = 0; round < WriteSampler::kFirstWrites; ++round) write_keys(sampler, kKeys, now);
    EXPECT_LT(write_keys(sampler, kKeys, now), kKeys / 100);
}

TEST(WriteSampler, ANewKeyReplacesOnlyTheOldest) {
    const Excess excess;
    set_capacities({.sampled_write_keys = 3});
    WriteSampler sampler;
    set_capacities({});
    SteadyTime now;
    for (int round = 0; round < WriteSampler::kFirstWrites; ++round) EXPECT_EQ(write_keys(sampler, 3, now), 3U);
    EXPECT_TRUE(sampler.is_due(10, now));
    EXPECT_FALSE(sampler.is_due(11, now)) << "a second new key must wait";
    now += WriteSampler::kRetryInterval;
    EXPECT_FALSE(sampler.is_due(1, now));
    EXPECT_FALSE(sampler.is_due(2, now));
    EXPECT_TRUE(sampler.is_due(0, now)) << "it was replaced, so it is new again";
    EXPECT_GT(excess.of(Capacity::sampled_write_keys), 0U);
}

TEST(WriteSampler, NoKeyIsDueDuringAPause) {
    WriteSampler sampler;
    SteadyTime now;
    write_keys(sampler, 2, now);
    sampler.pause(now);
    EXPECT_EQ(write_keys(sampler, 4, now), 0U);
    now += WriteSampler::kRetryInterval;
    EXPECT_EQ(write_keys(sampler, 4, now), 4U);
}

}  // namespace
}  // namespace penumbra::proxy
