#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <vector>

#include "base/capacities.h"
#include "routing/scope.h"
#include "sync/pending/owed_write.h"
#include "sync/rows/row_image.h"

namespace penumbra::sync {

/// The expiries of key-only rows, such as locks, that were written while range resyncs stood for all writes. Neither a
/// SELECT nor such a resync request shows them. They are in memory only, so Observation::Kind::unsent_ttls tells the
/// next process or leader that it lacks them. Any thread.
class KeyOnlyEnds {
  public:
    /// `most`: rows. Past it the end of a further one is not known.
    explicit KeyOnlyEnds(std::size_t most = capacities().row_marker_expiries) : most_(most) {}

    /// An applied INSERT. The shadow may have the row already, with another TTL, and no comparison would show that.
    struct Insert {
        RowKey key;
        std::int64_t timestamp = 0;
        std::int64_t expires = 0;  ///< 0: never
    };

    /// `row`: a request for one row with its OwedResync::expires. `timestamp` is empty if the INSERT may not have been
    /// applied: what is known of the row then stands. Returns false if there is no room for its TTL.
    bool add(const OwedResync& row, std::optional<std::int64_t> timestamp, std::int64_t now_seconds);
    /// Those in a table or a token range that the shadow has yet to get.
    std::vector<Insert> unsent(const OwedResync& rows) const;
    /// Whether a shadow has yet to get a TTL that ends after that time.
    bool has_unsent_ttls(std::int64_t now_seconds) const;
    /// `sent` is a result of unsent(). A row that was inserted again since stays unsent.
    void mark_sent(const OwedResync& rows, std::span<const Insert> sent);
    /// The row was written in another way, and lives by that. A partition or a table has no effect, because its
    /// statement may have spared any row.
    void forget(const OwedResync& row);
    bool is_empty() const { return size_.load(std::memory_order_relaxed) == 0; }
    /// OwedResync::expires of a row; 0: not known.
    std::int64_t of(const std::string& keyspace, const std::string& table, const RowKey& key) const;

    /// Counts a TTL that add() had no room for. Observation::Kind::lost_ttls stores when the last one ends.
    void lose(routing::ScopeId scope);
    /// The scope's lost TTLs. These writes are at risk, and no verify can find them before they expire.
    std::uint64_t lost(routing::ScopeId scope) const;
    void forget_losses(routing::ScopeId scope);

  private:
    using Place = std::tuple<std::string, std::string, Bytes, std::vector<Bytes>>;  ///< down to the clustering columns
    struct End {
        cql::Token token;
        std::int64_t expires = 0;
        std::optional<std::int64_t> unsent_timestamp;
    };
    void drop_ended(std::int64_t now_seconds);

    const std::size_t most_;
    std::atomic<std::size_t> size_{0};
    mutable std::mutex mutex_;  // guards the rest
    std::map<Place, End> ends_;
    std::map<routing::ScopeId, std::uint64_t> losses_;
    std::int64_t dropped_at_ = 0;
};

}  // namespace penumbra::sync
