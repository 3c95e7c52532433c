#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "routing/phase.h"
#include "sync/rows/extent.h"
#include "sync/rows/token_range.h"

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
inline constexpr std::size_t kDifferenceKindCount = static_cast<std::size_t>(DifferenceKind::unread) + 1;
std::string_view to_string(DifferenceKind kind);
std::optional<DifferenceKind> parse_difference_kind(std::string_view text);

/// What the clusters sent, by routing::Side. It includes partition keys, which count as rows, and other tenants' rows.
struct ReadCounts {
    std::array<std::uint64_t, 2> rows{};
    std::array<std::uint64_t, 2> bytes{};
    std::array<std::uint64_t, 2> link_bytes{};  ///< of reads and writes in both directions, after compression

    std::uint64_t total_rows() const { return rows[0] + rows[1]; }
    std::uint64_t total_bytes() const { return bytes[0] + bytes[1]; }
};

struct Difference {
    std::string table;   ///< keyspace.table
    std::string key;     ///< column=value, partition key first
    std::string column;  ///< empty: the row. Elements: column[element], column.field
    DifferenceKind kind = DifferenceKind::value;
    std::string source = {};  ///< value and times as text
    std::string target = {};
    bool is_newer_on_shadow = false;
};

/// Differences by their direction. Each is a row that one cluster lacks, or a value of a row that both have.
struct Divergence {
    std::uint64_t only_on_shadow = 0;
    std::uint64_t only_on_primary = 0;
    std::uint64_t changed = 0;

    std::uint64_t total() const { return only_on_shadow + only_on_primary + changed; }
    void count(DifferenceKind kind);
    bool operator==(const Divergence&) const = default;
};

/// What a copy, verify or resync did and found.
struct Report {
    std::uint64_t rows = 0;  ///< of the primary, in scope
    std::uint64_t cells = 0;
    std::uint64_t statements = 0;       ///< written
    std::uint64_t differences = 0;      ///< confirmed by a second look
    std::uint64_t conflicts = 0;        ///< of these: the shadow's cell was the newer one
    std::uint64_t newer_on_shadow = 0;  ///< of the differences: see is_newer_on_shadow()
    std::uint64_t lost_on_primary = 0;  ///< of the differences: in rows with Treatment::protect
    Divergence divergence;              ///< of those; not stored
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
    std::uint64_t unknown_fate = 0;      ///< counter updates that may or may not have happened: verify again
    std::uint64_t markers_ended = 0;     ///< rows of the target that were their key alone, and had ended on the source
    std::uint64_t markers_left = 0;      ///< such rows that are younger than what the source knows
    std::uint64_t uncopied_guesses = 0;  ///< key-only rows of the primary alone that were left to RowWatch
    std::uint64_t future_cells = 0;      ///< of the primary: see note_future_cells()
    std::int64_t ignored_until = 0;      ///< see DiffLimits
    bool skips_shadow_table = false;     ///< a verify did not compare a table that only the shadow has
    std::uint64_t quorum_reads = 0;      ///< reads that left a replica out: see EveryReplica; not stored
    std::uint64_t retries = 0;
    std::uint64_t foreign_bytes = 0;                            ///< of rows that were read and belong to other tenants
    std::uint64_t filters_refused = 0;                          ///< see RowStream::Filter
    Nanos read_time{0};                                         ///< the sum over all pages
    std::array<std::uint64_t, kDifferenceKindCount> by_kind{};  ///< of `differences`
    ReadCounts read;                                            ///< of a whole scan; add() leaves it
    double sample = 1;                                          ///< the share of the partitions that a verify compares
    std::vector<Difference> samples;                            ///< the first of the differences
    Extent unequal;      ///< of a whole verify: has every row that it has not found or made equal; add() leaves it
    Extent schema_only;  ///< the part of `unequal` that it has read equal, in tables whose schemas differ
    Extent undecided;    ///< the part of `unequal` whose differences a pending write or an expiry may explain
    /// Rows of a suspect primary, outside `unequal`, whose differences only entries outside memory can explain.
    Extent unnamed;
    Extent wrong_views;        ///< of the shadow, that a verify has not found right. They are not in `unequal`.
    std::string view_problem;  ///< of the first of those, with its remedy

    static constexpr std::size_t kMaxSamples = 100;
    /// Whether the rows need no further pass.
    bool is_clean() const { return repaired >= differences && refused == 0 && unknown_fate == 0 && unread == 0; }
    void count_difference(DifferenceKind kind);
    void add(Report other);
    void add_sample(Difference difference);
    /// The same for a problem of one cluster. `text` takes the place of its value.
    void add_sample(Difference difference, routing::Side side, std::string text);
};

/// One table of a copy or verify. Rows are those of the scope on the primary.
struct TableProgress {
    std::string table;
    bool is_done = false;
    std::uint64_t done = 0;   ///< slices of the ring, or partitions if each tenant is one
    std::uint64_t total = 0;  ///< the same
    std::uint64_t rows = 0;
    std::uint64_t rows_before = 0;    ///< in the checkpoint that the job started from
    std::optional<double> rows_left;  ///< empty: there is no estimate
    double keys = 0;                  ///< partition keys of all tenants that were listed
    double keys_left = 0;
    std::uint64_t bytes_read = 0;  ///< from both clusters, without partition keys
    std::uint64_t differences = 0;
    std::uint64_t repaired = 0;
    double rows_per_second = 0;
    double bytes_per_second = 0;
    std::vector<TokenRange> ranges;  ///< that were read
};

struct Progress {
    std::uint64_t done = 0;   ///< see TableProgress
    std::uint64_t total = 0;  ///< 0: not known yet
    std::uint64_t rows = 0;
    double rows_per_second = 0;
    std::optional<double> seconds_left;
    std::optional<std::uint64_t> rows_expected;  ///< with those that were done, as far as can be told by now
    std::string waits;                           ///< why it waits or goes slowly; empty: it does not
    std::optional<double> share;                 ///< of the work that is done; empty: there is no estimate
    ReadCounts read;
    double rows_read_per_second = 0;
    double bytes_per_second = 0;
    std::vector<TableProgress> tables;
    bool has_differences = false;  ///< a verify has confirmed some, and has not repaired them yet
};

}  // namespace penumbra::sync
