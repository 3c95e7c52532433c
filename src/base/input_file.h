#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"

namespace penumbra {

/// Reads all of a file that the user has named. "-" is the standard input.
Result<std::string> read_input(const std::filesystem::path& path);

}  // namespace penumbra
