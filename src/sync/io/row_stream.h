#pragma once

#include <cstddef>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sync/io/requester.h"
#include "sync/rows/clustering_slice.h"
#include "sync/rows/table_shape.h"
#include "sync/throttle/page_size.h"

namespace penumbra::sync {

/// The rows of the scope in one token range or partition of one cluster, page by page and in order, holding one page.
///
/// A page is bounded by bytes, as well as rows can do that (PageSize). The rows of one partition are of one kind, and
/// its neighbour's may be a thousand times as large. So a request for many partitions asks for few rows unless they are
/// known to be small, and the rest of a partition that fills one is read by itself. What the replicas fail at, for its
/// size or its tombstones, is read in smaller pieces: by tokens down to one partition, then by clustering columns. What
/// is left of that, a row say, is passed over and in holes().
class RowStream {
  public:
    /// Where the rows of other tenants are dropped. The stream drops them itself if the server cannot, or refuses.
    enum class Filter : std::uint8_t { here, on_server };
    static RowStream over_range(ShapePtr shape, Requester& from, const TokenRange& range, std::int32_t page_size,
                                Filter filter = Filter::here);
    static RowStream over_partition(ShapePtr shape, Requester& from, Bytes partition, std::int32_t page_size);
    /// The rest of the row's partition, without its static columns.
    static RowStream behind_row(ShapePtr shape, Requester& from, const RowKey& last, std::int32_t page_size);
    /// Of one row, or of the statics of a partition. It has no smaller pieces.
    static RowStream over_row(ShapePtr shape, Requester& from, const RowKey& key);

    /// Reads on when everything was taken; false at the end. Pages may be empty and not the last: only the paging state
    /// tells.
    Task<Result<bool>> fill();
    /// The steps of fill(). needs_page() is false if there is a row, or at the end.
    bool needs_page();
    Task<Status> read_page(std::int32_t max_rows);
    std::int32_t page_rows() const { return size_.rows(); }  ///< of the next page
    std::size_t page_bytes() const { return page_bytes_; }   ///< of the last page
    bool has_row() const { return next_ < rows_.size(); }
    const RowItem& front() const { return rows_[next_]; }
    RowItem take() { return std::move(rows_[next_++]); }
    /// The whole page. For callers that take() none of it.
    std::vector<RowItem> take_all() {
        next_ = 0;
        return std::exchange(rows_, {});
    }

    /// What could not be read at all.
    struct Hole {
        TokenRange tokens;
        Bytes partition;  ///< empty: nothing of it could be read, so its key is not known
        ClusteringSlice slice;
        Error why;
    };
    const std::vector<Hole>& holes() const { return holes_; }
    /// Whether something of this partition could not be read: its other rows may be there.
    bool has_hole_at(cql::Token token) const;

  private:
    static constexpr std::size_t kPieces = 16;

    /// What is read by one SELECT and its pages.
    struct Piece {
        TokenRange tokens;
        Bytes partition;  ///< where it is known to be of one
        ClusteringSlice slice;
        std::shared_ptr<TableShape::Decoder> decoder;
        bool statics_came = false;  ///< with the rows before it
        bool only_statics = false;  ///< they are still to come, if no row has brought them
        std::string text;
        std::vector<cql::Cell> values;
        Bytes paging_state;
        std::optional<RowKey> last;  ///< that came of it
        int late = 0;
        int depth = 0;
    };

    RowStream(ShapePtr shape, Requester& from, std::int32_t page_size)
        : shape_(std::move(shape)), from_(&from), size_(page_size, from.page_rows(shape_->cql_name())) {}
    Piece piece(const Piece* parent, TokenRange tokens, Bytes partition, ClusteringSlice slice) const;
    bool may_meet_large_rows(const Piece& piece) const;
    /// What is left of the first piece.
    enum class Rest : std::uint8_t { none, more, in_long_partition };
    Result<Rest> take_rows(const cql::Rows& rows);
    /// Makes a piece of the rest of the partition that the first piece is in, so that its pages can grow.
    Task<void> single_out_partition();
    /// Puts smaller pieces in the place of the first.
    Status ask_for_less(Error why);
    std::vector<Piece> divide(const Piece& whole) const;

    ShapePtr shape_;
    Requester* from_;
    PageSize size_;
    std::size_t page_bytes_ = 0;
    bool is_one_row_ = false;
    bool filters_on_server_ = false;
    TokenRange range_;
    std::optional<bool> has_small_partitions_;  ///< in `range_`; nothing until the cluster was asked
    std::deque<Piece> pieces_;
    std::vector<RowItem> rows_;
    std::size_t next_ = 0;
    std::optional<RowKey> seen_;  ///< the last row that any piece brought, of the scope or not
    std::vector<Hole> holes_;
};

/// One row as it is now; nothing when the cluster has none. `level`: if not as the run reads.
Task<Status> read_row(ShapePtr shape, Requester* from, const RowKey* key, std::optional<RowImage>* into,
                      std::optional<cql::Consistency> level);

/// Whether this cluster can drop the other tenants' partitions from a range read.
bool can_filter(const GuardedSession& session, const TableShape& shape);

/// ScyllaDB ends each page at a megabyte by itself, and Cassandra does not.
bool may_have_large_pages(const GuardedSession& session, const TableShape& shape);

/// A scan must not wash a ScyllaDB node's cache; Cassandra knows no such words.
std::string_view scan_suffix(const GuardedSession& session);

}  // namespace penumbra::sync
