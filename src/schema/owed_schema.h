#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "base/result.h"
#include "cql/language/statement.h"
#include "cql/names/keyspace_map.h"
#include "cql/schema/schema.h"
#include "routing/closures.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "runtime/task.h"
#include "schema/emptied_tables.h"
#include "schema/owed_schema_change.h"

namespace penumbra::schema {

SchemaObject object_of(const cql::Statement& statement, std::string_view keyspace);
/// The table or view whose requests a statement affects, or else its keyspace. The table of a DROP INDEX is looked up
/// in `schema`, which may be null.
SchemaObject subject_of(const cql::Statement& statement, std::string_view keyspace, const cql::Schema* schema);

/// The rows that a cluster must not serve while it lacks the change.
std::optional<routing::ClosedTable> closure_of(const OwedSchemaChange& change);

class SchemaLedger;

/// The schema changes that clusters are owed, in the order in which they have to be made there. SchemaKeeper makes
/// them. While one that concerns a migration's tables is here, `schemas_agree` is closed for it. Any shard.
class OwedSchema {
  public:
    /// Makes is_changing() and was_emptied_since() aware of a client's statement, also of one that only one cluster
    /// gets. It lives from before the first cluster is asked until the new schemas are loaded.
    class Announcement {
      public:
        Announcement(OwedSchema& owed, const cql::Statement& statement, std::string_view keyspace, std::int64_t at);
        ~Announcement();
        Announcement(const Announcement&) = delete;
        /// If the statement removes data, this waits for the replays of older writes, and stores its time for the next
        /// process. A disk error is logged.
        Task<void> prepare() const;
        /// Call it when the primary has accepted the statement. See was_cleared_since(). A disk error is logged.
        Task<void> confirm() const;
        bool removes_data() const { return removal_.has_value(); }

      private:
        OwedSchema& owed_;
        std::list<SchemaObject>::iterator subject_;
        std::optional<Removal> removal_;
        bool removes_rows_ = false;
    };

    /// Null: what is owed is forgotten with the process.
    explicit OwedSchema(SchemaLedger* ledger = nullptr) : ledger_(ledger) {}
    OwedSchema(const OwedSchema&) = delete;

    SchemaLedger* ledger() const { return ledger_; }
    /// What a process before this one left. Required before anything else; later calls do nothing.
    Task<Status> load();
    /// Takes a change from a former leader of the fleet, and puts it before the younger ones. Ignores one that it has,
    /// or that a leader has inherited.
    Task<Status> adopt(OwedSchemaChange change);
    /// Takes the changes that the fleet's last leader has stored. `inherited` has the times of all changes that were
    /// ever taken this way. Those that are not in `changes` are done, so a copy on this disk is removed.
    Task<void> inherit(std::vector<OwedSchemaChange> changes, std::set<std::int64_t> inherited);
    /// Told, on any shard, when something has to be made there that no request sees to.
    void tell_when_owed(std::function<void()> listener);
    /// Before the primary is asked. A disk that does not take it is logged: the application's change goes on.
    Task<OwedSchemaChange> begin(OwedSchemaChange change);
    Task<void> update(OwedSchemaChange change);
    /// Made there, or no longer wanted.
    Task<void> settle(std::uint64_t id);

    /// In their order.
    std::vector<OwedSchemaChange> list(routing::Side to) const;
    /// Grows when list() changes. It takes no lock.
    std::uint64_t version() const { return version_; }
    /// Whether an earlier one has to be made before this one can be.
    bool is_behind(const OwedSchemaChange& change) const;
    /// Whether the table may not be on `to` as it will be. For each entry of a journal: mostly one look at a number.
    bool concerns(routing::Side to, std::string_view keyspace, std::string_view table) const;
    /// Whether `to` is about to get a change of the table from before that time.
    bool awaits_change(routing::Side to, const SchemaObject& table, std::int64_t before) const;
    /// Whether `to` has yet to drop a column of the table that the primary dropped at or after that time.
    bool awaits_column_drop(routing::Side to, const SchemaObject& table, std::int64_t since) const;
    bool has_role_change(routing::Side to) const;
    /// Notified when a change or an Announcement has ended, or a change has a new state.
    const Notifier& changed() const { return changed_; }
    /// A sentence for each that concerns tables of the scope. A role change concerns every scope. A refused
    /// statement has the names of its cluster. `map` may be null.
    std::vector<std::string> problems_of(const routing::Scope& scope, const cql::KeyspaceMap* map = nullptr) const;

    /// The rows that a cluster must not serve, because it lacks a change that may have been acknowledged.
    std::vector<routing::ClosedTable> closed_tables() const;
    /// Whether a client's change of this table or of its keyspace is in flight.
    bool is_changing(std::string_view keyspace, std::string_view table) const;
    /// Whether such a change is pending for a cluster that has not refused it.
    bool is_expected(std::string_view keyspace, std::string_view table) const;
    /// Whether a TRUNCATE or a change that removes data of the table began at or after that time.
    bool was_emptied_since(std::string_view keyspace, std::string_view table, std::int64_t wall_micros) const;
    /// Whether the primary has accepted a TRUNCATE or DROP of the table that began at or after that time. Unlike
    /// was_emptied_since(), it is false in doubt.
    bool was_cleared_since(std::string_view keyspace, std::string_view table, std::int64_t wall_micros) const;
    /// A client's CREATE has found its table or keyspace on the other cluster, and uses that one. A former leader may
    /// still hand over a DROP that it has applied only to the primary. A disk error is logged.
    Task<void> note_reuse(SchemaObject object, std::int64_t at);
    bool was_reused_since(const SchemaObject& object, std::int64_t wall_micros) const;
    /// Makes a removal wait until the result is destroyed. A replay to a primary calls this before
    /// was_emptied_since(), so that its write cannot arrive after the statement.
    std::shared_ptr<void> delay_removals(SchemaObject table, std::int64_t written_at);
    /// What was_emptied_since() knows, for the next leader of a fleet.
    std::vector<Removal> removals() const;
    Task<Status> adopt(Removal removal);

  private:
    bool is_delayed(const Removal& removal) const;
    bool is_noted(const EmptiedTables::Name& name, std::int64_t since) const;
    void tell(const Status& how) const;
    /// Returns the pending change that has the same origin.
    std::optional<OwedSchemaChange> find_same(const OwedSchemaChange& change) const;
    /// Ends the begin() of a former leader's change, and moves the younger ones behind it.
    Task<void> put_in_order(OwedSchemaChange change);
    /// These two require the lock.
    void note_change();
    std::optional<Removal> note_removal(const cql::Statement& statement, std::string_view keyspace, std::int64_t at);

    SchemaLedger* const ledger_;
    Log log_{"schema"};
    mutable std::mutex mutex_;  // guards the rest
    std::set<std::int64_t> inherited_;
    std::vector<OwedSchemaChange> changes_;
    std::list<SchemaObject> announced_;
    EmptiedTables emptied_;
    std::list<std::pair<SchemaObject, std::int64_t>> replays_;  ///< see delay_removals()
    std::uint64_t last_ = 0;
    bool is_loaded_ = false;
    std::function<void()> listener_;
    Notifier changed_;
    Notifier removals_free_;             ///< when one of `replays_` ends
    std::atomic<std::size_t> count_{0};  ///< of changes_, to be read without the lock
    std::atomic<std::uint64_t> version_{0};
};

}  // namespace penumbra::schema
