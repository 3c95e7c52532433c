#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cql/schema/schema.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/pending/effect.h"

namespace penumbra::sync {

/// An acknowledged write, or a range of them, that a failover could not apply exactly.
struct AtRiskWrite {
    routing::ScopeId scope;
    routing::Side cluster = routing::Side::target;  ///< the one that may lack it
    std::int64_t written_at = 0;                    ///< wall clock, microseconds
    std::string table = {};
    std::string key = {};  ///< empty: all rows of the scope
    std::string reason = {};
    std::string cql = {};
    std::uint64_t id = 0;
};

/// One copy of `common` for each row that a pending write touches. `write` is null if it cannot be read.
std::vector<AtRiskWrite> at_risk_rows(const Owed* write, const cql::Schema* schema, const AtRiskWrite& common);

/// Keeps such writes on disk until an operator drops them. Any shard.
class AtRiskLog {
  public:
    static constexpr std::uint8_t kStream = 2;

    /// Shares its journal with Coverage.
    explicit AtRiskLog(journal::Journal& records) : records_(records) {}

    Task<Status> add(AtRiskWrite write);
    std::uint64_t count(routing::ScopeId scope) const { return records_.owed_of(kStream, scope.value()).entries; }
    /// Reads the disk. Without a scope it lists all.
    Result<std::vector<AtRiskWrite>> list(std::optional<routing::ScopeId> scope, std::uint64_t after,
                                          std::size_t limit) const;
    /// Returns how many there were.
    std::uint64_t drop(std::optional<routing::ScopeId> scope);

  private:
    std::vector<journal::EntryInfo> entries(std::optional<routing::ScopeId> scope) const;

    journal::Journal& records_;
};

}  // namespace penumbra::sync
