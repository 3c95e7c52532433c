#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cql/ddl/option_map.h"
#include "cql/ddl/table_options.h"
#include "cql/ddl/translate.h"

/// The rules of translate() that depend on ScyllaDB's features or on the layout of the other cluster. An empty reason
/// means that the rule does not apply.
namespace penumbra::cql::ddl {

/// The value of a property after WITH, if it is a map.
std::optional<OptionMap> map_property(const Statement& statement, std::string_view name);
/// The table that the statement names, if Options::tables has it.
const Table* table_of(const Statement& statement, const Options& options);
/// The default TTL in seconds that the table has after the statement.
std::int64_t default_ttl_of(const Statement& statement, const Options& options);

/// Why this ScyllaDB refuses an option that another one takes.
std::string why_scylla_lacks(std::string_view option, PropertyOf of, const Statement& statement, const Dialect& to,
                             const Options& options);
/// Why a CREATE KEYSPACE that does not choose must get vnodes.
std::string why_without_tablets(const Statement& statement, const Dialect& to, const Options& options);

/// Whether this is a CREATE KEYSPACE on a cluster that enforces tablets.
bool must_have_tablets(const Statement& statement, const Options& options);
/// Why ScyllaDB refuses to create this table, view or index, whatever its options.
std::string why_scylla_refuses(const Statement& statement, const Dialect& to, const Options& options);

struct FittedOption {
    std::string value;  ///< as CQL
    std::string why;
};
/// The nearest value that ScyllaDB accepts, if it refuses the property's own.
std::optional<FittedOption> fit_table_option(std::string_view name, const Property& property,
                                             const Statement& statement, const Dialect& to, const Options& options);
/// Lowers a chunk length that ScyllaDB would refuse, and returns the reason.
std::string fit_chunk_length(OptionMap& compression, const Dialect& to);
/// Changes compaction options that ScyllaDB would refuse, and returns the reasons.
std::vector<std::string> fit_compaction(OptionMap& compaction, std::string_view strategy, std::int64_t default_ttl,
                                        const Dialect& to);
/// Replaces a rack list that the other cluster cannot use by its length, and returns the reason.
std::string fit_rack_list(OptionMap::Entry& datacenter, const Statement& statement, const Dialect& to,
                          const Options& options);
/// The refusal of replicas in a data centre that the other cluster does not have.
std::string unknown_datacenter(const OptionMap::Entry& datacenter, const Options& options);

/// " WITH OPTIONS = {…}" with the options of a CREATE INDEX that the vector indexes of both systems take.
std::string shared_vector_options(const Statement& statement);

}  // namespace penumbra::cql::ddl
