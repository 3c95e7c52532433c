#pragma once

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/store/book.h"

namespace penumbra::control {

/// After a restore, confirms `source_only` for the migrations and keyspaces of which the target has no rows: they
/// cannot have moved since the backup. A clean verify confirms a shadowed phase. Lives on the control shard.
class RestoreCheck {
  public:
    RestoreCheck(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book)
        : options_(options), surroundings_(surroundings), book_(book) {}

    /// Looks every few seconds, each time for `probe_timeout` at most. Returns whether it has confirmed a keyspace.
    Task<bool> poll();

  private:
    Task<bool> is_absent(routing::Scope scope, Deadline by);
    /// A tenant that has moved may have no row in some keyspaces, so each keyspace also waits for the others.
    void confirm_keyspaces();

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    SteadyTime next_look_{};
    std::size_t looks_ = 0;
    std::set<std::string> absent_;  ///< unconfirmed keyspaces in which the target has no row outside migrations
    routing::Epoch absent_in_{0};   ///< another epoch may have other migrations
};

}  // namespace penumbra::control
