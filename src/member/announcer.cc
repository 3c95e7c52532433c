#include "member/announcer.h"

namespace penumbra::member {

void Announcer::announce(const fleet::Scopes& scopes) {
    member_.announce(scopes, proxy::lease_clock());
    for (const auto scope : scopes) {
        announced_.insert(scope);
        unconfirmed_.insert(scope);
        idle_.erase(scope);
    }
}

void Announcer::allow_confirmed() {
    if (!member_.is_leader()) return unconfirmed_.clear();
    std::vector<routing::ScopeId> confirmed;
    for (const auto scope : unconfirmed_) {
        if (member_.may_write(scope)) confirmed.push_back(scope);
    }
    for (const auto scope : confirmed) unconfirmed_.erase(scope);
    if (!confirmed.empty()) proxy_.allow_writes(confirmed);
}

Task<void> Announcer::run(StopSignal* stop) {
    while (!stop->requested()) {
        if (member_.is_leader()) co_await sweep();
        // The interval grows with the scopes, so that at most 100 a second have to be announced again.
        co_await sleep(Seconds(2) + Millis(10 * announced_.size()), stop);
    }
}

Task<void> Announcer::sweep() {
    idle_ = announced_;
    for (const auto scope : unconfirmed_) idle_.erase(scope);
    const auto written = co_await proxy_.sweep_writes();
    for (const auto scope : written) idle_.erase(scope);
    const std::vector draining(idle_.begin(), idle_.end());
    const auto drained = co_await proxy_.settle_all(draining, Deadline::in(Shard::here().clock(), Seconds(1)));
    announce(pending_());
    if (!drained) co_return;  // they stay announced until the next sweep
    member_.retract(idle_);
    for (const auto scope : idle_) announced_.erase(scope);
}

}  // namespace penumbra::member
