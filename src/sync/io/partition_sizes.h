#pragma once

#include "sync/io/requester.h"
#include "sync/rows/table_shape.h"

namespace penumbra::sync {

/// Whether Cassandra's statistics show that the range has no partition much larger than one row may be. A page of many
/// rows is then as safe as one of a table without clustering columns, and costs the servers a fraction of the CPU of
/// small requests.
///
/// One replica of each part of the range is asked. The answer is false if that takes more than 16 nodes, or if a
/// node does not tell: it is down, the user lacks the permission, or the table has no file there yet. The statistics
/// cover each file by itself and no memtable, so they are fit to size a page and for nothing else.
Task<bool> has_small_partitions(Requester* from, ShapePtr shape, TokenRange range);

}  // namespace penumbra::sync
