#pragma once

#include <optional>

#include "proxy/shard/write_patience.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// How a scope's requests give way while a switch waits for pending writes, before its hold. In the default mode they
/// do not.
struct CatchUpMode {
    /// Counter updates reach this shadow only by a resync.
    std::optional<routing::Side> defers_counters_for = {};
    /// The same row may always have a slow write in flight. This applies only to writes that a resync waits for.
    SlowWrites slow_writes = SlowWrites::await;
    /// Logged batches that have list elements and rows of both primaries get OVERLOADED.
    bool refuses_list_batches = false;
    bool refuses_counters = false;  ///< Counter updates get OVERLOADED.
    /// The hold passes all writes in flight, and not only the slow ones.
    bool passes_writes = false;

    bool operator==(const CatchUpMode&) const = default;
};

}  // namespace penumbra::proxy
