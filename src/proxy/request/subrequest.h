#pragma once

#include <memory>
#include <optional>
#include <string>

#include "proxy/request/merge_rule.h"
#include "proxy/shard/deadlines.h"
#include "runtime/async.h"
#include "sync/guard/acceptance.h"

namespace penumbra::proxy {

/// Counts the attempts of a write that a node may still apply, although another attempt has ended it. One shard.
using OpenAttempts = std::shared_ptr<int>;

/// The outcome of a request on one cluster.
struct LegResult {
    routing::Side side = routing::Side::source;
    LegOutcome outcome = LegOutcome::unused;
    bool ended_there = false;  ///< the outcome is unknown, but the cluster has stopped working on it
    std::optional<sync::Acceptance> acceptance = {};  ///< set with a primary's success
    SteadyTime sent_at = {};
    OpenAttempts open_attempts = nullptr;  ///< null if there never was one
};

/// One part of a split request, which an Exchange runs with the client's login. The split request holds the gates and
/// the lease until all its parts have finished.
struct Subrequest {  // NOLINT(bugprone-exception-escape): moving a small_vector does not allocate
    Bytes frame;
    Routed route;
    /// Set if a cluster has received this write as part of the whole request. It is not sent there again.
    std::optional<LegResult> sent = {};
    /// The shadow gets the rows by a resync, and not by this statement.
    bool by_resync = false;
    /// Set if the batch log applies this write even if its primary fails now.
    std::optional<sync::Acceptance> committed = {};
    std::string keyspace = {};
    std::optional<std::int64_t> timestamp = {};
    /// The timer of the split request. The part ends with it, and is not sent to its primary once it has fired.
    Deadlines::Timer* deadline = nullptr;

    OneShot<Bytes> response = {};
    LegResult primary = {};  ///< valid with the response
    OneShot<Unit> finished = {};
};
using SubrequestPtr = std::shared_ptr<Subrequest>;

}  // namespace penumbra::proxy
