#include "sim/application/consistency.h"

#include <vector>

namespace penumbra::sim::rounds {

using cql::Consistency;

Consistency draw_consistency(const Request& request, int replication_factor, StaleReplicas stale, Dice& dice) {
    const auto has = [&request](const char* words) { return request.text.find(words) != std::string::npos; };
    std::vector levels{Consistency::quorum, Consistency::local_quorum, Consistency::each_quorum, Consistency::all};
    if (replication_factor == 3) levels.insert(levels.end(), {Consistency::two, Consistency::three});
    // Paxos reads one partition of a base table.
    const bool reads_partition = request.is_read() && request.text.ends_with("= ?") && !has("_by_n");
    if (reads_partition) levels.insert(levels.end(), {Consistency::serial, Consistency::local_serial});
    if (stale == StaleReplicas::possible) return dice.pick(levels);
    // LOCAL_ONE is the default of most drivers.
    levels.insert(levels.end(), {Consistency::one, Consistency::local_one, Consistency::local_one});
    if (!request.is_read() && !has("hits") && !has("visits")) levels.push_back(Consistency::any);
    return dice.pick(levels);
}

bool is_below_quorum(Consistency level) {
    return level == Consistency::any || level == Consistency::one || level == Consistency::local_one;
}

}  // namespace penumbra::sim::rounds
