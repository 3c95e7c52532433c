#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>

#include "base/bytes.h"

namespace penumbra::sim {

/// The times that Cassandra's nodes give out. Each node has its own clock, and none of its times goes back.
class NodeClocks {
  public:
    /// `wall` is the node's clock in microseconds.
    std::int64_t now(std::size_t node, std::int64_t wall) {
        auto& last = nodes_[node].now;
        return last = std::max(last + 1, wall);
    }
    /// The whole millisecond, plus a counter. A conditional write names its partition, and gets a later time than the
    /// last one there. That does not move the node's own time.
    std::int64_t date_write(std::size_t node, std::int64_t wall, const Bytes* conditional_key) {
        auto& last = nodes_[node].write;
        last = std::max(last + 1, wall / 1000 * 1000);
        if (conditional_key == nullptr) return last;
        auto& ballot = ballots_[*conditional_key];
        return ballot = std::max(ballot + 1, last);
    }

  private:
    struct Last {
        std::int64_t now = 0;
        std::int64_t write = 0;
    };
    std::map<std::size_t, Last> nodes_;
    std::map<Bytes, std::int64_t> ballots_;
};

}  // namespace penumbra::sim
