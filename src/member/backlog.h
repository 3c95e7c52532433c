#pragma once

#include <functional>

#include "control/model/migration.h"
#include "fleet/record.h"
#include "runtime/async.h"
#include "schema/owed_schema.h"
#include "sync/pending/at_risk_log.h"
#include "sync/pending/follow_ups.h"
#include "sync/pending/range_orders.h"

namespace penumbra::member {

/// One piece of what a leader leaves behind.
struct BacklogItem {
    /// In the order in which they are handed over. An effect must not arrive before the record that covers it.
    enum class Kind : std::uint8_t { schema_change, record, late_write, rejected, pending };
    /// A `late_write` is a follow-up. With this scope it is a schema::Removal instead.
    static constexpr std::uint32_t kRemovalScope = 0xFFFF'FFFE;

    Kind kind = Kind::pending;
    journal::EntryInfo entry;  ///< its id is the sender's, and is not sent
    Bytes payload = {};
    std::string reason = {};  ///< of a rejected write
};
using BacklogItems = std::vector<BacklogItem>;

/// For each item: u8 kind, u8 stream, u32 scope, i64 time, then payload and reason as runs. A pending write has a
/// reason if it was rejected and retried.
Bytes encode(const BacklogItems& items);
Result<BacklogItems> decode_backlog(BytesView bytes);

/// Everything that this proxy holds for the clusters: pending and rejected writes, pending schema changes, follow-ups,
/// the times of TRUNCATEs and DROPs, coverage records and the at-risk list. Control shard.
class Backlog {
  public:
    struct Stores {
        journal::Journal& journal;
        journal::Journal& records;  ///< of sync::Coverage and sync::AtRiskLog
        sync::RangeOrders& ranges;
        sync::FollowUps& follow_ups;
        schema::OwedSchema& schema_changes;
    };
    /// What the receiving leader knows about the items.
    struct Context {
        /// Null if there is none. The default scope has one with its phase.
        std::function<const control::Migration*(routing::ScopeId)> migration;
        /// No resync and no repair has run in the scope since the items were written.
        std::function<bool(routing::ScopeId)> may_replay;
        bool is_awaited = false;
        cql::SchemaPtr schema = nullptr;
    };

    explicit Backlog(Stores stores) : stores_(stores) {}

    /// Those of `shadowed`, and the default scope, that a loss of the backlog would affect.
    fleet::Scopes scopes(const fleet::Scopes& shadowed) const;
    bool is_empty() const;
    /// Notified when the journal offers an entry. The other stores notify nothing.
    const Notifier& offers_changed() const { return stores_.journal.offers_changed(); }
    journal::EntryId next_id() const { return stores_.journal.next_id(); }

    /// The next items to hand over, about a megabyte. Leaves out what a request is still working on.
    Task<Result<BacklogItems>> read();
    /// For another receiver: the coverage records and the removals are read again.
    void rewind() {
        records_read_ = {};
        are_removals_read_ = false;
    }
    /// Deletes what read() returned. Coverage records stay for as long as the journal has entries.
    Task<void> remove(const BacklogItems* items);
    /// The items are on disk when this succeeds. Repeating it is harmless. Without a context they stay as they are.
    Task<Status> add(const BacklogItems* items, const Context* context);
    /// Treats this proxy's own entries before `until` as add() would.
    Task<Status> review(journal::EntryId until, const Context* context);
    /// By scope: the time of the youngest entry that a former leader has handed over.
    using Handover = std::map<std::uint32_t, std::int64_t>;
    /// Moves the younger entries behind those. The replay takes the order of ids for the order in time.
    Task<Status> restore_order(Handover handover);

  private:
    /// Reads the payloads of the first megabyte, and drops the items behind it.
    Task<Result<BacklogItems>> load(BacklogItems items);
    /// Brings spilled entries into memory, as far as they have room.
    Task<Status> load_spilled();
    /// What has to arrive before the journal's entries.
    BacklogItems preceding_items();
    Task<Status> add_late_write(const BacklogItem* item, const Context* context);
    /// One pass of restore_order(). It leaves in `handover` what the next one has to do.
    Task<Status> move_younger(std::uint8_t stream, Handover* handover, journal::Page::Position* from);
    /// Adds the entries anew and deletes them. Without a context they stay as they are.
    Task<Status> move_to_end(std::vector<journal::EntryInfo> entries, const Context* context);
    Task<Status> add_one(const BacklogItem* item, const Context* context);
    Task<Status> replace_by_resync(const BacklogItem* item, const Context* context);
    Task<Status> append(const BacklogItem* item);
    journal::Journal& journal_of(const BacklogItem& item) const;

    /// Whether one of its tables was truncated or created again after this write.
    bool is_superseded(const BacklogItem& item);

    const Stores stores_;
    std::array<journal::EntryId, 2> records_read_ = {};  ///< by stream
    bool are_removals_read_ = false;
    /// When each table was last ordered to be resynced. Read once for a scope in each batch.
    std::map<std::uint32_t, std::map<sync::OwedResync, std::int64_t>> table_resyncs_;
    Worker reader_{"backlog"};
};

}  // namespace penumbra::member
