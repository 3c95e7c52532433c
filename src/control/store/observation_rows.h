#pragma once

#include "control/store/rows.h"
#include "sync/evidence/observations.h"

/// The stored form of the observations. A hash spreads them over up to 64 notes, so that each row fits into a request
/// to etcd and a change rewrites few rows.
namespace penumbra::control {

Rows observation_rows(const sync::Observations::Seen& seen);
/// The changes that store `seen` in place of the observations in `stored`. None is missing between two changes.
RowChanges observation_changes(const Rows& stored, const sync::Observations::Seen& seen);
Result<sync::Observations::Seen> observations_in(const Rows& rows);

}  // namespace penumbra::control
