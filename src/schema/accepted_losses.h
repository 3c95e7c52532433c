#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "cql/schema/schema.h"
#include "routing/scope.h"

namespace penumbra::schema {

/// The setting `accept-schema-loss`: what the operator gives up, by table.
class AcceptedLosses {
  public:
    static constexpr std::string_view kMasks = "masks", kEncryption = "encryption", kRowTtl = "row-ttl", kCdc = "cdc",
                                      kVectorIndex = "vector-index", kIndex = "index", kTrigger = "trigger",
                                      kOptions = "options", kConstraints = "constraints", kTimeZone = "time-zone",
                                      kTombstones = "tombstones";

    /// From texts such as "shop.*=masks".
    static Result<AcceptedLosses> parse(std::span<const std::string> texts);
    bool contains(const cql::Table& table, std::string_view kind) const;
    /// Whether it matters that a copy of this age lacks the table's tombstones. The original may have purged old ones.
    bool requires_tombstones(const cql::Table& table, Micros copy_age) const;
    /// The sentence that tells the operator how to accept a loss.
    static std::string remedy(const cql::Table& table, std::string_view kind);

    /// A sentence for each protection, expiry, kind of index, constraint or unknown option of these tables of `from`
    /// that `to` lacks and that is not accepted.
    std::vector<std::string> problems(const std::vector<const cql::Table*>& tables, const cql::Schema& from,
                                      const cql::Schema& to) const;
    /// On the way back, an option that has the server's default does not count: the application did without it before.
    enum class Way : std::uint8_t { forward, back };
    /// The part of problems() about constraints and unknown options, also of the tables' views and keyspaces.
    std::vector<std::string> option_problems(const std::vector<const cql::Table*>& tables, const cql::Schema& from,
                                             const cql::Schema& to, Way way) const;
    /// A sentence for each of these tables whose rows `shadow` deletes by a per-row TTL, unless that is accepted.
    std::vector<std::string> own_expiries(const std::vector<const cql::Table*>& tables,
                                          const cql::Schema& shadow) const;
    /// A sentence for each trigger and each CDC feed of these tables that `to` may not continue, unless that is
    /// accepted. A copy does not require them, and would run the triggers for each row.
    std::vector<std::string> side_effects(const std::vector<const cql::Table*>& tables, const cql::Schema& to) const;

  private:
    std::vector<std::pair<routing::TablePattern, std::string>> rules_;
};

}  // namespace penumbra::schema
