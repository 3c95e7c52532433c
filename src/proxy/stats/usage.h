#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "cluster/identity.h"
#include "routing/phase.h"

namespace penumbra::proxy {

/// Keyspace and table. A view counts as its base table.
using UsedTable = std::pair<std::string, std::string>;

/// One example of a statement shape that a cluster has executed.
struct UsedStatement {
    UsedTable table;
    std::string text;  ///< fully qualified, and without the client's values
    bool has_json_condition = false;
};
using UsedStatementPtr = std::shared_ptr<const UsedStatement>;

/// Something that went wrong with a statement shape on the shadow, and that applications would meet after a switch.
struct Incident {
    /// The numbers are stored.
    enum class Kind : std::uint8_t {
        refused = 0,    ///< for a limit or a guardrail
        forbidden = 1,  ///< the client's own user lacks a permission
        differs = 2,    ///< both clusters accept it and store different rows
    };
    Kind kind = Kind::refused;
    routing::Side side = routing::Side::target;  ///< the cluster that must not become the primary
    std::uint64_t shape = 0;
    UsedTable table;
    std::string statement;  ///< without values
    std::string detail;     ///< the server's error, or an example of the difference
    SteadyTime seen_at = {};

    std::uint64_t key() const { return key_of(kind, side, shape); }
    static constexpr std::uint64_t key_of(Kind kind, routing::Side side, std::uint64_t shape) {
        return shape * 8 + static_cast<std::uint64_t>(kind) * 2 + static_cast<std::uint64_t>(side);
    }
};

/// The numbers are stored.
enum class Permission : std::uint8_t { select = 0, modify = 1, unmask = 2, select_masked = 3, execute = 4 };

/// A permission that a statement on `table` has required.
struct UsedPermission {
    UsedTable table;
    Permission permission = Permission::select;
    std::pair<std::string, std::string> function = {};  ///< keyspace and name, for Permission::execute
    auto operator<=>(const UsedPermission&) const = default;
};

/// The client's login on each cluster while that cluster is the primary, indexed by Side. A null entry means that the
/// proxy uses the configured user there.
using Logins = std::array<cluster::LoginPtr, 2>;

/// The entries of a Usage, for the state store or for another proxy.
struct UsageRecord {
    struct Statement {
        std::uint64_t shape = 0;
        UsedStatementPtr statement;
        SteadyTime seen_at;
    };
    struct User {
        std::string name;
        std::vector<std::pair<UsedPermission, SteadyTime>> permissions;
    };
    /// It contains passwords, and its id is a hash of one. Neither may be stored.
    struct Login {
        std::uint64_t id = 0;
        std::string user;
        Logins logins;
        SteadyTime seen_at;
    };
    std::vector<Statement> statements;
    std::vector<User> users;
    std::vector<Login> logins;
    std::vector<Incident> incidents;
    std::uint64_t version = 0;  ///< of the Usage when the record was taken
};

/// The users and statement shapes that applications have used, by table. The gates before a switch try them on the
/// other cluster. Any thread.
class Usage {
  public:
    /// Past a limit the entry that was seen least recently is dropped. Capacities has those of statements and users.
    static constexpr std::size_t kMaxIncidents = 512;
    /// Of a longer statement only the permissions are recorded.
    static constexpr std::size_t kMaxText = 16 << 10;

    /// A user with one of its passwords.
    struct User {
        std::uint64_t id = 0;  ///< differs for each password
        std::string name;
        Logins logins;  ///< both are null if no password is known, as after a restart
        std::vector<UsedPermission> permissions;
        SteadyTime seen_at;
    };
    struct Snapshot {
        std::vector<UsedStatementPtr> statements;
        std::vector<User> users;
        std::vector<Incident> incidents;
    };

    void add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now);
    void add_login(std::uint64_t id, const std::string& user, const Logins& logins, SteadyTime now);
    void add_permission(const std::string& user, UsedPermission permission, SteadyTime now);
    /// A difference counts as seen again with each use of its shape, because Penumbra resyncs such writes from then on.
    void add_incident(Incident incident);
    void merge(const UsageRecord& record);

    Snapshot of(const std::set<UsedTable>& tables, SteadyTime since) const;
    /// The entries that were seen again after UsageRecord::version was `version`. Zero returns all.
    UsageRecord changes_after(std::uint64_t version) const;
    std::vector<UsageRecord::Login> logins() const;
    /// Grows with each new shape, incident and permission of a user.
    std::uint64_t additions() const;

  private:
    struct Sighting {
        SteadyTime seen_at = SteadyTime::min();
        std::uint64_t version = 0;
    };
    struct StatementEntry : Sighting {
        UsedStatementPtr statement;
    };
    struct LoginEntry : Sighting {
        std::string user;
        Logins logins;
    };
    struct IncidentEntry : Sighting {
        Incident incident;
    };
    struct UserEntry : Sighting {
        std::map<UsedPermission, SteadyTime> permissions;
    };

    void touch(Sighting& entry, SteadyTime at);

    mutable std::mutex mutex_;
    std::unordered_map<std::uint64_t, StatementEntry> statements_;
    std::unordered_map<std::uint64_t, LoginEntry> logins_;
    std::unordered_map<std::string, UserEntry> users_;
    std::unordered_map<std::uint64_t, IncidentEntry> incidents_;
    std::uint64_t version_ = 0;
    std::uint64_t additions_ = 0;
};

/// Lets one shard report each pair of shape and user once in an interval. All other requests cost one lookup.
class UsageFilter {
  public:
    static constexpr Nanos kInterval = Seconds(20);
    static constexpr std::size_t kMaxPerInterval = 8192;

    bool is_due(std::uint64_t key, SteadyTime now) {
        if (now >= ends_at_) [[unlikely]] {
            reported_.clear();
            ends_at_ = now + kInterval;
        }
        return !reported_.contains(key) && reported_.size() < kMaxPerInterval && reported_.insert(key).second;
    }

  private:
    std::unordered_set<std::uint64_t> reported_;
    SteadyTime ends_at_;
};

}  // namespace penumbra::proxy
