#pragma once

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

namespace penumbra::routing {

/// The parts of a router's schema that come from the cluster that is not Router::metadata_side().
struct BorrowedSchema {
    std::set<std::pair<std::string, std::string>> tables;  ///< and views
    std::set<std::string, std::less<>> keyspaces;          ///< their types and functions are borrowed too

    bool has_table(std::string_view keyspace, std::string_view name) const {
        return tables.contains({std::string(keyspace), std::string(name)});
    }
    bool operator==(const BorrowedSchema&) const = default;
};
using BorrowedSchemaPtr = std::shared_ptr<const BorrowedSchema>;

}  // namespace penumbra::routing
