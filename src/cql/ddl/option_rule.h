#pragma once

#include <string>
#include <string_view>

#include "cql/ddl/dialect.h"
#include "cql/ddl/translate.h"
#include "cql/schema/schema.h"

/// The one rule for the options of keyspaces, tables, views and indexes. An option goes to every server that has it.
/// The server's schema tables or its refusal tell which one does.
namespace penumbra::cql::ddl {

/// Whether applications may read something else without this option: it is unknown, or it makes a view synchronous.
/// Accord and strong consistency do not count, because a gate refuses them on either cluster.
bool may_change_reads(std::string_view name, std::string_view value);

/// Whether one of the server's schema tables has a column for this option.
bool stores_option(const Schema& schema, std::string_view name);

/// Why the server does not get this option. Empty if it has the option, or if only its refusal can tell.
std::string why_omitted(std::string_view name, const Dialect& to, const Options& options);

/// Adds to Options::refused what a server's error says that it lacks of the statement `sent`. Returns false if the
/// error names nothing new, so that another translation would not help.
bool learn_from_refusal(std::string_view sent, std::string_view error, Options& options);

}  // namespace penumbra::cql::ddl
