#pragma once

#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

/// Removes the checkpoints of single tenants, and gives a running copy its count of rows.
void upgrade_checkpoints(RowEditor& editor);

}  // namespace penumbra::upgrade
