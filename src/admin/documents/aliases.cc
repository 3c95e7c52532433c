#include "admin/documents/aliases.h"

#include <ranges>

namespace penumbra::admin {

std::string without_migration_names(std::string_view exposition, const MigrationAliases& aliases) {
    constexpr std::string_view kLabel = "migration=\"";
    std::string out;
    for (const auto part : std::views::split(exposition, '\n')) {
        std::string line{std::string_view(part)};
        if (const auto label = line.find(kLabel); label != std::string::npos) {
            const auto begin = label + kLabel.size();
            const auto size = line.find('"', begin) - begin;
            const auto alias = aliases.find(line.substr(begin, size));
            if (alias == aliases.end()) continue;
            line.replace(begin, size, alias->second);
        }
        if (!line.empty()) out += line + '\n';
    }
    return out;
}

}  // namespace penumbra::admin
