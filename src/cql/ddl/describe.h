#pragma once

#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cql/schema/schema.h"

namespace penumbra::cql::ddl {

/// What a Schema does not hold and a CREATE wants.
struct SchemaDetails {
    /// By keyspace and signature: the whole CREATE, functions before the aggregates that use them.
    std::vector<std::pair<std::pair<std::string, std::string>, std::string>> functions;
};

/// The statements that give `to` what only `from` has, in an order in which they can be made: keyspaces, types, tables
/// and their columns, indexes, functions, masks, views, lifetimes. In the words of `from`'s server; translate() has the
/// other one's. What both have in different ways (another key, another type) no statement mends.
std::vector<std::string> missing_statements(const Schema& from, const Schema& to,
                                            const std::set<std::string>& keyspaces, const SchemaDetails& details);

/// Whether the server's configuration chooses the class of an index that names none: Cassandra 5.0 and later.
bool has_default_index_class(const Schema& schema);

/// The statement that makes this index, or this view with its options, on a server like the one that has it. With
/// `names_class`, a secondary index names its class too.
std::string create_index(const Table& table, const Index& index, bool names_class = false);
std::string create_view(const Table& view);

/// Whether the table has an index that serves the same reads. A local and a global index differ only on ScyllaDB.
bool has_index_like(const Table& table, const Index& index, bool on_scylla);

/// 'it''s'
std::string quote_text(std::string_view text);

}  // namespace penumbra::cql::ddl
