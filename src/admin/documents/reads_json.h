#pragma once

#include <optional>

#include <boost/json/value.hpp>

#include "proxy/stats/read_reports.h"

namespace penumbra::admin {

/// The member "reads" of a migration; null where none was compared.
boost::json::value reads_json(const std::optional<proxy::ReadReport>& report);

}  // namespace penumbra::admin
