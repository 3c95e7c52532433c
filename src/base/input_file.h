#pragma once

#include <cstddef>
#include <filesystem>
#include <iosfwd>
#include <string>

#include "base/result.h"

/// Reads the files that users name. Each function blocks, and each error names the file.
namespace penumbra {

struct InputOptions {
    std::size_t most_bytes = 64U << 20;
    /// What the name "-" stands for. Null: it is the name of a file.
    std::istream* standard_input = nullptr;
    /// Refuses a pipe or a device, on which a running server could wait for ever.
    bool is_read_again = false;
};

/// The bytes of a file.
Result<std::string> read_input(const std::filesystem::path& path, const InputOptions& options);

/// The text of a file, as decode_typed_text() returns it.
Result<std::string> read_typed_file(const std::filesystem::path& path, const InputOptions& options = {});

/// A password or token: the only line of the file that is not blank. Spaces in that line belong to it.
Result<std::string> read_secret_file(const std::filesystem::path& path, InputOptions options = {});

}  // namespace penumbra
