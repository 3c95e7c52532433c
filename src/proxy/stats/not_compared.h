#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace penumbra::proxy {

/// Why a read that was drawn is not asked of the other cluster as well. `kNotCompared` has the reasons.
enum class NotCompared : std::uint8_t {
    not_shadowed,
    system_table,
    not_understood,
    view,
    serial,
    traced,
    later_page,
    changing_value,
    write_time,
    json,
    nearest,
    masked,
    unordered_limit,
    aggregate,
    large,
    busy,
    cluster_away,
};
struct NotComparedReason {
    NotCompared why;
    std::string_view name;  ///< in metrics
    std::string_view because;
};
inline constexpr std::array<NotComparedReason, 17> kNotCompared{{
    {NotCompared::not_shadowed, "not_shadowed", "the other cluster is not to have these rows, or not all of them yet"},
    {NotCompared::system_table, "system_table", "a cluster speaks of itself there"},
    {NotCompared::not_understood, "not_understood", "our parser does not know all that the statement says"},
    {NotCompared::view, "view", "a view follows its table at each cluster's own pace, and cannot be resynced"},
    {NotCompared::serial, "serial", "a serial read ends what Paxos had begun, and belongs to one cluster"},
    {NotCompared::traced, "traced", "a trace slows the primary down"},
    {NotCompared::later_page, "later_page", "a paging state means something to the cluster alone that gave it"},
    {NotCompared::changing_value, "changing_value", "now(), uuid() and functions of users differ from call to call"},
    {NotCompared::write_time, "write_time", "a TTL counts down, and times of counters and copied elements differ"},
    {NotCompared::json, "json", "servers spell JSON differently"},
    {NotCompared::nearest, "nearest", "ORDER BY .. ANN OF is approximate"},
    {NotCompared::masked, "masked", "what is shown of a masked column depends on the login"},
    {NotCompared::unordered_limit, "unordered_limit", "each cluster takes other partitions first"},
    {NotCompared::aggregate, "aggregate", "an aggregate over many partitions would read all of them once more"},
    {NotCompared::large, "large", "the answer is too long to be kept"},
    {NotCompared::busy, "busy", "as many comparisons as may be are under way, or memory is short"},
    {NotCompared::cluster_away, "cluster_away", "the other cluster did not answer the last ones"},
}};

}  // namespace penumbra::proxy
