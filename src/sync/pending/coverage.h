#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <vector>

#include "base/log.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/pending/effect.h"

namespace penumbra::sync {

/// Records the rows whose lists and counters a copy, repair or resync has set on the shadow. Such a row includes the
/// pending effects that are older, so a failover must not apply them again. It records nothing while a scope has no
/// such effects. Any shard.
class Coverage {
  public:
    /// Rows that were read from the primary under a hold.
    struct Rows {
        routing::Side shadow = routing::Side::target;
        routing::ScopeId scope;
        std::int64_t sequence = 0;  ///< taken under the hold
        std::vector<OwedResync> rows = {};
        std::int64_t oldest = 0;  ///< without rows: older effects are not concerned
    };

    enum class Verdict : std::uint8_t { missing, covered, in_doubt };

    class Snapshot {
      public:
        Verdict of(const EffectWrite& write, std::int64_t sequence) const;

      private:
        friend class Coverage;
        struct Mark {
            std::int64_t begun = 0;
            std::int64_t done = 0;
        };
        Status add(BytesView record);

        std::map<OwedResync, Mark> rows_;
        std::map<OwedResync, std::int64_t> touched_;  ///< by partition and by table
        std::int64_t in_doubt_until_ = 0;
        std::vector<std::pair<std::int64_t, std::int64_t>> attempted_;  ///< sequences that a failover had
    };

    /// `records` is a journal of its own, of which this uses streams 0 and 1.
    Coverage(const journal::Journal& pending, journal::Journal& records) : pending_(pending), records_(records) {}

    bool is_needed(routing::Side shadow, routing::ScopeId scope) const;
    /// Call before the first write.
    Task<void> begin(Rows rows);
    /// The shadow's lists and counters of these rows equal what was read.
    void done(const Rows& rows);
    /// For a failover that is about to apply the effects. Reads the disk.
    Snapshot snapshot(routing::Side shadow, routing::ScopeId scope) const;
    /// Call before it applies an effect of this sequence or a higher one. If the failover is interrupted, the next one
    /// finds those in doubt. The journal of a former leader may bring older ones later.
    Task<void> attempt(routing::Side shadow, routing::ScopeId scope, std::int64_t sequence);
    /// Deletes the records that no pending effect depends on, and returns whether it found any records.
    /// The effects of a suspended scope may still be arriving.
    bool prune(routing::Side shadow, const std::function<bool(routing::ScopeId)>& is_suspended = {});

  private:
    Task<void> record_begin(Rows rows);
    /// Replaces records by one without rows. An effect that one of them concerned is then in doubt. A busy scope always
    /// has a pending effect, so its records would otherwise stay for an hour.
    void fold(routing::Side shadow, routing::ScopeId scope, std::vector<journal::EntryId> records);

    const journal::Journal& pending_;
    journal::Journal& records_;
    std::atomic<std::int64_t> unrecorded_until_{0};  ///< a resync goes on if the disk is full
    Log log_{"sync"};
};

}  // namespace penumbra::sync
