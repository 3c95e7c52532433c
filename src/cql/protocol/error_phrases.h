#pragma once

#include <initializer_list>
#include <string_view>

namespace penumbra::cql {

/// Whether a server's error message contains one of the lowercase phrases, in any case.
bool mentions(std::string_view message, std::initializer_list<std::string_view> phrases);

/// Whether the node does not know a keyspace, table, column, field or function. No error code tells this from other
/// invalid requests, so this matches the messages of Cassandra 3.0 to 5.0 and of ScyllaDB.
bool reports_unknown_name(std::string_view message);

}  // namespace penumbra::cql
