#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>

#include "base/log.h"
#include "cluster/session.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"
#include "schema/context.h"
#include "schema/role_replay.h"
#include "schema/schema_there.h"
#include "schema/table_orders.h"

namespace penumbra::schema {

/// Keeps what schema changes do to rows the same on both clusters.
///
/// - It makes on a cluster the changes that it is owed (OwedSchema), in their order, as soon as the cluster is back.
/// One
///   that the cluster refuses is tried again when the schema there has changed: somebody may have removed what was in
///   its way, or made the change by hand.
/// - It watches each table's identity (its id, and its columns that were dropped and added again) on both clusters,
///   over restarts too. A table with a new one on one cluster alone, by whatever hand, has other rows there: it is
///   resynced for each scope that is shadowed, by an order that lasts longer than older entries of the journal.
///
/// Lives on the shard that made it, which is one of both clusters'. It works in turn with clients' schema changes, and
/// only when a cluster has changed, a change became owed, or a pause is over.
class SchemaKeeper {
  public:
    struct Options {
        Nanos first_pause = std::chrono::seconds(1);  ///< after a cluster did not take a change; doubled each time
        Nanos longest_pause = std::chrono::seconds(30);
        Nanos gather = std::chrono::milliseconds(250);  ///< before tables that have changed are looked at
        /// False in a fleet: another leader has watched the tables since this proxy last did.
        bool continues = true;
        /// The newest router.
        std::function<routing::RouterPtr()> router;
        /// Returns true once the cluster has the pending writes of a table from before that time, or false after a
        /// short wait. May be empty.
        std::function<Task<bool>(routing::Side, SchemaObject, std::int64_t)> await_writes;
    };
    SchemaKeeper(Context context, Options options);
    ~SchemaKeeper();
    SchemaKeeper(const SchemaKeeper&) = delete;

    /// What was owed and seen before the restart is read first.
    Task<Status> start();
    Task<void> stop();
    /// A cluster's schema was loaded.
    void look() { wake_.notify(); }
    /// Looks at the tables without the usual delay. The caller has the schema turn.
    Task<void> look_now();
    /// The cluster is gone or rebuilt: drops its pending changes and what was seen of its tables.
    Task<void> forget(routing::Side side);

  private:
    using Side = routing::Side;
    enum class Paid : std::uint8_t { yes, refused, not_now, awaits_writes };
    /// By table, what makes it this very one.
    using Identities = std::map<TableName, std::string>;

    static Task<void> run(SchemaKeeper* self);
    bool has_work(Side to) const;
    /// False: the cluster takes nothing now.
    Task<bool> pay_all(Side to);
    Task<Paid> pay(OwedSchemaChange change);
    Task<MadeThere> make_unless_shared(const OwedSchemaChange* change, std::string text);
    /// Runs a pending CREATE with the client's login. The server gives the creator all permissions on the new object.
    /// Returns nothing if Penumbra's user has to run the CREATE.
    Task<std::optional<MadeThere>> create_as_client(const OwedSchemaChange* change, std::string text);
    /// Follows a CREATE that Penumbra's user has run because the client's login was lost with an earlier process.
    Task<void> grant_to_creator(const OwedSchemaChange* change);
    /// The columns of a pending ALTER TABLE .. DROP that a later pending change adds again.
    std::set<std::string> columns_added_later(const OwedSchemaChange& drop) const;
    /// False: what has to be resynced is not on disk yet.
    Task<bool> watch();
    static Identities identities(const cql::Schema& schema);
    Task<void> see_schemas();
    bool has_changed(Side side) const;
    /// Whether one cluster was told to change it after the other, with writes in between.
    bool was_late(const TableName& table) const {
        return late_.contains(table) || late_.contains(TableName(table.first, std::string()));
    }
    Task<bool> resync(TableName table);
    cluster::Session& session(Side side) { return *sessions_[static_cast<std::size_t>(side)]; }
    cql::SchemaPtr schema(Side side) const { return context_.cluster(side).schema(); }

    const Context context_;
    const Options options_;
    RoleReplay roles_{context_};
    SteadyTime roles_due_at_[2] = {};  ///< by Side: when refused role changes are tried again
    Log log_{"schema"};
    Gate gate_;
    StopSignal stop_;
    Notifier wake_;
    std::unique_ptr<cluster::Session> sessions_[2];
    Identities seen_[2];
    std::map<std::uint64_t, cql::SchemaPtr> refused_under_;  ///< by change: the schema that the cluster had then
    std::set<TableName> late_;  ///< made out of turn and not looked at yet; without a name: all of the keyspace
    std::map<std::uint64_t, int> tries_;  ///< that said neither "later" nor "never"
};

}  // namespace penumbra::schema
