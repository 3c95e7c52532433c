#pragma once

#include <functional>
#include <memory>

#include "control/model/others.h"
#include "control/model/ownership.h"
#include "control/model/surroundings.h"
#include "control/monitors/loss_watch.h"
#include "control/store/state_store.h"
#include "proxy/data_plane.h"
#include "proxy/shard/whole_shadows.h"
#include "proxy/stats/answer_times.h"
#include "schema/owed_schema.h"
#include "schema/schema_turns.h"
#include "sync/replay/replay_scope.h"

namespace penumbra::control {

class Readiness;
class RecordWatch;

/// The rest of the process; outlives the coordinator.
struct Surroundings {
    StateStore& store;
    proxy::DataPlane& data_plane;
    OwedWrites& owed;
    ClusterView& source;
    ClusterView& target;
    Shard& background;
    MakeMover make_mover;
    /// A sentence for each schema change that concerns the scope and that a cluster has not got. May be empty.
    std::function<std::vector<std::string>(const routing::Scope&)> owed_schema = {};
    Others* others = nullptr;  ///< of the fleet that this process leads
    sync::Evidence evidence = {};
    /// See sync::Replayer::promote(). `is_wanted` is called on the background shard.
    std::function<Task<Result<sync::Promotion>>(routing::ScopeId, routing::Side primary,
                                                std::function<bool()> is_wanted)>
        promote = {};
    /// Drops the schema changes that are pending for a cluster.
    std::function<Task<void>(routing::Side)> forget_schema = {};
    /// Orders the resyncs for tables that have just appeared or changed. The caller has the schema turn. May be empty.
    std::function<Task<void>()> note_new_tables = {};
    /// Gives a cluster the schema of the other one, and returns what is left to do by hand.
    std::function<Task<Result<std::vector<std::string>>>(routing::Side to)> copy_schema = {};
    /// For each router. May be empty.
    std::function<routing::Availability(const routing::PhaseSet&)> availability = {};
    Readiness* readiness = nullptr;
    /// Runs one schema statement on a cluster as it is written, and waits until its nodes agree. The caller has the
    /// turn of `schema_turns`.
    std::function<Task<Status>(routing::Side, std::string statement)> alter_schema = {};
    LossWatch::Sample sample = {};  ///< may be empty
    /// Of all background reads.
    std::shared_ptr<sync::ReadBudget> budget = std::make_shared<sync::ReadBudget>();

    std::shared_ptr<schema::OwedSchema> pending_ddl = std::make_shared<schema::OwedSchema>();
    /// Whether clients without a login run as Penumbra's own user on that cluster.
    std::function<bool(routing::Side)> lends_login = [](routing::Side) { return false; };
    std::shared_ptr<proxy::WholeShadows> whole_shadows = std::make_shared<proxy::WholeShadows>();
    std::shared_ptr<schema::SchemaTurns> schema_turns = std::make_shared<schema::SchemaTurns>();

    std::shared_ptr<const proxy::AnswerTimes> answer_times = std::make_shared<proxy::AnswerTimes>();
    Sessions sessions = {};         ///< may be null
    RecordWatch* record = nullptr;  ///< may be null

    Schemas schemas() const { return {source.schema(), target.schema()}; }
    /// The source's, or the target's while that is unknown. Null if both are.
    cql::SchemaPtr any_schema() const { return source.schema() ? source.schema() : target.schema(); }
    bool is_changing(const TableName& table) const { return pending_ddl->is_changing(table.first, table.second); }
    ClusterView& cluster(routing::Side side) const { return side == routing::Side::source ? source : target; }
    /// Returns when a successor would know the tables that have been written so far. See sync::AnnouncedTables.
    std::function<Task<Status>()> announce_tables = {};
};

}  // namespace penumbra::control
