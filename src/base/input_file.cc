#include "base/input_file.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <fstream>
#include <ranges>
#include <string_view>
#include <system_error>

#include <fmt/format.h>

#include "base/typed_text.h"

namespace penumbra {

Result<std::string> read_input(const std::filesystem::path& path, const InputOptions& options) {
    if (std::error_code unknown; options.is_read_again && std::filesystem::is_other(path, unknown))
        return fail(Errc::invalid_argument, fmt::format("cannot read {}: it must be a regular file", path.native()));
    const bool is_standard_input = options.standard_input && path == "-";
    std::ifstream file;
    if (!is_standard_input) file.open(path, std::ios::binary);
    auto& in = is_standard_input ? *options.standard_input : file;
    const bool is_open = is_standard_input || file.is_open();
    std::string bytes;
    std::array<char, 16 << 10> block{};
    while (in.read(block.data(), block.size()).gcount() > 0) {
        bytes.append(block.data(), static_cast<std::size_t>(in.gcount()));
        if (bytes.size() > options.most_bytes)
            return fail(Errc::invalid_argument,
                        fmt::format("{} is larger than {} MiB", path.native(), options.most_bytes >> 20));
    }
    if (is_open && !in.bad()) return bytes;
    const int error = errno;
    return fail(system_error("cannot read", path.native(), error));
}

Result<std::string> read_typed_file(const std::filesystem::path& path, const InputOptions& options) {
    TRY(const auto bytes, read_input(path, options));
    return decode_typed_text(bytes, path.native());
}

Result<std::string> read_secret_file(const std::filesystem::path& path, InputOptions options) {
    constexpr std::size_t kLargestSecretFile = 1 << 20;
    options.most_bytes = std::min(options.most_bytes, kLargestSecretFile);
    TRY(const auto text, read_typed_file(path, options));
    const auto refuse = [&path](std::string_view what) {
        return fail(Errc::invalid_argument, fmt::format("{} {}", path.native(), what));
    };
    if (find_foreign_byte(text)) return refuse("is not UTF-8 text; save it as UTF-8");
    std::string_view secret;
    for (const auto part : std::views::split(text, '\n')) {
        const std::string_view line(part);
        if (line.find_first_not_of(" \t") == std::string_view::npos) continue;
        if (!secret.empty()) return refuse("has more than one line; it must contain only the password or token");
        secret = line;
    }
    if (secret.empty()) return refuse("is empty");
    return std::string(secret);
}

}  // namespace penumbra
