#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "control/model/ownership.h"
#include "cql/language/statement.h"

/// Names the target's keyspaces, tables, types and functions for ServiceRecord::target_objects. Pure.
namespace penumbra::control {

/// The key of a table has its id, so a later table of that name has another key. The overloads of a function share
/// one key. An index or view has none, because it belongs to its table.
std::string object_key(const cql::Table& table);
std::string object_key(const cql::Function& function);
std::string object_key(cql::SchemaStatement::Object kind, std::string_view keyspace, std::string_view name = {});
/// Nothing if the schema lacks the object, or if its kind has no key.
std::optional<std::string> find_object(const cql::Schema& schema, cql::SchemaStatement::Object kind,
                                       std::string_view keyspace, std::string_view name);
std::set<std::string> object_keys(const cql::Schema& schema);

/// The keys of the target's tables, types and functions that the source defines in the same way.
std::set<std::string> alike_objects(const cql::Schema& source, const cql::Schema& target);

/// Whether the object is stored as Penumbra's own.
bool is_own_object(const ServiceRecord& service, const std::string& key);

}  // namespace penumbra::control
