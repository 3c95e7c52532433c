#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "routing/router.h"
#include "sync/jobs/watched_scopes.h"
#include "sync/rows/extent.h"
#include "sync/scan/scanner.h"

namespace penumbra::sync {

/// Confirmed differences in one table, or its TRUNCATE on the shadow alone.
struct Finding {
    enum class Finder : std::uint8_t { sample, continuous_verify, write_audit, shadow_read };

    Finder finder = Finder::sample;
    std::vector<routing::ScopeId> scopes = {};
    routing::Side primary = routing::Side::source;  ///< of those scopes, when they were read
    std::int64_t read_at = 0;                       ///< microseconds; no read began earlier
    Extent::TableName table = {};
    TokenSet tokens = TokenSet(TokenRange());  ///< what the differences stand for
    std::uint64_t rows = 0;
    bool quorums_differ = true;
    bool shadow_only_lacks = false;   ///< the shadow has nothing in those rows that the primary lacks
    bool replicas_lack_rows = false;  ///< that a quorum of the shadow has
    bool may_be_hinted = false;       ///< those rows are so new that a replica which was down may still get them
    /// In microseconds, by a node's clock. Each sample reports that TRUNCATE again, and has compared no row for it.
    std::optional<std::int64_t> truncated_at = std::nullopt;
};

/// What the samples need of the rest of the process. The functions are called on the scanner's shard.
struct SampleContext {
    WatchedClusters clusters;
    /// The scopes that are copied, and that have no other reason to differ than their ReplayScope::doubts.
    std::function<WatchedScopes()> scopes = {};
    /// One of them, as it is now.
    std::function<std::optional<ReplayScope>(routing::ScopeId)> scope = {};
    std::function<routing::RouterPtr()> router = {};
    AskJournal ask_journal = {};
    std::function<void(Finding)> found = {};
    /// Whether nodes have lately joined or left that cluster.
    std::function<bool(routing::Side)> has_new_ring = {};
    /// To the farther cluster.
    std::function<Nanos()> round_trip = {};
    Evidence evidence = {};
    std::shared_ptr<Scanner> scanner = std::make_shared<Scanner>();
};

inline bool is_proven(const ReplayScope& scope, const Extent::TableName& table, cql::Token token) {
    return std::ranges::none_of(scope.doubts, [&](const Extent& rows) { return rows.contains(table, token); });
}

inline bool has_proven_rows(const ReplayScope& scope, const Extent::TableName& table) {
    const TokenSet ring{TokenRange()};
    return std::ranges::none_of(scope.doubts, [&](const Extent& rows) { return rows.tokens_of(table) == ring; });
}

}  // namespace penumbra::sync
