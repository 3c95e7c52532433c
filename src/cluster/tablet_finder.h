#pragma once

#include <map>
#include <vector>

#include "cluster/session.h"
#include "runtime/permits.h"

namespace penumbra::cluster {

/// Reads the replicas of tablets from `system.tablets`, many at a time, and remembers them briefly. One shard.
class TabletFinder {
  public:
    /// The host ids. Empty if the table cannot be read, which requires a GRANT.
    Task<std::vector<cql::Uuid>> hosts_of(Session* session, cql::Uuid table, cql::Token token);

  private:
    /// Consecutive tablets of one table.
    struct Window {
        cql::Uuid table;
        cql::Token from;
        SteadyTime read_at;
        std::map<cql::Token, std::vector<cql::Uuid>> by_last_token;
    };
    /// Null if no recent read has covered the token.
    const std::vector<cql::Uuid>* find(const cql::Uuid& table, cql::Token token);
    /// Returns the hosts of its first tablet.
    Task<std::vector<cql::Uuid>> read_window(Session* session, cql::Uuid table, cql::Token token);

    std::vector<Window> windows_;
    std::map<cql::Uuid, Permits> reads_;  ///< by table, while it has any
};

}  // namespace penumbra::cluster
