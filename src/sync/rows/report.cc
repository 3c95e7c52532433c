#include "sync/rows/report.h"

#include <utility>

#include "base/enum_names.h"

namespace penumbra::sync {

ENUM_NAMES(DifferenceKind, schema, missing, extra, value, absent, unexpected, write_time, expiry, refused, unread);
std::string_view to_string(DifferenceKind kind) {
    return enum_name(kind, "?");
}
std::optional<DifferenceKind> parse_difference_kind(std::string_view text) {
    return parse_enum<DifferenceKind>(text);
}

void Divergence::count(DifferenceKind kind) {
    if (kind == DifferenceKind::extra || kind == DifferenceKind::unexpected) {
        ++only_on_shadow;
    } else if (kind == DifferenceKind::missing || kind == DifferenceKind::absent) {
        ++only_on_primary;
    } else {
        ++changed;
    }
}

void Report::add(Report other) {
    rows += other.rows;
    cells += other.cells;
    statements += other.statements;
    differences += other.differences;
    conflicts += other.conflicts;
    newer_on_shadow += other.newer_on_shadow;
    lost_on_primary += other.lost_on_primary;
    divergence.only_on_shadow += other.divergence.only_on_shadow;
    divergence.only_on_primary += other.divergence.only_on_primary;
    divergence.changed += other.divergence.changed;
    skips_shadow_table |= other.skips_shadow_table;
    saved_for_undo += other.saved_for_undo;
    repaired += other.repaired;
    moving += other.moving;
    collections_without_times += other.collections_without_times;
    lists_rewritten += other.lists_rewritten;
    counters_settled += other.counters_settled;
    expired += other.expired;
    refused += other.refused;
    unread += other.unread;
    unknown_fate += other.unknown_fate;
    markers_ended += other.markers_ended;
    markers_left += other.markers_left;
    uncopied_guesses += other.uncopied_guesses;
    future_cells += other.future_cells;
    ignored_until = std::max(ignored_until, other.ignored_until);
    quorum_reads += other.quorum_reads;
    retries += other.retries;
    foreign_bytes += other.foreign_bytes;
    filters_refused += other.filters_refused;
    read_time += other.read_time;
    for (std::size_t kind = 0; kind < by_kind.size(); ++kind) by_kind[kind] += other.by_kind[kind];
    for (auto& difference : other.samples) add_sample(std::move(difference));
}

void Report::add_sample(Difference difference) {
    if (samples.size() < kMaxSamples) {
        samples.push_back(std::move(difference));
    } else if (difference.kind == DifferenceKind::refused) {
        // The reason of a rejected resync comes from this sample.
        samples.back() = std::move(difference);
    }
}

void Report::add_sample(Difference difference, routing::Side side, std::string text) {
    (side == routing::Side::source ? difference.source : difference.target) = std::move(text);
    add_sample(std::move(difference));
}

void Report::count_difference(DifferenceKind kind) {
    ++differences;
    ++by_kind[static_cast<std::size_t>(kind)];
}

}  // namespace penumbra::sync
