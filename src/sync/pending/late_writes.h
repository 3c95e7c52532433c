#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "routing/scope.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// Rows that a write of unknown fate may still change after the resync that it owed: it lies in a hint, the batch log
/// or the buffer of a frozen node, and is of a kind that must not be sent again. Each is resynced once more when
/// `window` has passed, and again until every replica of the primary answers. Until then a comparison of the clusters
/// is not the last word on their scope.
///
///     expect() ─→ waiting ──due()──→ looking ──looked(), all answered──→ gone
///                    ↑                  └────────looked(), one did not────┐
///                    └────────────────────────────────────────────────────┘
///
/// Only in memory: after a crash, a scope that had such a write must be verified again. Any thread.
class LateWrites {
  public:
    /// Cassandra sends hints every 10 s and flushes them as often; it replays a batch's log every 10 s, once twice the
    /// write timeout (2 s) has passed.
    static constexpr Nanos kWindow = Seconds(30);
    /// A replica that is away for longer is not waited for.
    static constexpr Nanos kPatience = Seconds(600);

    explicit LateWrites(Nanos window = kWindow) : window_(window) {}
    LateWrites(const LateWrites&) = delete;

    Nanos window() const { return window_; }

    struct Look {
        std::uint8_t stream = 1;  ///< of the journal: the shadow's
        routing::ScopeId scope;
        OwedResync order;
        auto operator<=>(const Look&) const = default;
    };
    /// Past kMostRows the slice of the ring stands for the row.
    /// `on_shadow` is the timestamp of a list write that the shadow did not confirm.
    /// `is_refused`: the primary has refused the write for good, so no client may ever read it.
    void expect(Look look, SteadyTime now, std::optional<std::int64_t> on_shadow = std::nullopt,
                bool is_refused = false);
    /// Until when such a refused write may reach the shadow's partitions of these rows.
    std::optional<SteadyTime> refused_until(const Look& rows) const;
    /// The newest such timestamp of the row. A list that is overwritten above it cannot get those elements twice.
    std::optional<std::int64_t> newest_on_shadow(const Look& row) const;
    /// The rows were resynced without a replica, which may have a write of its own.
    void await_replica(const Look& look, SteadyTime now);

    /// A cluster did not confirm a write, and no resync follows because its rows are not shadowed. It counts for every
    /// scope, because a create, an edit or a deletion of a migration can give these rows to another.
    void expect_unshadowed(SteadyTime now);
    /// Whether a cluster may still apply such a write.
    bool has_unshadowed(SteadyTime now) const;

    /// Those whose time has come. The caller owes their orders now.
    std::vector<Look> due(std::uint8_t stream, SteadyTime now);
    /// Such an order was carried out, or any other one of the same words.
    enum class Answered : std::uint8_t { all, not_all };
    void looked(const Look& look, Answered replicas, SteadyTime now);
    /// How long something of the scope stays uncertain at least; nothing when nothing is. A running resync counts for
    /// one window.
    std::optional<Nanos> uncertain_for(routing::ScopeId scope, SteadyTime now) const;
    /// For a change of leader.
    std::vector<Look> all() const;
    /// Nobody wants it any more.
    void forget(routing::ScopeId scope);

    static constexpr std::size_t kMostRows = 20'000;

  private:
    struct Expected {
        SteadyTime since;
        SteadyTime look_at;
        bool looking = false;
        bool awaits_replica = false;  ///< the others have answered, so it holds up no switch
        std::optional<std::int64_t> on_shadow = std::nullopt;
        std::optional<SteadyTime> refused_until = std::nullopt;
    };

    const Nanos window_;
    mutable std::mutex mutex_;  // guards the rest
    std::map<Look, Expected> expected_;
    SteadyTime unshadowed_until_{};
};

}  // namespace penumbra::sync
