#include "config/describe.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

namespace penumbra::config {

namespace {

/// As YAML reads it back.
std::string quoted(const std::string& text) {
    // A colon or a comma may stay bare, as in a list of addresses.
    const bool plain =
        !text.empty() && text.back() != ':' && text.find_first_of("#{}[]&*!|>'\"%@` \t") == std::string::npos;
    const bool is_null = text == "~" || text == "null" || text == "Null" || text == "NULL";
    if (plain && !is_null) return text;
    return "'" + boost::replace_all_copy(text, "'", "''") + "'";
}

std::string value_of(const AnySetting& setting) {
    return setting.kind() == "A,B,..." ? fmt::format("[{}]", setting.text()) : quoted(setting.text());
}

std::string wrapped_comment(std::string_view text) {
    constexpr std::size_t kWidth = 110;
    std::string out;
    while (!text.empty()) {
        auto end = text.size() <= kWidth ? text.size() : text.rfind(' ', kWidth);
        if (end == std::string_view::npos) end = text.size();
        out += fmt::format("# {}\n", text.substr(0, end));
        text.remove_prefix(end == text.size() ? end : end + 1);
    }
    return out;
}

/// In a cell of a table a bar would end it.
std::string cell(std::string_view text) {
    return boost::replace_all_copy(std::string(text), "|", "\\|");
}

std::string default_of(const AnySetting& setting) {
    if (setting.required()) return "required";
    return setting.secret() || setting.default_text().empty() ? "" : fmt::format("`{}`", cell(setting.default_text()));
}

std::string limits_of(const AnySetting& setting) {
    std::string facts = setting.range_text();
    if (setting.live()) facts += facts.empty() ? "live" : "; live";
    return facts;
}

}  // namespace

std::string explain(const AnySetting& setting) {
    std::string out = fmt::format("{}: {}\n\n", setting.name(), setting.help());
    const auto line = [&](std::string_view title, std::string_view text) {
        if (!text.empty()) out += fmt::format("  {:<13}{}\n", title, text);
    };
    line("value", setting.kind());
    line("default", setting.required() ? "none: it is required" : setting.secret() ? "" : setting.default_text());
    line("allowed", setting.range_text());
    line("flag", fmt::format("--{} {}", setting.name(), setting.kind()));
    line("in the file", fmt::format("{}: {}", setting.name(), setting.kind()));
    if (setting.secret()) {
        line("from a file", fmt::format("{}-file: PATH", setting.name()));
        line("environment", Registry::environment_variable(setting));
    }
    line("a change", setting.live() ? "applies after SIGHUP (systemctl reload penumbra)" : "applies after a restart");
    return out;
}

namespace {

/// "source-tls" of source-tls.ca; empty for a name without a dot.
std::string family_of(const AnySetting& setting) {
    const auto& name = setting.name();
    return name.substr(0, name.find('.') == std::string::npos ? 0 : name.find('.'));
}

/// Each family of settings that has the same ones as another before it, and that other one.
std::map<std::string, std::string> repeated_families(const Registry& registry) {
    std::vector<std::pair<std::string, std::string>> families;  // with the facts of their settings, in their order
    for (const auto* setting : registry.all()) {
        const auto family = family_of(*setting);
        if (family.empty()) continue;
        auto found = std::ranges::find(families, family, [](const auto& one) { return one.first; });
        if (found == families.end()) found = families.insert(found, {family, ""});
        found->second += fmt::format("{} {} {} {}\n", setting->name().substr(family.size()), setting->kind(),
                                     setting->default_text(), limits_of(*setting));
    }
    std::map<std::string, std::string> repeated;
    for (auto one = families.begin(); one != families.end(); ++one) {
        const auto first = std::ranges::find(families, one->second, [](const auto& other) { return other.second; });
        const bool has_several = std::ranges::count(one->second, '\n') > 1;
        if (first != one && has_several) repeated.emplace(one->first, first->first);
    }
    return repeated;
}

}  // namespace

std::string as_markdown(const Registry& registry) {
    std::string out;
    std::string group;
    std::set<std::string> told;
    const auto repeated = repeated_families(registry);
    for (const auto* setting : registry.all()) {
        if (setting->group() != group) {
            group = setting->group();
            out += fmt::format("\n## {}\n\n| setting | value | default | limits | meaning |\n|---|---|---|---|---|\n",
                               group);
        }
        if (const auto same = repeated.find(family_of(*setting)); same != repeated.end()) {
            if (told.insert(same->first).second)
                out += fmt::format("| `{}.*` |  |  |  | As `{}.*`. |\n", same->first, same->second);
            continue;
        }
        out += fmt::format("| `{}` | {} | {} | {} | {} |\n", setting->name(), cell(setting->kind()),
                           default_of(*setting), cell(limits_of(*setting)), cell(setting->help()));
    }
    return out;
}

std::string as_yaml(const Registry& registry) {
    std::string out;
    std::string group;
    for (const auto* setting : registry.all()) {
        if (setting->group() != group) {
            group = setting->group();
            out += fmt::format("\n# --- {} ---\n", group);
        }
        out += "\n" + wrapped_comment(setting->help());
        if (const auto range = setting->range_text(); !range.empty()) out += wrapped_comment("Allowed: " + range);
        if (setting->live()) out += "# A reload applies a change.\n";
        if (setting->secret()) {
            out += fmt::format("#{}-file: /etc/penumbra/{}\n", setting->name(), setting->name());
        } else {
            out += fmt::format("{}{}: {}\n", setting->required() ? "" : "#", setting->name(), value_of(*setting));
        }
    }
    return out;
}

std::string yaml_entry(std::string_view comment, std::string_view name, const std::string& value) {
    return fmt::format("{}{}: {}\n", wrapped_comment(comment), name, quoted(value));
}

std::string show(const Registry& registry, bool all) {
    std::string out;
    for (const auto* setting : registry.all()) {
        const bool given = !setting->origin().empty();
        if (!given && !all) continue;
        const auto value = setting->secret() ? (given ? "'***'" : "''") : value_of(*setting);
        out += fmt::format("{:<44} # {}\n", fmt::format("{}: {}", setting->name(), value),
                           given ? setting->origin() : "default");
    }
    return out;
}

}  // namespace penumbra::config
