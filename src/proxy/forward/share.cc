#include "proxy/forward/share.h"

#include <utility>

#include "base/capacities.h"

namespace penumbra::proxy {

bool ShardShare::was_shown(std::uint64_t key, SteadyTime now) const {
    // The period grows with the statements, so a shard repeats at most 20 a second.
    const auto period = Seconds(60) + Millis(50) * static_cast<std::int64_t>(shown_.size());
    const auto found = shown_.find(key);
    return found != shown_.end() && now < found->second + period;
}

void ShardShare::note_shown(std::uint64_t key, SteadyTime now) {
    // To forget a statement only sends it to the leader once more.
    if (shown_.size() >= capacities().shown_statements && !shown_.contains(key)) {
        count_exceeded(Capacity::shown_statements);
        shown_.clear();
    }
    shown_[key] = now;
}

void ShardShare::end(const SharedWrite& write, End how, SteadyTime now) {
    ended_.push_back(write);
    if (how == End::follow_up) follow_ups_.push_back({write, now});
    has_lost_writes_ |= how == End::lost;
}

void ShardShare::renew(ShareRenewal renewal, ShareUse& use) {
    renewal_ = std::move(renewal);
    wanted_.clear();
    use.ended.insert(use.ended.end(), ended_.begin(), ended_.end());
    ended_.clear();
    std::erase_if(follow_ups_, [this](const FollowUp& one) { return one.stored_at < renewal_.handed_over_at; });
    for (const auto& one : follow_ups_) use.open.push_back(one.write);
    use.has_lost_writes |= std::exchange(has_lost_writes_, false);
}

}  // namespace penumbra::proxy
