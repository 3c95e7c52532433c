#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cql/schema/schema.h"

/// The resources of grants, written as LIST PERMISSIONS prints them: "<table shop.orders>". Pure.
namespace penumbra::control {

/// The name in "<PREFIX name>".
std::optional<std::string_view> resource_name(std::string_view resource, std::string_view prefix);
/// Empty if the resource is not within one keyspace.
std::string keyspace_of_resource(std::string_view resource);
std::string role_resource(std::string_view role);
/// Whether a permission on `wider` holds for `resource` too.
bool is_part_of(std::string_view resource, std::string_view wider);

/// "<table shop.orders>" becomes "TABLE shop.orders". Empty for an unknown kind of resource.
std::string resource_cql(std::string_view resource);
/// The reverse, for a qualified text. A function loses its arguments. Empty for MBeans and unknown kinds.
std::string parse_resource(std::string_view text);

/// Stands for a membership, as a permission on the parent role.
inline constexpr std::string_view kMembership = "MEMBER";
/// A short name for a grant on the cluster that has `schema`, which may be null. A server drops the grants of a table
/// with it, so a table that is created again has other keys. Empty if the cluster lacks the keyspace or table.
std::string grant_key(std::string_view permission, std::string_view resource, const cql::Schema* schema);

}  // namespace penumbra::control
