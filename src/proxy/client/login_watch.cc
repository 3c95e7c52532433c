#include "proxy/client/login_watch.h"

#include <utility>
#include <vector>

#include "cluster/stored_roles.h"
#include "proxy/client/cidr_rules.h"
#include "proxy/client/login_checks.h"

namespace penumbra::proxy {

namespace {

constexpr Nanos kPauseAfterRefusal = Seconds(60);

Deadline round_deadline() {
    return Deadline::in(Shard::here().clock(), Seconds(2));
}

void apply_verdict(LoginVerifiers& verifiers, cluster::LoginPtr login, const Result<cluster::LoginVerdict>& verdict) {
    if (verdict && verdict.value().accepted) {
        verifiers.confirm(std::move(login));
    } else if (verdict && cluster::refuses_password(verdict.value().frame)) {
        verifiers.refused(*login);
    }
}

Task<void> apply_late_verdict(LoginVerifiers* verifiers, cluster::Cluster* server, cluster::LoginPtr login,
                              const Gate* tasks) {
    const auto verdict = co_await await_late_verdict(&server->pool(), login, server->newest_version(), tasks);
    apply_verdict(*verifiers, std::move(login), verdict);
}

}  // namespace

Task<void> LoginWatch::start() {
    context_.restricted_roles->restore(verifiers_.rules_at_start());
    co_await poll();
    gate_.spawn(run());
}

Task<void> LoginWatch::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    const bool is_up = context_.cluster(login_side_).is_connected();
    co_await verifiers_.set_watch(is_up ? LoginVerifiers::Watch::stopped : LoginVerifiers::Watch::outage);
}

Task<void> LoginWatch::run() {
    // A cluster sends no event for a role change.
    for (auto due = Deadline::in(Shard::here().clock(), kInterval);;) {
        co_await verifiers_.arrived().wait(arrivals_seen_, due, &stop_);
        if (stop_.requested()) break;
        if (due.passed(Shard::here().clock().now())) {
            co_await poll();
            due = Deadline::in(Shard::here().clock(), kInterval);
        } else {
            co_await review_verifiers(0);
        }
    }
}

Task<void> LoginWatch::poll() {
    for (const auto side : routing::kSides) co_await read_restrictions(side);
    verifiers_.store_rules(context_.restricted_roles->encode());
    const bool is_up = context_.cluster(login_side_).is_connected();
    const bool is_empty = co_await verifiers_.is_empty();
    const bool is_busy = context_.cluster(login_side_).pool().is_checking_logins();
    if (!is_empty) co_await review_verifiers(is_busy ? 0 : kLoginsPerRound);
    co_await verifiers_.set_watch(is_up ? LoginVerifiers::Watch::running : LoginVerifiers::Watch::outage);
}

Task<void> LoginWatch::read_restrictions(routing::Side side) {
    const auto& server = context_.cluster(side);
    auto& retry_at = restrictions_retry_at_[static_cast<std::size_t>(side)];
    if (!server.is_connected() || !server.authenticator() || Shard::here().now() < retry_at) co_return;
    const auto read = co_await read_cidr_rules(&context_, side, round_deadline());
    if (!read) {
        log_.debug("CIDR rules were not read; the last ones stay", {kv("cluster", side), kv("error", read.error())});
    } else if (read.value() == RulesRead::needlessly_denied) {
        retry_at = Shard::here().now() + kPauseAfterRefusal;
    } else if (const auto denial = context_.restricted_roles->denial(side); !denial.empty()) {
        log_.limited(refusal_limit_, Shard::here().now()).error("a permission is missing", {kv("error", denial)});
    }
}

Task<Result<std::optional<LoginVerifiers::Roles>>> LoginWatch::read_roles() {
    std::optional<LoginVerifiers::Roles> found;
    if (Shard::here().now() < roles_retry_at_) co_return found;
    auto& server = context_.cluster(login_side_);
    const auto session = server.session();
    const auto roles = co_await cluster::read_stored_roles(session.get(), round_deadline());
    if (!roles && !cluster::lacks_permission(roles.error()) && roles.error().code != Errc::not_found)
        co_return fail(roles.error());
    if (!roles) {
        roles_retry_at_ = Shard::here().now() + kPauseAfterRefusal;
        co_return found;
    }
    found.emplace().is_complete = server.authenticator().value_or("").contains("Password");
    for (const auto& [name, role] : roles.value()) {
        if (role.can_login) found->hashes[name] = role.hash;
    }
    co_return found;
}

Task<void> LoginWatch::review_verifiers(std::size_t most) {
    arrivals_seen_ = verifiers_.arrived().version();
    if (!context_.cluster(login_side_).is_connected()) co_return;
    auto roles = co_await read_roles();
    if (!roles) {
        log_.debug("the roles were not read; cached logins stay as they are", {kv("error", roles.error())});
        co_return;
    }
    const auto logins = co_await verifiers_.review(std::move(roles).value(), arrivals_seen_, most);
    std::vector<Task<Unit>> checks;
    checks.reserve(logins.size());
    for (const auto& login : logins) checks.push_back(check_login(login));
    co_await when_all(std::move(checks));
}

Task<Unit> LoginWatch::check_login(cluster::LoginPtr login) {
    auto& cluster = context_.cluster(login_side_);
    const auto verdict = co_await cluster.pool().log_in(login, cluster.newest_version(), round_deadline());
    if (!verdict && verdict.error().code == Errc::timeout) {
        gate_.spawn(apply_late_verdict(&verifiers_, &cluster, std::move(login), &gate_));
    } else {
        apply_verdict(verifiers_, std::move(login), verdict);
    }
    co_return Unit{};
}

}  // namespace penumbra::proxy
