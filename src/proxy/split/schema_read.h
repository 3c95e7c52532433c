#pragma once

#include "proxy/split/split_request.h"

namespace penumbra::proxy {

/// Answers a SELECT of system_schema in one page, with the rows of routing::BorrowedSchema taken from the other cluster
/// and projected by name onto the columns of the metadata side. Drivers must be able to connect while the other cluster
/// is down, so they then get the rows of the metadata side.
///
/// It also answers a read with Plan::lists_objects. A cluster on which the client runs as Penumbra's own user gives it
/// only the rows of what Penumbra owns.
Task<SplitResponse> schema_read(SplitRequest* request);

}  // namespace penumbra::proxy
