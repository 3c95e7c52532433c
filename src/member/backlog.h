#pragma once

#include <functional>

#include "control/model/migration.h"
#include "fleet/record.h"
#include "runtime/async.h"
#include "schema/owed_schema.h"
#include "sync/pending/at_risk_log.h"
#include "sync/pending/late_writes.h"
#include "sync/pending/range_orders.h"

namespace penumbra::member {

/// One piece of what a leader leaves behind.
struct BacklogItem {
    /// In the order in which they are handed over. An effect must not arrive before the record that covers it.
    enum class Kind : std::uint8_t { schema_change, record, late_write, rejected, pending };

    Kind kind = Kind::pending;
    journal::EntryInfo entry;  ///< its id is the sender's, and is not sent
    Bytes payload = {};
    std::string reason = {};  ///< of a rejected write
};
using BacklogItems = std::vector<BacklogItem>;

/// For each item: u8 kind, u8 stream, u32 scope, i64 time, then payload and reason as runs.
Bytes encode(const BacklogItems& items);
Result<BacklogItems> decode_backlog(BytesView bytes);

/// Everything that this proxy holds for the clusters: pending and rejected writes, pending schema changes, rows that a
/// late write may change, coverage records and the at-risk list. Control shard.
class Backlog {
  public:
    struct Stores {
        journal::Journal& journal;
        journal::Journal& records;  ///< of sync::Coverage and sync::AtRiskLog
        sync::RangeOrders& ranges;
        sync::LateWrites& late;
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
    bool has_late_writes() const { return !stores_.late.all().empty(); }
    journal::EntryId next_id() const { return stores_.journal.next_id(); }

    /// The next items to hand over, about a megabyte. Leaves out what a request is still working on.
    Task<Result<BacklogItems>> read();
    /// For another receiver: the coverage records are read again.
    void rewind() { records_read_ = {}; }
    /// Deletes what read() returned. Coverage records stay for as long as the journal has entries.
    Task<void> remove(const BacklogItems* items);
    /// The items are on disk when this succeeds. Repeating it is harmless. Without a context they stay as they are.
    Task<Status> add(const BacklogItems* items, const Context* context);
    /// Treats this proxy's own entries before `until` as add() would.
    Task<Status> review(journal::EntryId until, const Context* context);
    /// Moves the scope's younger entries behind those that were added. Effects must leave the journal oldest first.
    Task<Status> restore_order(routing::ScopeId scope);

  private:
    /// Reads the payloads of the first megabyte, and drops the items behind it.
    Task<Result<BacklogItems>> load(BacklogItems items);
    /// Replaces each statement for a primary with resyncs if its table was emptied since. The next leader does not know
    /// of that TRUNCATE or DROP, and would restore the rows.
    Task<Result<BacklogItems>> without_overtaken(Task<Result<BacklogItems>> loading) const;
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
    /// When each table was last ordered to be resynced. Read once for a scope in each batch.
    std::map<std::uint32_t, std::map<sync::OwedResync, std::int64_t>> table_resyncs_;
    Worker reader_{"backlog"};
};

}  // namespace penumbra::member
