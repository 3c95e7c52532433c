#include "routing/closures.h"

#include <algorithm>

namespace penumbra::routing {

namespace {

bool includes(ClosedTable::Rows rows, const Route& route) {
    if (rows == ClosedTable::Rows::of_no_migration) return route.scope == kDefaultScope;
    return rows == ClosedTable::Rows::all || rows == ClosedTable::rows_on(primary_of(route.phase));
}

}  // namespace

std::string_view Closures::refusal(std::string_view keyspace, std::string_view table, const Route& route,
                                   const std::vector<std::string>& restricted) const {
    if (is_system_keyspace(keyspace)) return {};
    if (unconfirmed.contains(route.scope)) {
        return "Penumbra's state was restored from a backup or has replaced a lost one, and the phase of this "
               "migration is not "
               "confirmed; see `penumbra status`";
    }
    for (const auto& closed : tables) {
        const bool is_named =
            (closed.keyspace.empty() || closed.keyspace == keyspace) && (closed.table.empty() || closed.table == table);
        const bool is_affected =
            closed.indexed_column.empty() || std::ranges::count(restricted, closed.indexed_column) > 0;
        if (is_named && is_affected && includes(closed.rows, route)) return closed.why;
    }
    return {};
}

}  // namespace penumbra::routing
