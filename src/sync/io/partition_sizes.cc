#include "sync/io/partition_sizes.h"

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "cql/types/scalars.h"

namespace penumbra::sync {

namespace {

/// Half of the largest mutation by default.
constexpr std::int64_t kSmallMebibytes = 8;
/// More questions would cost what the larger pages save.
constexpr std::size_t kMaxNodes = 16;

/// A replica of each part of the range. Empty if the ring is not known, or if that takes more than kMaxNodes.
std::vector<Endpoint> covering_nodes(const GuardedSession& session, const std::string& keyspace,
                                     const TokenRange& range) {
    auto ends = session.ring();
    std::erase_if(ends, [&](cql::Token token) { return !range.contains(token); });
    ends.push_back(range.end);
    std::vector<Endpoint> nodes;
    for (const auto end : ends) {
        const auto replicas = session.local_replicas(keyspace, end).nodes;
        if (std::ranges::find_first_of(replicas, nodes) != replicas.end()) continue;
        if (replicas.empty() || nodes.size() == kMaxNodes) return {};
        nodes.push_back(replicas.front());
    }
    return nodes;
}

Task<Status> require_small_partitions(Requester* from, ShapePtr shape, Endpoint node) {
    std::vector<cql::Cell> names{cql::encode_text(shape->table().keyspace), cql::encode_text(shape->table().name)};
    AWAIT_VALUE(
        const auto rows,
        from->read_on(
            node, "SELECT mebibytes FROM system_views.max_partition_size WHERE keyspace_name = ? AND table_name = ?",
            std::move(names)));
    if (rows.empty() || rows.columns().size() != 1) co_return fail(Errc::not_found, "no statistics");
    CO_TRY(const auto mebibytes, cql::decode_bigint(rows[0][0].bytes()));
    // The server rounds up, so 0 means that it has no file of the table.
    if (mebibytes == 0 || mebibytes > kSmallMebibytes) co_return fail(Errc::unsupported, "partitions may be large");
    co_return ok();
}

}  // namespace

Task<bool> has_small_partitions(Requester* from, ShapePtr shape, TokenRange range) {
    std::vector<Task<Status>> questions;
    for (const auto& node : covering_nodes(from->session(), shape->table().keyspace, range))
        questions.push_back(require_small_partitions(from, shape, node));
    if (questions.empty()) co_return false;
    const auto answered = co_await all_succeed(std::move(questions));
    co_return static_cast<bool>(answered);
}

}  // namespace penumbra::sync
