#include "sim/round/excuses.h"

#include <algorithm>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

using routing::Side;

/// No CQL read shows a tombstone or the timestamp of a row marker, so no copy can carry them.
void Excuses::grant() {
    auto& application = world_.application;
    const auto was_on_target = std::exchange(on_target_, {});
    for (const auto* partition : application.tables.partitions()) {
        if (world_.authority_of(*partition) == Side::target) on_target_.insert(partition);
    }
    moved_.insert(on_target_.begin(), on_target_.end());
    for (auto* partition : std::exchange(application.backdated, {})) {
        // An old deletion of elements is not refused, and loses against their guessed timestamps.
        const bool is_refused =
            world_.features.has(Feature::refused_old_writes) && partition->table().columns != Columns::collections;
        if (moved_.contains(partition) && !is_refused) world_.excuse(*partition, "old_write_after_switch");
        // Only the primary may hide it. A restart of the primary holds its resync back, so a verify sees the row.
        const auto* const owner = world_.owner_of(*partition);
        if (owner && owner->pending > 0) world_.may_differ.insert(partition);
    }
    for (auto* partition : std::exchange(application.overtaken, {})) {
        const auto* const owner = world_.owner_of(*partition);
        // The write may have preceded a cancel in the same step.
        if ((owner && owner->phase != routing::Phase::source_only) || was_on_target.contains(partition))
            world_.excuse(*partition, "skewed_write_after_copy");
    }
    // A write that followed a cancel in the same step only seemed to be mirrored.
    for (const auto& [partition, timestamp] : std::exchange(application.unchecked_until, {})) {
        const auto* const owner = world_.owner_of(*partition);
        if (owner && owner->phase != routing::Phase::source_only) continue;
        auto& until = application.unmirrored_until.at(partition);
        until = std::max(until, timestamp);
    }
    for (auto* partition : application.with_future_tombstones) world_.excuse(*partition, "future_tombstone");
    for (const auto& migration : world_.view.migrations) grant_named_ttls(migration);
    for (auto* partition : application.tables.partitions()) grant_unsynced_lock(*partition);
}

/// No read tells an expired key-only row from one that the source has lost. A repair copies it back if the source may
/// not have synced it. Penumbra does not record unshadowed writes, so that may be any row of the table. The same holds
/// if a restored state does not know of the copy. The row may stay only while the status names its table.
void Excuses::grant_unsynced_lock(Partition& partition) {
    constexpr Seconds kSyncedAfter{30};
    if (!world_.features.has(Feature::ttl_locks) || partition.table().columns != Columns::none) return;
    const auto* const owner = world_.owner_of(partition);
    if (!owner || owner->phase == routing::Phase::source_only) {
        shadowed_at_.erase(&partition);
        unsynced_.erase(&partition);
        return;
    }
    const auto since = shadowed_at_.try_emplace(&partition, elapsed()).first->second;
    const bool may_be_lost = world_.site(Side::source).was_killed(since, since + kSyncedAfter) ||
                             world_.copied_without_record.erase(&partition) > 0;
    const bool is_new = may_be_lost && unsynced_.insert(&partition).second;
    // The verify after the restart reports the row as missing, while the model may still tolerate it.
    if (is_new) world_.may_differ.insert(&partition);
    if (!unsynced_.contains(&partition) || !moved_.contains(&partition)) return;
    if (partition.has_ttl_named_in(owner->unknown_lifetimes)) world_.excuse(partition, "lock_copied_back");
}

void Excuses::grant_named_ttls(const MigrationView& migration) {
    const auto shadow = other(migration.primary());
    const bool lacks_original =
        migration.sync == "unknown" || world_.view.state_of(shadow) != "up" || migration.rejected > 0;
    for (auto* partition : world_.partitions_of(migration.name)) {
        if (partition->has_ttl_named_in(migration.unknown_ttls)) {
            world_.may_differ.insert(partition);
            if (migration.pending == 0 && !world_.is_right_on(shadow, *partition))
                world_.excuse(*partition, "named_element_ttl");
        }
        if (lacks_original && partition->has_ttl_named_in(migration.overdue_expiry))
            world_.excuse(*partition, "named_marker_ttl");
    }
}

void Excuses::review() {
    for (const auto& migration : world_.view.migrations) {
        if (migration.rejected > 0 && migration.at_risk_listed > 0) retrying_.insert(migration.name);
        if (migration.rejected == 0 && migration.pending == 0) retrying_.erase(migration.name);
    }
    for (auto* partition : world_.application.tables.partitions()) {
        world_.history.count("partitions checked");
        if (!partition->is_excused) continue;
        world_.history.count("partitions checked while excused");
        // No reset removes a tombstone or a cell from the future, which one cluster alone may have.
        const bool is_for_good = std::ranges::count(world_.application.with_future_tombstones, partition) > 0 ||
                                 world_.application.with_future_cells.contains(partition);
        if (!is_for_good && is_settled(*partition)) review(*partition);
    }
}

/// Whether the cause of the excuse can no longer change the partition.
bool Excuses::is_settled(const Partition& partition) {
    const auto side = world_.authority_of(partition);
    const auto* const owner = world_.owner_of(partition);
    if (world_.has_lost_disk && world_.keeps_dropped_column(partition)) return false;
    // A late write may still reach the shadow after a TRUNCATE.
    if (world_.truncated_with_late_writes.contains(&partition) && owner && owner->is_shadowed() &&
        world_.view.state_of(other(side)) == "up" && world_.site(other(side)).cluster().pending_writes() > 0)
        return false;
    return side != world_.retired && world_.view.state_of(side) == "up" &&
           !world_.disturbances.has_fault(to_string(side)) && !world_.disturbances.has_fault("penumbra") &&
           world_.site(side).cluster().pending_writes() == 0 && (!owner || owner->is_served);
}

void Excuses::review(Partition& partition) {
    const auto side = world_.authority_of(partition);
    const auto* const owner = world_.owner_of(partition);
    const bool is_shadowed = owner && owner->is_shadowed();
    const bool is_proven = is_shadowed && (owner->sync == "in_step" || owner->sync == "behind");
    const bool do_values_tell = partition.was_reset || !world_.may_hide_times(partition);
    // A row that may be expiring now passes with any value, so the comparison is that of a much later read.
    const auto stored = world_.site(side).cluster().read(partition.select());
    const bool is_right = stored && !partition.mismatch(partition.select(), stored.value(), Nanos::max());
    // A rejected write can restore a row on the new primary if the failover has lost its DELETE.
    const bool may_change = owner && retrying_.contains(owner->name) && world_.in_listed_gap.contains(&partition);
    if (do_values_tell && is_right && !may_change && (!is_proven || world_.is_right_on(other(side), partition))) {
        partition.is_excused = partition.needs_reset = false;
        world_.only_copies.erase(&partition);
        world_.in_listed_gap.erase(&partition);
        world_.truncated_with_late_writes.erase(&partition);
        world_.history.note("it is right again", partition.name());
        world_.history.count("excuses ended");
        return;
    }
    // The reset waits for Penumbra's repair, so that the only copy is judged first. A deleted counter stays deleted.
    const auto copy = world_.only_copies.find(&partition);
    const bool is_watched = copy != world_.only_copies.end() && !copy->second.empty();
    partition.needs_reset = partition.table().columns != Columns::counters && (is_proven || !is_watched);
}

}  // namespace penumbra::sim::rounds
