#pragma once

#include <array>
#include <optional>

#include "proxy/client/login_verifiers.h"
#include "proxy/shard/proxy_context.h"
#include "runtime/gate.h"

namespace penumbra::proxy {

/// Keeps what this proxy knows about logins up to date: its LoginVerifiers and the RestrictedRoles. Every proxy has
/// one, because roles also change directly on a cluster and through other proxies. Lives on the control shard.
class LoginWatch {
  public:
    static constexpr Nanos kInterval = Seconds(5);
    /// Each costs the cluster a password hash.
    static constexpr std::size_t kLoginsPerRound = 8;

    /// `login_side` is the cluster that checks the clients' passwords.
    LoginWatch(ProxyContext& context, LoginVerifiers& verifiers, routing::Side login_side)
        : context_(context), verifiers_(verifiers), login_side_(login_side) {}

    /// Returns after the first round. Call it before the first client is served.
    Task<void> start();
    Task<void> stop();

  private:
    Task<void> run();
    Task<void> poll();
    Task<void> read_restrictions(routing::Side side);
    /// The cluster checks up to `most` logins again.
    Task<void> review_verifiers(std::size_t most);
    /// Nothing if Penumbra's user cannot read the roles.
    Task<Result<std::optional<LoginVerifiers::Roles>>> read_roles();
    Task<Unit> check_login(cluster::LoginPtr login);

    ProxyContext& context_;
    LoginVerifiers& verifiers_;
    const routing::Side login_side_;
    /// A refused read is repeated seldom, because it ends up in the cluster's audit log.
    std::array<SteadyTime, 2> restrictions_retry_at_{};
    SteadyTime roles_retry_at_{};
    std::uint64_t arrivals_seen_ = 0;  ///< the version of LoginVerifiers::arrived() when the last review began
    LogLimit refusal_limit_{std::chrono::minutes(10)};
    Log log_{"proxy"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::proxy
