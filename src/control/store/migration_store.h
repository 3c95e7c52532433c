#pragma once

#include <map>
#include <set>
#include <string>

#include "control/model/migration.h"
#include "control/store/row_store.h"

namespace penumbra::control {

/// The migrations, all in memory. A change takes effect when its batch is committed.
class MigrationStore {
  public:
    MigrationStore(RowStore& rows, std::vector<Migration> stored);

    std::vector<Migration> all() const;
    bool contains(routing::ScopeId id) const { return migrations_.contains(id); }

    /// Assigns the id. Errc::already_exists if the name is taken.
    Result<Migration> create(Batch& batch, Migration migration);
    /// Does nothing if the migration is gone. Once for each migration and batch.
    void update(Batch& batch, routing::ScopeId id, const std::function<void(Migration&)>& change);
    void update_all(Batch& batch, const std::function<void(Migration&)>& change);
    void remove(Batch& batch, routing::ScopeId id);

  private:
    void put(Batch& batch, const Rows& before, Migration migration);

    RowStore& rows_;
    std::map<routing::ScopeId, Migration> migrations_;
    std::set<std::string> names_;
};

}  // namespace penumbra::control
