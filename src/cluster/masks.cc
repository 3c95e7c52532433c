#include "cluster/masks.h"

#include "cluster/rights.h"

namespace penumbra::cluster {

Result<MaskedColumns> masked_columns(const cql::Rows& masks, const cql::Rows* rights) {
    MaskedColumns masked;
    if (rights != nullptr && rights->empty()) return masked;
    TRY(const auto given, rights != nullptr ? Rights::from(*rights) : Result<Rights>());
    for (const auto& row : masks) {
        TRY(auto keyspace, row.text("keyspace_name"));
        TRY(auto table, row.text("table_name"));
        TRY(auto column, row.text("column_name"));
        if (!given.cover("UNMASK", keyspace, table))
            masked[{std::move(keyspace), std::move(table)}].push_back(std::move(column));
    }
    return masked;
}

}  // namespace penumbra::cluster
