#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <set>

#include "base/log.h"
#include "runtime/notifier.h"
#include "sync/pending/pending_rows.h"

namespace penumbra::sync {

/// Appends follow-ups to the journal, and tells which scopes have some.
///
/// A cluster may apply a write that it did not confirm later, from a hint, the batch log or the buffer of a frozen
/// node. A follow-up resyncs the rows of such a write after `window`. Until then a comparison of the clusters is not
/// final. Any shard. It must outlive the shards.
class FollowUps {
  public:
    /// Cassandra sends hints and replays its batch log every 10 s.
    static constexpr Nanos kWindow = Seconds(30);
    /// How long a follow-up is repeated while a replica is down.
    static constexpr Nanos kPatience = Seconds(600);
    /// A slower write may have an expiry that a comparison reports.
    static constexpr Nanos kPromptWrite = Seconds(3);
    /// The scope of a follow-up without rows, which stands for the timeouts of unshadowed writes. No migration has it.
    static constexpr routing::ScopeId kUnshadowed{0xFFFF'FFFF};

    /// Follow-ups are appended while the journal has less than `max_journal_bytes`.
    explicit FollowUps(journal::Journal& journal, Nanos window = kWindow, std::uint64_t max_journal_bytes = UINT64_MAX)
        : journal_(journal), window_(window), max_journal_bytes_(max_journal_bytes), rows_(journal) {}

    Nanos window() const { return window_; }
    PendingRows& rows() { return rows_; }
    /// For a write that has just ended, and that may arrive for `longer` beyond the window.
    FollowUpTerms terms(Nanos longer = {}) const;

    /// The same for a write of which only the expiry may differ. A sample or a verify finds that too, so such
    /// follow-ups are not repeated. Past a quarter of the capacity they are unawaited. Nothing if the journal is full.
    std::optional<FollowUpTerms> expiry_terms(routing::Side shadow, routing::ScopeId scope) const;

    /// `resync` is the payload of a resync. `done` runs on the calling shard, and never inside this call. It gets false
    /// if the journal did not store the entry: see take_lost().
    void append(routing::Side shadow, routing::ScopeId scope, const FollowUpTerms& terms, BytesView resync,
                std::move_only_function<void(bool)> done);
    void append(routing::Side shadow, routing::ScopeId scope, const FollowUpTerms& terms, const Rows& rows,
                std::move_only_function<void(bool)> done = {});
    /// Returns when the journal has responded.
    Task<void> add(routing::Side shadow, routing::ScopeId scope, FollowUpTerms terms, Rows rows,
                   Footprint footprint = {});
    /// The same for a follow-up from another proxy's journal. It keeps its bytes and its time. `payload` must outlive
    /// the task.
    Task<void> adopt(journal::EntryInfo entry, BytesView payload);
    /// Removes a follow-up that cannot be read.
    void lose(const journal::EntryInfo& entry, const Error& error);
    /// The scopes that have lost a follow-up since the last call. Only a verify after the window can replace it.
    std::set<routing::ScopeId> take_lost();
    /// Notified when take_lost() has a new scope.
    const Notifier& lost_changed() const { return lost_changed_; }

    /// The least time until no write of the scope can arrive any more. Nothing if none can.
    std::optional<Nanos> uncertain_for(routing::ScopeId scope);
    /// The least time until a resync by a switch can stand for the scope's follow-ups. Nothing if it can now,
    /// or as soon as batch_delay() is nothing.
    std::optional<Nanos> delays_switch_for(routing::ScopeId scope);
    /// Nothing unless the replay has yet to complete a logged batch with the rows of one of the scope's follow-ups. The
    /// replay of all such batches has begun after this time. `shadow` is the present one.
    std::optional<Nanos> batch_delay(routing::Side shadow, routing::ScopeId scope);
    /// The rows and partitions that a late write may still change. Leaves out those, and spilled follow-ups.
    std::set<Rows> late_rows(routing::Side shadow, routing::ScopeId scope);
    /// Makes some of those pending for `shadow` now. The follow-ups stay. Call it where a late write that has arrived
    /// by now must not wait for them.
    Task<Status> resync_now(routing::Side shadow, routing::ScopeId scope, std::set<Rows> late);

    /// A cluster did not confirm a write whose rows are not shadowed. That counts for every scope, because any
    /// migration may get these rows.
    void expect_unshadowed();
    /// How long a cluster may still apply such a write. Nothing if none can.
    std::optional<Nanos> unshadowed_for();

    /// Call it before the journal closes.
    void stop();

  private:
    /// A pending logged batch that must be completed before the rows of a follow-up are resynced.
    enum class Batch : std::uint8_t {
        none,
        running,
        waiting,  ///< It has list elements, so the replay begins only after the window.
    };
    Batch batch_before(routing::Side shadow, const Item& follow_up);
    void store(routing::Side shadow, routing::ScopeId scope, journal::Payload payload,
               std::move_only_function<void(bool)> done, std::optional<std::int64_t> appended_at = {});
    void on_appended(routing::ScopeId scope, const Result<journal::EntryId>& entry);

    journal::Journal& journal_;
    const Nanos window_;
    const std::uint64_t max_journal_bytes_;
    PendingRows rows_;
    Log log_{"sync"};
    Notifier lost_changed_;
    std::mutex mutex_;  // guards the rest
    std::set<routing::ScopeId> lost_;
    SteadyTime unshadowed_until_{};  ///< of this process's last such entry
    bool is_stopped_ = false;
};

}  // namespace penumbra::sync
