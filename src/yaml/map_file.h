#pragma once

#include <filesystem>
#include <string_view>

#include "base/result.h"
#include "yaml/read.h"

/// The YAML files of a server. Each has one map, and may contain passwords.
namespace penumbra::yaml {

/// The map of a text with one document. A text without any is an empty map at line 0. The error has a line
/// FILE:LINE:COLUMN for each mistake, and quotes no value.
Result<Node> parse_map(std::string_view text, std::string_view file_name, YamlLimits limits = {});

/// The same for a regular file. Blocks.
Result<Node> read_map_file(const std::filesystem::path& file);

}  // namespace penumbra::yaml
