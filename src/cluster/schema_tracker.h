#pragma once

#include <deque>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "cluster/topology_reader.h"
#include "cql/schema/schema.h"
#include "runtime/async.h"
#include "runtime/notifier.h"

namespace penumbra::cluster {

/// Keeps a cluster's schema, and decides when it must be loaded again. Callers that ask at one moment share a load.
/// Lives on the control shard, but schema() and as_of() are for any shard.
class SchemaTracker {
  public:
    struct LoadedSchema {
        cql::SchemaPtr schema;
        std::optional<cql::Uuid> version;
    };
    class Source {
      public:
        virtual Status check_is_up() const = 0;
        virtual Task<Result<SchemaVersions>> read_schema_versions() = 0;
        virtual Task<Result<LoadedSchema>> load_schema() = 0;
        /// A load ends when this has returned.
        virtual Task<void> on_schema_loaded(cql::SchemaPtr schema) = 0;

      protected:
        ~Source() = default;
    };

    SchemaTracker(std::string cluster, Source& source, Shard& control, Gate& gate, StopSignal& stop)
        : cluster_(std::move(cluster)), source_(source), control_(control), gate_(gate), stop_(stop) {}

    /// Null until the first load.
    cql::SchemaPtr schema() const;
    /// See Cluster::schema_as_of().
    Task<Result<cql::SchemaPtr>> as_of(SteadyTime when, Deadline by);
    Task<Status> refresh();
    /// The same, unless a load has begun since that time.
    Task<Status> refresh_after(SteadyTime event);
    /// The control connection has moved, and its new node may lack what the old one had.
    void forget_versions() { earlier_versions_.clear(); }
    /// A load that nobody waits for should not begin earlier. That leaves a slow cluster most of its time.
    SteadyTime rests_until() const { return rests_until_; }
    /// Whether refresh_after() would load before that time.
    bool is_resting(SteadyTime event) const { return loaded_from_ <= event && control_.clock().now() < rests_until_; }

  private:
    static Task<void> refresh_loop(SchemaTracker* self);
    Task<void> end_of_load();
    Task<Result<cql::SchemaPtr>> look_in_turn(SteadyTime when, Deadline by);
    Task<Result<cql::SchemaPtr>> look(SteadyTime when, Deadline by);
    /// Whether a peer may have a change that the node of the control connection lacks.
    bool may_be_behind(const SchemaVersions& versions) const;
    void remember(const cql::Uuid& version);
    cql::SchemaPtr schema_if_seen(SteadyTime when) const;

    const std::string cluster_;
    Source& source_;
    Shard& control_;
    Gate& gate_;
    StopSignal& stop_;
    Log log_{"cluster"};
    std::vector<OneShot<Status>> refresh_waiters_;
    Notifier load_ended_, look_ended_;
    SteadyTime load_began_{};   ///< of the latest load
    SteadyTime loaded_from_{};  ///< the same of the latest one that has succeeded
    SteadyTime rests_until_{};
    bool refreshing_ = false;
    bool is_looking_ = false;                  ///< set while look() reads
    std::optional<cql::Uuid> schema_version_;  ///< of schema_; nothing: it may be of none
    std::set<cql::Uuid> disagreement_;         ///< that was waited for in vain
    std::deque<cql::Uuid> earlier_versions_;   ///< that the node of the control connection has had

    mutable std::mutex mutex_;  // guards the two below
    cql::SchemaPtr schema_;
    SteadyTime schema_seen_at_{};  ///< when it was the nodes' own, for all that is known
};

}  // namespace penumbra::cluster
