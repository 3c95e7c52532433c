#include "proxy/proxy_shard.h"

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "base/inject.h"
#include "proxy/client/login_verifiers.h"
#include "proxy/mirror/write_reports.h"

namespace penumbra::proxy {

using namespace std::chrono_literals;

namespace {
/// The precision of deadlines. They only concern requests that are slow.
constexpr Nanos kSweepEvery = 20ms;
/// A driver sends in the background what its application gave it. At a stop, those requests have this long to arrive.
constexpr Nanos kLastRequests = 1s;
}  // namespace

ProxyShard::ProxyShard(ProxyContext& context, routing::RouterPtr router)
    : shard_(Shard::here()), services_(context, std::move(router)), exchanges_(services_) {
    follow_authenticators();
    sweep_timer_ = shard_.call_in(kSweepEvery, [this] { sweep(); });
    services_.tasks().spawn(watch_logins());
}

ProxyShard::~ProxyShard() {
    shard_.cancel(sweep_timer_);
    shard_.cancel(old_plans_timer_);
}

Result<Endpoint> ProxyShard::listen() {
    auto accepted = [this](int fd, const Endpoint& peer) {
        // A connection holds a reference to itself while it is open.
        [[maybe_unused]] const auto* client = new ClientConnection(services_, *this, fd, peer);
    };
    return listener_.listen(services_.options().listen, std::move(accepted), services_.context().client_files);
}

void ProxyShard::on_opened(ClientConnection& client) {
    clients_.insert(&client);
    ++services_.counters().connections_total;
}

bool ProxyShard::begin_request(ClientConnection& client, const cql::FrameView& frame) {
    auto* exchange = exchanges_.take(frame.whole.size());
    if (exchange) exchange->begin(&client, frame);
    return exchange != nullptr;
}

Task<void> ProxyShard::wait_for_quiet(Deadline by) {
    constexpr Nanos kQuiet = 50ms;
    const auto& counters = services_.counters();
    while (!clients_.empty() && !by.passed(shard_.clock().now())) {
        co_await exchanges_.await_idle(by);
        const auto seen = counters.requests;
        co_await sleep(std::min(kQuiet, by.left(shard_.clock().now())));
        if (counters.requests == seen && exchanges_.is_idle()) co_return;
    }
}

Task<void> ProxyShard::drain(Deadline by) {
    listener_.close();
    co_await wait_for_quiet(by.or_sooner(Deadline::in(shard_.clock(), kLastRequests)));
    for (auto* client : clients_) {
        if (!client->tells_of_fleet()) client->take_no_more();
    }
    exchanges_.shadow_reads().stop();
    co_await exchanges_.await_idle(by);
    co_await sleep(Nanos(0));  // The last response is written at the end of this turn of the loop.
    for (auto* client : std::vector(clients_.begin(), clients_.end())) {
        if (!client->tells_of_fleet()) client->close();
    }
}

Task<void> ProxyShard::stop() {
    stop_.request();
    hang_up();
    exchanges_.time_out_all();
    // The remaining requests wait for the journal.
    co_await exchanges_.await_idle(Deadline::never());
    services_.tasks().close();
    for (const auto side : routing::kSides) services_.pool(side).end_logins({Errc::shutting_down, "stopping"});
    co_await services_.tasks().drained();
    if (services_.has_leader_link()) co_await services_.leader().stop();
}

void ProxyShard::publish(routing::RouterPtr router) {
    // A new primary may have refused a user as a shadow, until the operator created that role for the switch.
    if (router->epoch() != services_.router()->epoch()) {
        for (const auto side : routing::kSides) services_.pool(side).forget_refusals();
    }
    services_.set_router(std::move(router));
    services_.fleet_changed().notify();
    follow_authenticators();
    // The plans are dropped later, because clients wait for this call during a switch.
    if (old_plans_timer_ != 0) return;
    old_plans_timer_ = shard_.call_in(500ms, [this] {
        old_plans_timer_ = 0;
        services_.statements().keep_plans_of(services_.router());
        services_.texts().keep_plans_of(services_.router());
    });
}

/// A router is published after each new control connection, which is when an authenticator changes.
void ProxyShard::follow_authenticators() {
    std::array<bool, 2> now{};
    for (const auto side : routing::kSides)
        now[static_cast<std::size_t>(side)] = services_.context().cluster(side).authenticator().has_value();
    if (std::exchange(checks_passwords_, now) == now) return;
    for (auto* client : std::vector(clients_.begin(), clients_.end())) client->follow_logins();
}

void ProxyShard::set_logins(const LoginPolicy& logins) {
    services_.logins().policy = logins;
    for (auto* client : std::vector(clients_.begin(), clients_.end())) client->follow_logins();
}

Task<void> ProxyShard::watch_logins() {
    // A review visits every client, so the refusals of this time share one.
    constexpr Nanos kLoginBatch = 20ms;
    for (std::uint64_t reviewed = 0; !stop_.requested();) {
        std::vector notifiers{&services_.pool(routing::Side::source).login_refused(),
                              &services_.pool(routing::Side::target).login_refused()};
        if (const auto* leader = services_.has_leader_link() ? services_.leader().pool() : nullptr)
            notifiers.push_back(&leader->login_refused());
        const auto refused = Notifier::version_of(notifiers);
        notifiers.push_back(&services_.fleet_changed());  // It may bring the leader's pool.
        if (const auto* verifiers = services_.context().login_verifiers)
            notifiers.push_back(&verifiers->dropped().changed());
        const auto seen = Notifier::version_of(notifiers);
        close_dropped_users();
        if (std::exchange(reviewed, refused) != refused) review_refused_logins();
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &stop_);
        co_await sleep(kLoginBatch, &stop_);
    }
}

void ProxyShard::review_refused_logins() {
    for (auto* client : std::vector(clients_.begin(), clients_.end())) {
        if (client->identity().is_locked_out()) client->review_login();
    }
}

void ProxyShard::close_dropped_users() {
    const auto* verifiers = services_.context().login_verifiers;
    if (verifiers == nullptr) return;
    const auto users = verifiers->dropped().since(dropped_users_seen_);
    if (users.empty() || INJECT("proxy.serve_dropped_users")) return;
    for (auto* client : std::vector(clients_.begin(), clients_.end())) {
        if (users.contains(client->identity().user())) client->close();
    }
}

void ProxyShard::take_part(FleetPart part) {
    const auto& fleet = services_.fleet();
    const bool begins_to_lead = part.leads && !(fleet && fleet->leads);
    services_.set_fleet(std::move(part));
    services_.fleet_changed().notify();
    // The requests at the former leader now belong to this proxy or to the next leader.
    if (services_.leader().lead_by(fleet->leader) || begins_to_lead) exchanges_.on_new_leader();
    services_.leader().look_again(shard_.now());
}

void ProxyShard::hang_up() {
    for (auto* client : std::vector(clients_.begin(), clients_.end())) client->close();
}

void ProxyShard::push_schema_event(const Bytes& frame) {
    const auto viewed = cql::view_frame(frame, cql::Direction::response);
    ASSERT(viewed.has_value());
    const auto event = cql::decode_event(viewed.value());
    ASSERT(event.has_value());  // the control connection has decoded it before
    const auto& change = std::get<cql::SchemaChange>(event.value());
    for (auto* client : clients_) client->push_schema_event(change);
}

void ProxyShard::set_peers(ProxiesUp up, const PeerChange& change) {
    services_.virtual_tables().set_up(std::move(up));
    for (auto* client : clients_) client->push_status_event(change.address, change.up);
}

Traffic ProxyShard::traffic() {
    Traffic now = services_.counters();
    now.connections = clients_.size();
    now.memory_used = services_.memory().used();
    for (const auto side : routing::kSides) {
        now.circuits_open += services_.breaker(side).state() == ShadowBreaker::State::closed ? 0 : 1;
        now.node_stalls += services_.pool(side).stalls();
    }
    return now;
}

void ProxyShard::sweep() {
    const auto now = shard_.now();
    services_.stats().recent_wall_micros = shard_.clock().wall_micros();
    const bool has_more = services_.deadlines().expire(now);
    if (const auto& options = services_.options(); options.speculate_after > Nanos(0) && !has_more)
        services_.deadlines().visit_slow(now - options.speculate_after + options.request_timeout);
    // This is the deadline of a waiting request, and its next attempt at another proxy. A new leader, this proxy's
    // lease and an announcement wake the queue at once.
    if (services_.has_leader_link() && services_.leader().has_waiting()) services_.leader().look_again(now);
    exchanges_.trim();
    report_cell_removals(services_);
    sweep_timer_ = shard_.call_in(has_more ? Nanos(0) : kSweepEvery, [this] { sweep(); });
}

}  // namespace penumbra::proxy
