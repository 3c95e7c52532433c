#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "routing/phase.h"
#include "routing/scope.h"

namespace penumbra::proxy {

/// A statement that one cluster took as the primary and the other refuses for what it says. Its rows are read back, so
/// that both are equal; but when the other one becomes the primary, its application gets the error.
struct RefusedText {
    routing::Side by = routing::Side::target;
    std::string shape;  ///< without its literals
    std::string error;  ///< what that cluster said last
    std::uint64_t times = 0;
    std::int64_t last_at = 0;  ///< wall clock, microseconds
};

/// These of all shards, by migration. In memory: since the process began. Any thread.
class RefusedTexts {
  public:
    /// The first shapes of a migration. Past Capacities::incidents for all migrations, each keeps only its first one.
    static constexpr std::size_t kKept = 256;
    static constexpr std::size_t kMaxText = 1024;

    void add(std::span<const routing::ScopeId> scopes, routing::Side by, std::string_view shape, std::string_view error,
             std::int64_t now);
    /// The most frequent first.
    std::vector<RefusedText> of(routing::ScopeId scope) const;

  private:
    mutable std::mutex mutex_;
    std::map<routing::ScopeId, std::map<std::pair<routing::Side, std::string>, RefusedText>> texts_;
    std::size_t count_ = 0;
};

}  // namespace penumbra::proxy
