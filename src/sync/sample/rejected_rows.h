#pragma once

#include <cstddef>

#include "journal/journal.h"
#include "sync/io/options.h"

namespace penumbra::sync {

/// Each question reads the scope's rejected entries, so a scope with more of them is not sampled.
inline constexpr std::size_t kMaxRejectedInSample = 256;

/// Extends WorkOptions::is_undecided to the partitions of writes that the shadow has rejected, so that the Confirmer
/// reports no difference there.
void leave_out_rejected(const journal::Journal& journal, routing::Side shadow, routing::ScopeId scope,
                        WorkOptions& work);

}  // namespace penumbra::sync
