#pragma once

#include <cstdint>
#include <string_view>

#include "cql/language/statement.h"
#include "routing/router.h"

/// DESCRIBE, and SELECTs of system tables. No tenant decides their cluster. `keyspace` completes their names.
namespace penumbra::proxy {

/// The cluster that answers a DESCRIBE: the one from which drivers get the definition of its object.
routing::Side describing_side(const cql::Statement& describe, std::string_view keyspace, const routing::Router& router);

/// The shape under which the gates try the statement on the other cluster. It is 0 for other statements, and for the
/// reads that a driver chooses by the kind and release of its server.
std::uint64_t system_shape_of(const cql::Statement& statement, std::string_view keyspace);

}  // namespace penumbra::proxy
