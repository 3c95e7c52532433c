#include "admin/follower_admin.h"

#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/problem.h"

namespace penumbra::admin {

namespace {

constexpr std::string_view kHttps = "https://";

http::Response no_leader(std::string_view why = {}) {
    return http::error_response(
        {Errc::unavailable, fmt::format("no proxy leads the fleet now{}{}", why.empty() ? "" : ": ", why)},
        "try again in a second");
}

http::Response ask_there(const std::string& leader, const http::Request& request) {
    auto response = http::error_response(
        {Errc::unavailable, fmt::format("the proxy with the admin address {} leads the fleet", leader)},
        fmt::format("use --admin {}", leader), 307, {{"leader", leader}});
    response.headers.emplace_back(
        "Location", (leader.starts_with(kHttps) ? leader : "http://" + leader) + http::target_of(request));
    return response;
}

}  // namespace

FollowerAdmin::FollowerAdmin(Shard& control, Access access, const metrics::Collectors& collectors, Fleet fleet)
    : control_(control), access_(std::move(access)), collectors_(collectors), fleet_(std::move(fleet)) {}

std::optional<http::Response> FollowerAdmin::own_answer(const http::Request& request) const {
    const auto name = request.method == "GET" && request.path.size() == 1 ? request.path[0] : std::string();
    if (name == "livez") return http::Response{200, "application/json", R"({"live":true})"};
    // A proxy without a leader goes on with what does not move.
    if (name == "readyz") {
        if (fleet_.is_ready()) return http::Response{200, "application/json", R"({"ready":true})"};
        return http::error_response({Errc::unavailable, "no cluster that answers applications has a node up"});
    }
    if (name == "metrics" && access_.identify(request.authorization, request.certificate)) {
        metrics::MetricWriter out;
        collectors_.collect(out);
        return http::Response{200, std::string(metrics::MetricWriter::kContentType), out.text()};
    }
    return std::nullopt;
}

void FollowerAdmin::answer(http::Request request, http::Server::Reply reply) const {
    if (auto own = own_answer(request)) return reply(std::move(*own));
    const auto leader = fleet_.leader();
    // Two proxies that take each other for the leader would pass a request to and fro.
    if (leader.empty() || request.relayed) return reply(no_leader());
    auto there = ask_there(leader, request);
    const bool in_tls = leader.starts_with(kHttps);
    const auto at = Endpoint::parse(std::string_view(leader).substr(in_tls ? kHttps.size() : 0));
    const bool shows_itself = request.authorization.empty() && !request.certificate.empty();  // we cannot do it for him
    if (!at || in_tls != speaks_tls_ || shows_itself) return reply(std::move(there));
    relay_->pass_on(
        std::move(request), at.value(),
        [there = std::move(there), reply = std::move(reply)](Result<http::Response> answer) {
            if (answer) return reply(std::move(answer).value());
            const auto& error = answer.error();
            if (error.code == Errc::unsupported) return reply(there);
            if (error.code == Errc::unavailable) return reply(no_leader(error.what));
            reply(http::error_response(error.in("the leader of the fleet did not answer, and may have carried it out"),
                                       "`penumbra status` shows what has changed"));
        });
}

Result<Endpoint> FollowerAdmin::listen(const Endpoint& at, http::ServerOptions options) {
    options.listen = at;
    speaks_tls_ = options.tls != nullptr;
    relay_ = std::make_unique<Relay>(options.tls);
    TRY(server_, http::Server::start(options, [this](http::Request request, http::Server::Reply reply) {
            control_.post([this, request = std::move(request), reply = std::move(reply)]() mutable {
                answer(std::move(request), std::move(reply));
            });
        }));
    return server_->local();
}

Task<void> FollowerAdmin::stop() {
    if (!server_) co_return;
    // Joining its thread may take a moment, and requests that still come are answered here meanwhile.
    Worker joiner("admin-stop");
    auto joining = joiner.run([server = server_.get()] {
        server->stop();
        return Unit{};
    });
    co_await std::move(joining);
    server_.reset();
    relay_.reset();
}

}  // namespace penumbra::admin
