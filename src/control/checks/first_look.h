#pragma once

#include <deque>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "base/log.h"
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

    /// Looks at some more tables, and goes on until `by`. Returns the keyspaces whose rows may have moved.
    /// `is_explained` names tables that this state has written to the target.
    Task<std::set<std::string>> advance(Deadline by, std::function<bool(const cql::Table&)> is_explained = {});
    bool is_done() const { return open_ && open_->empty(); }

  private:
    struct OpenTable {
        TableName name;
        int failures = 0;
    };

    const Sessions sessions_;
    const routing::TenantColumns columns_;
    std::optional<std::deque<OpenTable>> open_;  ///< empty until both schemas are known
    Log log_{"control"};
};

}  // namespace penumbra::control
