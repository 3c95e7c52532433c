#include "proxy/client/login_watch.h"

#include <utility>
#include <vector>

#include <openssl/sha.h>

#include "cluster/stored_roles.h"

namespace penumbra::proxy {

namespace {

constexpr Nanos kPauseAfterRefusal = Seconds(60);

Deadline round_deadline() {
    return Deadline::in(Shard::here().clock(), Seconds(2));
}

std::string fingerprint_of(const cluster::StoredRole& role) {
    std::array<Byte, SHA256_DIGEST_LENGTH> digest{};
    SHA256(bytes_of(role.hash).data(), role.hash.size(), digest.data());
    return to_hex(digest);
}

}  // namespace

Task<void> LoginWatch::start() {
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
    for (;;) {
        // A cluster sends no event for a role change.
        co_await sleep(kInterval, &stop_);
        if (stop_.requested()) break;
        co_await poll();
    }
}

Task<void> LoginWatch::poll() {
    for (const auto side : routing::kSides) co_await read_restrictions(side);
    const bool is_up = context_.cluster(login_side_).is_connected();
    const bool is_empty = co_await verifiers_.is_empty();
    if (is_up && !is_empty) co_await review_verifiers();
    co_await verifiers_.set_watch(is_up ? LoginVerifiers::Watch::running : LoginVerifiers::Watch::outage);
}

Task<void> LoginWatch::read_restrictions(routing::Side side) {
    auto& cluster = context_.cluster(side);
    auto& retry_at = restrictions_retry_at_[static_cast<std::size_t>(side)];
    if (!cluster.is_connected() || !cluster.authenticator() || Shard::here().now() < retry_at) co_return;
    const auto session = cluster.session();
    auto roles =
        co_await cluster::read_restricted_roles(session.get(), cluster::Restriction::cidr_groups, round_deadline());
    if (roles) {
        context_.restricted_roles->set(side, std::move(roles).value());
    } else if (cluster::is_unauthorized(roles.error())) {
        retry_at = Shard::here().now() + kPauseAfterRefusal;
        log_.limited(refusal_limit_, Shard::here().now())
            .warn("CIDR rules cannot be read, so they see only the proxy's address; `penumbra check` has the GRANT",
                  {kv("cluster", side)});
    } else {
        log_.debug("CIDR rules were not read; the last ones stay", {kv("cluster", side), kv("error", roles.error())});
    }
}

Task<Result<std::optional<LoginVerifiers::Fingerprints>>> LoginWatch::read_fingerprints() {
    std::optional<LoginVerifiers::Fingerprints> fingerprints;
    if (Shard::here().now() < roles_retry_at_) co_return fingerprints;
    const auto session = context_.cluster(login_side_).session();
    const auto roles = co_await cluster::read_stored_roles(session.get(), round_deadline());
    if (!roles && !cluster::is_unauthorized(roles.error()) && roles.error().code != Errc::not_found)
        co_return fail(roles.error());
    if (!roles) {
        roles_retry_at_ = Shard::here().now() + kPauseAfterRefusal;
        co_return fingerprints;
    }
    fingerprints.emplace();
    for (const auto& [name, role] : roles.value()) {
        // A role without a hash has its password in a directory service, which only a login can ask.
        if (role.can_login) (*fingerprints)[name] = role.hash.empty() ? "" : fingerprint_of(role);
    }
    co_return fingerprints;
}

Task<void> LoginWatch::review_verifiers() {
    auto roles = co_await read_fingerprints();
    if (!roles) {
        log_.debug("the roles were not read; cached logins stay as they are", {kv("error", roles.error())});
        co_return;
    }
    const auto logins = co_await verifiers_.review(std::move(roles).value(), kLoginsPerRound);
    std::vector<Task<Unit>> checks;
    checks.reserve(logins.size());
    for (const auto& login : logins) checks.push_back(check_login(login));
    co_await when_all(std::move(checks));
}

Task<Unit> LoginWatch::check_login(cluster::LoginPtr login) {
    auto& cluster = context_.cluster(login_side_);
    const auto verdict = co_await cluster.pool().log_in(login, cluster.newest_version(), round_deadline());
    if (verdict && verdict.value().accepted) {
        verifiers_.confirm(std::move(login));
    } else if (verdict && cluster::refuses_password(verdict.value().frame)) {
        verifiers_.refused(*login);
    }
    co_return Unit{};
}

}  // namespace penumbra::proxy
