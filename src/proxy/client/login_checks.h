#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/cluster.h"
#include "proxy/client/client_identity.h"
#include "proxy/plan/plan.h"
#include "runtime/task.h"

/// What the proxy checks itself, because a cluster sees Penumbra's connections and not the client's.
namespace penumbra::proxy {

class ShardServices;

/// Whether the client runs as Penumbra's own user on `side`: it was asked for no password, and that cluster requires
/// one.
bool borrows_login(const ShardServices& shard, const ClientIdentity& client, routing::Side side);

/// The error for a statement that must not go to a cluster of `phase`, because of its Plan::login_limit.
std::optional<LoginLimit> login_refusal(const ShardServices& shard, const ClientIdentity& client, const Plan& plan,
                                        routing::Phase phase);

/// Why a cluster that stands in for the primary of `phase` must not judge the client's access to roles: it may check
/// less. Empty if none stands in, or the client has no login.
std::string stand_in_refusal(const ShardServices& shard, const ClientIdentity& client);

/// Why the proxy refuses a login that is valid on `side`: see RestrictedRoles. Empty if it does not. Fails if a cluster
/// that is up has never delivered its rules.
Task<Result<std::string>> address_refusal(ShardServices* shard, routing::Side side, cluster::LoginPtr login);

/// Why a cluster that stands in must not admit a client as Penumbra's own user: no copy changes that role's password,
/// so it may be one that the primary of `phase` refuses. Empty if the login may proceed.
std::string own_user_refusal(ShardServices& shard, const cluster::LoginPtr& login);

/// How long a healthy cluster takes at most to open a connection.
Nanos login_patience(const cluster::Cluster& cluster);

/// A connection to the cluster that checks the passwords now. If that one is lost, this waits for its stand-in and then
/// fails, so that the caller can begin again.
Task<Result<std::unique_ptr<cluster::LoginAttempt>>> begin_login(ShardServices* shard, cql::ProtocolVersion version,
                                                                 Deadline by);

/// Whether the cluster that checks the passwords now refuses a login that it has accepted earlier.
Task<bool> is_outdated(ShardServices* shard, cluster::LoginPtr login, cql::ProtocolVersion version);

/// After Pool::log_in() has timed out: waits for the verdict of the check that goes on. It ends within a second after
/// `tasks` has closed.
Task<Result<cluster::LoginVerdict>> await_late_verdict(cluster::Pool* pool, cluster::LoginPtr login,
                                                       cql::ProtocolVersion version, const Gate* tasks);

/// The generation for a client whose login is valid on `side`: see LoginGenerations. The other cluster is asked if the
/// client would otherwise get connections that have logged in there earlier.
Task<std::uint32_t> choose_generation(ShardServices* shard, routing::Side side, cluster::LoginPtr login,
                                      cql::ProtocolVersion version);

}  // namespace penumbra::proxy
