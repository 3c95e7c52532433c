#include "admin/dispatcher.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/fleet_report.h"
#include "http/problem.h"

namespace penumbra::admin {

namespace {

constexpr std::string_view kHttps = "https://";
/// No event reports that a known leader has begun to accept requests.
constexpr Nanos kRetryInterval = Millis(200);
constexpr Nanos kStopGrace = Seconds(2);
/// Half of the listener's connections, so that probes get through.
constexpr std::size_t kMostWaiting = 128;

/// A 503 with `"executed": false`. The proxy that has relayed the request can send it to the next leader.
http::Response turn_away(std::string message, std::string_view remedy = {}, boost::json::object members = {}) {
    members["executed"] = false;
    return http::error_response({Errc::unavailable, std::move(message)}, remedy, 0, std::move(members));
}

bool was_turned_away(const http::Response& response) {
    if (response.status != 503) return false;
    boost::system::error_code error;
    const auto body = boost::json::parse(response.body, error);
    const auto* executed = body.find_pointer("/executed", error);
    return executed && executed->is_bool() && !executed->get_bool();
}

http::Response redirect_to(const std::string& leader, const http::Request& request) {
    auto response = http::error_response(
        {Errc::unavailable, fmt::format("the leader of the fleet has the admin address {}", leader)},
        fmt::format("use --admin {}", leader), 307, {{"leader", leader}});
    response.headers.emplace_back(
        "Location", (leader.starts_with(kHttps) ? leader : "http://" + leader) + http::target_of(request));
    return response;
}

struct RelayedCall {
    std::optional<Result<http::Response>> answer;
    StopSignal signal;
};

}  // namespace

http::Response stopping_response() {
    return turn_away("penumbra is stopping");
}

void Dispatcher::start(const TlsContextPtr& tls) {
    speaks_tls_ = tls != nullptr;
    if (options_.fleet) relay_.emplace(tls);
}

void Dispatcher::close() {
    is_closed_ = true;
    wake();
}

void Dispatcher::attach(Api& api) {
    ASSERT(!api_ && api_users_.holders() == 0);
    api_ = &api;
    if (options_.fleet) api.show_fleet(options_.fleet->status);
    wake();
}

Task<void> Dispatcher::detach() {
    api_ = nullptr;
    co_await api_users_.drained();
}

void Dispatcher::wake() {
    for (auto* signal : waiting_) signal->request();
}

Task<void> Dispatcher::wait(SteadyTime until, StopSignal* signal) {
    *signal = StopSignal();
    waiting_.insert(signal);
    co_await sleep(until - control_.clock().now(), signal);
    waiting_.erase(signal);
}

Task<http::Response> Dispatcher::dispatch(http::Request request) {
    const auto admission = options_.guard.admit(request);
    const auto* caller = std::get_if<Identity>(&admission);
    // The leader sees our user in place of the caller's. Only a token can change its answer: it may know a newer one.
    if (!caller && std::get<http::Response>(admission).status != 401) co_return std::get<http::Response>(admission);
    request.vouched = caller && caller->role == Role::operator_;
    std::optional<SteadyTime> give_up_at;
    StopSignal signal;
    while (!is_closed_ && (api_ || options_.fleet)) {
        const auto leader = api_ ? std::string() : options_.fleet->leader();
        Result<http::Response> answer = fail(Errc::unavailable, "");
        if (api_ && caller) {
            answer = co_await ask_api(request, *caller);
        } else if (!leader.empty() && !request.relayed) {
            answer = co_await ask_leader(request, leader);
        }
        if (answer) co_return std::move(answer).value();
        if (!caller) co_return std::get<http::Response>(admission);
        if (api_ || options_.fleet->leader() != leader) continue;

        const auto now = control_.clock().now();
        if (!give_up_at) give_up_at = now + options_.fleet->leader_wait;
        // A request is relayed only once, because two proxies may each take the other for the leader.
        const bool goes_back = request.relayed && !leader.empty();
        if (goes_back || now >= *give_up_at || waiting_.size() >= kMostWaiting)
            co_return no_leader(answer.error().what);
        const auto until = leader.empty() ? *give_up_at : std::min<SteadyTime>(*give_up_at, now + kRetryInterval);
        if (!is_closed_) co_await wait(until, &signal);
    }
    co_return stopping_response();
}

Task<Result<http::Response>> Dispatcher::ask_api(http::Request request, Identity caller) {
    const Gate::Hold hold(api_users_);
    const bool can_repeat = request.method == "GET" && options_.fleet.has_value();
    auto response = co_await api_->handle(std::move(request), std::move(caller));
    if (can_repeat && !api_ && response.status >= 500)
        co_return fail(Errc::unavailable, "this proxy is no longer the leader");
    co_return response;
}

Task<Result<http::Response>> Dispatcher::ask_leader(http::Request request, std::string leader) {
    const bool in_tls = leader.starts_with(kHttps);
    const auto at = Endpoint::parse(std::string_view(leader).substr(in_tls ? kHttps.size() : 0));
    // We cannot present the caller's certificate to the leader.
    const bool uses_certificate = request.authorization.empty() && !request.certificate.empty();
    if (!at || in_tls != speaks_tls_ || uses_certificate) co_return redirect_to(leader, request);

    auto answer = co_await relay(request, leader, at.value());
    if (answer && was_turned_away(answer.value()))
        co_return fail(Errc::unavailable, fmt::format("{} is not ready to act as the leader", leader));
    if (answer || http::is_unreachable(answer.error())) co_return answer;
    const auto& error = answer.error();
    if (error.code == Errc::unsupported) co_return redirect_to(leader, request);
    if (error.code == Errc::closed && request.method == "GET") co_return answer;
    co_return http::error_response(
        error.in("the leader of the fleet did not respond, and may have executed the request"),
        "`penumbra status` shows what has changed");
}

Task<Result<http::Response>> Dispatcher::relay(http::Request request, std::string leader, Endpoint at) {
    const bool can_repeat = request.method == "GET";
    const auto call = std::make_shared<RelayedCall>();
    relay_->pass_on(std::move(request), at, [control = &control_, call](Result<http::Response> answer) {
        control->post([call, answer = std::move(answer)]() mutable {
            call->answer = std::move(answer);
            call->signal.request();
        });
    });
    SteadyTime until = control_.clock().now() + Relay::kAnswerTimeout;
    while (!call->answer) {
        const auto now = control_.clock().now();
        const auto present = options_.fleet->leader();
        if (can_repeat && (api_ || present != leader)) until = now;
        // A former leader that still runs finishes the command and answers. A frozen one never does.
        if (api_ || (!present.empty() && present != leader))
            until = std::min<SteadyTime>(until, now + options_.fleet->leader_wait);
        if (is_closed_) until = std::min<SteadyTime>(until, now + kStopGrace);
        if (now >= until) co_return fail(Errc::closed, fmt::format("{}: no response", leader));
        co_await wait(until, &call->signal);
    }
    co_return std::move(*call->answer);
}

http::Response Dispatcher::no_leader(const std::string& last_error) const {
    const auto fleet = options_.fleet->status();
    auto message = fmt::format("no proxy leads the fleet now: {}", why_no_leader(fleet));
    if (!last_error.empty()) message += fmt::format(" ({})", last_error);
    return turn_away(std::move(message), "`penumbra fleet` shows the proxies and etcd", {{"fleet", fleet_json(fleet)}});
}

}  // namespace penumbra::admin
