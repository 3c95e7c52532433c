#pragma once

#include <array>
#include <cstdint>
#include <unordered_map>

#include "proxy/shard/timestamps.h"
#include "routing/router.h"

namespace penumbra::proxy {

/// The scopes whose new primary has a clock that is still behind the timestamps from before the change. One shard.
class PrimaryChanges {
  public:
    struct Change {
        std::int64_t floor = 0;  ///< No write from before the change has a later timestamp.
        SteadyTime plain_at;     ///< A plain write without a timestamp waits until then.
        SteadyTime conditional_at;
    };

    /// Notes each scope that has another primary in `after`. `timestamps` is by Side.
    void add(const routing::Router& before, const routing::Router& after, std::array<Timestamps, 2>& timestamps,
             bool is_fleet);
    /// Null for a scope that has had no change lately.
    Change* find(routing::ScopeId scope) { return changes_.empty() ? nullptr : find_recent(scope); }

  private:
    Change* find_recent(routing::ScopeId scope);

    std::unordered_map<routing::ScopeId, Change> changes_;
    SteadyTime last_ends_at_;
};

}  // namespace penumbra::proxy
