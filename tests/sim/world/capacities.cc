#include "sim/world/capacities.h"

#include <string_view>

#include <fmt/format.h>

#include "base/capacities.h"

namespace penumbra::sim::rounds {

std::string draw_capacities(const Features& features, Dice dice) {
    Capacities values;
    std::string drawn;
    // Most capacities keep their value, so that one small capacity does not hide the code behind another.
    const auto draw = [&](std::string_view name, auto& capacity, int low, int high, bool may_be_small = true) {
        if (!dice.percent(30)) return;
        const auto small = static_cast<std::size_t>(dice.between(low, high));
        if (!may_be_small) return;
        capacity = small;
        drawn += fmt::format(" {}={}", name, capacity);
    };
    draw("statement_shapes", values.statement_shapes, 2, 8);
    draw("user_permissions", values.user_permissions, 1, 2);
    draw("observations_per_kind", values.observations_per_kind, 1, 2);
    draw("sampled_write_keys", values.sampled_write_keys, 1, 8);
    // Half of the window is for resyncs. At 100 ms one at a time serves five appends a second, and these clients
    // send 20. The resyncs of steady timeouts do not fit into the hold of a switch either.
    const bool has_distant_timeouts = features.has(Feature::steady_timeouts) && features.has(Feature::distance);
    const int scale = features.has(Feature::steady_appends) || has_distant_timeouts ? 16 : 1;
    draw("pending_window", values.pending_window, scale, 4 * scale);
    // With a small window too, each steady append would take a resync of its own, and a distant target never catches
    // up.
    const bool must_coalesce =
        features.has(Feature::steady_appends) && values.pending_window < Capacities().pending_window;
    draw("remembered_resyncs", values.remembered_resyncs, 1, 4, !must_coalesce);
    draw("pending_entries", values.pending_entries, 4, 32);
    draw("journal_segment_bytes", values.journal_segment_bytes, 512, 8192);
    draw("row_marker_expiries", values.row_marker_expiries, 1, 2);
    // One large value would not fit, and the operator cannot raise a capacity.
    draw("undo_bytes", values.undo_bytes, 73728, 106496, !features.has(Feature::small_quota));
    draw("scan_rows_per_partition", values.scan_rows_per_partition, 1, 5);
    draw("scan_sample_keys", values.scan_sample_keys, 1, 4);
    draw("senders", values.senders, 1, 2);
    draw("coverage_records", values.coverage_records, 0, 2);
    draw("narrow_pools", values.narrow_pools, 0, 2);
    draw("background_statements", values.background_statements, 1, 8);
    draw("key_only_rows", values.key_only_rows, 1, 4);
    draw("reported_uses", values.reported_uses, 0, 2);
    // Past this capacity a switch is refused, and steady traffic of these kinds would stay past it.
    const bool has_steady_follow_ups = features.has(Feature::steady_timeouts) || features.has(Feature::steady_appends);
    draw("follow_ups", values.follow_ups, 1, 4, !has_steady_follow_ups);
    draw("cell_removals", values.cell_removals, 0, 2);
    set_capacities(values);
    return drawn;
}

std::string shorten_lists(const Features& features, Dice dice) {
    auto values = capacities();
    std::string drawn;
    const auto draw = [&](std::string_view name, std::size_t& capacity, int high) {
        capacity = static_cast<std::size_t>(dice.between(1, high));
        drawn += fmt::format(" {}={}", name, capacity);
    };
    draw("shown_statements", values.shown_statements, 8);
    // A resync would always wait for a slow write of other rows.
    if (!features.is_never_quiet()) draw("reported_writes", values.reported_writes, 1);
    // With more tables than ranges every row is in doubt, and a verify reads the cold table.
    if (!features.has(Feature::cold_table)) {
        draw("doubt_ranges", values.doubt_ranges, 12);
        draw("stored_doubt_ranges", values.stored_doubt_ranges, 6);
        draw("stored_tenant_doubt_ranges", values.stored_tenant_doubt_ranges, 4);
    }
    set_capacities(values);
    return drawn;
}

}  // namespace penumbra::sim::rounds
