#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "routing/scope.h"

namespace penumbra::sync {

/// The operator's choice for collection elements whose TTL the primary hides: `KEYSPACE.TABLE=none|row|DURATION`.
struct TtlRule {
    enum class Kind : std::uint8_t {
        none,   ///< the elements do not expire
        row,    ///< they expire with the row's last other cell, or by the table's default TTL if it has none
        fixed,  ///< they expire `seconds` after they are copied
    };
    routing::TablePattern tables;
    Kind kind = Kind::none;
    std::int64_t seconds = 0;
};

Result<std::vector<TtlRule>> parse_ttl_rules(const std::vector<std::string>& texts);

/// The rules of the setting `collection-ttl`. Any thread.
class TtlRules {
  public:
    void set(std::vector<TtlRule> rules);
    /// The first rule that matches.
    std::optional<TtlRule> find(std::string_view keyspace, std::string_view table) const;

  private:
    mutable std::mutex mutex_;
    std::vector<TtlRule> rules_;
};

}  // namespace penumbra::sync
