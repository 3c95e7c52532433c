#pragma once

#include <atomic>
#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/log.h"
#include "base/result.h"
#include "journal/journal.h"
#include "routing/scope.h"
#include "sync/pending/key_only_ends.h"
#include "sync/pending/owed_write.h"
#include "sync/rows/ring_slice.h"

namespace penumbra {
class Shard;
}

namespace penumbra::sync {

/// What stands for writes that the journal has no room for: orders to resync the slices of the ring that they touched,
/// one per slice of a table and scope. However many writes come, there is one such order that no replay has begun yet,
/// so that they take no room and wait for nobody. Where more than half of a table's slices would be ordered, or slices
/// have no room either, one order for the whole table stands for all of them. An order that the disk does not take is
/// tried again, as one for its table, until the disk takes it; until then it counts as owed.
/// Any thread. Outlives the journal, the replayers and the shards that order.
class RangeOrders {
  public:
    /// Slices are ordered while the journal has less than this on disk: the rest of its room is for whole tables.
    RangeOrders(journal::Journal& journal, std::uint64_t slices_until_bytes)
        : journal_(journal), slices_until_(slices_until_bytes) {}
    RangeOrders(const RangeOrders&) = delete;

    /// A row of this slice (none: some row of the table) differs, or soon will. `durable` runs on the calling shard,
    /// never inside the call: once an order is on disk that will be replayed after now, or with why the disk did not
    /// take it, which a disk that took the order before is given kDiskPatience for.
    void order(std::uint8_t stream, routing::ScopeId scope, std::string_view keyspace, std::string_view table,
               std::optional<RingSlice> slice, std::move_only_function<void(Status)> durable);
    /// As order() for the whole table, by an order that is younger than everything that was appended before this call
    /// and that lasts as long as that does: for TRUNCATE, behind which nothing older may be replayed without being made
    /// good. The order stands for no write, so it explains no value that only the shadow has (Footprint).
    void order_anew(std::uint8_t stream, routing::ScopeId scope, std::string_view keyspace, std::string_view table,
                    std::move_only_function<void(Status)> durable);
    /// A resync of this range begins, so its order stands for no later write.
    void begins(std::uint8_t stream, routing::ScopeId scope, const OwedResync& order);
    /// That replay did not work out and will begin anew, with what has come since: these orders stand again. So a
    /// cluster that is away is owed no more orders however often it is tried.
    void put_off(std::uint8_t stream, routing::ScopeId scope, const OwedResync& order, journal::EntryId newest);
    /// Tables with an order that the disk has not taken.
    std::uint64_t unwritten(std::uint8_t stream, routing::ScopeId scope) const;
    std::uint64_t unwritten() const;
    /// Nobody wants them any more.
    void forget(routing::ScopeId scope);
    /// Orders that have left the journal without a replay stand for no further write.
    void forget_settled();
    /// While the journal's disk is nearly full there is no room for what grows with the writes, whatever the quota
    /// says.
    void set_disk_low(bool low) { disk_low_.store(low, std::memory_order_relaxed); }
    bool is_disk_low() const { return disk_low_.load(std::memory_order_relaxed); }
    /// Whether the journal can take a few further entries, and still has room for the orders of whole tables.
    bool has_reserve() const { return !is_disk_low() && journal_.bytes_on_disk() < slices_until_; }
    /// Of the rows that such orders stand for.
    KeyOnlyEnds& ends() { return ends_; }
    /// Nothing more is written: call it before the journal closes. What is on its way there still ends here.
    void stop();

    /// With more slices than this a table is ordered whole.
    static constexpr std::size_t kMostSlices = kRingSlices / 2;

  private:
    static constexpr Millis kTryAgain{200};
    /// A disk that has just become full gets room again when what is kept back for that is given up.
    static constexpr Millis kDiskPatience{1000};
    struct TableKey {
        std::uint8_t stream;
        routing::ScopeId scope;
        std::string keyspace;
        std::string table;
        auto operator<=>(const TableKey&) const = default;
    };
    struct Waiter {
        Shard* shard;
        std::move_only_function<void(Status)> durable;
    };
    struct Order {
        std::optional<journal::EntryId> standing;  ///< on disk, and no replay of it has begun
        bool writing = false;                      ///< one is on its way there
        std::vector<Waiter> waiting;               ///< for that one
    };
    /// A slice has an order here while one stands or is on its way. What the whole table's order covers needs none.
    struct Table {
        Order whole;
        bool unwritten = false;  ///< the last order for the whole table did not get to the disk
        SteadyTime unwritten_since{};
        std::map<RingSlice, Order> slices;
    };
    using Slice = std::optional<RingSlice>;

    enum class Next : std::uint8_t { nothing, whole, try_again };
    /// What is left to do once the disk has answered.
    struct Written {
        std::vector<Waiter> told;
        bool durable = true;
        Next next = Next::nothing;
    };

    bool slices_fit(const Table& table) const;
    /// `own`: whoever waits for this very order, if anybody does.
    void write(const TableKey& key, Slice slice, std::move_only_function<void(Status)> own = {}, Bytes head = {});
    void written(const TableKey& key, Slice slice, Result<journal::EntryId> entry);
    Written slice_written(Table& table, RingSlice slice, const Result<journal::EntryId>& entry);
    Written whole_written(Table& table, const Result<journal::EntryId>& entry);
    /// What the journal does not owe any more, because its scope was forgotten, stands for nothing.
    void stand(Order& order, journal::EntryId entry);
    void stand_for_slices(Table& table);
    void try_again_later(const TableKey& key);

    journal::Journal& journal_;
    const std::uint64_t slices_until_;
    std::atomic<bool> disk_low_{false};
    KeyOnlyEnds ends_;
    Log log_{"sync"};
    mutable std::mutex mutex_;  // guards the rest
    std::map<TableKey, Table> tables_;
    bool stopped_ = false;
    LogLimit refused_log_{Seconds(10)};
};

}  // namespace penumbra::sync
