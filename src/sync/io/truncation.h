#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "cql/types/uuid.h"
#include "runtime/task.h"
#include "sync/guard/guarded_session.h"

namespace penumbra::sync {

/// In milliseconds. A client's TRUNCATE empties one cluster after the other within this time.
inline constexpr std::int64_t kOneTruncate = 60'000;

/// Runs a SELECT on one node.
using SelectOnNode = std::function<Task<Result<cql::Rows>>(std::string text, std::vector<cql::Cell> values)>;

/// When the table was last truncated, in milliseconds. Empty if it never was, or does not exist.
Task<Result<std::optional<std::int64_t>>> last_truncation(SelectOnNode select, bool is_scylla, std::string keyspace,
                                                          std::string table);

/// The same for all tables with one read, by their ids.
using Truncations = std::map<cql::Uuid, std::int64_t>;
Task<Result<Truncations>> last_truncations(SelectOnNode select, bool is_scylla);

/// The latest TRUNCATE of each table that any node of one cluster has shown. A node records only those that it took
/// part in, so a new or replaced node has none, and one that returns from older files has earlier ones.
class KnownTruncations {
  public:
    void add(const Truncations& of_node);
    /// Asks every node, if there are several. A node that does not respond adds nothing.
    Task<void> ask_all_nodes(GuardedSession session);
    /// In milliseconds, by the table's id in the session's schema. 0 if none is known.
    std::int64_t of(const GuardedSession& session, std::string_view keyspace, std::string_view table) const;
    /// Forgets the tables that the schema lacks.
    void keep_only(const cql::Schema& schema);

  private:
    Truncations latest_;
};

}  // namespace penumbra::sync
