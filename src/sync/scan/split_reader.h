#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "sync/io/row_stream.h"

namespace penumbra::sync {

/// Reads the rows of a split from one cluster, in order and within the budgets. It reads several small partitions at
/// once. Lives on the shard of its requester.
class SplitReader {
  public:
    SplitReader(Requester& cluster, std::deque<RowStream> streams) : cluster_(&cluster), streams_(std::move(streams)) {}

    /// The first page does not wait for the budgets.
    void hurry() { is_urgent_ = true; }

    /// Reads until has_row(). Returns false at the end.
    Task<Result<bool>> fill();
    bool has_row() const { return !streams_.empty() && streams_.front().has_row(); }
    const RowItem& front() const { return streams_.front().front(); }
    RowItem take() { return streams_.front().take(); }

    // The steps of fill(), for a caller that locks the range after the wait and before the read.
    bool needs_page();
    Task<void> wait_for_budget();
    Task<Status> read_page();

    struct Page {
        std::vector<RowItem> rows;   ///< in no particular order
        std::optional<RowKey> last;  ///< all rows up to this one have been taken
    };
    /// Takes every buffered row, so that none is left when the caller unlocks the range.
    Page take_all();

    std::vector<RowStream::Hole> holes() const;
    bool has_holes() const { return !holes().empty(); }
    bool has_hole_at(cql::Token token) const;

  private:
    static constexpr std::size_t kMaxWindow = 16;

    Requester* cluster_;
    std::deque<RowStream> streams_;
    std::vector<RowStream::Hole> holes_;  ///< of finished streams
    std::size_t window_ = 4;              ///< streams that are read at once
    bool is_urgent_ = false;

    // Set by wait_for_budget() for read_page().
    std::vector<RowStream*> due_;
    std::int32_t page_rows_ = 0;
    std::uint64_t reserved_ = 0;
};

}  // namespace penumbra::sync
