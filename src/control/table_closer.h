#pragma once

#include <array>
#include <optional>
#include <set>
#include <vector>

#include "control/coordinator_options.h"
#include "control/readiness/build_watch.h"
#include "control/schema_adjuster.h"

namespace penumbra::control {

/// Keeps ServiceRecord::unready: the tables for which a cluster lacks a schema change, and the views that it has not
/// built since a failover. In a fleet it also records those changes for the next leader. The caller publishes the
/// routes after a change. Lives on the control shard.
class TableCloser {
  public:
    TableCloser(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book,
                const SchemaAdjuster& adjuster);

    /// Inherits the stored changes. What the record closes stays closed until see_builds() opens it.
    Task<Status> load();
    /// These two return whether the record has changed.
    bool see_pending_changes();
    /// `arriving` are migrations that are about to fail over to the cluster.
    Task<bool> see_builds(routing::Side side, std::vector<routing::ScopeId> arriving, Nanos timeout);

  private:
    std::vector<schema::Removal> removals_to_store() const;

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    const SchemaAdjuster& adjuster_;
    std::array<std::optional<BuildWatch>, 2> builds_;           ///< by Side
    std::array<std::vector<routing::ClosedTable>, 2> unbuilt_;  ///< by Side
    std::array<Turnstile, 2> looks_;                            ///< by Side: an older answer must not open a view
    /// Tables whose data the next leader could remove again, because the store may still list an applied change.
    std::set<routing::ClosedTable> repeatable_;
    std::int64_t removals_since_ = 0;  ///< the start of this term, or the oldest inherited removal
};

}  // namespace penumbra::control
