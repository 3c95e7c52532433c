#include "proxy/plan/json_key.h"

#include <algorithm>
#include <cctype>

#include <boost/json/parse.hpp>

#include "cql/types/value.h"

namespace penumbra::proxy {

namespace {

std::string_view trim_json(std::string_view text) {
    constexpr std::string_view kBlank = " \t\r\n";
    text.remove_prefix(std::min(text.size(), text.find_first_not_of(kBlank)));
    return text.substr(0, text.find_last_not_of(kBlank) + 1);
}

/// Removes one name or value, and the separator after it, from the front of `rest`.
std::string_view take_json_item(std::string_view& rest) {
    std::size_t at = 0;
    bool in_string = false;
    for (int depth = 0; at < rest.size(); ++at) {
        const char c = rest[at];
        if (in_string) {
            in_string = c != '"';
            if (c == '\\') ++at;
        } else if (c == '"') {
            in_string = true;
        } else if (depth == 0 && (c == ',' || c == ':' || c == '}')) {
            break;
        } else {
            depth += static_cast<int>(c == '{' || c == '[') - static_cast<int>(c == '}' || c == ']');
        }
    }
    const auto item = trim_json(rest.substr(0, at));
    rest.remove_prefix(std::min(rest.size(), at + 1));
    return item;
}

/// The content of a JSON string. `storage` is used only if the string has escapes.
std::optional<std::string_view> json_string_content(std::string_view json, std::string& storage) {
    if (json.size() < 2 || json.front() != '"' || json.back() != '"') return std::nullopt;
    if (json.find('\\') == std::string_view::npos) return json.substr(1, json.size() - 2);
    boost::system::error_code error;
    const auto parsed = boost::json::parse(json, error);
    if (error) return std::nullopt;
    return storage = parsed.get_string();
}

/// A member's name is case-insensitive unless it contains its own quotes.
bool names_column(std::string_view name, std::string_view column) {
    if (name.size() > 1 && name.front() == '"' && name.back() == '"') return name.substr(1, name.size() - 2) == column;
    return std::ranges::equal(name, column, {}, [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
}

}  // namespace

std::optional<std::string_view> json_member(std::string_view object, std::string_view column) {
    auto rest = trim_json(object);
    if (!rest.starts_with('{')) return std::nullopt;
    rest.remove_prefix(1);
    std::optional<std::string_view> found;
    std::string storage;
    while (const auto name = json_string_content(take_json_item(rest), storage)) {
        const auto value = take_json_item(rest);
        if (!names_column(*name, column)) continue;
        if (found && found != value) return std::nullopt;  // servers disagree on which duplicate wins
        found = value;
    }
    return found;
}

std::optional<Bytes> json_key_value(const cql::DataType& type, std::string_view json) {
    json = trim_json(json);
    if (json == "null" || !type.elements.empty()) return std::nullopt;
    std::string storage;
    const auto content = json_string_content(json, storage);
    if (type.kind == cql::TypeKind::text || type.kind == cql::TypeKind::ascii)
        return content ? std::optional(copy_of(bytes_of(*content))) : std::nullopt;
    if (type.kind == cql::TypeKind::decimal || type.kind == cql::TypeKind::float_) return std::nullopt;
    if (type.kind == cql::TypeKind::timestamp && content && cql::lacks_zone(*content)) return std::nullopt;
    auto value = cql::from_text(type, content.value_or(json));
    return value ? std::optional(std::move(value).value()) : std::nullopt;
}

std::optional<std::string_view> json_first_element(std::string_view array) {
    if (!array.starts_with('[') || !array.ends_with(']')) return std::nullopt;
    auto elements = array.substr(1, array.size() - 2);
    return take_json_item(elements);
}

}  // namespace penumbra::proxy
