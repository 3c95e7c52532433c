#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "routing/route.h"

namespace penumbra::routing {

/// Rows of a table that no request and no background write may touch, because their authority is unknown or not ready.
struct ClosedTable {
    enum class Rows : std::uint8_t {
        all,
        on_source,        ///< those whose primary is the source
        on_target,        ///< those whose primary is the target
        of_no_migration,  ///< those of the default scope
    };

    static constexpr Rows rows_on(Side side) { return side == Side::source ? Rows::on_source : Rows::on_target; }

    std::string keyspace;  ///< empty: every keyspace but the system's
    std::string table;     ///< a table or view; empty: all of the keyspace
    Rows rows = Rows::all;
    std::string why;                  ///< for the client, with the remedy
    std::string indexed_column = {};  ///< if not empty, only reads that restrict this column are closed
    bool is_from_record = false;      ///< each proxy reads this one from the clusters by itself

    auto operator<=>(const ClosedTable&) const = default;
};

/// Everything that is closed at one moment. It is empty unless an operator or a cluster has to act.
struct Closures {
    std::vector<ClosedTable> tables = {};
    std::set<ScopeId> unconfirmed = {};  ///< migrations whose phase comes from a backup

    bool empty() const { return tables.empty() && unconfirmed.empty(); }

    /// Why the rows of this route in the table are closed, or an empty text. `restricted` has the columns in the WHERE
    /// clause of a read.
    std::string_view refusal(std::string_view keyspace, std::string_view table, const Route& route,
                             const std::vector<std::string>& restricted = {}) const;

    bool operator==(const Closures&) const = default;
};

}  // namespace penumbra::routing
