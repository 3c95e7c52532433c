#pragma once

#include <memory>

#include "runtime/notifier.h"
#include "sync/evidence/cell_removals.h"
#include "sync/evidence/key_only_rows.h"
#include "sync/evidence/observations.h"
#include "sync/evidence/timestamp_floors.h"
#include "sync/evidence/ttl_rules.h"
#include "sync/guard/loss_guard.h"
#include "sync/guard/write_guard.h"

namespace penumbra::sync {

class AtRiskLog;
class Coverage;
class RecentWrites;

class UndoLog;

/// What background work, the proxy and the gates share beyond the rows that the clusters show.
struct Evidence {
    std::shared_ptr<Observations> observations = std::make_shared<Observations>();
    std::shared_ptr<TtlRules> ttl_rules = std::make_shared<TtlRules>();
    std::shared_ptr<KeyOnlyRows> key_only_rows = std::make_shared<KeyOnlyRows>();
    std::shared_ptr<TimestampFloors> floors = std::make_shared<TimestampFloors>(observations);
    std::shared_ptr<CellRemovals> cell_removals = std::make_shared<CellRemovals>();
    std::shared_ptr<WriteGuard> guard = std::make_shared<WriteGuard>(WriteGuard::Options());
    std::shared_ptr<LossGuard> losses = std::make_shared<LossGuard>();
    bool probes_ttls = false;  ///< see find_expiries()
    UndoLog* undo = nullptr;
    Coverage* coverage = nullptr;
    AtRiskLog* at_risk = nullptr;
    RecentWrites* recent_writes = nullptr;
    /// cluster::Cluster::changed() of both clusters. The control plane also notifies it when their records change.
    std::shared_ptr<const Notifier> clusters_changed = std::make_shared<Notifier>();
};

}  // namespace penumbra::sync
