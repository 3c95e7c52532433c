#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "control/readiness/cluster_probe.h"
#include "control/roles/new_rights.h"
#include "proxy/shard/login_policy.h"
#include "proxy/stats/usage.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// Knows the roles of both clusters as they were read last, and finds the rights that a change of the primary would
/// give. It also finds a user whose passwords differ. Control shard.
class RightsCheck {
  public:
    /// Each costs the server a hash. One read() tries every new password, and this many others again.
    static constexpr std::size_t kLoginsAtOnce = 8;

    struct Findings {
        std::vector<NewRight> gained;
        std::string advice;  ///< about weaker checks, or users that were not compared; empty if there is none
    };

    /// `probes` are by Side.
    RightsCheck(const proxy::Usage& usage, std::array<ClusterProbe*, 2> probes, const proxy::LoginPolicy& logins)
        : usage_(usage), probes_(probes), logins_(logins) {}

    /// `login_side` is the primary of the setting `phase`.
    void configure(routing::Side login_side, cluster::AcceptedUsers accepted);
    /// False if the cluster that would check the clients' passwords is known to ask for none.
    bool has_logins() const { return !known(login_side_).roles || known(login_side_).roles->checks_passwords; }
    cql::SchemaPtr schema(routing::Side side) const { return probes_[static_cast<std::size_t>(side)]->schema(); }

    /// Returns when a read that began after this call has ended. A failure keeps the earlier roles.
    Task<Status> read(routing::Side side, Deadline by);
    /// Reads both clusters, unless the clients have no logins.
    Task<Status> read_both(Deadline by);
    /// Nothing until both clusters have been read.
    std::optional<Findings> compare(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;
    /// The users that would lose a right on these tables. Nothing unless all roles of both clusters have been read.
    std::optional<std::vector<std::string>> losers(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;

  private:
    /// A cluster's answer to one password of a client.
    struct Attempt {
        std::string user;
        /// The role's hash at that time, which is empty for a missing role. Nothing once the attempt is outdated.
        std::optional<std::string> hash;
        bool is_accepted = false;
        SteadyTime due_at;
    };
    struct Known {
        std::optional<RoleCatalog> roles;
        std::map<std::uint64_t, Attempt> attempts;  ///< by the id of the login
        std::uint64_t reads_begun = 0;
        std::uint64_t last_read = 0;  ///< the number of the last one that succeeded
        Turnstile turns;
    };

    Known& known(routing::Side side) { return known_[static_cast<std::size_t>(side)]; }
    const Known& known(routing::Side side) const { return known_[static_cast<std::size_t>(side)]; }
    std::string hash_of(routing::Side side, const std::string& user) const;
    Task<Status> try_passwords(routing::Side side, const std::vector<proxy::UsageRecord::Login>* seen, Deadline by);
    Task<Status> try_password(routing::Side side, const proxy::UsageRecord::Login* login, Deadline by);
    PrimaryChange change_of(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;
    void add_old_passwords(routing::Side next_primary, std::vector<NewRight>& out) const;

    const proxy::Usage& usage_;
    const std::array<ClusterProbe*, 2> probes_;
    const proxy::LoginPolicy& logins_;
    routing::Side login_side_ = routing::Side::source;
    cluster::AcceptedUsers accepted_;
    std::array<Known, 2> known_;
};

/// The users' names on `next_primary`, by their names on the other cluster. Both parts of the login map count.
std::map<std::string, std::string> mapped_names(const proxy::LoginPolicy& logins, routing::Side next_primary);

/// The first problems, and how to accept them.
std::string describe(const std::vector<NewRight>& gained);

}  // namespace penumbra::control
