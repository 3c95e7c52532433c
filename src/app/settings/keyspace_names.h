#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "app/settings/settings.h"
#include "cql/names/keyspace_map.h"

namespace penumbra::app {

/// The map of the setting, or the stored one if the setting is not given. Null if it is empty.
inline Result<cql::KeyspaceMapPtr> choose_keyspace_map(const Settings& settings, std::string_view stored = {}) {
    const auto given = fmt::to_string(fmt::join(settings.map_keyspace(), ","));
    TRY(auto map, cql::KeyspaceMap::parse(settings.map_keyspace.origin().empty() ? stored : given));
    return map.empty() ? cql::KeyspaceMapPtr() : std::make_shared<const cql::KeyspaceMap>(std::move(map));
}

}  // namespace penumbra::app
