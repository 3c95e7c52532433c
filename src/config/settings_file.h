#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace penumbra::config {

/// One scalar of a settings file, with its nesting joined by dots. A list is joined by commas: what Codec of a list
/// reads. Lines and columns count from 1.
struct FileEntry {
    std::string name;
    std::string text;
    int line = 0;
    int name_column = 0;
    int column = 0;  ///< of the value
};

/// The settings of a YAML text. What would be misread is refused: a tab or a typographic quote where YAML has none, a
/// second document. The error has one line for each mistake, as FILE:LINE:COLUMN.
Result<std::vector<FileEntry>> read_entries(std::string_view text, std::string_view file_name);

/// The text of a settings file, which must be a regular file of at most 1 MiB.
Result<std::string> read_settings_file(const std::filesystem::path& path);

}  // namespace penumbra::config
