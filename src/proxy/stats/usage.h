#pragma once

#include <array>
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

namespace penumbra::proxy {

/// Keyspace and table. A view counts as its base table.
using UsedTable = std::pair<std::string, std::string>;

/// One example of a statement shape that a cluster has executed.
struct UsedStatement {
    UsedTable table;
    std::string text;  ///< fully qualified; it may contain values, so only its shape is shown
    bool has_json_condition = false;
};
using UsedStatementPtr = std::shared_ptr<const UsedStatement>;

enum class Permission : std::uint8_t { select, modify };
using UsedPermission = std::pair<UsedTable, Permission>;
/// By Side: as whom a client reaches that cluster when it is the primary. Null: the configured user.
using Logins = std::array<cluster::LoginPtr, 2>;

/// The users and statement shapes that this process has served, by table. The gates before a switch try them on the
/// other cluster. It contains passwords and values, so it is never stored. Any thread.
class Usage {
  public:
    /// Past either limit the entry that was seen least recently is dropped.
    static constexpr std::size_t kMaxStatements = 4096;
    static constexpr std::size_t kMaxUsers = 4096;
    /// Of a longer statement only the permissions are recorded.
    static constexpr std::size_t kMaxText = 16 << 10;

    struct User {
        std::uint64_t id = 0;  ///< differs for each password
        Logins logins;
        std::vector<UsedPermission> permissions;
        SteadyTime seen_at;
    };
    struct Snapshot {
        std::vector<UsedStatementPtr> statements;
        std::vector<User> users;
    };

    void add_statement(std::uint64_t shape, UsedStatement statement, SteadyTime now);
    void add_user(std::uint64_t id, const Logins& logins, UsedPermission permission, SteadyTime now);
    Snapshot of(const std::set<UsedTable>& tables, SteadyTime since) const;

  private:
    struct StatementEntry {
        UsedStatementPtr statement;
        SteadyTime seen_at;
    };
    struct UserEntry {
        Logins logins;
        std::map<UsedPermission, SteadyTime> permissions;
        SteadyTime seen_at;
    };

    mutable std::mutex mutex_;
    std::unordered_map<std::uint64_t, StatementEntry> statements_;
    std::unordered_map<std::uint64_t, UserEntry> users_;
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
