#pragma once

#include <filesystem>
#include <string_view>

#include <sys/types.h>

#include "base/result.h"

namespace penumbra {

/// Writes a command's output to a path that the user has named. A regular file is replaced as a whole and keeps its
/// permissions. A link, pipe or device is written through, and stays what it is. A new file gets `mode`, less the
/// umask. "-" is the standard output.
Status write_output(const std::filesystem::path& path, std::string_view text, mode_t mode = 0666);

}  // namespace penumbra
