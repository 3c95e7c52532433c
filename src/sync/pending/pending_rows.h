#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "runtime/notifier.h"
#include "sync/evidence/written_tables.h"
#include "sync/pending/item_index.h"
#include "sync/rows/treatment.h"

namespace penumbra::sync {

/// Tells jobs and gates what the journal has for some rows. It reads the entries that are new since the last question.
/// Any shard.
class PendingRows {
  public:
    explicit PendingRows(const journal::Journal& journal);

    /// Whether the replay will still compare these rows, or send a write of theirs to both clusters.
    bool awaits_resync(routing::Side shadow, routing::ScopeId scope, const Rows& rows);
    /// Whether a write or resync of the row is pending that was appended by that time. A spilled entry counts for every
    /// row.
    bool has_pending(routing::Side shadow, routing::ScopeId scope, const Rows& row, std::int64_t appended_by);
    /// The same for the statements that the replay will send. Without a row, it asks about the whole scope. Spilled
    /// statements do not count while those in memory wait for a verify, because that verify would never end.
    bool has_unsent(routing::Side shadow, routing::ScopeId scope, const std::optional<Rows>& row,
                    std::int64_t appended_by);
    enum class Resynced : std::uint8_t { running, held_back };
    /// The replay tells that it resyncs the rows of a statement instead. No `state` means that the statement has ended.
    void set_resynced(journal::EntryId statement, std::optional<Resynced> state);
    const Notifier& resynced_changed() const { return resynced_changed_; }
    /// How far one of these columns may differ because of the row's entries and follow-ups. A spilled entry counts for
    /// every row. A spilled follow-up explains `of_table`, and a spilled write no later value on the shadow. `of_table`
    /// is Drift::counter_ahead if a statement has emptied the table. Any spilled entry and a resync of the whole table
    /// then explain that.
    Drift drift_of(routing::Side shadow, routing::ScopeId scope, const Rows& row, ColumnSet columns, Drift of_table);
    /// Whether a follow-up will resync the row. `shadow` is the cluster that was the shadow when the write timed out.
    bool has_follow_up(routing::Side shadow, routing::ScopeId scope, const Rows& row);
    /// Whether such a logged batch with rows of both primaries is pending for the row.
    bool has_batch(const Rows& row, const ItemIndex::Filter& accepts);
    /// The newest FollowUpTerms::list_timestamp of the row.
    std::optional<std::int64_t> late_list_write(routing::Side shadow, routing::ScopeId scope, const Rows& row);

    /// The tables of the entries that are neither spilled nor rejected.
    TableKeys tables();

    struct OpenFollowUps {
        std::vector<Item> known;
        bool has_spilled = false;
        bool has_others = false;  ///< Some are spilled, or on their way to the disk.
    };
    OpenFollowUps follow_ups(routing::Side shadow, routing::ScopeId scope);

  private:
    struct Stream {
        ItemIndex index;
        std::mutex mutex = {};
    };

    /// Locks the stream's index, and brings it up to date.
    std::unique_lock<std::mutex> refresh(std::uint8_t stream);
    /// Whether the replay resyncs every statement of the scope in `index`, and holds some back. Requires both locks.
    bool awaits_verify(const ItemIndex& index, routing::ScopeId scope) const;
    bool is_pending(const Item& item) const { return journal_.released(item.id()).has_value(); }

    const journal::Journal& journal_;
    std::array<Stream, 4> streams_;
    std::mutex resynced_mutex_;
    std::map<journal::EntryId, Resynced> resynced_;
    Notifier resynced_changed_;
};

}  // namespace penumbra::sync
