#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "base/result.h"
#include "storage/file_system.h"

namespace penumbra::storage {

/// Puts `text` in the place of the file's contents: all of it or nothing, also over a power cut.
Status write_whole(const std::filesystem::path& file, std::string_view text, FileSystem& files = FileSystem::system());
/// Errc::io has the errno in Error::detail.
Result<std::string> read_whole(const std::filesystem::path& file);

}  // namespace penumbra::storage
