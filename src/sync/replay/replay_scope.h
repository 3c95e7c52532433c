#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/rows/extent.h"

namespace penumbra::sync {

/// What background work must know of a scope.
struct ReplayScope {
    routing::Scope scope;
    routing::TenantColumns tenant_column;
    std::int64_t unknown_timestamp = 0;
    routing::Side primary = routing::Side::source;  ///< of its phase now
    bool is_proven = false;  ///< a row that one cluster lacks may then end on the other: see RowMarkers
    /// False for the default scope while its rows are on one cluster.
    bool is_shadowed = true;
    std::string name = {};                                   ///< of the migration, for the log
    std::optional<std::int64_t> switched_at = std::nullopt;  ///< when the primary last changed
    bool has_unexplained_values = false;  ///< the shadow may have values that no pending write accounts for
    /// When that last ended. A verify can take such a value for the effect of an entry, and appends resyncs at its end.
    /// So the resyncs of entries up to this wall time still save what they remove.
    std::int64_t unexplained_until = 0;
    std::int64_t crashed_at = 0;  ///< if not 0, a write from before may be on one cluster without an entry
    bool is_in_doubt = false;     ///< an event since the last verify may have left differences
    std::int64_t shadow_since = 0;
    std::vector<Extent> doubts = {Extent::all()};  ///< a difference in other rows is news
    std::int64_t all_read_since = 0;               ///< see Pair
    bool is_standby = false;
};

/// The result of a failover's promotion of one scope.
struct Promotion {
    std::uint64_t entries = 0;
    std::uint64_t at_risk = 0;
    bool has_gaps = false;  ///< the clusters may differ in rows that no pending entry names
};

struct ReplayCounts {
    std::uint64_t acknowledged = 0;  ///< entries
    std::uint64_t statements = 0;    ///< that a cluster has accepted
    std::uint64_t resyncs = 0;
    std::uint64_t rows_read = 0;  ///< of the primary, by resyncs
    std::uint64_t retries = 0;    ///< pauses
    std::uint64_t rejected = 0;   ///< entries
    bool paused = false;          ///< The cluster accepts no writes at the moment.
    std::uint64_t at_once = 0;    ///< the present window
    double per_second = 0;        ///< acknowledged entries, over the last seconds; 0 while nothing is pending
};

}  // namespace penumbra::sync
