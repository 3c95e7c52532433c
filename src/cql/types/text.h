#pragma once

#include <algorithm>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

/// Words and quotes as CQL has them. Only ASCII letters have a case.
namespace penumbra::cql {

constexpr char lowercase_of(char c) {
    return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
}

inline std::string lowercase_of(std::string_view text) {
    std::string out(text);
    for (char& c : out) c = lowercase_of(c);
    return out;
}

inline bool same_but_for_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b, [](char x, char y) { return lowercase_of(x) == lowercase_of(y); });
}

inline bool is_among(std::string_view word, std::initializer_list<std::string_view> words) {
    return std::ranges::find(words, word) != words.end();
}

/// Whether the text is decimal digits after an optional minus sign.
inline bool is_integer_text(std::string_view text) {
    if (text.starts_with('-')) text.remove_prefix(1);
    return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
}

/// Encloses the text in `quote`, and doubles each `quote` inside it.
inline std::string enquote(std::string_view text, char quote) {
    std::string out(1, quote);
    for (const char c : text) out.append(c == quote ? 2 : 1, c);
    out += quote;
    return out;
}

/// Reads what the quote at `at` encloses, and moves `at` past it. Returns nothing if the quote is not closed.
inline std::optional<std::string> take_quoted(std::string_view text, std::size_t& at) {
    const char quote = text[at];
    std::string out;
    for (++at; at < text.size(); ++at) {
        if (text[at] == quote) {
            ++at;
            if (at == text.size() || text[at] != quote) return out;
        }
        out += text[at];
    }
    return std::nullopt;
}

}  // namespace penumbra::cql
