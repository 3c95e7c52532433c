#pragma once

#include <string>

#include <boost/json.hpp>

namespace penumbra::cli {

/// The record of a verify that has ended: its scope, ranges, counts, differences by kind, time and build. `job`,
/// `migration` and `status` are the admin API's documents.
boost::json::object verify_report(const boost::json::value& job, const boost::json::value& migration,
                                  const boost::json::value& status);
/// The same as one HTML page without scripts or external files.
std::string verify_report_page(const boost::json::value& report);

}  // namespace penumbra::cli
