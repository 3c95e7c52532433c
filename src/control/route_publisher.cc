#include "control/route_publisher.h"

#include <utility>

#include "control/model/object_owners.h"
#include "control/record/record_watch.h"

namespace penumbra::control {

using routing::Side;

Task<void> RoutePublisher::publish(std::optional<routing::ScopeId> changed) {
    auto turn = co_await publishing_.take(SIZE_MAX);
    router_ = next_router(changed);
    surroundings_.evidence.guard->set_router(router_);
    co_await surroundings_.data_plane.publish(router_);
}

/// The replayers learn of a change first, because the first shadowed request can leave a pending write.
routing::RouterPtr RoutePublisher::next_router(std::optional<routing::ScopeId> changed) {
    RouterBuilder::Input input{book_.epoch, options_.default_phase, options_.tenant_column};
    tables_.observe(surroundings_.schemas());
    input.migrations = book_.pointers();
    input.closures = closures_of(book_.service, tables_.disputed(), input.migrations);
    if (surroundings_.record != nullptr) surroundings_.record->add_closures(input.closures);
    input.availability = surroundings_.availability;
    input.schema = [this](Side side) { return surroundings_.cluster(side).schema(); };
    if (const auto one = changed ? book_.all().find(*changed) : book_.all().end(); one != book_.all().end()) {
        replay_scopes_.update(one->second, options_.tenant_column);
        if (router_) input.ownership = router_->ownership();
        if (auto router = routers_.amend(input, one->second)) return router;
    }
    replay_scopes_.update(book_.all(), options_.default_phase, default_shadow_since_, options_.tenant_column);
    input.ownership = nullptr;
    if (const auto side = routing::other(routing::primary_of(options_.default_phase));
        surroundings_.lends_login(side)) {
        input.ownership = ownership_on(side, {book_.tables(), book_.service, input.migrations, surroundings_.schemas(),
                                              book_.cluster(Side::source).is_retired});
    }
    return routers_.build(input);
}

}  // namespace penumbra::control
