#pragma once

#include "cluster/session.h"
#include "control/model/surroundings.h"

namespace penumbra::control {

/// ClusterView::find_row() by way of a session: small pages, one at a time, until a row is found. Errc::timeout when
/// the table was not read to its end by then.
Task<Result<std::optional<std::string>>> find_row(cluster::Session* session, RowQuestion question, Deadline by);

}  // namespace penumbra::control
