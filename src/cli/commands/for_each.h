#pragma once

#include "cli/args/verbs.h"
#include "cli/commands/session.h"

namespace penumbra::cli {

/// Runs the verb once for each selected migration, and prints a summary. A migration that is in the goal's phase
/// already is skipped. A refusal does not stop the others. What cannot be undone is confirmed once, by the number of
/// migrations.
Exit run_for_each(Session& session, const VerbRow& row);

}  // namespace penumbra::cli
