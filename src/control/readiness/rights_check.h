#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "control/readiness/cluster_probe.h"
#include "control/roles/new_rights.h"
#include "control/roles/own_part.h"
#include "control/roles/role_ledger.h"
#include "proxy/shard/login_policy.h"
#include "proxy/stats/usage.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// Knows the roles of both clusters as they were read last, and finds the rights that a change of the primary would
/// give. It also finds the users whose passwords may differ, and keeps the RoleLedger up to date. Control shard.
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
    /// Finds the target's tables that have our names and other people's rows.
    using OthersRowsReader = std::function<Task<Result<std::set<TableName>>>()>;
    /// The store gets the ledger, and says which tables are ours. `hides_keyspaces` is true with map-keyspace.
    void attach(Book& book, bool hides_keyspaces, OthersRowsReader read_others_rows);
    /// False if the cluster that would check the clients' passwords is known to ask for none.
    bool has_logins() const { return !known(login_side_).roles || known(login_side_).roles->checks_passwords; }
    cql::SchemaPtr schema(routing::Side side) const { return probes_[static_cast<std::size_t>(side)]->schema(); }

    /// Returns when a read that began after this call has ended. A failure keeps the earlier roles.
    Task<Status> read(routing::Side side, Deadline by);
    /// Reads both clusters and learns from them, unless the clients have no logins.
    Task<Status> read_both(Deadline by);
    /// Call it before a grant goes to the target. own_data() then leaves out the tables with other people's rows.
    Task<Status> find_others_rows();
    /// Both of these. `timeout` bounds the read of the roles.
    Task<Status> read_for_copy(Nanos timeout);
    /// Stores what the last reads show. The ledger must be loaded.
    Task<void> learn();
    /// Nothing until both clusters have been read.
    std::optional<Findings> compare(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;
    /// The users that would lose a right on these tables. Nothing unless all roles of both clusters have been read.
    std::optional<std::vector<std::string>> losers(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;

    RoleLedger& ledger() { return ledger_; }
    /// Null until the cluster has been read.
    const RoleCatalog* catalog(routing::Side side) const { return known(side).roles ? &*known(side).roles : nullptr; }
    /// Whether the ledger or the login map says that the target's role is ours.
    bool is_stated_own(const std::string& role) const;
    /// Only the keyspaces and tables.
    OwnPart own_data() const;
    /// By the last reads, or by these catalogs. `adopted` are ours too.
    OwnPart own_part() const;
    OwnPart own_part(const RoleCatalog& source, const RoleCatalog& target, const cluster::AcceptedUsers& adopted) const;
    /// Both clusters have just got the same password for this role.
    void note_password(const std::string& role, HashPair hashes);

  private:
    /// A cluster's answer to one password of a client.
    struct Attempt {
        std::string user;
        /// The role's hash at that time, which is empty for a missing role. Nothing once the attempt is outdated.
        std::optional<std::string> hash;
        bool is_accepted = false;
        SteadyTime due_at;
        std::optional<SteadyTime> changed_at = {};  ///< when another hash was first seen
    };
    /// A login that both clusters have accepted. That may have been a server's cache, so a refusal takes it back.
    struct LoginProof {
        std::uint64_t login = 0;
        HashPair hashes;
        HashPair replaced;  ///< what the ledger had before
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
    std::string target_user() const { return probes_[static_cast<std::size_t>(routing::Side::target)]->own_user(); }
    std::string hash_of(routing::Side side, const std::string& user) const;
    Task<Status> try_passwords(routing::Side side, const std::vector<proxy::UsageRecord::Login>* seen, Deadline by);
    Task<Status> try_password(routing::Side side, const proxy::UsageRecord::Login* login, Deadline by);
    /// Nothing if the login has not been tried with the role's present hash.
    std::optional<bool> accepts(routing::Side side, std::uint64_t login) const;
    HashPair hashes_of(const std::string& role) const;
    bool has_same_password(const std::string& user) const;
    void learn_passwords();
    void learn_owners();
    void learn_grants(routing::Side side);
    PrimaryChange change_of(routing::Side next_primary, std::set<proxy::UsedTable> tables) const;
    void add_old_passwords(routing::Side next_primary, std::vector<NewRight>& out) const;

    const proxy::Usage& usage_;
    const std::array<ClusterProbe*, 2> probes_;
    const proxy::LoginPolicy& logins_;
    routing::Side login_side_ = routing::Side::source;
    cluster::AcceptedUsers accepted_;
    std::array<Known, 2> known_;
    const Book* book_ = nullptr;
    bool hides_keyspaces_ = false;
    OthersRowsReader read_others_rows_;
    std::set<TableName> with_others_rows_;
    RoleLedger ledger_;
    std::map<std::string, LoginProof> login_proofs_;     ///< by user
    std::map<std::string, SteadyTime> password_set_at_;  ///< by note_password()
    bool has_news_ = false;                              ///< for learn()
};

/// The users' names on `next_primary`, by their names on the other cluster. Both parts of the login map count.
std::map<std::string, std::string> mapped_names(const proxy::LoginPolicy& logins, routing::Side next_primary);

/// The first problems, and how to accept them.
std::string describe(const std::vector<NewRight>& gained);

}  // namespace penumbra::control
