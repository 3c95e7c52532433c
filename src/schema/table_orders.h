#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "routing/router.h"
#include "runtime/task.h"

namespace penumbra::sync {
class RangeOrders;
}

namespace penumbra::schema {

/// Keyspace and name.
using TableName = std::pair<std::string, std::string>;

/// Orders a resync of these tables for every scope that is shadowed, each younger than all that is owed by now
/// (RangeOrders::order_anew). Well when they are on disk. Else they stay ordered: one that the disk refuses is tried
/// again, one that it is slow to take (Errc::timeout) is owed when it has it. On the calling shard.
Task<Status> order_tables(sync::RangeOrders* orders, routing::RouterPtr router, std::vector<TableName> tables,
                          Deadline by);

}  // namespace penumbra::schema
