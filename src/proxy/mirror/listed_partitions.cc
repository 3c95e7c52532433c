#include "proxy/mirror/listed_partitions.h"

#include <algorithm>
#include <utility>

namespace penumbra::proxy {

namespace {

using Partition = ListedPartitions::Partition;

std::optional<std::size_t> tenant_position(const Plan& plan, const PlanPart& part) {
    const auto& schema = plan.router->schema();
    const auto* table = schema && part.tenant_list ? schema->table(part.keyspace, part.table) : nullptr;
    if (table == nullptr) return std::nullopt;
    const auto key = table->partition_key();
    const auto found = std::ranges::find(key, part.routes->tenant_column()->name, &cql::ColumnDef::name);
    return found == key.end() ? std::nullopt : std::optional<std::size_t>(found - key.begin());
}

/// Nothing if the lists are too long or not bound. A server applies a write once to a key that is listed twice.
std::optional<std::vector<Partition>> list_partitions(const Piece& piece, const PlanPart& part) {
    const auto tenant_at = tenant_position(*piece.plan, part);
    std::vector<Partition> partitions;
    const bool is_listed = for_each_combination(part.key_lists, piece.values, [&](std::span<const BytesView> key) {
        Partition one{{}, {key.begin(), key.end()}, std::nullopt};
        // No cluster has a row with a key that is too long or empty.
        if (!cql::append_partition_key(key, one.serialized) || one.serialized.empty()) return;
        if (tenant_at) one.owner = part.routes->of_tenant(key[*tenant_at]).scope;
        partitions.push_back(std::move(one));
    });
    if (!is_listed) return std::nullopt;
    std::ranges::sort(partitions, {}, &Partition::serialized);
    partitions.erase(std::ranges::unique(partitions, {}, &Partition::serialized).begin(), partitions.end());
    return partitions;
}

/// An estimate of what the statement of each partition repeats: all of the piece but the list.
std::size_t repeated_bytes(const Piece& piece, std::span<const Partition> partitions) {
    constexpr std::size_t kSeparator = 8;  // a length, or quotes, a comma and the digits of a number
    auto bytes = piece.cql().size();
    for (const auto& bound : piece.values) bytes += bound.value.has_value() ? bound.value.bytes().size() : 0;
    for (const auto& one : partitions) bytes -= std::min(bytes, one.serialized.size() + kSeparator);
    return bytes * partitions.size();
}

}  // namespace

ListedPartitions::ListedPartitions(std::span<const Piece> pieces) {
    std::size_t parts = 0;
    std::size_t count = 0;
    std::size_t bytes = 0;
    for (const auto& piece : pieces) {
        for (const auto& part : piece.plan->parts) {
            ++parts;
            if (part.key_lists.empty() || is_past_limits_) continue;
            auto partitions = list_partitions(piece, part);
            if (partitions) {
                count += partitions->size();
                bytes += repeated_bytes(piece, *partitions);
            }
            is_past_limits_ = !partitions || count > kMaxPartitions || bytes > kMaxBytes;
            if (is_past_limits_) continue;
            by_part_.resize(parts);
            by_part_.back() = *std::move(partitions);
        }
    }
}

}  // namespace penumbra::proxy
