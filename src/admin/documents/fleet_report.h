#pragma once

#include <string>

#include <boost/json/object.hpp>

#include "control/model/fleet_status.h"
#include "metrics/exposition.h"

/// A fleet's status as JSON and as metrics.
namespace penumbra::admin {

/// The body of GET /v1/fleet. Its `problems` are the worst first; the CLI and the dashboard have no rules of their own.
boost::json::object fleet_json(const control::FleetStatus& fleet);
/// The same for a process outside a fleet.
boost::json::object single_process_json(std::string address, std::string admin, std::string version,
                                        std::string commit);
/// Why no proxy has the workflow, as far as the status shows it.
std::string why_no_leader(const control::FleetStatus& fleet);

void collect_fleet(const control::FleetStatus& fleet, metrics::MetricWriter& out);

}  // namespace penumbra::admin
