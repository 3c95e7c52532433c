#include "cli/text/json_view.h"

#include <algorithm>
#include <cmath>

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "base/utf8.h"

namespace penumbra::cli {

namespace json = boost::json;

const json::value* find(const json::value& in, std::string_view at) {
    const json::value* value = &in;
    while (!at.empty()) {
        const auto* object = value->if_object();
        if (!object) return nullptr;
        const auto step = at.substr(0, at.find('/'));
        at.remove_prefix(std::min(at.size(), step.size() + 1));
        value = object->if_contains({step.data(), step.size()});
        if (!value) return nullptr;
    }
    return value;
}

const json::value* find_object(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    return value && value->is_object() ? value : nullptr;
}

bool has_number(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    return value && value->is_number();
}

std::string printable(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    for (std::size_t at = 0; at < text.size();) {
        const auto point = code_point_at(text, at);
        if (point.valid && !steers_terminal(point.value)) {
            out.append(text, at, point.length);
        } else if (point.value > 0xff) {
            out += fmt::format("\\u{{{:04x}}}", static_cast<std::uint32_t>(point.value));
        } else {
            out += fmt::format("\\x{:02x}", static_cast<std::uint32_t>(point.value));
        }
        at += point.length;
    }
    return out;
}

/// Writes the server's times as "2026-11-22 17:00:00 UTC": a member such as `created_at` or `since`, and a time within
/// a sentence. A tenant and a quoted value are the application's data, and stay as they are.
static std::string with_readable_times(std::string words, std::string_view member) {
    constexpr std::string_view kShape = "0000-00-00T00:00:00Z";
    const auto fits = [](char one, char shape) { return shape == '0' ? one >= '0' && one <= '9' : one == shape; };
    for (std::size_t at = 0; at + kShape.size() <= words.size(); ++at) {
        if (!std::ranges::equal(std::string_view(words).substr(at, kShape.size()), kShape, fits)) continue;
        const bool is_quoted = words.find('\'') < at && words.find('\'', at) != std::string::npos;
        if (at == 0 ? member.ends_with("at") || member.ends_with("since") : words[at - 1] == ' ' && !is_quoted)
            words.replace(at, kShape.size(), fmt::format("{} {} UTC", words.substr(at, 10), words.substr(at + 11, 8)));
    }
    return words;
}

std::string text(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    if (!value) return "-";
    switch (value->kind()) {
        case json::kind::string:
            return value->get_string().empty() ? "-" : with_readable_times(printable(value->get_string()), at);
        case json::kind::int64:
            return fmt::format("{}", value->get_int64());
        case json::kind::uint64:
            return fmt::format("{}", value->get_uint64());
        case json::kind::double_:
            return fmt::format("{:.1f}", value->get_double());
        case json::kind::bool_:
            return value->get_bool() ? "yes" : "no";
        case json::kind::null:
        case json::kind::array:
        case json::kind::object:
            return "-";
    }
    return "-";
}

std::string text_or_empty(const json::value& in, std::string_view at) {
    const auto value = text(in, at);
    return value == "-" ? "" : value;
}

std::string joined_texts(const json::value& in, std::string_view at, std::string_view if_empty) {
    std::string out;
    for (const auto& one : list(in, at)) out += (out.empty() ? "" : ", ") + text(one, "");
    return out.empty() ? std::string(if_empty) : out;
}

std::string joined_values(const json::value& in, std::string_view at, std::string_view if_empty) {
    std::string out;
    for (const auto& one : list(in, at)) {
        const auto value = one.is_string() ? printable(one.get_string()) : text(one, "");
        out += fmt::format("{}'{}'", out.empty() ? "" : ", ", boost::replace_all_copy(value, "'", "''"));
    }
    return out.empty() ? std::string(if_empty) : out;
}

json::value member_or_null(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    return value ? *value : json::value();
}

double number(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    if (!value) return 0;
    if (value->is_double()) return value->get_double();
    if (value->is_int64()) return static_cast<double>(value->get_int64());
    if (value->is_uint64()) return static_cast<double>(value->get_uint64());
    return 0;
}

std::uint64_t count(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    if (value && value->is_uint64()) return value->get_uint64();
    const double rounded = std::round(number(in, at));
    return rounded > 0 && rounded < 1.8e19 ? static_cast<std::uint64_t>(rounded) : 0;
}

bool truth(const json::value& in, std::string_view at) {
    const auto* value = find(in, at);
    return value && value->is_bool() && value->get_bool();
}

const json::array& list(const json::value& in, std::string_view at) {
    static const json::array kNone;
    const auto* value = find(in, at);
    return value && value->is_array() ? value->get_array() : kNone;
}

}  // namespace penumbra::cli
