#include "app/fleet_wait.h"

#include <boost/json/object.hpp>
#include <fmt/format.h>
#include <unistd.h>

#include "http/problem.h"
#include "member/state_replica.h"
#include "runtime/stream.h"

namespace penumbra::app {

using member::FleetActivity;

Task<Status> FleetWait::run(StopSignal* stop) {
    auto waited = co_await wait(stop);
    if (relay_) co_await relay_->stop();
    if (probes_) probes_->stop(Nanos(0));
    co_return waited;
}

Task<Status> FleetWait::wait(StopSignal* stop) {
    constexpr Nanos kLookAgain = Millis(200);
    CO_TRY(const auto copy, member::load_fleet_copy(place_.directory));
    const bool was_member = copy.record.term != fleet::Term(0);
    AWAIT_VALUE(auto activity, look());
    if (activity == FleetActivity::running || (activity == FleetActivity::stopped && was_member)) co_return ok();
    const auto& clock = Shard::here().clock();
    // A former member must report an emptied etcd at once, with its copy of the state.
    auto by = Deadline::in(clock, was_member ? Nanos(0) : Nanos(settings_.start_timeout()));
    for (;;) {
        // In this order, because a member is in etcd before it accepts clients.
        is_ready_ = co_await is_first_up();
        AWAIT_VALUE(const auto latest, look());
        const auto earlier = std::exchange(activity, latest);
        if (is_ready_ && earlier == FleetActivity::stopped && latest == FleetActivity::stopped) {
            co_return fail(Errc::conflict,
                           fmt::format("{} has the state of a stopped fleet, and the first proxy {} serves without it. "
                                       "If that state is obsolete, delete the keys below /penumbra/{}/",
                                       to_string(*place_.etcd), to_string(*first_), place_.etcd->name));
        }
        if (latest != FleetActivity::absent || (!is_ready_ && by.passed(clock.now()))) co_return ok();
        if (is_ready_) {
            by = Deadline::in(clock, settings_.start_timeout());
            CO_TRY(open_ports());
        }
        co_await sleep(kLookAgain, stop);  // the etcd client has no watch
        if (stop->requested()) co_return fail(Errc::cancelled, "stopped before the fleet was created");
    }
}

Task<Result<FleetActivity>> FleetWait::look() {
    return worker_.run([this] { return member::look_for_fleet(*place_.etcd); });
}

Task<bool> FleetWait::is_first_up() {
    if (!first_) co_return false;
    const auto connected = co_await connect(*first_, Deadline::in(Shard::here().clock(), Seconds(1)));
    if (connected) ::close(connected.value());
    co_return connected.has_value();
}

Status FleetWait::open_ports() {
    if (relay_) return ok();
    TRY(const auto listen, Endpoint::parse(settings_.listen(), 9042));
    TRY(relay_.emplace(*first_).listen(listen));
    http::ServerOptions options;
    TRY(options.listen, Endpoint::parse(settings_.admin(), 8080));
    options.tls = tls_.admin;
    const auto respond = [this](const http::Request& request, const http::Server::Reply& reply) {
        const auto path = request.path.size() == 1 ? request.path.front() : "";
        if (path == "livez") return reply(http::json_response({{"live", true}}));
        if (path == "readyz" && is_ready_) return reply(http::json_response({{"ready", true}}));
        reply(http::error_response({Errc::unavailable, "this proxy waits for the first one to create the fleet"},
                                   "Send commands to the first proxy."));
    };
    TRY(probes_, http::Server::start(std::move(options), respond));
    Log("fleet").warn("the first proxy serves without a fleet; this one passes clients to it until the fleet exists",
                      {kv("proxy", *first_)});
    return ok();
}

}  // namespace penumbra::app
