#include "control/model/scope_tables.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/model/column_guess.h"
#include "routing/own_tables.h"

namespace penumbra::control {

ScopeTables tables_of(const cql::Schema& schema, const routing::Scope& scope,
                      const routing::TenantColumns& tenant_column) {
    ScopeTables out;
    for (const auto* table : schema.tables()) {
        if (!routing::is_application_table(schema, *table)) continue;
        const auto matches = [&](const routing::TablePattern& pattern) {
            return pattern.matches(table->keyspace, table->name);
        };
        const auto name = table->cql_name();
        if (std::ranges::any_of(scope.deny, matches)) {
            out.left.push_back({name, "excluded"});
        } else if (!scope.covers_table(table->keyspace, table->name)) {
            out.left.push_back({name, "no table pattern matches it", false});
        } else if (!scope.all_tenants() && !tenant_column.column_of(*table)) {
            out.left.push_back({name, fmt::format("it lacks the tenant column {}{}", tenant_column.name(),
                                                  tenant_column_hint(schema, *table, tenant_column))});
        } else if (!scope.can_select(*table, tenant_column) && tenant_column.of(*table).is_in_partition_key()) {
            out.left.push_back({name, "its tenant column has a type that none of these tenants fits"});
        } else if (!scope.can_select(*table, tenant_column)) {
            out.left.push_back({name, why_shared(*table, tenant_column)});
            out.shared.push_back(out.left.back());
        } else if (!scope.moves(*table, tenant_column)) {
            out.left.push_back({name, "another migration moves it as a whole"});
        } else {
            out.moved.push_back(name);
        }
    }
    return out;
}

std::string why_shared(const cql::Table& table, const routing::TenantColumns& tenant_column) {
    return fmt::format(
        "{} is not in its partition key, so the table moves as a whole: `penumbra migration create NAME --table {}.{}`",
        tenant_column.name(), table.keyspace, table.name);
}

}  // namespace penumbra::control
