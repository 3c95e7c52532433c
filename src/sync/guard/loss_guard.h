#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "base/result.h"
#include "cql/schema/schema.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "sync/rows/treatment.h"

namespace penumbra::sync {

/// Tells background work whether the primary may have lost writes. Ask it after the read of the primary, and before the
/// write to the shadow. Any thread.
class LossGuard {
  public:
    /// A number that grows whenever a node of that cluster goes away or returns.
    using NodeChanges = std::function<std::uint64_t(routing::Side)>;

    /// Without `node_changes`, every cluster counts as checked.
    explicit LossGuard(NodeChanges node_changes = {}) : node_changes_(std::move(node_changes)) {}

    /// False from a change of the cluster's nodes until the control plane has asked them whether they restarted.
    bool is_checked(routing::Side side) const;
    /// The same for some rows. A silent node may already serve as a replica, so a range needs answers from a quorum.
    bool is_checked(routing::Side side, const std::string& keyspace, const TokenRange& range) const;
    /// Call it before the nodes are asked. Pass the result to end_check() once the limits follow their answers.
    std::uint64_t begin_check(routing::Side side) const { return node_changes_ ? node_changes_(side) : 0; }
    /// `unanswered` has the ranges without such a quorum, by keyspace.
    void end_check(routing::Side side, std::uint64_t begun, const std::map<std::string, TokenSet>& unanswered);

    /// False from a change of the keyspace's replication until the limits follow it. New replicas begin empty.
    bool knows_replication(routing::Side side, const cql::Schema& schema, const std::string& keyspace) const;
    /// The limits follow the replication of this schema.
    void set_schema(routing::Side side, cql::SchemaPtr schema);

    /// Treatment::overwrite, unless the primary may have lost writes of this partition.
    Treatment limit_of(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const;
    /// Whether a resync of this partition must not write.
    bool holds_back(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const;

    /// Whether this partition is one of those that a dead process was writing. False if it is unknown which they are.
    bool was_interrupted(routing::ScopeId scope, const Extent::TableName& table, cql::Token token) const;
    /// Whether `shadow` may have lost writes of this partition in a restart.
    bool may_have_lost(routing::Side shadow, routing::ScopeId scope, const Extent::TableName& table,
                       cql::Token token) const;

    struct Limits {
        TreatmentOf of_rows = {};  ///< empty if the primary is not suspect
        /// No verify can compare such a shadow and no failover can use it, so its resyncs go on.
        bool is_partial = false;
        Extent in_flight = {};  ///< an unacknowledged write of these rows may be on only one cluster
        Extent lost_on_shadow = {};
    };
    void set_limits(routing::ScopeId scope, Limits limits);

    /// Notified when work that was held back may be able to go on.
    const Notifier& changed() const { return changed_; }

  private:
    bool has_same_nodes(routing::Side side) const;

    const NodeChanges node_changes_;
    Notifier changed_;
    mutable std::mutex mutex_;  ///< guards the rest
    struct Check {
        std::uint64_t begun = UINT64_MAX;
        std::map<std::string, TokenSet> unanswered = {};
    };
    std::array<Check, 2> checks_{};          ///< by Side
    std::array<cql::SchemaPtr, 2> schemas_;  ///< the same
    std::map<routing::ScopeId, Limits> limits_;
};

/// The error of work that has stopped before its write, because the primary may have lost writes.
Error held_back(routing::Side primary);
bool is_held_back(const Error& error);

}  // namespace penumbra::sync
