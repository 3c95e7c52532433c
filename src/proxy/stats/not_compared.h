#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace penumbra::proxy {

/// Why a read that was drawn is not asked of the other cluster as well.
enum class NotCompared : std::uint8_t {
    not_shadowed,     ///< the other cluster is not to have these rows, or not all of them yet
    system_table,     ///< a cluster speaks of itself there
    not_understood,   ///< our parser does not know all that the statement says
    view,             ///< a view follows its table at each cluster's own pace, and cannot be resynced
    serial,           ///< a serial read ends what Paxos had begun, and belongs to one cluster
    traced,           ///< a trace slows the primary down
    later_page,       ///< a paging state means something to the cluster alone that gave it
    changing_value,   ///< now(), uuid() and functions of users differ from call to call
    write_time,       ///< a TTL counts down, and times of counters and copied elements differ
    json,             ///< servers spell JSON differently
    nearest,          ///< ORDER BY .. ANN OF is approximate
    masked,           ///< what is shown of a masked column depends on the login
    unordered_limit,  ///< each cluster takes other partitions first
    aggregate,        ///< an aggregate over many partitions would read all of them once more
    large,            ///< the answer is too long to be kept
    busy,             ///< as many comparisons as may be are under way, or memory is short
    cluster_away,     ///< the other cluster did not answer the last ones
};
inline constexpr std::size_t kNotComparedCount = static_cast<std::size_t>(NotCompared::cluster_away) + 1;
std::string_view to_string(NotCompared why);

}  // namespace penumbra::proxy
