#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <unordered_map>
#include <utility>
#include <vector>

#include <boost/unordered/unordered_flat_set.hpp>

#include "base/capacities.h"
#include "base/clock.h"
#include "cluster/identity.h"
#include "routing/phase.h"
#include "runtime/notifier.h"

namespace penumbra::proxy {

/// Keyspace and table. A view counts as its base table.
using UsedTable = std::pair<std::string, std::string>;

/// Stands for all system tables and for DESCRIBE. Its entries count for every migration, because a cluster that takes
/// over one of them answers these reads once the other cluster is gone.
inline const UsedTable kSystemTables{"system", ""};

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
        clock = 3,      ///< the clock of the client `statement` is wrong. It has no table, and closes no gate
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

/// What a guardrail can limit in a request. The numbers are stored.
enum class Measure : std::uint8_t {
    read_level = 0,  ///< the amount is a cql::Consistency
    write_level = 1,
    page_size = 2,
    partition_keys = 3,  ///< that the IN lists of a SELECT combine to
    clustering_keys = 4,
    value_bytes = 5,
    collection_bytes = 6,
    collection_items = 7,
    filtering = 8,  ///< from here on the amount is 1
    group_by = 9,
    own_timestamp = 10,
    list_read_before_write = 11,
    index_over_partitions = 12,
};
constexpr Measure kLastMeasure = Measure::index_over_partitions;
constexpr bool is_level(Measure measure) {
    return measure == Measure::read_level || measure == Measure::write_level;
}

/// A consistency level that a user has used on a table, or the most that it has asked for there.
struct Demand {
    UsedTable table;
    std::string user;  ///< empty without a login
    Measure measure = Measure::read_level;
    std::uint64_t amount = 0;
    SteadyTime seen_at = {};
};

/// The client's login on each cluster while that cluster is the primary, indexed by Side. A null entry means that the
/// proxy uses the configured user there.
using Logins = std::array<cluster::LoginPtr, 2>;

/// Stands for entries that did not fit before they were checked. It closes their gate for as long as they would count.
struct UsageGap {
    /// The numbers are stored.
    enum class Kind : std::uint8_t { statements = 0, permissions = 1, passwords = 2 };
    Kind kind = Kind::statements;
    UsedTable table;  ///< empty for all tables
    SteadyTime seen_at = {};
};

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
    std::vector<UsageGap> gaps;
    std::vector<Demand> demands;
    std::uint64_t version = 0;  ///< of the Usage when the record was taken
};

/// The users and statement shapes that applications have used, by table. The gates before a switch try them on the
/// other cluster. Any thread.
///
/// An entry leaves only if it is older than the window, if it was found harmless, or if a UsageGap stands for it.
/// Capacities has the sizes.
class Usage {
  public:
    /// A longer statement leaves a gap, unless its shape is known.
    static constexpr std::size_t kMaxText = 128 << 10;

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
        std::vector<UsageGap> gaps;
        std::vector<Demand> demands;
    };
    enum class Changes : std::uint8_t {
        all,
        news,  ///< entries that are new, or that came back after an hour
    };
    enum class Verdict : std::uint8_t { harmless, harmful, unknown };

    /// The setting usage-window.
    void set_window(Nanos window);

    /// Returns false if the shape is not known. The caller must then add it.
    bool see_statement(const UsedTable& table, std::uint64_t shape, SteadyTime now);
    void add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now);
    void add_login(std::uint64_t id, const std::string& user, const Logins& logins, SteadyTime now);
    void add_permission(const std::string& user, const UsedPermission& permission, SteadyTime now);
    /// A difference counts as seen again with each use of its shape, because Penumbra resyncs such writes from then on.
    void add_incident(Incident incident);
    void add_demand(const Demand& demand);
    void merge(const UsageRecord& record);
    /// Merges a stored record. It may have statements that were dropped as harmless, so they get room of their own
    /// until they have been checked again. Capacities::stored_usage_bytes bounds that room.
    void restore(const UsageRecord& record);

    /// The cost follows the entries of these tables. It adds those of kSystemTables.
    Snapshot of(std::set<UsedTable> tables, SteadyTime since) const;
    /// Also true if a gap may hide one.
    bool has_conditional_write(const UsedTable& table, SteadyTime since) const;
    /// The entries that were seen again after UsageRecord::version was `version`. Zero returns all.
    UsageRecord changes_after(std::uint64_t version, Changes which = Changes::all) const;
    std::vector<UsageRecord::Login> logins() const;
    /// A client of this login was disconnected for its outdated password. One that remains adds it again.
    void remove_login(std::uint64_t id, const std::string& user);
    /// Derives each login on `side` again from the one on the other cluster, after a change of the login map.
    void renew_logins(routing::Side side, const std::function<cluster::LoginPtr(const cluster::LoginPtr&)>& derive);
    bool has_news_after(std::uint64_t version) const;
    /// Notifies with each of Changes::news.
    const Notifier& news() const { return news_; }

    bool has_surplus() const;
    /// The oldest statements past Capacities::statement_shapes that are due for a check. The last conditional write of
    /// each table is never among them.
    std::vector<UsageRecord::Statement> surplus(SteadyTime now) const;
    /// Drops a harmless statement. Another one is left out of surplus() for a while.
    void settle(const UsageRecord::Statement& statement, Verdict verdict, SteadyTime now);

  private:
    struct Versions {
        std::uint64_t version = 0;
        std::uint64_t news_version = 0;
    };
    struct Sighting : Versions {
        SteadyTime seen_at = SteadyTime::min();
    };
    struct StatementEntry : Sighting {
        UsedStatementPtr statement;
        SteadyTime check_at = SteadyTime::min();
        bool is_conditional = false;
    };
    struct LoginEntry : Sighting {
        Logins logins;
    };
    struct IncidentEntry : Sighting {
        Incident incident;
    };
    struct GapEntry : Sighting {
        SteadyTime announced_at = SteadyTime::min();
    };
    struct DemandEntry : Sighting {
        std::uint64_t amount = 0;
    };
    /// The table, the user and the measure. The last member is the level, or else a period of half a window: each
    /// period has its own maximum, so an amount that is no longer asked for ages.
    using DemandKey = std::tuple<UsedTable, std::string, Measure, std::int64_t>;
    /// The user, the permission and its function.
    using PermissionKey = std::tuple<std::string, Permission, std::pair<std::string, std::string>>;
    /// It has the latest versions of its entries.
    struct TableEntry : Versions {
        std::unordered_map<std::uint64_t, StatementEntry> statements;  ///< by shape
        std::map<PermissionKey, Sighting> permissions;
        std::uint64_t last_conditional = 0;  ///< a shape
        SteadyTime conditional_at = SteadyTime::min();
    };

    void touch(Sighting& entry, SteadyTime at);
    void touch(TableEntry& table, Sighting& entry, SteadyTime at);
    void announce(Sighting& entry);
    /// Drops what is older than the window. Returns false, and does nothing, within a second of the last sweep.
    bool sweep(SteadyTime now);
    void drop_largest_table();
    void add_gap(UsageGap gap);

    mutable std::mutex mutex_;
    std::map<UsedTable, TableEntry> tables_;
    std::map<std::pair<std::string, std::uint64_t>, LoginEntry> logins_;  ///< by user and id
    std::unordered_map<std::uint64_t, IncidentEntry> incidents_;
    std::map<std::pair<UsageGap::Kind, UsedTable>, GapEntry> gaps_;
    std::map<DemandKey, DemandEntry> demands_;
    std::size_t statement_count_ = 0;  ///< of all tables, as Capacities::statement_shapes counts
    std::size_t restored_count_ = 0;   ///< the room that restore() has added
    std::size_t permission_count_ = 0;
    std::optional<Nanos> window_;
    SteadyTime sweep_at_ = SteadyTime::min();
    std::uint64_t version_ = 0;
    std::uint64_t news_version_ = 0;
    Notifier news_;
};

/// Lets one shard report each pair of shape and user once in an interval. All other requests cost one lookup.
class UsageFilter {
  public:
    static constexpr Nanos kInterval = Seconds(20);

    bool is_due(std::uint64_t key, SteadyTime now) {
        if (now >= ends_at_) [[unlikely]] {
            reported_.clear();
            ends_at_ = now + kInterval;
        }
        if (reported_.contains(key)) [[likely]]
            return false;
        if (reported_.size() < capacities().reported_uses) {
            reported_.insert(key);
        } else {
            count_exceeded(Capacity::reported_uses);
        }
        return true;
    }

  private:
    boost::unordered_flat_set<std::uint64_t> reported_;
    SteadyTime ends_at_;
};

}  // namespace penumbra::proxy
