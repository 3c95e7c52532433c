#include "proxy/client/login_checks.h"

#include <algorithm>

#include <fmt/format.h>

#include "proxy/client/cidr_rules.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

bool borrows_login(const ShardServices& shard, const ClientIdentity& client, routing::Side side) {
    if (client.login(side, Role::primary)) return false;
    return shard.context().cluster(side).authenticator() || (!client.has_login() && shard.context().lends_login(side));
}

std::optional<LoginLimit> login_refusal(const ShardServices& shard, const ClientIdentity& client, const Plan& plan,
                                        routing::Phase phase) {
    if (!plan.login_limit) return std::nullopt;
    for (const auto side : routing::kSides) {
        const bool is_reached = side == routing::primary_of(phase) || routing::is_shadowed(phase);
        if (!is_reached || !borrows_login(shard, client, side)) continue;
        return LoginLimit{plan.login_limit->code,
                          fmt::format("{}. This client has no login on the {} cluster, so it reaches only what "
                                      "Penumbra has moved or created. Run the statement there with a login",
                                      plan.login_limit->why, routing::to_string(side))};
    }
    return std::nullopt;
}

std::string stand_in_refusal(const ShardServices& shard, const ClientIdentity& client) {
    const auto authority = routing::primary_of(shard.router()->default_phase());
    if (shard.default_primary() == authority || shard.router()->is_retired(authority) || !client.has_login()) return {};
    return fmt::format(
        "this statement requires a permission on the {} cluster, which is down or has handed the logins over. Run it "
        "directly on the {} cluster",
        routing::to_string(authority), routing::to_string(shard.default_primary()));
}

Task<Result<std::string>> address_refusal(ShardServices* shard, routing::Side side, cluster::LoginPtr login) {
    const auto& rules = *shard->context().restricted_roles;
    for (const auto checked : routing::kSides) {
        const bool is_used = checked == shard->default_primary() || shard->may_borrow_schema();
        if ((checked != side && !is_used) || shard->router()->is_retired(checked)) continue;
        const auto role = checked == side ? login : shard->login_policy().login_on(checked, login);
        const auto& server = shard->context().cluster(checked);
        if (!server.authenticator() || !rules.refuses(checked, role->user, login->user)) continue;
        if (!rules.knows(checked)) {
            // A new proxy must serve the survivor of a failover. The gate users_ready has compared its rules.
            if (!server.is_connected()) continue;
            const auto by = Deadline::in(Shard::here().clock(), login_patience(server));
            const auto read = co_await read_cidr_rules(&shard->context(), checked, by);
            if (!read && server.is_connected()) {
                co_return fail(read.error().in(
                    fmt::format("Penumbra has yet to read the CIDR rules of the {}", routing::to_string(checked))));
            }
            if (!read || !rules.refuses(checked, role->user, login->user)) continue;
        }
        if (auto denial = rules.denial(checked); !denial.empty()) co_return denial;
        co_return fmt::format(
            "the {} cluster restricts {} to CIDR groups, and would see the address of Penumbra instead of the "
            "client's. Restrict access to the proxy, and add the user to its setting accept-new-rights",
            routing::to_string(checked), role->user);
    }
    co_return std::string();
}

std::string own_user_refusal(ShardServices& shard, const cluster::LoginPtr& login) {
    const auto authority = routing::primary_of(shard.router()->default_phase());
    const auto checker = shard.default_primary();
    const auto& context = shard.context();
    if (checker == authority || shard.router()->is_retired(authority) || !context.cluster(authority).authenticator() ||
        !context.cluster(checker).authenticator())
        return {};
    const auto& own = shard.pool(checker).service_login();
    const auto& usual = shard.pool(authority).service_login();
    if (!own || login->user != own->user || (usual && usual->tokens == login->tokens)) return {};
    if (shard.login_policy().login_on(checker, login) != login || context.restricted_roles->is_accepted(login->user))
        return {};
    const auto was_admitted = [&](const UsageRecord::Login& one) {
        const auto& earlier = one.logins[static_cast<std::size_t>(authority)];
        return earlier && earlier->tokens == login->tokens;
    };
    if (std::ranges::any_of(context.usage->logins(), was_admitted)) return {};
    return fmt::format(
        "{} is Penumbra's own user on the {} cluster, and the {} cluster has not accepted this password. Connect to "
        "the {} directly, or add the user to the setting accept-new-rights",
        login->user, routing::to_string(checker), routing::to_string(authority), routing::to_string(checker));
}

Nanos login_patience(const cluster::Cluster& cluster) {
    constexpr int kLoginRoundTrips = 6;
    return Seconds(1) + kLoginRoundTrips * cluster.round_trip();
}

Task<Result<std::unique_ptr<cluster::LoginAttempt>>> begin_login(ShardServices* shard, cql::ProtocolVersion version,
                                                                 Deadline by) {
    const auto side = shard->default_primary();
    const auto& clock = Shard::here().clock();
    const auto has_stand_in = [shard, side] { return shard->default_primary() != side; };
    // The failure detector takes 3 s to report a silent cluster.
    const auto detected_by = by.or_sooner(Deadline::in(clock, Seconds(5)));
    while (shard->may_borrow_schema() && !detected_by.passed(clock.now()) && !shard->tasks().is_closed()) {
        const auto soon = by.or_sooner(Deadline::in(clock, login_patience(shard->context().cluster(side))));
        auto begun = co_await shard->pool(side).begin_login(version, soon);
        if (begun) co_return begun;
        const bool is_replaced = co_await shard->fleet_changed().wait_until(soon, has_stand_in);
        if (is_replaced) co_return begun;
    }
    // A node that has just stalled is not known as such yet.
    const auto patience = Deadline::in(clock, login_patience(shard->context().cluster(side)));
    co_return co_await shard->pool(side).begin_login(version, by, patience);
}

Task<bool> is_outdated(ShardServices* shard, cluster::LoginPtr login, cql::ProtocolVersion version) {
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, shard->options().request_timeout / 2);
    while (true) {
        const auto side = shard->default_primary();
        const bool stands_in = side != routing::primary_of(shard->router()->default_phase());
        if (stands_in && shard->login_policy().login_on(side, login) != login) co_return false;
        const auto& cluster = shard->context().cluster(side);
        // A lost cluster gives no verdict, and its stand-in takes over only when the failure detector has reported it.
        const bool may_be_replaced = shard->may_borrow_schema();
        const auto soon = may_be_replaced ? by.or_sooner(Deadline::in(clock, login_patience(cluster))) : by;
        auto verdict = LoginTrials::Verdict::unknown;
        if (cluster.is_connected())
            verdict = co_await shard->logins().trials.ask(&shard->pool(side), login, version, LoginTrials::kKept, soon);
        if (verdict != LoginTrials::Verdict::unknown) co_return verdict == LoginTrials::Verdict::refused;
        if (!may_be_replaced || by.passed(clock.now()) || shard->tasks().is_closed()) co_return false;
        const auto has_stand_in = [shard, side] { return shard->default_primary() != side; };
        co_await shard->fleet_changed().wait_until(soon, has_stand_in);
    }
}

Task<Result<cluster::LoginVerdict>> await_late_verdict(cluster::Pool* pool, cluster::LoginPtr login,
                                                       cql::ProtocolVersion version, const Gate* tasks) {
    const auto& clock = Shard::here().clock();
    const auto by = Deadline::in(clock, pool->options().login_timeout);
    while (pool->is_checking_logins() && !tasks->is_closed() && !by.passed(clock.now())) {
        auto verdict = co_await pool->log_in(login, version, Deadline::in(clock, Seconds(1)));
        if (verdict || verdict.error().code != Errc::timeout) co_return verdict;
    }
    co_return fail(Errc::timeout, "the cluster did not respond to a login");
}

namespace {

/// New clients share connections while `side` is too slow for a verdict. A late refusal ends that.
Task<void> follow_late_refusal(ShardServices* shard, routing::Side side, cluster::LoginPtr login,
                               cql::ProtocolVersion version) {
    const auto there = shard->login_policy().login_on(side, login);
    const auto verdict = co_await await_late_verdict(&shard->pool(side), there, version, &shard->tasks());
    if (!verdict || !cluster::refuses_password(verdict.value().frame)) co_return;
    // The later time lets it replace what was decided without a verdict.
    shard->logins().generations.refused(*login, true, Shard::here().now() + LoginGenerations::kValidity);
}

}  // namespace

Task<std::uint32_t> choose_generation(ShardServices* shard, routing::Side side, cluster::LoginPtr login,
                                      cql::ProtocolVersion version) {
    const auto other = routing::other(side);
    auto& cluster = shard->context().cluster(other);
    auto& generations = shard->logins().generations;
    const auto generation = generations.current(*login);
    const auto there = shard->login_policy().login_on(other, login);
    const bool is_checked =
        generations.is_checked(*login, Shard::here().now()) || (shard->default_primary() == other && there == login);
    if (is_checked || !cluster.authenticator()) co_return generation;

    const bool is_connected = shard->pool(other).has_connections(*cluster::in_generation(there, generation));
    // The leader of a fleet has checked a follower's connection only when that was opened.
    const auto* leader = shard->has_leader_link() && shard->may_borrow_schema() ? shard->leader().pool() : nullptr;
    if (!is_connected && !(leader && leader->has_connections(*cluster::in_generation(login, generation))))
        co_return generation;

    // A stalled cluster must not fail the login, since the user's rows may be on the other one.
    const auto by = Deadline::in(Shard::here().clock(), login_patience(cluster));
    auto verdict = LoginTrials::Verdict::unknown;
    if (!cluster.is_down())
        verdict = co_await shard->logins().trials.ask(&shard->pool(other), there, version, Nanos(0), by);
    if (verdict == LoginTrials::Verdict::accepted) {
        generations.accepted(*login, Shard::here().now());
    } else {
        const bool is_late = verdict == LoginTrials::Verdict::unknown && by.passed(Shard::here().clock().now());
        if (is_late && !generations.is_checked(*login, Shard::here().now()))
            shard->tasks().spawn(follow_late_refusal(shard, other, login, version));
        // While the cluster is too slow for a verdict, all new clients share one new generation and its logins.
        generations.refused(*login, is_connected && verdict == LoginTrials::Verdict::refused, Shard::here().now());
    }
    co_return generations.current(*login);
}

}  // namespace penumbra::proxy
