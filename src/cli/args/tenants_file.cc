#include "cli/args/tenants_file.h"

#include <cerrno>
#include <fstream>
#include <system_error>

#include <fmt/format.h>

namespace penumbra::cli {

Result<std::vector<std::string>> read_tenants(const std::string& path) {
    constexpr std::string_view kBlanks = " \t\r";
    const auto unreadable = [&path] {
        return fail(Errc::invalid_argument,
                    fmt::format("cannot read {}: {}", path, std::generic_category().message(errno)));
    };
    errno = 0;
    std::ifstream file(path);
    if (!file) return unreadable();
    std::vector<std::string> tenants;
    for (std::string line; std::getline(file, line);) {
        const auto begin = line.find_first_not_of(kBlanks);
        if (begin == std::string::npos) continue;
        tenants.push_back(line.substr(begin, line.find_last_not_of(kBlanks) + 1 - begin));
    }
    if (file.bad()) return unreadable();
    if (tenants.empty()) return fail(Errc::invalid_argument, fmt::format("{} names no tenant", path));
    return tenants;
}

}  // namespace penumbra::cli
