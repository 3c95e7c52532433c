#pragma once

#include <array>
#include <functional>

#include "runtime/async.h"
#include "runtime/permits.h"
#include "sync/guard/guarded_session.h"
#include "sync/pending/at_risk_log.h"
#include "sync/pending/coverage.h"
#include "sync/pending/range_orders.h"
#include "sync/replay/client_retries.h"

namespace penumbra::sync {

struct Promotion {
    std::uint64_t entries = 0;
    std::uint64_t at_risk = 0;
    bool has_gaps = false;  ///< the clusters may differ in rows that no pending entry names
};

/// Applies a scope's pending writes to the cluster that has just become its primary, without the former primary.
///
/// Idempotent writes go first, in any order. List and counter changes follow in their original order for each
/// partition. What cannot be exact goes to the AtRiskLog. The rows of all effects become pending for the former
/// primary, whose timestamps differ. The scope's clients and its replay must be paused. Lives on the background shard.
class Promoter {
  public:
    struct Dependencies {
        journal::Journal& journal;
        RangeOrders& ranges;
        Coverage& coverage;
        AtRiskLog& at_risk;
        std::array<GuardedSession, 2> sessions;  ///< by Side
        /// Whether a schema change is about to be applied on that cluster.
        std::function<bool(routing::Side)> awaits_schema;
        std::shared_ptr<WriteGuard> guard = std::make_shared<WriteGuard>();
        /// See ReplayOptions::was_emptied_since. May be empty.
        std::function<bool(const std::string&, const std::string&, std::int64_t)> was_emptied_since = {};
        ClientRetries retries = {};
    };

    explicit Promoter(Dependencies dependencies) : with_(std::move(dependencies)) {}

    /// Waits for a new primary that is down. Errc::cancelled once `is_wanted` returns false.
    Task<Result<Promotion>> run(routing::ScopeId scope, routing::Side primary, std::function<bool()> is_wanted);

  private:
    class Pass;

    Dependencies with_;
    Permits in_flight_{256};  ///< requests of all scopes
};

}  // namespace penumbra::sync
