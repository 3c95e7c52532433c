#pragma once

#include <optional>

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/model/router_builder.h"
#include "control/monitors/table_watch.h"
#include "control/store/book.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// Turns the Book into routers for the shards and scopes for the replayers. Lives on the control shard.
class RoutePublisher {
  public:
    RoutePublisher(const CoordinatorOptions& options, const Surroundings& surroundings, const Book& book,
                   ReplayScopes& replay_scopes, TableWatch& tables)
        : options_(options), surroundings_(surroundings), book_(book), replay_scopes_(replay_scopes), tables_(tables) {}

    /// When the default scope entered its phase.
    void set_default_since(WallMicros since) { default_shadow_since_ = since; }
    /// Every shard routes by the Book when this returns. If only one migration was switched or created, `changed`
    /// saves a visit of all others.
    Task<void> publish(std::optional<routing::ScopeId> changed = std::nullopt);
    /// The last one that was built.
    const routing::RouterPtr& router() const { return router_; }

  private:
    routing::RouterPtr next_router(std::optional<routing::ScopeId> changed);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    const Book& book_;
    ReplayScopes& replay_scopes_;
    TableWatch& tables_;
    RouterBuilder routers_;
    routing::RouterPtr router_;
    std::optional<WallMicros> default_shadow_since_;
    Turnstile publishing_;  ///< routers go out in the order in which they were built
};

}  // namespace penumbra::control
