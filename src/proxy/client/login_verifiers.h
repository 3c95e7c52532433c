#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "cluster/identity.h"
#include "proxy/client/dropped_users.h"
#include "runtime/async.h"
#include "runtime/notifier.h"

namespace penumbra::proxy {

/// Salted PBKDF2 hashes of the logins that only one cluster can check: the other one asks for no password, or knows the
/// user by another one (`login-map`). They let these users log in while that cluster is down. Any shard.
///
/// A server may accept a withdrawn password from its cache for any time. So a login gets a hash only once review() has
/// compared its password with the role's stored one, unless that cannot be read.
///
/// A hash counts only while it is confirmed. LoginWatch confirms the hashes while the cluster is up. A new process
/// keeps the confirmations if the cluster was down when the last one ended, or if that one crashed within kCrashGap.
class LoginVerifiers {
  public:
    static constexpr Seconds kCrashGap{600};
    /// What the cluster stores.
    struct Roles {
        std::map<std::string, std::string> hashes;  ///< of each role that may log in; empty without a stored password
        bool is_complete = true;                    ///< false if a directory service may have further users
    };
    enum class Dropped : std::uint8_t { no, yes };
    enum class Watch : std::uint8_t { running, outage, stopped };

    explicit LoginVerifiers(const std::filesystem::path& directory, const Clock& clock = Clock::system());

    /// The cluster has accepted this login. If it is new, it waits for review().
    void remember(cluster::LoginPtr login);
    /// Notified for each login that begins to wait.
    const Notifier& arrived() const { return arrived_; }
    /// The cluster has refused it.
    void refused(cluster::Login login);
    /// The cluster has changed this user's login.
    void forget(std::string user, Dropped dropped);
    /// Of the users that have logged in at this process.
    const DroppedUsers& dropped() const { return dropped_; }
    /// Whether it is the last one that was accepted for its user.
    Task<bool> matches(cluster::LoginPtr login);

    /// Whether review() has nothing to do.
    Task<bool> is_empty();
    /// Confirms or removes the hashes that `roles` decides, and removes those that nothing can confirm. Returns up to
    /// `most` logins that the cluster has to check again. `roles` is empty if Penumbra's user cannot read them.
    /// `arrivals` is the version of arrived() from before they were read. Later logins keep waiting.
    Task<std::vector<cluster::LoginPtr>> review(std::optional<Roles> roles, std::uint64_t arrivals, std::size_t most);
    /// The cluster has accepted a login of review() again.
    void confirm(cluster::LoginPtr login);
    /// Stores for the next process whether the cluster is watched.
    Task<Unit> set_watch(Watch watch);

    /// The directory also holds RestrictedRoles::encode(). Empty if no process has stored it.
    const std::string& rules_at_start() const { return rules_at_start_; }
    void store_rules(std::string encoded);

  private:
    /// Whether the last review() found a user's role. A directory service may have users that it never finds.
    enum class Listing : std::uint8_t { unknown, listed, unlisted };

    struct Verifier {
        std::string salt;
        std::string hash;
        cluster::LoginPtr checked = nullptr;  ///< saves the hashing for further connections
        bool is_confirmed = true;
        std::string fingerprint = {};  ///< of the role while it had this password; empty if that is not known
        std::uint64_t turn = 0;        ///< when review() returned it last
    };
    struct Arrival {
        cluster::LoginPtr login;
        std::uint64_t number = 0;  ///< the version of arrived() that it has caused
    };

    void load_confirmations();
    bool check(const cluster::LoginPtr& login);
    Status add(const cluster::LoginPtr& login);
    void drop(const std::string& user);
    void follow_users(const Roles& roles);
    /// Returns false if the verifier has to be removed. `hash` is the role's, or null if `roles` lacks it.
    static bool follow_role(Verifier& verifier, const std::string* hash, const Roles& roles);
    void admit(const cluster::LoginPtr& login, const std::optional<Roles>& roles);
    /// Writes the files that have changed, and logs a failure.
    void save();
    Status write(const char* name, std::string text);

    const std::filesystem::path directory_;
    const Clock& clock_;
    DroppedUsers dropped_;
    Notifier arrived_;
    std::string rules_at_start_;
    // The worker owns these seven.
    std::map<std::string, std::vector<Arrival>> arrivals_;  ///< by user
    /// By user: a login that the cluster may accept only from its cache, and that no stored hash can refute.
    std::map<std::string, cluster::LoginPtr> withdrawn_;
    std::map<std::string, Listing> users_;       ///< that may have clients, also with a password that has changed since
    std::map<std::string, Verifier> verifiers_;  ///< by user in hex
    std::map<std::string, std::string> written_;  ///< by file
    Watch watch_ = Watch::running;
    std::uint64_t turns_ = 0;
    Log log_{"proxy"};
    Worker worker_{"logins"};
};

}  // namespace penumbra::proxy
