#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "cql/language/statement.h"
#include "cql/protocol/error_message.h"
#include "routing/ownership.h"

// A client that was asked for no password runs as Penumbra's own user on a cluster that requires one. That user reaches
// only what Penumbra owns, and the system tables that drivers need.
namespace penumbra::proxy {

/// Why a statement must not run as Penumbra's own user.
struct LoginLimit {
    cql::ErrorCode code = cql::ErrorCode::unauthorized;
    std::string why;
};

/// Null if the statement stays within that reach. `keyspace` completes its names. Without `ownership`, the
/// applications' objects are not judged.
std::shared_ptr<const LoginLimit> login_limit_of(const cql::Statement& statement, std::string_view keyspace,
                                                 const routing::Ownership* ownership);

/// The object that each row of a system table is about.
struct ListedObject {
    routing::Ownership::Kind kind = routing::Ownership::Kind::keyspace;
    std::string_view column = {};  ///< has its name; empty for a keyspace
};
/// Nothing unless the statement is a SELECT whose rows can be filtered by their objects.
std::optional<ListedObject> listed_object_of(const cql::Statement& statement, std::string_view keyspace);

/// Whether a client without a login sees the object in system tables and in DESCRIBE. `ownership` may be null.
bool is_listed(const routing::Ownership* ownership, routing::Ownership::Kind kind, std::string_view keyspace,
               std::string_view name);

}  // namespace penumbra::proxy
