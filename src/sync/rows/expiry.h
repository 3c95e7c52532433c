#pragma once

#include <cstdint>

namespace penumbra::sync {

/// The last expiry (2038-01-19T03:14:06Z) of a server that keeps it as a signed number of 32 bits: Cassandra up to 4.1,
/// and 5.0 in its compatible modes. It refuses a write that would live longer; ScyllaDB and Cassandra 5.0 take it.
inline constexpr std::int64_t kLastExpiry = 2147483646;
/// What such a server is given in the place of a later one: its clock need not be ours.
inline constexpr std::int64_t kCappedExpiry = kLastExpiry - 60;

/// Whether one of the two stands for the other, which its cluster cannot hold.
inline bool is_capped_for(std::int64_t a, std::int64_t b, std::int64_t tolerance) {
    const auto sooner = a < b ? a : b;
    const auto later = a < b ? b : a;
    return sooner >= kCappedExpiry - tolerance && sooner <= kLastExpiry + tolerance && later > kLastExpiry;
}

}  // namespace penumbra::sync
