#include "proxy/shard/login_generations.h"

namespace penumbra::proxy {

std::uint32_t LoginGenerations::current(const cluster::Login& login) const {
    const auto found = verdicts_.find(login);
    return found == verdicts_.end() ? 0 : found->second.generation;
}

bool LoginGenerations::is_checked(const cluster::Login& login, SteadyTime now) const {
    const auto found = verdicts_.find(login);
    return found != verdicts_.end() && now - found->second.at < kValidity;
}

void LoginGenerations::accepted(const cluster::Login& login, SteadyTime now) {
    std::erase_if(verdicts_,
                  [now](const auto& one) { return one.second.generation == 0 && now - one.second.at >= kValidity; });
    verdicts_[login] = {current(login), false, now};
}

void LoginGenerations::refused(const cluster::Login& login, bool is_connected, SteadyTime now) {
    if (is_checked(login, now)) return;  // Another client of the same moment has decided.
    auto& verdict = verdicts_[login];
    // A user that the cluster never accepts must not cost one pool for each client.
    if (is_connected || !verdict.is_refused) ++verdict.generation;
    verdict.is_refused = true;
    verdict.at = now;
}

}  // namespace penumbra::proxy
