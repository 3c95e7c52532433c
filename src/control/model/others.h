#pragma once

#include <optional>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/notifier.h"
#include "runtime/task.h"
#include "sync/evidence/written_tables.h"

namespace penumbra::control {

/// The other proxies of a fleet, as a change of phase has to do with them. A process without a fleet has none.
class Others {
  public:
    virtual ~Others() = default;

    /// From success on no other proxy serves the scope, and its requests may be held here.
    virtual Task<Status> leave(routing::ScopeId scope, routing::Phase to, Deadline by) = 0;
    /// With the scope held and nothing owed. Success: the fleet knows the new phase. Until then neither phase is right,
    /// so it takes as long as it takes; an error means that another proxy leads.
    virtual Task<Status> decide(routing::ScopeId scope) = 0;
    /// As decide(), for shadowed scopes that are paused, in one step.
    virtual Task<Status> fail_over(std::vector<routing::ScopeId> scopes, routing::Phase to) = 0;
    /// Whether most proxies cannot reach the cluster either, and none says that it can.
    virtual bool agree_that_down(routing::Side side) const = 0;
    /// Notified when agree_that_down(), awaits_journal() or leads() may have changed.
    virtual const Notifier& view_changed() const { return may_resync_changed(); }
    /// The change will not be: between the two above.
    virtual void withdraw(routing::ScopeId scope) = 0;
    /// What the fleet knows cannot be stored: this proxy serves nothing that moves until its workflow has stopped.
    virtual void give_up(const Error& why) = 0;
    /// Whether a former leader has pending writes of the scope that are still expected.
    virtual bool awaits_journal(routing::ScopeId scope) const = 0;
    virtual bool awaits_any_journal() const = 0;
    /// The tables of those writes.
    virtual sync::TableKeys awaited_tables() const { return {sync::kAnyTable}; }
    /// False once the lease has run out: another proxy may lead, and know later writes.
    virtual bool leads() const = 0;
    /// Whether replay and jobs may work on the scope. Any thread.
    virtual bool may_resync(routing::ScopeId scope) const = 0;
    /// Notified when may_resync() may have changed.
    const Notifier& may_resync_changed() const { return may_resync_changed_; }
    /// Where the fleet knows the scope to be. What is stored follows it.
    virtual std::optional<routing::Phase> phase_of(routing::ScopeId scope) const = 0;

  private:
    Notifier may_resync_changed_;
};

}  // namespace penumbra::control
