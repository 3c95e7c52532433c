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

namespace penumbra::proxy {

/// Salted PBKDF2 hashes of the logins that only one cluster can check: the other one asks for no password, or knows the
/// user by another one (`login-map`). They let these users log in while that cluster is down. Any shard.
///
/// A hash counts only while it is confirmed. LoginWatch confirms the hashes while the cluster is up. A new process
/// keeps the confirmations if the cluster was down when the last one ended, or if that one crashed within kCrashGap.
class LoginVerifiers {
  public:
    static constexpr Seconds kCrashGap{600};
    /// A digest of the stored password of each role that may log in.
    using Fingerprints = std::map<std::string, std::string>;
    enum class Dropped : std::uint8_t { no, yes };
    enum class Watch : std::uint8_t { running, outage, stopped };

    explicit LoginVerifiers(const std::filesystem::path& directory, const Clock& clock = Clock::system());

    /// The cluster has accepted this login.
    void remember(cluster::LoginPtr login);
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
    Task<std::vector<cluster::LoginPtr>> review(std::optional<Fingerprints> roles, std::size_t most);
    /// The cluster has accepted a login of review() again.
    void confirm(cluster::LoginPtr login);
    /// Stores for the next process whether the cluster is watched.
    Task<Unit> set_watch(Watch watch);

  private:
    /// Whether the last review() found a user's role. A directory service may have users that it never finds.
    enum class Listing : std::uint8_t { unknown, listed, unlisted };

    struct Verifier {
        std::string salt;
        std::string hash;
        cluster::LoginPtr checked = nullptr;  ///< saves the hashing for further connections
        bool is_confirmed = true;
        std::string fingerprint = {};  ///< of the role while it had this password; empty if that is not known
        /// What review() saw last. A server caches passwords, so only a later login shows that they belong together.
        std::string candidate = {};
        bool is_candidate_stable = false;
        std::uint64_t turn = 0;  ///< when review() returned it last
    };

    void load_confirmations();
    bool check(const cluster::LoginPtr& login);
    Status add(const cluster::LoginPtr& login);
    void drop(const std::string& user);
    void follow_users(const Fingerprints& roles);
    /// Returns false if the verifier has to be removed.
    static bool follow_role(Verifier& verifier, const std::string* fingerprint);
    /// Writes the files that have changed, and logs a failure.
    void save();
    Status write(const char* name, std::string text);

    const std::filesystem::path directory_;
    const Clock& clock_;
    DroppedUsers dropped_;
    // The worker owns these five.
    std::map<std::string, Listing> users_;       ///< that may have clients, also with a password that has changed since
    std::map<std::string, Verifier> verifiers_;  ///< by user in hex
    std::map<std::string, std::string> written_;  ///< by file
    Watch watch_ = Watch::running;
    std::uint64_t turns_ = 0;
    Log log_{"proxy"};
    Worker worker_{"logins"};
};

}  // namespace penumbra::proxy
