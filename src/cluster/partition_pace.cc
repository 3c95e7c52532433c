#include "cluster/partition_pace.h"

#include <algorithm>

namespace penumbra::cluster {

std::optional<Nanos> PartitionPace::reserve(const cql::Table& table, cql::Token token, SteadyTime now, Nanos patience) {
    constexpr Nanos kBurst = Seconds(1);
    if (paid_at_.size() >= prune_at_size_) {
        std::erase_if(paid_at_, [now](const auto& one) { return one.second <= now; });
        prune_at_size_ = 2 * paid_at_.size() + 64;
    }
    auto& paid_at = paid_at_.try_emplace({table.id, token}, now).first->second;
    const auto wait = std::max<Nanos>(paid_at - now - kBurst, Nanos(0));
    if (wait > patience) return std::nullopt;
    paid_at = std::max(paid_at, now) + Nanos(Seconds(10)) / table.max_reads_per_second;
    return wait;
}

}  // namespace penumbra::cluster
