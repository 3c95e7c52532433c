#pragma once

#include <cstddef>

namespace penumbra::proxy {

/// The most memory that a request of this size takes at once: the proxy's copy, one for each cluster's connection, and
/// the journal's.
constexpr std::size_t request_cost(std::size_t frame_bytes) {
    constexpr std::size_t kOverhead = 512;  // stream ids, short responses, entries in lists
    return kOverhead + 4 * frame_bytes;
}

}  // namespace penumbra::proxy
