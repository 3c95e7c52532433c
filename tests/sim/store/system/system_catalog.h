#pragma once

#include <string_view>

#include "sim/store/catalog.h"
#include "sim/store/release.h"

namespace penumbra::sim {

/// The catalog of a new cluster. It has all tables of system_schema, and of the other system keyspaces those that
/// Penumbra and the drivers read.
const Catalog& system_catalog(Release release);

/// The same with the other tables of system_auth, for a cluster with passwords.
Catalog system_catalog_with_roles(Release release);

/// A virtual keyspace appears in system_virtual_schema instead of system_schema.
inline bool is_virtual_keyspace(std::string_view name) {
    return name == "system_views" || name == "system_virtual_schema";
}

}  // namespace penumbra::sim
