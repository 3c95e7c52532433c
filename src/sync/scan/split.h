#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "sync/io/work.h"
#include "sync/scan/key_reader.h"
#include "sync/scan/read_method.h"
#include "sync/scan/split_reader.h"

namespace penumbra::sync {

/// The rows of a scope in one token range of a table: the unit of work of a scan.
struct Split {
    ShapePtr shape;
    TokenRange range;
    std::vector<PartitionKey> partitions = {};  ///< if any, these are read in place of the range
    std::vector<RowKey> last_rows = {};         ///< their partitions resume behind these rows
    std::optional<RowKey> row = std::nullopt;   ///< if set, only this row is read
    double estimated_partitions = 0;
    ReadMethod method = ReadMethod::full;
    bool is_probe = false;   ///< see MethodChooser
    bool is_lookup = false;  ///< one token that the scan was asked for, and therefore no sample of the ring
};

/// How far a split has come. The split's shard writes it, and the scan's shard reads it.
class SplitProgress {
  public:
    struct Position {
        std::optional<RowKey> last;
        std::uint64_t rows = 0;
    };

    std::atomic<std::uint64_t> rows{0};

    void count(std::uint64_t more);
    /// The split is read again from its start. Its rows count once.
    void restart() { rows_of_pass_ = 0; }
    void set(const RowKey& last);
    Position position() const;

  private:
    std::uint64_t rows_of_pass_ = 0;
    mutable std::mutex mutex_;
    Position position_;
};

/// Takes a row that the handler of a leased split must leave to the leader. An error ends the split.
using LeaveRow = std::function<Status(const RowKey&)>;

/// One pass over a split, with a Work of its own. The work's report therefore describes this split alone.
class SplitRun {
  public:
    /// `progress` is null outside a scan. The first page then does not wait for the budgets: a replay reads most
    /// partitions with one page, and must not queue behind a copy.
    SplitRun(Work& run_work, const Split& run_split, SplitProgress* progress = nullptr)
        : work(run_work), split(run_split), progress_(progress) {}

    SplitReader read_primary() const { return open(work.from); }
    SplitReader read_shadow() const { return open(work.to); }

    void count(std::uint64_t rows);
    /// All rows up to `last` are handled. The checkpoint advances if the report has nothing left to do.
    void advance(const RowKey& last);
    /// Records what the reader could not read.
    void close(const SplitReader& reader, routing::Side side);

    Work& work;
    const Split& split;
    std::vector<Work::Unread> unread;

  private:
    SplitReader open(Requester& cluster) const;

    SplitProgress* progress_;
};

}  // namespace penumbra::sync
