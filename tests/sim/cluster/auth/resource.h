#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "sim/store/release.h"

namespace penumbra::sim::auth {

/// In the order in which Cassandra lists them.
enum class Permission : std::uint8_t {
    create,
    alter,
    drop,
    select,
    modify,
    authorize,
    describe,
    execute,
    unmask,
    select_masked,
};
using Permissions = std::set<Permission>;

/// The keyword of each Permission, by its value.
inline constexpr auto kPermissionWords = std::to_array<std::string_view>(
    {"create", "alter", "drop", "select", "modify", "authorize", "describe", "execute", "unmask", "select_masked"});

/// The keyword in upper case.
std::string name_of(Permission permission);

/// What a permission is granted on.
struct Resource {
    enum class Kind : std::uint8_t {
        all_keyspaces,
        keyspace,
        all_tables,  ///< of one keyspace
        table,
        all_functions,
        keyspace_functions,
        all_mbeans,
        all_roles,
        role,
    };

    Kind kind = Kind::all_keyspaces;
    std::string keyspace = {};
    std::string name = {};  ///< of a table or a role

    static Resource table(std::string_view keyspace, std::string_view name);
    static Resource role(std::string_view name);

    /// The resource and its parents. A grant on any of them covers the resource.
    std::vector<Resource> chain() const;
    /// What GRANT ALL gives.
    Permissions applicable(Release release) const;
    /// As LIST PERMISSIONS and errors show it: `<table k.t>`.
    std::string listed() const;
    /// As system_auth stores it: `data/k/t`.
    std::string stored() const;

    std::strong_ordering operator<=>(const Resource&) const = default;
};

}  // namespace penumbra::sim::auth
