#pragma once

#include <vector>

#include "sync/io/work.h"

namespace penumbra::sync {

/// Which rows of the table lie between the rows of a list.
enum class Between : std::uint8_t {
    anything,
    other_partitions,  ///< the rows of each partition come from one page
    nothing,           ///< all rows come from one page of a token range
};

/// Whether the cluster answers a read as of another time: Cassandra from 4.0.
bool reads_ahead(const GuardedSession& session);

struct UndatedRows {
    std::vector<RowRef> elements;  ///< rows with an element whose expiry is not known
    std::vector<RowRef> markers;   ///< other rows that outlive their cells or have none, and may end at any time
    std::vector<RowRef> unread;    ///< other rows without a permanent cell, of whose markers nothing is known
};

/// Sets the expiries that a SELECT hides, by reads of the primary at later times. Requires reads_ahead().
///
/// A local quorum of replicas must agree. A row that is undated has cost more than WorkOptions::probes allows, or its
/// replicas differ, or the server refuses the read. An element or key-only row that is gone meanwhile expires now.
Task<Result<UndatedRows>> probe_expiries(Work* work, ShapePtr shape, std::vector<RowRef> rows, Between between);

}  // namespace penumbra::sync
