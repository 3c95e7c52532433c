#include "schema/emptied_tables.h"

#include <algorithm>

namespace penumbra::schema {

void EmptiedTables::note(std::string keyspace, std::string table, std::int64_t at) {
    auto& latest = latest_[{std::move(keyspace), std::move(table)}];
    latest = std::max(latest, at);
    if (latest_.size() <= kKept) return;
    const auto oldest = std::ranges::min_element(latest_, {}, [](const auto& one) { return one.second; });
    forgotten_ = std::max(forgotten_, oldest->second);
    latest_.erase(oldest);
}

bool EmptiedTables::since(std::string_view keyspace, std::string_view table, std::int64_t at) const {
    const auto is_noted = [&](std::string_view name) {
        const auto found = latest_.find({std::string(keyspace), std::string(name)});
        return found != latest_.end() && found->second >= at;
    };
    return forgotten_ >= at || is_noted(table) || is_noted({});
}

}  // namespace penumbra::schema
