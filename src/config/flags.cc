#include "config/flags.h"

#include <algorithm>
#include <map>
#include <ranges>

#include <CLI/CLI.hpp>
#include <fmt/format.h>

#include "config/codec.h"

namespace penumbra::config {

namespace {

/// Ends every command line, so that a last flag without a value looks like any other flag without one.
constexpr const char* kEndOfFlags = "--";

void declare_flags(const Registry& registry, CLI::App& app) {
    const auto declare = [&app](const std::string& name, std::string_view kind) {
        auto* option = app.add_option("--" + name)->option_text(std::string(kind))->take_all();
        if (kind == Codec<bool>::kKind) option->expected(0, 1)->default_str("on");
    };
    app.set_help_flag();
    app.allow_extras();
    declare("config", "FILE");
    for (const auto* setting : registry.all()) {
        declare(setting->name(), setting->kind());
        if (setting->secret()) declare(setting->name() + "-file", "PATH");
    }
}

/// CLI11 takes the words in reverse order. After `--name=` it would take the next word as the value.
std::vector<std::string> words_for_parser(const std::vector<std::string>& args) {
    std::vector<std::string> words{kEndOfFlags};
    for (const auto& word : std::views::reverse(args)) {
        if (word.starts_with("--") && word.find('=') == word.size() - 1) words.emplace_back();
        words.push_back(word);
    }
    return words;
}

std::string why_unexpected(const Registry& registry, const std::string& word) {
    if (!word.starts_with("--") || word == kEndOfFlags)
        return fmt::format("'{}' is not a flag; settings are given as --name value", word);
    const auto flag = word.substr(0, word.find('='));
    const auto meant = registry.nearest(flag.substr(2));
    return fmt::format("unknown flag {}; {}", flag,
                       meant.empty() ? "--help lists them all" : fmt::format("did you mean --{}?", meant));
}

}  // namespace

Result<std::vector<Flag>> parse_flags(const Registry& registry, const std::vector<std::string>& args) {
    CLI::App app;
    try {
        declare_flags(registry, app);
        app.parse(words_for_parser(args));
    } catch (const CLI::Error& error) {
        return fail(Errc::invalid_argument, error.what());
    }
    std::vector<Flag> flags;
    std::map<const CLI::Option*, std::size_t> taken;
    for (const auto* option : app.parse_order()) {
        const auto& name = option->get_single_name();
        const auto& value = option->results().at(taken[option]++);
        if (value.starts_with("--") && std::ranges::count(args, fmt::format("--{}={}", name, value)) == 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("--{0} requires a value: --{0} {1}", name, option->get_option_text()));
        }
        flags.push_back({name, value});
    }
    auto unexpected = app.remaining();
    if (!unexpected.empty() && unexpected.back() == kEndOfFlags) unexpected.pop_back();
    if (!unexpected.empty()) return fail(Errc::invalid_argument, why_unexpected(registry, unexpected.front()));
    return flags;
}

}  // namespace penumbra::config
