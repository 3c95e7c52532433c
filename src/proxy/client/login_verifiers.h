#pragma once

#include <filesystem>
#include <map>
#include <string>

#include "base/log.h"
#include "cluster/identity.h"
#include "runtime/async.h"

namespace penumbra::proxy {

/// Salted PBKDF2 hashes of the logins that only one cluster can check: the other one asks for no password, or knows the
/// user by another one (`login-map`). They let these users log in while that cluster is down. Any shard.
class LoginVerifiers {
  public:
    explicit LoginVerifiers(const std::filesystem::path& directory);

    /// The cluster has accepted this login.
    void remember(cluster::LoginPtr login);
    /// Whether it is the last one that was accepted for its user.
    Task<bool> matches(cluster::LoginPtr login);

  private:
    struct Verifier {
        std::string salt;
        std::string hash;
        cluster::LoginPtr checked = nullptr;  ///< saves the hashing for further connections
    };

    bool check(const cluster::LoginPtr& login);
    Status store(const cluster::LoginPtr& login);

    const std::filesystem::path file_;
    std::map<std::string, Verifier> verifiers_;  ///< by user in hex; the worker's own
    Log log_{"proxy"};
    Worker worker_{"logins"};
};

}  // namespace penumbra::proxy
