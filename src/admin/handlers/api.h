#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <boost/json/fwd.hpp>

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
    /// Adds the fleet to the status. AdminServer::attach() calls this.
    void show_fleet(std::function<control::FleetStatus()> fleet) { fleet_ = std::move(fleet); }

  private:
    friend std::span<const Route> routes();

    Task<Result<http::Response>> route(http::Request request, Role role);
    Task<Result<http::Response>> status();
    /// api_overview.cc
    Task<Result<http::Response>> overview(http::Query query, Role role);
    Result<http::Response> history(const http::Query& query) const;
    /// Status, all migrations and jobs in one, again and again.
    Task<Result<http::Response>> events(Role role);
    Task<Result<boost::json::array>> jobs_json();
    boost::json::array migrations_json(std::int64_t now) const;
    boost::json::object json_of(const control::Migration& migration, std::int64_t now) const;
    std::vector<RatedMigration> rated_migrations() const;
    boost::json::object serving_of(const std::vector<RatedMigration>& all) const;
    Task<boost::json::object> status_json();
    Task<boost::json::object> status_without_migrations();
    Result<http::Response> list_migrations(const http::Query& query) const;
    Result<http::Response> show_migration(const std::string& name) const;
    Task<Result<http::Response>> remove(std::string name, std::string by);
    Task<Result<http::Response>> change(std::string name, control::Command command, std::string body, std::string by);
    /// api_scopes.cc
    Task<Result<http::Response>> create(std::string body, std::string by);
    Task<Result<http::Response>> edit(std::string name, std::string body, std::string by);
    /// api_check.cc
    Task<Result<http::Response>> check();
    /// api_jobs.cc
    Task<Result<http::Response>> start_job(std::string name, control::JobKind kind, std::string body, std::string by);
    Task<Result<http::Response>> list_jobs(http::Query query);
    Task<Result<http::Response>> show_job(http::Request request);
    Task<Result<http::Response>> stop_job(http::Request request);
    /// Without `paused`, the body has the new limits.
    Task<Result<http::Response>> pace_job(http::Request request, std::optional<bool> paused);
    Task<Result<http::Response>> cleanup(std::string name, std::string body, std::string by);
    Result<http::Response> tenants(const http::Request& request) const;
    Task<Result<http::Response>> journal();
    Task<Result<http::Response>> finish();
    Task<Result<http::Response>> list_set_aside(http::Request request);
    using SetAsideAction = Task<Result<control::SetAsideReport>> (control::SetAside::*)(control::SetAsideOrder);
    /// `participle` is a literal, for the summary of a dry run.
    Task<Result<http::Response>> order_set_aside(http::Request request, SetAsideAction action,
                                                 std::string_view participle);
    /// api_audit.cc. Without a migration: of all.
    Task<Result<http::Response>> audit(std::optional<std::string> migration, http::Query query);
    http::Response settings() const;
    /// api_schema.cc
    Task<Result<http::Response>> schema_diff();
    Task<Result<http::Response>> schema_copy(http::Request request);
    http::Response schema_changes() const;

    control::Coordinator& coordinator_;
    ApiOptions options_;
    std::function<control::FleetStatus()> fleet_;
    RecentGrowth recent_errors_;
    Log log_{"admin"};
};

}  // namespace penumbra::admin
