#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <boost/json.hpp>

#include "cli/text/table.h"

/// Formats the `health` member of a migration. The server computes it; the CLI has no rules of its own.
/// A missing member shows as dashes.
namespace penumbra::cli {

/// In display order.
enum class Severity : std::uint8_t { down, trouble, busy, ok, done };

Severity severity_of(const boost::json::value& migration);
/// Sorted by severity. Equal ones keep the server's order.
std::vector<const boost::json::value*> worst_first(const boost::json::array& migrations);

/// The server's phrase, or empty.
std::string summary_of(const boost::json::value& migration);
/// The summary, or else the next action: "next: copy".
std::string summary_or_next(const boost::json::value& migration);
/// The command line that the server suggests, or empty.
std::string next_command(const boost::json::value& migration);
/// The same, in a sentence if the next step is to wait.
std::string next_advice(const boost::json::value& migration);
/// The command that an operator may choose instead, with what it costs. Usually empty.
std::string other_way(const boost::json::value& migration);
/// The same for a column, without `penumbra` and the migration's name.
std::string next_step(const boost::json::value& migration);

/// "in step", "not copied", "behind", "unknown", or a dash.
std::string sync_of(const boost::json::value& migration);
std::string rpo_of(const boost::json::value& migration);
std::string at_risk_of(const boost::json::value& migration);
std::string client_errors_of(const boost::json::value& migration);
/// Adds the health rows of `migration show`.
/// "gate: detail" for each obstacle of a migration's health, or of a failover's verdict.
std::vector<std::string> obstacles_of(const boost::json::value& owner);
void add_health(Table& table, const boost::json::value& migration);

bool is_retired(const boost::json::value& cluster);
/// Which cluster serves the tenants, and what a failover would do.
std::vector<std::string> serving_of(const boost::json::value& status);
/// The first lines of `status` and `top`: tenants without a database, replaced clusters, and the fleet's problems.
std::vector<std::string> alarms_of(const boost::json::value& status);

}  // namespace penumbra::cli
