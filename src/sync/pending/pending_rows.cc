#include "sync/pending/pending_rows.h"

#include <algorithm>

#include "runtime/shard.h"

namespace penumbra::sync {

namespace {

bool names_row(const Item& item, const Rows& row) {
    return std::ranges::any_of(item.rows, [&row](const Rows& own) {
        return have_common_rows(own, row) &&
               (own.clustering.empty() || row.clustering.empty() || own.clustering == row.clustering);
    });
}

Drift drift_of_item(const Item& item) {
    if (item.is_range() || item.has(tag::kReversed) || item.kind == Item::Kind::batch) return Drift::either_behind;
    // The write has its own entry until the shadow has it. Its follow-up stays much longer, and must not explain a
    // loss.
    if (item.terms.is_confirmed) return Drift::form;
    if (item.is_unacknowledged) {
        // The shadow gets a conditional write only after the primary has confirmed it.
        const bool is_conditional =
            !item.is_statement() && item.rows.front().first_read && cql::is_serial(*item.rows.front().first_read);
        return is_conditional ? Drift::shadow_behind : Drift::either_behind;
    }
    if (!item.has(tag::kCompares) && item.kind != Item::Kind::follow_up) return Drift::shadow_behind;
    return item.has(tag::kEffect) && !item.has(tag::kReordered) ? Drift::either_behind : Drift::form;
}

/// Whether its write timed out on `shadow` while that was the primary. Only that cluster may have the write, even if it
/// is a counter update or has a condition.
bool timed_out_as_primary(const Item& item, routing::Side shadow) {
    const bool has_changed_sides = item.has(tag::kReversed) || side_of_stream(item.entry.stream) != shadow;
    return has_changed_sides && item.is_unacknowledged && !item.terms.is_confirmed && !item.terms.is_refused;
}

}  // namespace

PendingRows::PendingRows(const journal::Journal& journal)
    : journal_(journal),
      streams_{{{ItemIndex(journal, 0)}, {ItemIndex(journal, 1)}, {ItemIndex(journal, 2)}, {ItemIndex(journal, 3)}}} {}

std::unique_lock<std::mutex> PendingRows::refresh(std::uint8_t stream) {
    std::unique_lock lock(streams_[stream].mutex);
    streams_[stream].index.refresh(ItemIndex::Sweep::late);  // The replay rejects an entry that cannot be read.
    return lock;
}

bool PendingRows::awaits_resync(routing::Side shadow, routing::ScopeId scope, const Rows& rows) {
    const auto now = Shard::here().clock().now();
    const ItemIndex::Filter is_awaited = [&](const Item& item) {
        return item.kind != Item::Kind::mutation && item.due <= now && names_row(item, rows) && is_pending(item);
    };
    return std::ranges::any_of(std::array{write_stream(shadow), follow_up_stream(shadow)}, [&](std::uint8_t stream) {
        if (journal_.owed_of(stream, scope.value()).entries == 0) return false;
        const auto lock = refresh(stream);
        const auto& index = streams_[stream].index;
        return index.find(ItemIndex::Group::resyncs, scope, rows, is_awaited) != nullptr ||
               index.find(ItemIndex::Group::unacknowledged, scope, rows, is_awaited) != nullptr;
    });
}

bool PendingRows::has_pending(routing::Side shadow, routing::ScopeId scope, const Rows& row, std::int64_t appended_by) {
    const auto stream = write_stream(shadow);
    if (journal_.owed_of(stream, scope.value()).entries == 0) return false;
    // In this order, an entry that is loaded meanwhile is seen.
    const auto spilled = journal_.spilled(stream, scope.value());
    for (const auto& front : {spilled.untagged, spilled.tagged}) {
        if (front && front->appended_at <= appended_by) return true;
    }
    const ItemIndex::Filter is_awaited = [&](const Item& item) {
        return item.entry.appended_at <= appended_by && (item.rows.empty() || names_row(item, row)) && is_pending(item);
    };
    const auto lock = refresh(stream);
    const auto& index = streams_[stream].index;
    return index.find(ItemIndex::Group::statements, scope, row, is_awaited) != nullptr ||
           index.find(ItemIndex::Group::resyncs, scope, row, is_awaited) != nullptr;
}

bool PendingRows::has_unsent(routing::Side shadow, routing::ScopeId scope, const std::optional<Rows>& row,
                             std::int64_t appended_by) {
    const auto stream = write_stream(shadow);
    const auto spilled = journal_.spilled(stream, scope.value());
    const auto lock = refresh(stream);
    const std::lock_guard resynced_lock(resynced_mutex_);
    const auto& index = streams_[stream].index;
    if (spilled.untagged && spilled.untagged->appended_at <= appended_by) {
        if (!spilled.is_untagged_full || !awaits_verify(index, scope)) return true;
    }
    const ItemIndex::Filter is_unsent = [&](const Item& item) {
        return item.entry.appended_at <= appended_by && (!row || item.rows.empty() || names_row(item, *row)) &&
               !resynced_.contains(item.id()) && is_pending(item);
    };
    return row ? index.find(ItemIndex::Group::statements, scope, *row, is_unsent) != nullptr
               : index.has_statement(scope, is_unsent);
}

bool PendingRows::awaits_verify(const ItemIndex& index, routing::ScopeId scope) const {
    const ItemIndex::Filter is_held_back = [this](const Item& item) {
        const auto found = resynced_.find(item.id());
        return found != resynced_.end() && found->second == Resynced::held_back;
    };
    const ItemIndex::Filter is_unsent = [this](const Item& item) {
        return !resynced_.contains(item.id()) && is_pending(item);
    };
    return !resynced_.empty() && !index.has_statement(scope, is_unsent) && index.has_statement(scope, is_held_back);
}

void PendingRows::set_resynced(journal::EntryId statement, std::optional<Resynced> state) {
    const std::lock_guard lock(resynced_mutex_);
    if (state) {
        resynced_[statement] = *state;
        resynced_changed_.notify();
    } else {
        resynced_.erase(statement);
    }
}

Drift PendingRows::drift_of(routing::Side shadow, routing::ScopeId scope, const Rows& row, ColumnSet columns,
                            Drift of_table) {
    auto drift = Drift::none;
    const auto& clock = Shard::here().clock();
    const ItemIndex::Filter note = [&, now = clock.now(), wall = clock.wall_micros()](const Item& item) {
        const bool counts = item.due <= now || (!item.is_range() && !item.terms.is_unawaited);
        if (counts && (item.rows.empty() || names_row(item, row)) && is_pending(item)) {
            drift = std::max(drift, item.footprint.narrow(drift_of_item(item), columns, wall));
            if (item.is_range() && !item.rows.front().range && of_table == Drift::counter_ahead) drift = of_table;
            if (timed_out_as_primary(item, shadow) && (item.footprint.written & columns) != 0)
                drift = Drift::counter_ahead;
        }
        return drift == Drift::counter_ahead;
    };
    for (const auto stream :
         {write_stream(shadow), follow_up_stream(shadow), follow_up_stream(routing::other(shadow))}) {
        const auto spilled = journal_.spilled(stream, scope.value());
        if (spilled.tagged || spilled.untagged) {
            if (stream != write_stream(shadow) || of_table == Drift::counter_ahead) return of_table;
            // A write that only the shadow may have has a follow-up too.
            drift = std::max(drift, Drift::shadow_behind);
        }
        const auto lock = refresh(stream);
        for (const auto group : {ItemIndex::Group::statements, ItemIndex::Group::resyncs})
            streams_[stream].index.find(group, scope, row, note);
    }
    return drift;
}

bool PendingRows::has_follow_up(routing::Side shadow, routing::ScopeId scope, const Rows& row) {
    const auto stream = follow_up_stream(shadow);
    if (journal_.owed_of(stream, scope.value()).entries == 0) return false;
    const auto lock = refresh(stream);
    const ItemIndex::Filter is_open = [&](const Item& item) {
        return !item.is_range() && !item.terms.is_unawaited && names_row(item, row) && is_pending(item);
    };
    return streams_[stream].index.find(ItemIndex::Group::resyncs, scope, row, is_open) != nullptr;
}

bool PendingRows::has_batch(const Rows& row, const ItemIndex::Filter& accepts) {
    const auto stream = write_stream(routing::Side::target);
    if (journal_.owed_of(stream, routing::kDefaultScope.value()).entries == 0) return false;
    const auto lock = refresh(stream);
    const ItemIndex::Filter matches = [&](const Item& item) {
        return item.kind == Item::Kind::batch && accepts(item) && is_pending(item);
    };
    return streams_[stream].index.find(ItemIndex::Group::statements, routing::kDefaultScope, row, matches) != nullptr;
}

std::optional<std::int64_t> PendingRows::late_list_write(routing::Side shadow, routing::ScopeId scope,
                                                         const Rows& row) {
    const auto stream = follow_up_stream(shadow);
    std::optional<std::int64_t> newest;
    if (journal_.owed_of(stream, scope.value()).entries == 0) return newest;
    const auto lock = refresh(stream);
    streams_[stream].index.find(ItemIndex::Group::resyncs, scope, row, [&](const Item& item) {
        if (item.terms.list_timestamp > newest && names_row(item, row) && is_pending(item))
            newest = item.terms.list_timestamp;
        return false;
    });
    return newest;
}

TableKeys PendingRows::tables() {
    TableKeys tables;
    for (std::uint8_t stream = 0; stream <= follow_up_stream(routing::Side::target); ++stream) {
        const auto lock = refresh(stream);
        for (const auto& [id, item] : streams_[stream].index.items()) {
            for (const auto& rows : item->rows) {
                const auto table = table_key(rows.keyspace, rows.table);
                if (!tables.contains(table) && is_pending(*item)) tables.insert(table);
            }
        }
    }
    return tables;
}

PendingRows::OpenFollowUps PendingRows::follow_ups(routing::Side shadow, routing::ScopeId scope) {
    const auto stream = follow_up_stream(shadow);
    OpenFollowUps open;
    if (journal_.owed_of(stream, scope.value()).entries == 0) return open;
    const auto lock = refresh(stream);
    for (const auto* item : streams_[stream].index.resyncs_of(scope)) {
        if (is_pending(*item)) open.known.push_back(*item);
    }
    open.has_spilled = journal_.spilled(stream, scope.value()).tagged.has_value();
    open.has_others = journal_.owed_of(stream, scope.value()).entries > open.known.size();
    return open;
}

}  // namespace penumbra::sync
