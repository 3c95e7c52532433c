#include "control/tenants/key_pager.h"

#include <algorithm>
#include <cstdint>
#include <vector>

#include "cql/types/type.h"
#include "runtime/shard.h"

namespace penumbra::control {

std::string partition_key_names(const cql::Table& table) {
    std::string text;
    for (const auto* column : table.partition_key())
        text += (text.empty() ? "" : ", ") + cql::quote_identifier(column->name);
    return text;
}

std::string partition_key_condition(const cql::Table& table) {
    std::string text;
    for (const auto* column : table.partition_key())
        text += (text.empty() ? "" : " AND ") + cql::quote_identifier(column->name) + " = ?";
    return text;
}

Task<Result<cql::Rows>> KeyPager::next(std::size_t max_rows) {
    // ScyllaDB ends each page at a megabyte by itself.
    const auto asked = session_.is_scylla() ? max_rows : std::min(max_rows, loaded_.next_page());
    options_.page_size = static_cast<std::int32_t>(asked);
    const std::vector<cql::Cell> none;
    const auto began = Shard::here().now();
    AWAIT_VALUE(auto rows, session_.execute(text_, none, options_));
    loaded_.measure(asked, Shard::here().now() - began);
    options_.paging_state = rows.paging_state().value_or(Bytes());
    co_return rows;
}

}  // namespace penumbra::control
