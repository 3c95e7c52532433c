#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "cluster/session.h"
#include "routing/tenant_columns.h"

namespace penumbra::control {

/// When some rows of one table were written on one cluster. It has no values but those of counters.
struct RowSample {
    using Key = std::vector<Bytes>;
    /// The write time of each cell by its position in the SELECT, or the value of a counter.
    using Stamps = std::map<std::size_t, std::int64_t>;
    struct Partition {
        std::map<Key, Stamps> rows = {};
        std::int64_t token = 0;
        bool is_cut = false;  ///< it may have more rows
    };

    std::map<Key, Partition> partitions = {};
};

/// The writes on the target that an older snapshot of the source cannot explain.
struct LaterWrites {
    struct Cell {
        RowSample::Key partition, row;
        std::size_t column = 0;
    };

    bool is_certain = false;  ///< one has added or removed something, or raised a counter
    /// Both clusters have these, the last written first. A bulk loader writes equal values at later times.
    std::multimap<std::int64_t, Cell, std::greater<>> rewritten = {};
};

/// Pure. `source` has an entry for each partition that was looked for there, also without rows.
LaterWrites later_writes(const cql::Table& table, const routing::TenantKey& tenant, const RowSample& source,
                         const RowSample& target);

/// Whether a later write has changed a table that both clusters have. An empty table costs one read. Any other costs
/// the first 5,000 rows of each cluster, the target's other rows, and both ends of 32 partitions, each for a second at
/// most, and the values of 32 cells. `tables` is by Side, and they differ at most in the names of their key columns.
Task<Result<bool>> find_later_write(cluster::Session* source, cluster::Session* target,
                                    std::array<cql::Table, 2> tables, routing::TenantColumns columns);

}  // namespace penumbra::control
