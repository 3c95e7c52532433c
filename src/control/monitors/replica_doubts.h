#pragma once

#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "control/store/book.h"
#include "cql/schema/schema.h"
#include "sync/rows/extent.h"

/// What the watches share about replicas that may lack rows of any age.
namespace penumbra::control {

using KeyspaceRanges = std::map<std::string, sync::TokenSet>;

KeyspaceRanges whole_keyspaces(const std::set<std::string>& keyspaces);

/// Ends the reason of a doubt about tables that no read repairs.
inline constexpr std::string_view kRepairByNodetool =
    "; reads do not repair them, so run `nodetool repair -full` there before a verify";

/// Rows, divided by repairs_on_read().
struct ReplicaRows {
    sync::Extent repaired_on_read;
    sync::Extent unrepaired;
    bool empty() const { return repaired_on_read.empty() && unrepaired.empty(); }
};
ReplicaRows replica_rows(const std::vector<const cql::Table*>& tables, const KeyspaceRanges& ranges);

/// Notes event::ReplicasLost for these ranges of the migration's tables. False if it has no table there.
bool doubt_lost_replicas(Book& book, const Migration& migration, routing::Side side, const cql::Schema& schema,
                         const KeyspaceRanges& ranges, const std::string& why);

/// Whether a node with this commitlog_sync_period can lose more than sync::RecentWrites remembers. `setting` is a
/// number of milliseconds, or has one of Cassandra's units.
bool is_long_sync_period(std::string_view setting);

}  // namespace penumbra::control
