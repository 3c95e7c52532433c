#pragma once

#include <string>
#include <vector>

#include "base/result.h"

namespace penumbra::cli {

/// The tenants that a file names, one a line; blanks around them and empty lines do not count. Errc::invalid_argument:
/// it cannot be read, or it names none, which would mean all tenants.
Result<std::vector<std::string>> read_tenants(const std::string& path);

}  // namespace penumbra::cli
