#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "runtime/task.h"

namespace penumbra::routing {
class Router;
}

namespace penumbra::sync {

/// The reason for a background write, and the cluster that gets it.
class WritePurpose {
  public:
    enum class Kind : std::uint8_t { repair, restore, expiry, cleanup };

    /// A copy, repair or resync. It may write only to the shadow of a shadowed scope.
    static WritePurpose repair(routing::ScopeId scope, routing::Side to) { return {Kind::repair, scope, to}; }
    /// `undo restore`. It may write only to the primary.
    static WritePurpose restore(routing::ScopeId scope, routing::Side to) { return {Kind::restore, scope, to}; }
    /// It may delete only on a cluster that the scope does not use, while the other cluster is up.
    static WritePurpose cleanup(routing::ScopeId scope, routing::Side on) { return {Kind::cleanup, scope, on}; }

    Kind kind() const { return kind_; }
    routing::ScopeId scope() const { return scope_; }
    routing::Side side() const { return side_; }

  private:
    friend class WriteGuard;  // see WriteGuard::expiry()
    WritePurpose(Kind kind, routing::ScopeId scope, routing::Side side) : kind_(kind), scope_(scope), side_(side) {}

    Kind kind_;
    routing::ScopeId scope_;
    routing::Side side_;
};

/// A view of the key that a write is about.
struct WrittenRow {
    std::string_view keyspace;
    std::string_view table;
    BytesView partition;  ///< serialized as for the token; empty if the write does not name one
    std::span<const Bytes> clustering = {};
};

/// Allows one request. Only the WriteGuard creates it, and GuardedSession consumes it. Do not keep it across a wait.
class WritePermit {
  public:
    WritePermit(WritePermit&&) = default;
    WritePermit& operator=(WritePermit&&) = default;

  private:
    friend class WriteGuard;
    WritePermit() = default;
};

/// Decides whether a background write may be sent, by the router that the clients' requests follow. Any thread.
///
/// A write that is wrong in the current phase gets Errc::conflict. A write that has to wait gets Errc::unavailable:
/// its rows are closed, the router does not know its table yet, or it is a cleanup that is not safe now.
class WriteGuard {
  public:
    struct Options {
        /// Whether a node of the cluster answers. Any thread. Empty means true.
        std::function<bool(routing::Side)> is_up = {};
        /// Whether the scope's shadow has been proven whole without a break since rows were read on that
        /// cluster. Called on a background shard. Empty means true.
        std::function<Task<bool>(routing::ScopeId, routing::Side read_on, std::int64_t read_at_micros)> confirm_proof =
            {};
        /// Whether a member's lease on its split holds now. Any thread. Empty means true.
        std::function<bool()> has_lease = {};
        /// Is told of each permitted write, except for those of a cleanup or a journal entry. Any thread. May be empty.
        std::function<void(routing::ScopeId, std::span<const WrittenRow>)> on_write = {};
    };

    /// Writes wait for the first router.
    explicit WriteGuard(Options options) : options_(std::move(options)) {}
    virtual ~WriteGuard() = default;

    /// Call it before the data plane gets the router.
    void set_router(std::shared_ptr<const routing::Router> router);
    /// Notified for a new router. The owner of a lease also notifies it after a renewal.
    const Notifier& changed() const { return changed_; }

    /// For one request that writes these rows. Ask again for each attempt.
    Result<WritePermit> permit(const WritePurpose& purpose, std::span<const WrittenRow> rows) const;
    Result<WritePermit> permit(const WritePurpose& purpose, const WrittenRow& row) const {
        return permit(purpose, std::span(&row, 1));
    }

    /// The shadowed scopes that may own the row, each with its shadow.
    std::vector<std::pair<routing::ScopeId, routing::Side>> shadows_of(const WrittenRow& row) const;

    /// The purpose of deleting guessed row markers on a cluster, also on the primary. Nothing if the proof is not
    /// confirmed for rows that were read on the other cluster at that time.
    Task<std::optional<WritePurpose>> expiry(routing::ScopeId scope, routing::Side on,
                                             std::int64_t read_at_micros) const;

  protected:
    /// The journal entry of a client's write.
    struct PendingWrite {
        routing::ScopeId scope;
        routing::Side side = routing::Side::target;  ///< the cluster that it is pending for
        bool is_for_both = false;                    ///< The other cluster did not confirm it either.
    };

    /// What the routes say of a write.
    virtual Status check(const WritePurpose& purpose, std::span<const WrittenRow> rows) const;
    virtual Status check(const PendingWrite& write, routing::Side to) const;

  private:
    friend class Executor;

    /// For one request of that entry to one cluster, also if its rows are closed.
    Result<WritePermit> permit_pending(const PendingWrite& write, routing::Side to) const;
    std::shared_ptr<const routing::Router> router() const;

    const Options options_;
    mutable std::mutex mutex_;
    std::shared_ptr<const routing::Router> router_;
    Notifier changed_;
};

/// The guard has told a write to wait. Nothing was sent.
bool is_withheld(const Error& error);

}  // namespace penumbra::sync
