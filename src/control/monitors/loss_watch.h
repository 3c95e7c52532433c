#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/log.h"
#include "control/monitors/replica_doubts.h"
#include "control/monitors/restart_watch.h"
#include "schema/owed_schema.h"
#include "sync/sample/sample_context.h"
#include "sync/sample/sample_size.h"

namespace penumbra::control {

/// Turns what sync::Sampler finds into doubts, and decides whether an event explains it. It also doubts the new
/// replicas of either cluster: they may be empty, and a snitch may keep every sample away from them. Lives on the
/// control shard.
class LossWatch {
  public:
    /// See sync::Sampler::check().
    using Sample = std::function<Task<Status>(std::vector<routing::ScopeId>, sync::SampleSize, Deadline)>;

    LossWatch(Book& book, ClusterView& source, ClusterView& target, const RestartWatch& restarts,
              const schema::OwedSchema& changes, routing::TenantColumns tenant_column, Sample sample)
        : book_(book),
          sides_{{{&source}, {&target}}},
          restarts_(restarts),
          changes_(changes),
          tenant_column_(std::move(tenant_column)),
          sample_(std::move(sample)) {}

    /// Follows the nodes and the replication of both clusters. It asks neither.
    void poll();
    /// The Book has the doubts that follow from the replication in this schema. Null before the first poll().
    cql::SchemaPtr seen_schema(routing::Side side) const { return sides_[static_cast<std::size_t>(side)].schema; }
    /// Whether nodes have joined or left in the last hour, also before this process began. Any shard.
    bool has_new_ring(routing::Side side) const;
    void note(const sync::Finding& finding);
    /// Samples now. The Book has the findings when it returns. An error means that the sample is incomplete.
    Task<Status> check(std::vector<routing::ScopeId> scopes, sync::SampleSize size, Nanos timeout);

  private:
    struct Watched {
        ClusterView* cluster;
        cql::SchemaPtr schema = nullptr;  ///< whose replication the Book has
        bool was_seen = false;
        std::map<std::string, SteadyTime> joined_at = {};  ///< by host id, for the last hour
        std::atomic<SteadyTime> ring_is_new_until{SteadyTime::min()};
    };

    Watched& of(routing::Side side) { return sides_[static_cast<std::size_t>(side)]; }
    void see_replication(routing::Side side);
    void see_ring(routing::Side side);
    void see_truncation(const sync::Finding& finding);
    /// The ranges in which a quorum of the local replicas has joined lately. `before` has the earlier hosts, sorted.
    KeyspaceRanges see_joins(routing::Side side, const std::vector<std::string>& before);
    /// Doubts these ranges of each migration whose primary is `side`.
    void doubt_primary(routing::Side side, const KeyspaceRanges& ranges, const std::string& why);
    void doubt_views(const Migration& migration, const std::string& why);
    void doubt_replicas(routing::ScopeId id, std::string why, sync::Extent rows, bool needs_operator);
    /// The same for the migration's tables in these keyspaces. False if it has none there.
    bool doubt_keyspaces(const Migration& migration, const std::set<std::string>& keyspaces, const std::string& why);

    Book& book_;
    std::array<Watched, 2> sides_;
    const RestartWatch& restarts_;
    const schema::OwedSchema& changes_;
    const routing::TenantColumns tenant_column_;
    const Sample sample_;
    /// Tables that a verify at ALL has had to heal since the ring last changed.
    std::set<std::pair<routing::ScopeId, TableName>> healed_;
    /// When a TRUNCATE last put the table in doubt.
    std::map<std::pair<routing::ScopeId, TableName>, WallMicros> truncations_;
    std::optional<WallMicros> watches_since_;
    /// Counts the findings that were dropped because their primary was not checked for restarts.
    std::map<routing::ScopeId, std::uint64_t> unjudged_;
    Log log_{"control"};
    LogLimit log_limit_{Seconds(1)};
};

}  // namespace penumbra::control
