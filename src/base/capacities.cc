#include "base/capacities.h"

#include <array>
#include <atomic>

#include "base/enum_names.h"

namespace penumbra {

ENUM_NAMES(Capacity, statement_shapes, unchecked_statements, incidents, users, user_permissions, reported_uses,
           stored_usage_bytes, observations_per_kind, sampled_write_keys, guardrail_demands, sampled_rejections,
           observed_pairs, shown_statements, reported_writes, dropped_users, pending_window, follow_ups,
           remembered_resyncs, pending_entries, row_marker_expiries, key_only_rows, cell_removals, undo_bytes,
           undo_expiries, journal_bytes, journal_queue, senders, coverage_records, list_writes, listed_partitions,
           recorded_strays, recent_writes, stored_doubt_ranges, doubt_ranges, timestamp_slots, emptied_tables, pools,
           narrow_pools, queued_requests, client_requests, prepared_statements, cached_texts, background_statements);

namespace {

constinit Capacities current_capacities;
constinit std::array<std::atomic<std::uint64_t>, kEnumNames<Capacity>.size()> exceeded{};

}  // namespace

const Capacities& capacities() {
    return current_capacities;
}

void set_capacities(const Capacities& values) {
    current_capacities = values;
}

void count_exceeded(Capacity capacity) {
    exceeded.at(static_cast<std::size_t>(capacity)).fetch_add(1, std::memory_order_relaxed);
}

std::vector<std::pair<std::string_view, std::uint64_t>> exceeded_counts() {
    std::vector<std::pair<std::string_view, std::uint64_t>> counts;
    counts.reserve(exceeded.size());
    for (const auto& [capacity, name] : kEnumNames<Capacity>)
        counts.emplace_back(name, exceeded.at(static_cast<std::size_t>(capacity)).load(std::memory_order_relaxed));
    return counts;
}

}  // namespace penumbra
