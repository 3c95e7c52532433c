#include "admin/server.h"

#include <utility>

#include <boost/json.hpp>

#include "admin/dispatcher.h"
#include "admin/documents/fleet_report.h"
#include "admin/documents/proxy_metrics.h"
#include "admin/routes/local_users.h"
#include "admin/routes/pages.h"
#include "admin/routes/routes.h"
#include "http/problem.h"

namespace penumbra::admin {

struct AdminServer::State {
    State(Shard& shard, AdminOptions given) : control(shard), options(std::move(given)) {}

    Shard& control;
    AdminOptions options;
    Dispatcher dispatcher{control, options};
    Gate gate;
    std::unique_ptr<http::Server> server;

    void take(http::Request request, http::Server::Reply reply) {
        if (gate.is_closed()) return reply(stopping_response());
        gate.spawn(serve(std::move(request), std::move(reply)));
    }

    Task<void> serve(http::Request request, http::Server::Reply reply) {
        std::optional<http::Response> response;
        if (request.method == "GET") response = co_await own_answer(&request);
        if (!response) response = co_await dispatcher.dispatch(std::move(request));
        reply(std::move(*response));
    }

    /// Empty if the request needs the workflow.
    Task<std::optional<http::Response>> own_answer(const http::Request* request) const {
        const auto path = path_of(*request);
        // Probes and browsers come without a token. These answers reveal nothing about the clusters.
        if (path == "/livez") co_return http::json_response({{"live", true}});
        if (path == "/readyz") co_return readiness();
        if (auto page = page_of(*request)) co_return page;
        if (path != "/metrics" && path != "/v1/fleet") co_return std::nullopt;
        // A local Prometheus runs as another user.
        const bool hides_names = path == "/metrics" && options.guard.is_from_other_user(*request);
        auto admission = options.guard.admit(*request);
        auto* const refusal = std::get_if<http::Response>(&admission);
        if (refusal && !hides_names) co_return std::move(*refusal);
        if (path == "/v1/fleet") co_return fleet();
        const auto traffic = co_await options.data_plane->traffic();
        auto response = exposition(traffic);
        if (hides_names) {
            const auto* api = dispatcher.api();
            response.body = without_migration_names(response.body, api ? api->aliases() : MigrationAliases());
        }
        co_return response;
    }

    /// A proxy without a leader stays ready: it serves what does not move.
    http::Response readiness() const {
        const auto* api = dispatcher.api();
        if (api ? api->is_ready() : options.fleet && options.fleet->is_ready())
            return http::json_response({{"ready", true}});
        return http::error_response({Errc::unavailable, "no primary cluster has a node up"});
    }

    http::Response fleet() const {
        if (options.fleet) return http::json_response(fleet_json(options.fleet->status()));
        return http::json_response(single_process_json(to_string(options.listen), to_string(server->local()),
                                                       options.version, options.commit));
    }

    http::Response exposition(const proxy::Traffic& traffic) const {
        metrics::MetricWriter out;
        collect_traffic(traffic, out);
        for (const auto side : routing::kSides)
            collect_nodes(side, options.clusters[static_cast<std::size_t>(side)]->status(), out);
        if (options.fleet) collect_fleet(options.fleet->status(), out);
        if (const auto* api = dispatcher.api()) api->collect(out);
        options.collectors->collect(out);
        server->collect(out);
        return {200, std::string(metrics::MetricWriter::kContentType), out.text()};
    }
};

AdminServer::AdminServer(Shard& control, AdminOptions options)
    : state_(std::make_unique<State>(control, std::move(options))) {}
AdminServer::~AdminServer() = default;

Result<Endpoint> AdminServer::listen(const Endpoint& at, http::ServerOptions options) {
    options.listen = at;
    auto* state = state_.get();
    if (state->options.guard.access.is_open()) options.check_peer = check_local_user;
    state->dispatcher.start(options.tls);
    auto started = http::Server::start(std::move(options), [state](http::Request request, http::Server::Reply reply) {
        state->control.post([state, request = std::move(request), reply = std::move(reply)]() mutable {
            state->take(std::move(request), std::move(reply));
        });
    });
    TRY(state->server, std::move(started));
    return state->server->local();
}

void AdminServer::attach(Api& api) {
    state_->dispatcher.attach(api);
}

Task<void> AdminServer::detach() {
    return state_->dispatcher.detach();
}

void AdminServer::set_access(Access access) {
    state_->options.guard.access = std::move(access);
}

void AdminServer::leader_changed() {
    state_->dispatcher.wake();
}

Task<void> AdminServer::stop() {
    state_->gate.close();
    state_->dispatcher.close();
    co_await state_->gate.drained();
    if (!state_->server) co_return;
    // Joining its thread may take a moment, and this shard must not stand still: requests that still come are answered
    // here.
    Worker joiner("admin-stop");
    auto* server = state_->server.get();
    co_await joiner.run([server] {
        server->stop();
        return Unit{};
    });
    // Whatever the server posted before it ended has run: the joiner's post came after.
    state_->server.reset();
}

}  // namespace penumbra::admin
