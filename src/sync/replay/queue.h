#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "sync/pending/item_index.h"
#include "sync/pending/owed_lists.h"
#include "sync/replay/next_step.h"
#include "sync/scan/checkpoint.h"

namespace penumbra::sync {

/// The moment at which a resync began. It stands for the writes that were pending then.
struct ResyncMark {
    std::uint64_t tick = 0;  ///< see Queue::tick()
    SteadyTime at = {};
    journal::EntryId released_below = {};  ///< All lower entries of the scope were released, also the spilled ones.
    bool is_provisional = false;
};

/// An item in the queue, with what its steps leave for the next ones.
struct QueuedItem {
    enum class State : std::uint8_t { unchecked, waiting, runnable, running, removed };

    const ItemPtr item;
    State state = State::unchecked;
    ItemProgress progress = {};
    std::uint64_t changed_at = 0;               ///< a resync from before this tick does not stand for the item
    std::optional<Acceptance> acceptance = {};  ///< by the primary, of an unconfirmed write
    ListTimes list_times = {};                  ///< of the elements that were left out
    ResyncMark mark = {};
    journal::EntryId barrier = {};   ///< Statements from this id on are younger than the writes that `mark` stands for.
    bool is_probed = false;          ///< since `mark`
    bool is_half_done = false;       ///< An entry keeps its rows at risk.
    bool may_expire_late = false;    ///< A follow-up covers the TTLs of its unconfirmed attempts.
    bool has_split_inserts = false;  ///< Its KeyOnlyInserts are entries of their own.
    std::optional<SteadyTime> overdue_since = {};  ///< A key-only row is still there after its expiry.
    std::shared_ptr<Checkpoint> checkpoint = {};   ///< of a range
};
using QueuedPtr = std::shared_ptr<QueuedItem>;

/// The items of one cluster that are in memory, and what each waits for. An item that is woken becomes unchecked, so
/// the rule decides again. A needless wake-up is therefore harmless. One shard.
class Queue {
  public:
    /// What items wait for, besides a time.
    struct Signal {
        enum class Kind : std::uint8_t { item, load, state, drain };
        Kind kind = Kind::state;
        std::uint64_t number = 0;  ///< the id of an item, or the scope of a drain
        auto operator<=>(const Signal&) const = default;
    };

    Queue(const journal::Journal& journal, routing::Side side)
        : writes_(journal, write_stream(side)), follow_ups_(journal, follow_up_stream(side)) {}

    /// Follows the journal. It may run inside a step, so the changes wait for take_changes().
    void refresh();
    struct Changes {
        std::vector<QueuedPtr> added, removed;
        std::vector<std::pair<journal::EntryInfo, Error>> unreadable;
    };
    Changes take_changes() { return std::exchange(changes_, {}); }
    /// The item has ended.
    void remove(const QueuedPtr& queued);
    /// Makes the scope's items begin again. Returns the QueuedItems that it has replaced.
    std::vector<QueuedPtr> restart(routing::ScopeId scope);

    bool empty() const { return items_.empty(); }
    /// Null if the item has ended.
    QueuedPtr find(routing::ScopeId scope, journal::EntryId id) const;
    QueuedPtr find(const Item& item) const { return find(item.scope(), item.id()); }
    /// The oldest item that passes the filter, of one scope or of the first scope that has one.
    QueuedPtr find_if(std::optional<routing::ScopeId> scope,
                      const std::function<bool(const QueuedItem&)>& accepts) const;
    const ItemIndex& writes() const { return writes_; }
    const ItemIndex& follow_ups() const { return follow_ups_; }
    /// Orders the events of the queue. Each call returns a higher number.
    std::uint64_t tick() { return ++ticks_; }

    void check(const QueuedPtr& queued);
    bool has_unchecked() const { return !unchecked_.empty(); }
    /// Null if there is none.
    QueuedPtr next_unchecked();
    void wait(const QueuedPtr& queued, Signal signal);
    void wait(const QueuedPtr& queued, const Step& step);
    /// Takes the waiters of a signal, which go on waiting until check().
    std::vector<QueuedPtr> take_waiters(Signal signal);
    void wake(Signal signal);
    void wake_due(SteadyTime now);
    SteadyTime next_due() const { return timers_.empty() ? SteadyTime::max() : timers_.begin()->first; }

  private:
    QueuedPtr add(ItemPtr item);

    ItemIndex writes_;
    ItemIndex follow_ups_;
    std::map<std::pair<routing::ScopeId, journal::EntryId>, QueuedPtr> items_;
    Changes changes_;
    std::deque<QueuedPtr> unchecked_;
    std::map<Signal, std::vector<std::weak_ptr<QueuedItem>>> waiters_;
    std::multimap<SteadyTime, std::weak_ptr<QueuedItem>> timers_;
    std::uint64_t ticks_ = 0;
};

}  // namespace penumbra::sync
