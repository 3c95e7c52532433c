#pragma once

#include <cstdint>
#include <filesystem>

#include "base/result.h"
#include "storage/file_system.h"
#include "storage/state_directory.h"

namespace penumbra::upgrade {

/// The number in the file `format`. A directory without that file has format 1.
constexpr int kDirectoryFormat = 2;

/// Errc::unsupported for a format after kDirectoryFormat. It changes nothing and needs no lock.
Status check_directory_format(const std::filesystem::path& directory);

/// Only a single proxy takes over the last writes of the previous process.
enum class Proxy : std::uint8_t { single, member };

/// Brings the files of README.md to kDirectoryFormat. Call it before anything reads them. After an error or a crash,
/// the next call continues. Blocks on the disk.
///
/// For a single proxy it may defer the directory's run, so StateDirectory::begin_run() must follow.
Status upgrade_files(storage::StateDirectory& directory, Proxy proxy,
                     storage::FileSystem& files = storage::FileSystem::system());

}  // namespace penumbra::upgrade
