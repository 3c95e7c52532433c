#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "sync/io/row_writer.h"

namespace penumbra::sync {

/// Neighbouring writes as one UNLOGGED BATCH: each with its own time and TTL, so that they are what they would be
/// alone. Neighbours on the ring mostly have the same replicas, so the batch costs one request where each had its own.
class WriteBatch {
  public:
    /// Cassandra logs a warning of a batch for more.
    static constexpr std::size_t kMostPartitions = 10;

    /// How many writes from the first on go together; 1: the first goes alone. Deletions of rows take the timestamp
    /// of the frame, so they go only with each other.
    static std::size_t count(std::span<const KeyedWrite> writes, std::int64_t now_micros);

    /// The same for writes to one partition, which servers apply as one mutation of any size. Those without a TTL take
    /// the timestamp of the frame, which is that of the first write.
    static std::size_t count_in_partition(std::span<const KeyedWrite> writes, std::int64_t now_micros);

    /// The writes are the caller's for as long as the batch.
    WriteBatch(std::span<const KeyedWrite> writes, std::int64_t now_seconds);
    WriteBatch(const WriteBatch&) = delete;
    const std::vector<cluster::BoundStatement>& statements() const { return statements_; }

  private:
    std::vector<std::string> texts_;  ///< neighbours mostly share theirs
    std::vector<std::array<Byte, 8>> times_;
    std::vector<std::array<Byte, 4>> ttls_;
    std::vector<cql::CellView> values_;
    std::vector<cluster::BoundStatement> statements_;
};

}  // namespace penumbra::sync
