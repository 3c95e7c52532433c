#pragma once

#include <functional>
#include <string>
#include <vector>

#include "control/model/ownership.h"
#include "control/store/book.h"
#include "schema/owed_schema.h"

namespace penumbra::control {

/// Compares the clusters' schemas with the stored TableRecords. A table that changed without a client's statement
/// through Penumbra loses its proof, and no other table does. Lives on the control shard.
class TableWatch {
  public:
    /// See Surroundings::lends_login.
    TableWatch(Book& book, routing::TenantColumns columns, const schema::OwedSchema& changes,
               std::function<bool(routing::Side)> lends_login)
        : book_(book), columns_(std::move(columns)), changes_(changes), lends_login_(std::move(lends_login)) {}

    /// Call it before routes are published for new schemas.
    void observe(const Schemas& schemas);
    /// Notified when observe() has compared the schemas.
    const Notifier& changed() const { return changed_; }

    /// See TableRecord::Origin.
    const std::set<TableName>& contested() const { return contested_; }
    /// The table is Penumbra's from the next observe() on.
    void end_contest(const TableName& name);

    /// See disputed_tables().
    const std::vector<routing::ClosedTable>& disputed() const { return disputed_; }
    /// Why a table of the migration is disputed, with the remedy. Empty if none is.
    std::string dispute_of(const Migration& migration) const;
    struct Missing {
        std::string table;        ///< one that no change will bring, or an empty text
        bool is_pending = false;  ///< a pending schema change will create, alter or truncate a table
    };
    /// The tables and columns of the migration that its primary has and its shadow lacks.
    Missing missing(const Migration& migration) const;
    /// Whether a copy would be refused, because the schemas differ. It compares every table of the migration.
    bool refuses_copy(const Migration& migration) const;

  private:
    /// Whether that cluster still lacks a client's change of this table.
    bool is_pending(routing::Side side, const TableName& name) const {
        return changes_.concerns(side, name.first, name.second);
    }
    /// The record that the table has under `schemas_`.
    TableRecord next_record(const TableName& name, const TableRecord& before, bool is_first_sight) const;
    TableRecord::Origin origin_of(const TableName& name, const TableRecord& before, const TableRecord& after,
                                  bool is_first_sight) const;
    void list_tables();
    void end_proofs(const TableName& name, const TableRecord& before, const TableRecord& after, routing::Side changed);
    void compare_again(const TableName& name);

    Book& book_;
    const routing::TenantColumns columns_;
    const schema::OwedSchema& changes_;
    const std::function<bool(routing::Side)> lends_login_;
    Schemas schemas_;
    std::set<TableName> contested_;
    std::vector<routing::ClosedTable> disputed_;
    std::array<std::vector<const cql::Table*>, 2> missing_;  ///< by the Side that lacks them; they live in `schemas_`
    Notifier changed_;
    Log log_{"control"};
};

}  // namespace penumbra::control
