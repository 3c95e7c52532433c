#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"

namespace penumbra::sync {

enum class DifferenceKind : std::uint8_t {
    schema,      ///< the table or column is missing, or another
    missing,     ///< the row is on the primary only
    extra,       ///< the row is on the shadow only
    value,       ///< both show a value, another one
    absent,      ///< the cell is on the primary only
    unexpected,  ///< the cell is on the shadow only
    write_time,  ///< the same value, written at another time
    expiry,      ///< the same value, ending at another time
    refused,     ///< the other cluster does not take the value (see Report::refused)
    unread,      ///< a cluster cannot read it (see Report::unread)
};
std::string_view to_string(DifferenceKind kind);

struct Difference {
    std::string table;   ///< keyspace.table
    std::string key;     ///< column=value, partition key first
    std::string column;  ///< empty: the row. Elements: column[element], column.field
    DifferenceKind kind = DifferenceKind::value;
    std::string source;  ///< value and times as text
    std::string target;
    bool is_newer_on_shadow = false;
};

/// What a copy, verify or resync did and found.
struct Report {
    std::uint64_t rows = 0;  ///< of the primary, in scope
    std::uint64_t cells = 0;
    std::uint64_t statements = 0;       ///< written
    std::uint64_t differences = 0;      ///< confirmed by a second look
    std::uint64_t conflicts = 0;        ///< of these: the shadow's cell was the newer one
    std::uint64_t newer_on_shadow = 0;  ///< of the differences: see is_newer_on_shadow()
    std::uint64_t saved_for_undo = 0;
    std::uint64_t repaired = 0;
    std::uint64_t moving = 0;  ///< looked different once, and not when looked at again
    std::uint64_t collections_without_times =
        0;  ///< written at unknown_timestamp, and without a TTL that cannot be seen
    std::uint64_t lists_rewritten = 0;
    std::uint64_t counters_settled = 0;
    std::uint64_t expired = 0;  ///< not written: what was left of their TTL had run out
    std::uint64_t refused =
        0;  ///< statements that a server does not take for what they hold: those rows lack something
    std::uint64_t unread =
        0;  ///< partitions, rows or portions that a cluster could not give: neither copied nor compared
    std::uint64_t unknown_fate = 0;   ///< counter updates that may or may not have happened: verify again
    std::uint64_t markers_ended = 0;  ///< rows of the target that were their key alone, and had ended on the source
    std::uint64_t markers_left = 0;   ///< such rows that are younger than what the source knows
    std::uint64_t retries = 0;
    std::vector<Difference> samples;  ///< the first of the differences

    static constexpr std::size_t kMaxSamples = 100;
    void add(Report other);
    void add_sample(Difference sample);
};

struct Progress {
    std::uint64_t done = 0;   ///< portions
    std::uint64_t total = 0;  ///< 0: not known yet
    std::uint64_t rows = 0;
    double rows_per_second = 0;
    std::optional<double> seconds_left;
    std::optional<std::uint64_t> rows_expected;  ///< with those that were done, as far as can be told by now
    std::string waits;                           ///< why it waits or goes slowly; empty: it does not
};

/// Counts on the shard of the run, read from any thread.
///
/// Portions are of one size by tokens, not by rows, so each table is reckoned by the rows that its own portions had so
/// far: a few large tables then weigh more than many empty ones.
class ProgressMeter {
  public:
    /// The part of one table. A portion is waiting, at work, or ended.
    struct Table {
        std::atomic<std::uint64_t> waiting{0}, at_work{0}, ended{0}, rows{0};
    };

    void start(SteadyTime now);
    /// Stays where it is for as long as the meter.
    Table& table(const std::string& name);
    /// To be called now and then: time left goes by the pace of the last seconds. `paused`: this time does not count.
    void look(SteadyTime now, bool paused);
    /// So many portions more.
    void plan(std::uint64_t total, std::uint64_t already_done);
    void rows(Table& of, std::uint64_t count) {
        of.rows.fetch_add(count, std::memory_order_relaxed);
        rows_.fetch_add(count, std::memory_order_relaxed);
    }
    std::uint64_t rows() const { return rows_; }
    void portion_done() { done_.fetch_add(1, std::memory_order_relaxed); }
    void end(SteadyTime now);
    Progress snapshot(SteadyTime now) const;

  private:
    std::atomic<std::uint64_t> done_{0}, already_done_{0}, total_{0}, rows_{0};
    std::atomic<std::int64_t> started_{0}, ended_{0};  // steady nanoseconds; 0 is not yet

    /// Rows, and what portions cost beside them.
    struct Effort {
        double done = 0;
        double left = 0;
        double rows_left = 0;
    };
    Effort effort() const;  // with mutex_

    mutable std::mutex mutex_;  // guards what follows
    std::map<std::string, Table> tables_;
    SteadyTime looked_at_{};
    double seconds_ = 0;  // at work, up to the last look
    double rows_then_ = 0, effort_then_ = 0;
    double rows_per_second_ = 0, effort_per_second_ = 0;
};

}  // namespace penumbra::sync
