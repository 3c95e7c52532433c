#pragma once

#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

/// Completes the notes of the clusters, the service, schema changes and rollouts, and spreads the observations.
void upgrade_notes(RowEditor& editor);

}  // namespace penumbra::upgrade
