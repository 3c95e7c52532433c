#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "base/log.h"
#include "control/checks/row_sample.h"
#include "control/model/ownership.h"
#include "control/model/surroundings.h"

namespace penumbra::control {

/// An empty state may replace a lost one. This looks once at each table of both clusters, for a sign that the target
/// has served it. Lives on the shard of the sessions.
class FirstLook {
  public:
    /// No client is served meanwhile. The tables that are left then are served, and looked at in the background.
    static constexpr Seconds kAtStart{5};

    FirstLook(Sessions sessions, routing::TenantColumns columns) : sessions_(sessions), columns_(std::move(columns)) {}

    /// Looks at some more tables, and goes on until `by`. Adds the keyspaces whose rows may have moved to `unconfirmed`
    /// and `unchecked` of the record. `is_explained` names tables that this state has written to the target.
    Task<void> advance(Deadline by, ServiceRecord* record, std::function<bool(const cql::Table&)> is_explained = {});
    bool is_done() const { return open_ && open_->empty(); }

  private:
    struct OpenTable {
        TableName name;
        int failures = 0;
    };

    void note(const cql::Table& table, TargetRows rows, ServiceRecord& record) const;

    const Sessions sessions_;
    const routing::TenantColumns columns_;
    std::optional<std::deque<OpenTable>> open_;  ///< empty until both schemas are known
    Log log_{"control"};
};

}  // namespace penumbra::control
