#include "app/settings/settings_schema.h"

#include <boost/algorithm/string/case_conv.hpp>
#include <boost/json.hpp>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "app/settings/settings.h"

namespace penumbra::app {

namespace {

namespace json = boost::json;
using config::Codec;

/// The program reads every scalar as text, so a value may also come in quotes.
json::object type_of(std::string_view kind) {
    const auto text_or = [](const char* type, std::string_view pattern) {
        return json::object{{"type", json::array{"string", type}}, {"pattern", fmt::format("^({})$", pattern)}};
    };
    const auto with_unit = [&](std::string_view units) {
        auto schema = text_or("integer", fmt::format("0|[0-9]*\\.?[0-9]+({})", units));
        // Only zero requires no unit.
        schema["minimum"] = 0;
        schema["maximum"] = 0;
        return schema;
    };
    if (kind == Codec<bool>::kKind)
        return text_or("boolean", "on|off|true|false|yes|no|On|Off|True|False|Yes|No|ON|OFF|TRUE|FALSE|YES|NO");
    if (kind == Codec<int>::kKind) return text_or("integer", "[0-9]+");
    if (kind == Codec<Nanos>::kKind) return with_unit("ns|us|ms|s|m|h|d");
    if (kind == Codec<config::Share>::kKind) return with_unit("%");
    if (kind == Codec<config::Size>::kKind) return text_or("integer", "[0-9]*\\.?[0-9]+(k|[KMGT]i?)?B?");
    if (kind == Codec<std::vector<std::string>>::kKind) return {{"type", json::array{"string", "array"}}};
    return {{"type", json::array{"string", "number", "boolean"}}};
}

json::object schema_of(const config::AnySetting& setting) {
    auto schema = type_of(setting.kind());
    const auto range = setting.range();
    if (setting.kind() == Codec<int>::kKind) {
        schema["minimum"] = json::parse(range.min.empty() ? "0" : range.min);
        if (!range.max.empty()) schema["maximum"] = json::parse(range.max);
    } else {
        if (!range.min.empty()) schema["x-minimum"] = range.min;
        if (!range.max.empty()) schema["x-maximum"] = range.max;
    }
    json::array choices;
    for (const auto& choice : range.choices) {
        choices.emplace_back(choice);
        // YAML reads a choice such as 1.2 as a number.
        boost::system::error_code no_number;
        const auto number = json::parse(choice, no_number);
        choices.push_back(no_number ? json::value(boost::to_upper_copy(choice)) : number);
    }
    if (!choices.empty()) schema["enum"] = std::move(choices);
    if (setting.live()) schema["x-live"] = true;
    return schema;
}

}  // namespace

std::string settings_schema() {
    const Settings settings;
    std::vector<std::string> lines;
    for (const auto* setting : settings.registry.all()) {
        const auto schema = json::serialize(schema_of(*setting));
        lines.push_back(fmt::format("  \"{}\": {}", setting->name(), schema));
        if (setting->secret()) lines.push_back(fmt::format("  \"{}-file\": {}", setting->name(), schema));
    }
    return fmt::format("{{\"type\": \"object\", \"additionalProperties\": false, \"properties\": {{\n{}\n}}}}\n",
                       fmt::join(lines, ",\n"));
}

}  // namespace penumbra::app
