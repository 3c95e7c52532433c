#pragma once

#include <vector>

#include "control/store/rows.h"

namespace penumbra::upgrade {

/// Returns the transactions that bring the rows of an earlier release to today's format. Pure. Returns none
/// unless control::needs_upgrade() is true.
///
/// Each transaction fits into etcd. After any number of them, another call returns the rest. `rows` may lack the jobs
/// and checkpoints if the result is not stored. A damaged row stays as it is, so that its reader reports it.
std::vector<control::RowChanges> upgrade_state(const control::Rows& rows);

}  // namespace penumbra::upgrade
