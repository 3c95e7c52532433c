#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace penumbra::cql {

/// The columns of a ScyllaDB index that has more than one.
struct IndexColumns {
    std::vector<std::string> partition_key;  ///< of a local index
    std::vector<std::string> columns;        ///< the indexed column, then the filtering columns of a vector index
};

/// Reads {"pk":["k"],"ck":["v"]} or {"tc":"v","pk":["k"],"fc":["f"]}. Returns nothing for any other stored target.
std::optional<IndexColumns> parse_index_columns(std::string_view stored);

}  // namespace penumbra::cql
