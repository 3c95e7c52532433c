#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/strong.h"
#include "cql/schema/schema.h"
#include "routing/tenant_columns.h"

namespace penumbra::routing {

/// Identifies a migration's scope for its lifetime, also in the journal; given out by the state store, never reused.
using ScopeId = Strong<std::uint32_t, struct ScopeIdTag>;
/// The scope of everything that no migration names.
constexpr ScopeId kDefaultScope{0};
/// Grows by one with every change of phase or scope; each request runs under exactly one.
using Epoch = Strong<std::uint64_t, struct EpochTag>;

/// A pattern for "keyspace.table": `*` stands for any run of characters within either part. "media.*", "*.migrations",
/// "*.*".
class TablePattern {
  public:
    static Result<TablePattern> parse(std::string_view text);
    bool matches(std::string_view keyspace, std::string_view table) const;
    bool matches_keyspace(std::string_view keyspace) const;
    /// Whether some table matches both; exact for what `*` can say.
    bool overlaps(const TablePattern& other) const;
    const std::string& text() const { return text_; }
    bool operator==(const TablePattern&) const = default;

  private:
    std::string text_, keyspace_, table_;
};

/// The tenants and tables that a migration covers.
struct Scope {
    /// As the operator wrote them: literals for the tenant column ("5f0c2a52-…", "acme", 42). Empty: every row, also of
    /// tables without a tenant column; such tables belong to no migration of named tenants.
    std::vector<std::string> tenants;
    std::vector<TablePattern> allow;  // empty: all tables
    std::vector<TablePattern> deny;
    /// True for a stored migration that moves tenants out of tables whose partition key lacks the tenant column. A
    /// partition has one Paxos state and one set of statics, so other migrations move such a table as a whole.
    bool splits_partitions = false;
    /// The scopes of other migrations whose rows are not its own. A rest and the default scope leave out all others.
    /// A scope of named tenants leaves out the tables that move as a whole, unless it was complete first.
    std::vector<Scope> except = {};
    /// The scope has every row of its tables that no earlier migration has, also those of future tenants.
    bool is_rest = false;
    /// Rows that a cleanup deleted on the target before this scope was shadowed. See sync::TableShape.
    std::vector<Scope> cleaned = {};
    std::int64_t cleaned_at = 0;  ///< of an element of `cleaned`: the timestamp of its tombstones

    bool all_tenants() const { return tenants.empty(); }
    /// By name alone; system keyspaces never.
    bool covers_table(std::string_view keyspace, std::string_view table) const;
    /// Whether covers_table() holds for every possible name in the keyspace.
    bool covers_keyspace(std::string_view keyspace) const;
    /// Whether covers_table() may hold for some name in the keyspace.
    bool reaches_keyspace(std::string_view keyspace) const;
    /// Whether this scope can select the rows of its tenants in the table, whatever the table's name.
    bool can_select(const cql::Table& table, const TenantColumns& tenant_column) const;
    /// Whether the patterns name the table, and no scope in `except` has all of it.
    bool names(std::string_view keyspace, std::string_view table) const;
    bool names(const cql::Table& table) const;
    /// Whether the table can have rows of this scope.
    bool moves(const cql::Table& table, const TenantColumns& tenant_column) const;
    /// Whether a row could belong to both, so that two migrations would fight over it.
    bool overlaps(const Scope& other) const;
    bool operator==(const Scope&) const = default;
};

/// Such a keyspace is never shadowed and never moved.
using cql::is_system_keyspace;

}  // namespace penumbra::routing
