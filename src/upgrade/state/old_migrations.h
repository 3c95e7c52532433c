#pragma once

#include "upgrade/state/row_editor.h"

namespace penumbra::upgrade {

/// Gives each migration today's sync note, and the reasons of its failed jobs. Runs after upgrade_jobs().
void upgrade_migrations(RowEditor& editor);

}  // namespace penumbra::upgrade
