#pragma once

#include <memory>

#include "sync/evidence/observations.h"
#include "sync/evidence/ttl_rules.h"

namespace penumbra::sync {

class AtRiskLog;
class Coverage;

class UndoLog;

/// What background work, the proxy and the gates share beyond the rows that the clusters show.
struct Evidence {
    std::shared_ptr<Observations> observations = std::make_shared<Observations>();
    std::shared_ptr<TtlRules> ttl_rules = std::make_shared<TtlRules>();
    bool probes_ttls = false;  ///< see find_element_expiries()
    UndoLog* undo = nullptr;
    Coverage* coverage = nullptr;
    AtRiskLog* at_risk = nullptr;
};

}  // namespace penumbra::sync
