#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "cluster/session.h"
#include "control/model/workflow.h"
#include "runtime/task.h"

/// A node reads a time without a zone, such as '2024-05-01', in the zone of its own process.
namespace penumbra::control {

/// A node's distance from UTC in seconds, on each of a fixed list of days. A zone that has just changed may
/// have only the first few.
using TimeZone = std::vector<std::int64_t>;
/// By the node's address.
using TimeZones = std::map<std::string, TimeZone>;

/// Asks every node. A silent node keeps its entry of `known`, or is left out. Fails if no node's zone is known.
Task<Result<TimeZones>> read_time_zones(cluster::Session* session, TimeZones known, Deadline by);

/// The part of statements_ready that is closed unless both clusters have the same zones.
GateResult time_zones_gate(const Result<TimeZones>& source, const Result<TimeZones>& target);

}  // namespace penumbra::control
