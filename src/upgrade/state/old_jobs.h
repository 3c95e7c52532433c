#pragma once

#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

/// Gives each cleanup its own kind and each report all its counts, and rebuilds the index of the running jobs.
void upgrade_jobs(RowEditor& editor);

}  // namespace penumbra::upgrade
