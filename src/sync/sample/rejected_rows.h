#pragma once

#include "journal/journal.h"
#include "sync/io/options.h"

namespace penumbra::sync {

/// Extends WorkOptions::is_undecided to the partitions of writes that the shadow has rejected, so that the Confirmer
/// reports no difference there.
void leave_out_rejected(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope,
                        WorkOptions& work);

}  // namespace penumbra::sync
