#include "base/input_file.h"

#include <array>
#include <cerrno>
#include <fstream>
#include <iostream>
#include <system_error>

#include <fmt/format.h>

namespace penumbra {

Result<std::string> read_input(const std::filesystem::path& path) {
    std::ifstream file;
    if (path != "-") file.open(path, std::ios::binary);
    auto& in = path == "-" ? std::cin : file;
    const bool is_open = in.good();
    std::string text;
    std::array<char, 16 << 10> block{};
    while (in.read(block.data(), block.size()).gcount() > 0)
        text.append(block.data(), static_cast<std::size_t>(in.gcount()));
    if (is_open && !in.bad()) return text;
    const int error = errno;
    return fail(Errc::io, fmt::format("cannot read {}: {}", path.native(), std::generic_category().message(error)),
                error);
}

}  // namespace penumbra
