#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "control/audit_log.h"
#include "control/commands/command_queue.h"
#include "control/jobs/jobs.h"
#include "control/model/scope_check.h"
#include "control/model/scope_edit.h"
#include "control/model/scope_tables.h"
#include "control/route_publisher.h"
#include "control/store/cleanup_log.h"

namespace penumbra::control {

struct NewMigration {
    std::string name;
    routing::Scope scope;
    std::string by = {};           ///< as in ChangeOrder
    bool follows_cleanup = false;  ///< another Penumbra has cleaned these rows up on the target
    Purpose purpose = Purpose::move;
};

/// A migration as it is or would be, and what its scope means today.
struct Draft {
    Migration migration;
    ScopeTables tables;
};

/// Creates, edits and deletes migrations, and keeps their scopes apart. Lives on the control shard.
class ScopeService {
  public:
    ScopeService(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book, CommandQueue& queue,
                 AuditLog& audit, RoutePublisher& routes, const Jobs& jobs, CleanupLog& cleanups)
        : options_(options),
          surroundings_(surroundings),
          book_(book),
          queue_(queue),
          audit_(audit),
          routes_(routes),
          jobs_(jobs),
          cleanups_(cleanups) {}

    Task<Result<Migration>> create(NewMigration order);
    /// What create() would make. Changes nothing.
    Task<Result<Draft>> draft(NewMigration order);
    Draft drafted(Migration migration) const;
    /// These two require source_only.
    Task<Result<Draft>> edit(std::string name, ScopeEdit edit, bool dry_run, std::string by);
    Task<Result<Migration>> remove(std::string name, std::string by);
    /// Works in every phase but target_only, because it changes no route.
    Task<Result<Migration>> set_purpose(std::string name, Purpose purpose, bool dry_run, std::string by);
    /// Gives the migrations the matching tables that only the target has, and returns their names.
    Task<Result<std::set<TableName>>> take_tables(std::vector<std::string> patterns, bool dry_run, std::string by);
    /// Why remove() would refuse.
    Status check_removal(const Migration& migration) const;

  private:
    Task<Status> await_slow_requests(routing::ScopeId scope);
    /// The shadowed migrations that would get rows of this table of the target. Fails if one cannot take them.
    Result<std::vector<routing::ScopeId>> takers_of(const cql::Table& table) const;
    /// `id` is that of an edited migration. It may turn the scope into a rest.
    Status check_scope(const cql::SchemaPtr& schema, routing::Scope& scope, std::optional<routing::ScopeId> id,
                       const Migrations& others) const;
    /// Whether an edit or a deletion may give rows of the migration to another owner.
    Status check_release(const Migration& migration) const;
    /// For the deletion of an unconfirmed migration: the migrations that get rows from it, and require a confirmation
    /// in turn. A complete one cannot be corrected, so the source must have none of these rows.
    Task<Result<std::vector<routing::ScopeId>>> check_next_owners(Migration migration) const;
    /// Checks the order against the other migrations. Stores nothing.
    Task<Result<Migration>> prepare(NewMigration order, const Migrations* migrations,
                                    std::optional<routing::ScopeId> edited = std::nullopt);

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    CommandQueue& queue_;
    AuditLog& audit_;
    RoutePublisher& routes_;
    const Jobs& jobs_;
    CleanupLog& cleanups_;
    Log log_{"control"};
};

}  // namespace penumbra::control
