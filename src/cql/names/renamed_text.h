#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "cql/language/statement.h"
#include "cql/names/keyspace_map.h"

/// Renames the keyspaces in each kind of text that names one.
namespace penumbra::cql {

/// Errc::not_found if the keyspace has no name on the other side. The message is for a client.
Result<std::string_view> renamed_keyspace(std::string_view name, const Renaming& names);

/// Fails as renamed_keyspace() does, or with Errc::malformed if our grammar cannot tell whether a word is a keyspace.
Result<std::string> renamed_statement(const Statement& statement, const Renaming& names);

/// For messages, warnings and traces. A keyspace without another name stays.
std::string renamed_prose(std::string_view text, const Renaming& names);

/// For the name that a server gives an expression, such as `shop.gross(cents)`, `(shop.address)?` or
/// `arg0(shop.gross)`.
std::string renamed_expression(std::string_view text, const Renaming& names);

/// For the Java class of a type, which names the keyspace of each user type in it.
std::string renamed_class(std::string_view text, const Renaming& names);

/// For the resource of a permission, as it is stored (`data/shop/orders`) or listed (`<table shop.orders>`). Nothing if
/// its keyspace has no name on the other side.
std::optional<std::string> renamed_resource(std::string_view text, const Renaming& names);

/// For CQL that an operator runs directly on the cluster. `map` may be null.
std::string for_operator(const std::string& statement, const KeyspaceMap* map);

}  // namespace penumbra::cql
