#pragma once

#include <optional>
#include <string>

#include <boost/json.hpp>

#include "cli/environment/surroundings.h"

/// Formats the body of GET /v1/fleet.
namespace penumbra::cli {

/// "0.2.0 (8aa4295)" for a status or a proxy. The commit is left out if the build does not know it.
std::string build_of(const boost::json::value& process);
/// Each build in a fleet with the proxies that run it. Empty without a fleet.
std::string builds_in(const boost::json::value& fleet);
std::string render_fleet(const boost::json::value& fleet, const Terminal& terminal);
/// One line for `status` and `top`, or empty if the fleet has no problem.
std::string fleet_alarm(const boost::json::value& fleet);
/// Replaces the number of pending writes in a status while a journal is missing.
std::optional<std::string> unknown_pending(const boost::json::value& status);

}  // namespace penumbra::cli
