#include "config/settings_file.h"

#include <utility>

#include <fmt/format.h>

#include "base/input_file.h"
#include "yaml/map_file.h"

namespace penumbra::config {

namespace {

/// A running proxy reads its settings every few seconds, so they get less room than other files. A section such as
/// `journal:` may appear twice. The registry refuses a setting that does.
constexpr yaml::YamlLimits kSettingsLimits{.bytes = 1 << 20, .nodes = 100'000, .allows_repeated_keys = true};
constexpr std::size_t kLongestSettingName = 100;

void flatten(const yaml::Node& map, const std::string& prefix, std::vector<FileEntry>& entries,
             yaml::Diagnostics& problems) {
    for (const auto& [key, mark, value] : map.entries) {
        const auto name = prefix + key;
        if (name.size() > kLongestSettingName) {
            problems.error(mark, {}, "no setting has such a long name");
        } else if (value.is_map()) {
            flatten(value, name + ".", entries, problems);
        } else if (value.is_null()) {
            problems.error(mark, {}, fmt::format("'{}' has no value", name), "remove the line to use the default");
        } else {
            auto text = value.text;
            for (const auto& item : value.items) {
                if (!item.is_scalar())
                    problems.error(item.mark, {}, fmt::format("'{}' takes a list of plain values", name));
                text += (text.empty() ? "" : ",") + item.text;
            }
            entries.push_back({name, std::move(text), mark.line, mark.column, value.mark.column});
        }
    }
}

}  // namespace

Result<std::vector<FileEntry>> read_entries(std::string_view text, std::string_view file_name) {
    TRY(const auto root, yaml::parse_map(text, file_name, kSettingsLimits));
    std::vector<FileEntry> entries;
    yaml::Diagnostics problems{std::string(file_name)};
    flatten(root, "", entries, problems);
    if (problems.errors() > 0) return fail(Errc::invalid_argument, problems.summary());
    return entries;
}

Result<std::string> read_settings_file(const std::filesystem::path& path) {
    return read_typed_file(path, {.most_bytes = kSettingsLimits.bytes, .is_read_again = true});
}

}  // namespace penumbra::config
