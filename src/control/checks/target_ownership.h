#pragma once

#include <set>
#include <string>
#include <vector>

#include "control/coordinator_options.h"
#include "control/failover/dependencies.h"
#include "control/store/book.h"
#include "schema/context.h"

namespace penumbra::control {

/// Decides which objects of the target's schema Penumbra may change. An equal name proves nothing. Lives on the control
/// shard.
///
/// A table is Penumbra's if Penumbra created it, if the operator has named it, or if a migration has begun to move it
/// and it has no tenants of other people. Tables that were made by hand are adopted by keyspace: all must have been
/// seen with the source's definition, and none may have rows from elsewhere. Indexes, views and types follow their
/// tables. ServiceRecord::target_objects stores the result.
class TargetOwnership {
  public:
    TargetOwnership(const CoordinatorOptions& options, const Surroundings& surroundings, Book& book)
        : options_(options), surroundings_(surroundings), book_(book) {}

    /// Notes what both clusters define alike, and forgets what the target has dropped.
    void observe();

    /// For each statement, why it must not run on the target, with the way out. The text is empty if it may.
    /// The caller stores the ServiceRecord after this call and the next.
    Task<Result<std::vector<std::string>>> objections(schema::TargetChanges changes);
    /// The target's tables that have one of the source's names and other people's rows, and are not Penumbra's yet.
    Task<Result<std::set<TableName>>> tables_with_others_rows();
    /// Notes what the statements have created on the target, whose schema was `before`.
    void note_created(const schema::TargetChanges& changes, const cql::SchemaPtr& before);

    /// The tables of the source that match one of the patterns.
    Result<std::set<TableName>> tables_matching(const std::vector<std::string>& patterns) const;
    /// The tables that these migrations move as a whole, and that both clusters have defined alike.
    std::set<TableName> alike_tables_of(const std::vector<Migration>& migrations);
    /// Stores the operator's statement that these tables of the target are the source's. Penumbra may then also create
    /// what their keyspaces lack.
    Task<Status> claim(std::set<TableName> tables);

  private:
    class Inquiry;

    const CoordinatorOptions& options_;
    const Surroundings& surroundings_;
    Book& book_;
    Schemas observed_;
    std::set<std::string> alike_;  ///< keys that were alike at some time. An Inquiry stores those of its keyspaces.
};

}  // namespace penumbra::control
