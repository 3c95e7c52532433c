#include "base/typed_text.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <utility>

#include <boost/locale/encoding_utf.hpp>
#include <fmt/format.h>

#include "base/utf8.h"

namespace penumbra {

namespace {

using namespace std::string_view_literals;

template <typename Unit>
std::basic_string<Unit> units_of(std::string_view bytes, std::endian order) {
    std::basic_string<Unit> units;
    units.reserve(bytes.size() / sizeof(Unit));
    for (std::size_t at = 0; at < bytes.size(); at += sizeof(Unit)) {
        std::uint32_t unit = 0;
        for (std::size_t i = 0; i < sizeof(Unit); ++i) {
            const auto byte = static_cast<unsigned char>(bytes[at + i]);
            const auto place = order == std::endian::little ? i : sizeof(Unit) - 1 - i;
            unit |= static_cast<std::uint32_t>(byte) << (8 * place);
        }
        units += static_cast<Unit>(unit);
    }
    return units;
}

template <typename Unit>
Result<std::string> convert(std::string_view bytes, std::endian order, std::string_view name) {
    const auto broken = [&] {
        return fail(
            Errc::malformed,
            fmt::format("{} starts with a UTF-{} byte order mark but is not valid in that encoding. Save it as UTF-8",
                        name, 8 * sizeof(Unit)));
    };
    if (bytes.size() % sizeof(Unit) != 0) return broken();
    try {
        return boost::locale::conv::utf_to_utf<char>(units_of<Unit>(bytes, order), boost::locale::conv::stop);
    } catch (const boost::locale::conv::conversion_error&) {
        return broken();
    }
}

Result<std::string> to_utf8(std::string_view bytes, std::string_view name) {
    // UTF-32 first: its little-endian mark starts with that of UTF-16.
    if (bytes.starts_with("\xff\xfe\0\0"sv)) return convert<char32_t>(bytes.substr(4), std::endian::little, name);
    if (bytes.starts_with("\0\0\xfe\xff"sv)) return convert<char32_t>(bytes.substr(4), std::endian::big, name);
    if (bytes.starts_with("\xff\xfe"sv)) return convert<char16_t>(bytes.substr(2), std::endian::little, name);
    if (bytes.starts_with("\xfe\xff"sv)) return convert<char16_t>(bytes.substr(2), std::endian::big, name);
    // Without a mark, a NUL beside the first character gives UTF-16 away: text has none.
    if (bytes.size() >= 2 && bytes[0] != '\0' && bytes[1] == '\0')
        return convert<char16_t>(bytes, std::endian::little, name);
    if (bytes.size() >= 2 && bytes[0] == '\0' && bytes[1] != '\0')
        return convert<char16_t>(bytes, std::endian::big, name);
    return std::string(bytes.starts_with("\xef\xbb\xbf"sv) ? bytes.substr(3) : bytes);
}

/// What editors and word processors put in the place of what was typed. YAML takes each for a letter.
constexpr std::array<std::pair<std::string_view, std::string_view>, 9> kLookAlikes{{
    {"\u201C", "a typographic quote; replace it with \" or '"},
    {"\u201D", "a typographic quote; replace it with \" or '"},
    {"\u201E", "a typographic quote; replace it with \" or '"},
    {"\u2018", "a typographic quote; replace it with \" or '"},
    {"\u2019", "a typographic quote; replace it with \" or '"},
    {"\u00A0", "a no-break space; replace it with a normal space"},
    {"\u200B", "an invisible character (U+200B); type the line again"},
    {"\uFEFF", "an invisible character (U+FEFF); type the line again"},
    {"\u2028", "an invisible line break (U+2028); type the line again"},
}};

/// The column of the first character, from 0; npos for an empty line and one that only has a comment.
std::size_t indent_of(std::string_view line) {
    const auto first = line.find_first_not_of(' ');
    return first == std::string_view::npos || line[first] == '#' ? std::string_view::npos : first;
}

/// Whether a line begins where none above it lets one begin: in the column of a line that it is beside, or further
/// right below one that has no value yet.
bool fits_nowhere(std::string_view text, int number) {
    const auto line = line_of(text, number);
    const auto indent = indent_of(line);
    if (indent == std::string_view::npos) return false;
    bool is_next = true;
    for (auto before = text.substr(0, static_cast<std::size_t>(line.data() - text.data())); !before.empty();) {
        before.remove_suffix(1);
        const auto above = before.substr(before.rfind('\n') + 1);
        before.remove_suffix(above.size());
        const auto start = indent_of(above);
        if (start == std::string_view::npos) continue;
        const auto count = [&](char c) { return std::ranges::count(above, c); };
        if (count('[') + count('{') != count(']') + count('}')) return false;  // in brackets every column will do
        const auto key = std::min(above.find_first_not_of("- ", start), above.size());  // behind the dashes of a list
        if (start == indent || key == indent) return false;
        if (indent > key) return !is_next || above.find(": ") != std::string_view::npos;
        is_next = false;
    }
    return !is_next;
}

std::optional<YamlSlip> slip_in(std::string_view text, int number) {
    const auto whole = line_of(text, number);
    const auto line = whole.substr(0, whole.find(" #"));
    const auto slip = [&](std::size_t column, std::string what) {
        return YamlSlip{number, static_cast<int>(column) + 1, std::move(what)};
    };
    const auto first = line.find_first_not_of(' ');
    if (first == std::string_view::npos || line[first] == '#') return std::nullopt;
    if (line[first] == '\t') return slip(first, "a tab indents this line; YAML requires spaces");
    if (line.substr(first).starts_with("```")) return slip(first, "a Markdown code fence; remove this line");
    for (const auto& [character, cause] : kLookAlikes) {
        const auto found = line.find(character);
        if (found != std::string_view::npos && line.find_first_of("\"'") > found)
            return slip(found, std::string(cause));
    }
    const auto colon = line.find(':');
    if (colon != std::string_view::npos && colon + 1 < line.size() &&
        line.find_first_of(" \t\"'[{", colon + 1) != colon + 1 && line.find(": ") == std::string_view::npos)
        return slip(colon + 1, "a space is missing after the colon");
    return std::nullopt;
}

}  // namespace

std::string_view line_of(std::string_view text, int number) {
    for (; number > 1; --number) {
        const auto end = text.find('\n');
        if (end == std::string_view::npos) return {};
        text.remove_prefix(end + 1);
    }
    return text.substr(0, text.find('\n'));
}

Result<std::string> decode_typed_text(std::string_view bytes, std::string_view name) {
    TRY(const auto text, to_utf8(bytes, name));
    std::string lines;
    lines.reserve(text.size());
    for (std::size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '\r' && at + 1 < text.size() && text[at + 1] == '\n') continue;
        lines += text[at] == '\r' ? '\n' : text[at];
    }
    return lines;
}

std::optional<std::size_t> find_foreign_byte(std::string_view text) {
    for (std::size_t at = 0; at < text.size();) {
        const auto point = code_point_at(text, at);
        if (!point.valid || point.value == 0) return at;
        at += point.length;
    }
    return std::nullopt;
}

std::optional<std::string_view> look_alike(std::string_view text) {
    for (const auto& [character, cause] : kLookAlikes) {
        if (text.find(character) != std::string_view::npos) return cause;
    }
    return std::nullopt;
}

std::optional<YamlSlip> find_yaml_slip(std::string_view text, int line) {
    for (const int at : {line, line - 1}) {
        if (auto found = slip_in(text, at)) return found;
    }
    if (!fits_nowhere(text, line)) return std::nullopt;
    const auto column = static_cast<int>(indent_of(line_of(text, line))) + 1;
    return YamlSlip{line, column, "the indentation of this line does not match the lines above it"};
}

}  // namespace penumbra
