#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "sync/rows/report.h"
#include "sync/rows/token_set.h"
#include "sync/scan/checkpoint.h"
#include "sync/scan/split.h"

namespace penumbra::sync {

/// Plans the splits of one table for one scan, and keeps its checkpoint and estimates. Pure.
///
/// The first page of keys shows the table's size and the scope's share of it. For a large share, the splits are token
/// ranges and no more keys are read. For a small share, all keys are listed and the splits name the scope's partitions.
/// In a large table of small partitions, a MethodChooser may find that ranges are cheaper all the same.
///
/// A token moves from `unplanned_` through a key read and `planned_` into a split, or directly into a split.
/// A single token that is wanted requires no keys, and is a split of its own.
class TableScan {
  public:
    /// `tenants` are the scope's. They are the keys of a table whose partition key is the tenant column.
    static Result<TableScan> make(ShapePtr shape, const std::vector<std::string>& tenants, TokenSet wanted,
                                  TableCheckpoint checkpoint);

    const ShapePtr& shape() const { return shape_; }
    void set_shape(ShapePtr shape) { shape_ = std::move(shape); }
    void rule_out(ReadMethod method) { chooser_.rule_out(method); }
    /// The table was dropped.
    void abandon();

    // ---- keys

    /// Whether the scan should start a key read.
    bool needs_keys() const;
    std::int32_t key_limit() const { return key_limit_; }
    /// The range for a read of `limit` keys, if any is left.
    std::optional<TokenRange> next_key_range(std::int32_t limit);
    /// Whether this scan can use the keys that another scan is about to read. `room` is in keys.
    bool wants_keys(const TokenRange& range, std::size_t room) const;
    /// Reserves the unplanned parts of the range for a key read, which ends with add_keys() or unclaim().
    std::vector<TokenRange> claim(const TokenRange& range);
    /// `tenants` has the tenant of each key, or is empty if the shape selects no keys.
    /// `took` is zero for keys that another scan has read.
    void add_keys(const std::vector<TokenRange>& claimed, const KeyPage& page, std::span<const Bytes> tenants,
                  Nanos took);
    void unclaim(const std::vector<TokenRange>& claimed);
    /// A cluster could not list these keys. The next read asks for fewer; in the end the rows are read by range.
    void skip_keys(const TokenRange& range);

    // ---- splits

    std::optional<Split> next_split();
    struct Totals {
        std::uint64_t rows = 0;
        std::uint64_t bytes = 0;          ///< read from the cluster that sent more
        std::uint64_t foreign_bytes = 0;  ///< of other tenants' rows
    };
    void count(const Totals& totals);
    void finish(const Split& split, Nanos read_time);
    /// These two extend the checkpoint.
    void mark_done(const TokenRange& range, std::uint64_t rows);
    void mark_done(const Split& split, const RowKey& last, std::uint64_t rows);
    void mark_unread(const TokenRange& range) { unread_.add(range); }

    /// Whether the number of partitions can be estimated.
    bool is_sized() const { return listed_share_ > 0; }
    /// Whether there is a sample of the rows, or none is needed for an estimate.
    bool is_started() const { return running_ > 0 || rows_left(0).has_value(); }
    bool is_done() const {
        return unplanned_.empty() && planned_.empty() && lookups_.empty() && key_reads_ == 0 && running_ == 0;
    }
    const TableCheckpoint& checkpoint() const { return checkpoint_; }
    /// `running_rows` are those of the unfinished splits.
    TableProgress progress(std::uint64_t running_rows) const;

  private:
    /// A range and the scope's partitions in it. Without keys, the range is read as a whole.
    struct Planned {
        TokenRange range;
        std::deque<PartitionKey> keys;
    };

    TableScan() = default;
    /// Moves the single tokens from `unplanned_` to `lookups_`.
    void plan_lookups();
    std::optional<Split> next_lookup();
    /// Whether probes run, or may follow the first split.
    bool is_choosing() const;
    Nanos own_time(Nanos took) const;
    /// Keys for the whole ring, by the listed part.
    double per_ring(double listed_keys) const { return is_sized() ? listed_keys / listed_share_ : 0; }
    bool has_large_share() const;
    ReadMethod method() const { return has_large_share() ? ReadMethod::full : chooser_.best(); }
    bool reads_ranges() const { return method() != ReadMethod::keys; }
    Split take_range(double share, ReadMethod method);
    std::optional<Split> next_probe();
    /// The token of an unplanned partition that the checkpoint has in part.
    std::optional<cql::Token> partial_token() const;
    TokenRange next_range(double share);
    double partitions_left() const;
    double partitions_per_split() const;
    void plan(const TokenRange& range, std::deque<PartitionKey> keys);
    Split take_planned();
    std::optional<double> rows_left(std::uint64_t running_rows) const;

    ShapePtr shape_;
    TokenSet wanted_, unplanned_, finished_, unread_;
    TableCheckpoint checkpoint_;
    std::uint64_t rows_before_ = 0;
    std::deque<Planned> planned_;
    std::deque<cql::Token> lookups_;
    std::size_t planned_keys_ = 0;
    std::size_t tenants_ = 0;  ///< if each is one partition
    std::size_t stripe_ = 0;

    std::int32_t key_limit_ = 64;
    std::size_t key_reads_ = 0;
    double claimed_share_ = 0;
    double listed_share_ = 0, listed_keys_ = 0, own_keys_ = 0;
    bool has_large_neighbours_ = false;  ///< a range read brought too many bytes of other tenants

    MethodChooser chooser_;

    std::size_t running_ = 0;
    double running_partitions_ = 0, finished_partitions_ = 0;
    Totals totals_;
};

}  // namespace penumbra::sync
