#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <boost/json/fwd.hpp>

#include "admin/documents/aliases.h"
#include "admin/documents/overview.h"
#include "admin/handlers/route_table.h"
#include "admin/routes/access.h"
#include "config/registry.h"
#include "control/coordinator.h"
#include "control/model/fleet_status.h"
#include "control/repair_undo.h"
#include "control/roles/role_copy.h"
#include "control/rollout/rollouts.h"
#include "control/set_aside.h"
#include "http/message.h"
#include "metrics/exposition.h"
#include "proxy/stats/read_reports.h"
#include "runtime/endpoint.h"
#include "schema/schema_changes.h"
#include "schema/schema_copy.h"
#include "sync/replay/replay_scope.h"

namespace penumbra::admin {

/// What the API tells and nobody below knows. Each pointer is required by the routes that use it.
struct ApiOptions {
    std::string version;
    Endpoint listen;     ///< where clients connect
    SteadyTime started;  ///< of the process
    const config::Registry* settings = nullptr;
    const schema::SchemaChanges* schema_changes = nullptr;
    schema::SchemaCopy* schema_copy = nullptr;
    control::SetAside* set_aside = nullptr;
    control::RepairUndo* undo = nullptr;
    const control::RoleCopy* roles = nullptr;
    control::Rollouts* rollouts = nullptr;
    std::uint64_t journal_quota = 0;         ///< 0: not told
    std::uint64_t journal_most_entries = 0;  ///< 0: not told
    std::function<sync::ReplayCounts(routing::Side owed)> replay = {};
    /// Of the last seconds: how long a cluster took to answer applications.
    std::function<metrics::HistogramSnapshot(routing::Side)> answers = {};
    /// What became of a migration's reads that both clusters were asked.
    std::function<std::optional<proxy::ReadReport>(routing::ScopeId)> reads = {};
    std::string commit = {};  ///< empty if the build does not know it
};

/// src/admin/openapi.json: requests to answers, without sockets. Lives on the control shard.
class Api {
  public:
    Api(control::Coordinator& coordinator, ApiOptions options);

    /// Always an answer; never fails. The Guard has admitted `caller`.
    Task<http::Response> handle(http::Request request, Identity caller);
    /// Whether applications should be sent here.
    bool is_ready() const;
    /// The workflow's metrics.
    void collect(metrics::MetricWriter& out) const { coordinator_.collect(out); }
    MigrationAliases aliases() const;
    /// Adds the fleet to the status. AdminServer::attach() calls this.
    void show_fleet(std::function<control::FleetStatus()> fleet) { fleet_ = std::move(fleet); }

  private:
    friend std::span<const Route> routes();

    /// In /v1/events and /v1/overview.
    static constexpr std::size_t kEndedRolloutsShown = 5;

    using SetAsideAction = Task<Result<control::SetAsideReport>> (control::SetAside::*)(control::SetAsideOrder);
    using ClusterAction = Task<Result<control::ClusterReport>> (control::ClusterLifecycle::*)(control::ClusterOrder);

    Task<Result<http::Response>> route(Call call);

    Task<Result<http::Response>> status(Call call);
    /// Status, all migrations and jobs in one, again and again.
    Task<Result<http::Response>> events(Call call);
    Task<Result<http::Response>> list_migrations(Call call) const;
    Task<Result<http::Response>> show_migration(Call call) const;
    Task<Result<http::Response>> remove(Call call);
    Task<Result<http::Response>> change(Call call, control::Command command);
    Task<Result<http::Response>> tenants(Call call) const;
    Task<Result<http::Response>> finish(Call call);
    Task<Result<http::Response>> settings(Call call) const;
    /// api_audit.cc
    Task<Result<http::Response>> audit(Call call);
    Task<Result<http::Response>> show_report(Call call);
    /// api_check.cc
    Task<Result<http::Response>> check(Call call);
    /// api_failover.cc
    Task<Result<http::Response>> fail_over(Call call);
    Task<Result<http::Response>> list_at_risk(Call call);
    Task<Result<http::Response>> drop_at_risk(Call call);
    Task<Result<http::Response>> order_cluster(Call call, ClusterAction action);
    /// api_jobs.cc
    Task<Result<http::Response>> start_job(Call call, control::JobKind kind);
    Task<Result<http::Response>> list_jobs(Call call);
    Task<Result<http::Response>> show_job(Call call);
    Task<Result<http::Response>> stop_job(Call call);
    /// Pauses or resumes, or takes new limits from the body.
    Task<Result<http::Response>> pace_job(Call call);
    Task<Result<http::Response>> cleanup(Call call);
    /// api_journal.cc
    Task<Result<http::Response>> journal(Call call);
    Task<Result<http::Response>> list_set_aside(Call call);
    Task<Result<http::Response>> order_set_aside(Call call, SetAsideAction action);
    /// api_overview.cc
    Task<Result<http::Response>> overview(Call call);
    Task<Result<http::Response>> history(Call call) const;
    /// api_roles.cc. A diff is the dry run of a copy.
    Task<Result<http::Response>> copy_roles(Call call);
    /// api_rollouts.cc
    Task<Result<http::Response>> list_rollouts(Call call) const;
    Task<Result<http::Response>> show_rollout(Call call) const;
    Task<Result<http::Response>> create_rollout(Call call);
    Task<Result<http::Response>> order_rollout(Call call, control::Rollouts::Order order);
    /// api_schema.cc
    Task<Result<http::Response>> schema_diff(Call call);
    Task<Result<http::Response>> schema_copy(Call call);
    Task<Result<http::Response>> schema_changes(Call call) const;
    /// api_scopes.cc
    Task<Result<http::Response>> create(Call call);
    Task<Result<http::Response>> edit(Call call);
    Task<Result<http::Response>> unmatched_tenants(Call call);
    /// api_tenants.cc
    Task<Result<http::Response>> discover_tenants(Call call);
    /// api_undo.cc
    Task<Result<http::Response>> list_undo(Call call);
    Task<Result<http::Response>> change_undo(Call call, control::RepairUndo::Action action);

    Task<Result<boost::json::array>> jobs_json();
    /// All active rollouts and the `ended` latest others, newest first, without their plans and events.
    boost::json::array rollouts_json(std::size_t ended) const;
    boost::json::array migrations_json(std::int64_t now) const;
    boost::json::object json_of(const control::Migration& migration, std::int64_t now) const;
    std::vector<RatedMigration> rated_migrations() const;
    boost::json::object serving_of(const std::vector<RatedMigration>& all) const;
    Task<boost::json::object> status_json();
    Task<boost::json::object> status_without_migrations();

    control::Coordinator& coordinator_;
    ApiOptions options_;
    std::function<control::FleetStatus()> fleet_;
    RecentGrowth recent_errors_;
    Log log_{"admin"};
};

}  // namespace penumbra::admin
