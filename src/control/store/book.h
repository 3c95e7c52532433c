#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/result.h"
#include "control/model/migration.h"
#include "control/model/ownership.h"
#include "control/model/shadow_state.h"
#include "control/store/migration_index.h"
#include "control/store/state_store.h"
#include "runtime/async.h"
#include "runtime/notifier.h"
#include "runtime/turnstile.h"
#include "sync/replay/replay_scope.h"

namespace penumbra::control {

/// The audit entry of a command that was carried out just now.
AuditEntry done_entry(std::string_view command, std::string by, std::string migration = {});

/// The control plane's memory, and the only writer of the migrations in the store. Lives on the control shard, and
/// asserts that. Other threads read ReplayScopes.
///
/// An event that a command causes is stored first, and has no effect if that fails. An event that has happened anyway
/// takes effect in memory at once, and flush() stores it as soon as the store accepts it.
class Book {
  public:
    explicit Book(StateStore& store) : store_(store) {}

    /// Runs `work(store)` on the store's thread and brings its value back.
    template <class F>
    auto on_store(F work) {
        return worker_.run([&store = store_, work = std::move(work)]() mutable {
            auto done = work(store);
            if constexpr (requires { done.error().code; }) {
                // Each call is one transaction, and one that failed has left nothing behind.
                if (!done && done.error().code == Errc::io && store.disk().give_up()) done = work(store);
            }
            return done;
        });
    }
    /// The same for one method of the store, with copies of the arguments. This Task may be awaited without a name.
    template <class Value, class... Parameters, class... Arguments>
    auto on_store(Value (StateStore::*method)(Parameters...), const Arguments&... arguments) {
        return on_store([method, ... copies = arguments](StateStore& store) { return (store.*method)(copies...); });
    }

    const Migration* find(routing::ScopeId id) const;
    /// By name; or by a tenant that exactly one migration moves.
    Result<Migration> lookup(std::string_view name_or_tenant) const;
    /// These two follow the store, and keep the scopes apart: see overlaps.h.
    void load(std::vector<Migration> migrations);
    /// Adds a migration, or changes its scope and epoch. Returns whether the scope of another one has changed.
    bool put(const Migration& migration);
    void erase(routing::ScopeId id);
    void set_cleaned(routing::ScopeId id, std::vector<routing::Scope> cleaned);
    /// Copies of the migrations that can conflict with a new one of this name and scope.
    std::map<routing::ScopeId, Migration> rivals_of(std::string_view name, const routing::Scope& scope) const;
    const std::map<routing::ScopeId, Migration>& all() const {
        assert_on_shard();
        return migrations_;
    }
    std::vector<const Migration*> pointers() const;
    /// The migration that has every row which no other one has, also in future tables. If there is one, no row follows
    /// the default phase.
    const Migration* catch_all() const;
    /// Whether every row is in a completed migration.
    bool has_moved_everything() const;

    /// Stores the result of the event with `write`, and applies the event if that succeeds. The default stores it under
    /// the next epoch.
    using Write = std::function<Result<routing::Epoch>(StateStore&, Migration)>;
    Task<Status> apply(routing::ScopeId id, Event event, Write write = &StateStore::advance);
    /// Stores a migration as it is in memory.
    Task<Status> store(routing::ScopeId id, Write write = &StateStore::advance);
    /// Applies the event in memory. Does nothing if the migration is gone.
    void note(routing::ScopeId id, const Event& event, std::optional<WallMicros> at = std::nullopt);
    void note_table(const TableName& name, const TableRecord& record);
    /// Stores what was noted, and the ServiceRecord. The migrations go first, since the others say what was noted.
    Task<Status> flush();
    bool needs_flush() const { return !unstored_.empty() || !unstored_tables_.empty() || !is_service_stored(); }
    /// Called when the phase, the proof or the confirmation of a migration has changed.
    void on_proof_change(std::function<void(routing::ScopeId)> listener) { on_proof_change_ = std::move(listener); }

    /// Notified when a migration, its epoch or `changing` has changed, and when `service` has been stored.
    const Notifier& changed() const { return changed_; }

    const TableRecords& tables() const {
        assert_on_shard();
        return tables_;
    }
    Task<Status> load_records();
    /// See foreign_tables(). Every migration leaves them out.
    const std::vector<routing::TablePattern>& foreign() const { return foreign_; }
    void set_foreign(std::vector<routing::TablePattern> foreign);

    Task<Status> set_cluster(routing::Side side, ClusterRecord record);
    const ClusterRecord& cluster(routing::Side side) const { return clusters[static_cast<std::size_t>(side)]; }

    routing::Epoch epoch{0};
    ClusterRecords clusters;
    ServiceRecord service;
    bool is_service_stored() const { return service == stored_service_; }
    /// The migration whose phase an ordinary command is changing.
    std::optional<routing::ScopeId> changing() const { return changing_; }
    void set_changing(std::optional<routing::ScopeId> id) {
        changing_ = id;
        changed_.notify();
    }

  private:
    void assert_on_shard() const { ASSERT(std::this_thread::get_id() == shard_thread_); }
    void change(Migration& migration, const Event& event, WallMicros at);
    void resolve_scopes();
    /// The target keeps the rows of a migration that is deleted or edited.
    void remember_rows_of(const Migration& migration);

    const std::thread::id shard_thread_ = std::this_thread::get_id();
    StateStore& store_;
    std::map<routing::ScopeId, Migration> migrations_;
    TableRecords tables_;
    std::vector<routing::TablePattern> foreign_;
    std::set<routing::ScopeId> unstored_;
    TableRecords unstored_tables_;
    ServiceRecord stored_service_;
    Turnstile writes_;  ///< a write takes its migration from memory when its turn has come
    std::function<void(routing::ScopeId)> on_proof_change_;
    MigrationIndex index_;
    std::optional<routing::ScopeId> changing_;
    Notifier changed_;
    // Last, so that its thread has ended before the rest goes.
    Worker worker_{"state"};
};

/// What replayers have to know of the scopes, for any thread.
class ReplayScopes {
  public:
    /// Follows the migrations and the default scope, which has had its phase since `default_since`.
    void update(const std::map<routing::ScopeId, Migration>& migrations, routing::Phase default_phase,
                std::optional<WallMicros> default_since, const routing::TenantColumns& tenant_column);
    /// The same for one migration that was switched or created.
    void update(const Migration& migration, const routing::TenantColumns& tenant_column);
    /// Nothing: the scope is gone or no longer shadowed; what it was owed is wanted by nobody.
    std::optional<sync::ReplayScope> find(routing::ScopeId id) const {
        const std::lock_guard lock(mutex_);
        const auto found = scopes_.find(id);
        return found == scopes_.end() ? std::nullopt : std::optional(found->second);
    }
    std::map<routing::ScopeId, sync::ReplayScope> all() const {
        const std::lock_guard lock(mutex_);
        return scopes_;
    }

    void set_failing_over(routing::ScopeId id, bool is_so) {
        const std::lock_guard lock(mutex_);
        if (is_so) {
            failing_over_.insert(id);
        } else {
            failing_over_.erase(id);
        }
        changed_.notify();
    }
    bool is_failing_over(routing::ScopeId id) const {
        const std::lock_guard lock(mutex_);
        return failing_over_.contains(id);
    }
    /// Notified by every update() and set_failing_over(), and when Failover cancels a promotion.
    const Notifier& changed() const { return changed_; }

  private:
    mutable std::mutex mutex_;
    std::set<routing::ScopeId> failing_over_;
    std::map<routing::ScopeId, sync::ReplayScope> scopes_;
    Notifier changed_;
};

}  // namespace penumbra::control
