#pragma once

#include <filesystem>
#include <iosfwd>
#include <string>

#include <boost/json.hpp>

#include "base/result.h"

namespace penumbra::cli {

/// Fails unless the files of `--report` can be written. A long verify should not find that out at its end.
Status check_report_path(const std::filesystem::path& path);
/// Writes the JSON to `path`, and the page beside it with the extension .html. If `path` has that extension, the JSON
/// gets .json. The files may contain values of rows, so only their owner may read them.
/// "-" prints only the JSON.
Status write_report_files(const std::filesystem::path& path, const boost::json::value& report, const std::string& html,
                          std::ostream& notes);

}  // namespace penumbra::cli
