#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <utility>

#include "base/clock.h"
#include "cql/schema/schema.h"
#include "cql/types/token.h"

namespace penumbra::cluster {

/// Keeps Penumbra's reads of each partition at a tenth of ScyllaDB's `per_partition_rate_limit`. The server counts them
/// with those of the applications, and refuses a share of all from about 70 % of the limit on. It counts no range read.
/// Pure.
class PartitionPace {
  public:
    /// Counts one read, and returns how long it must wait. A read that would wait longer than `patience` is not
    /// counted. The table must have a limit.
    std::optional<Nanos> reserve(const cql::Table& table, cql::Token token, SteadyTime now, Nanos patience);

  private:
    std::map<std::pair<cql::Uuid, cql::Token>, SteadyTime> paid_at_;  ///< when the reads so far are within the rate
    std::size_t prune_at_size_ = 0;
};

}  // namespace penumbra::cluster
