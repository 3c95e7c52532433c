#pragma once

#include <algorithm>
#include <charconv>
#include <optional>
#include <string_view>
#include <vector>

namespace penumbra::yaml {

/// Returns what stands before the first separator, and removes both from `text`. Without a separator it takes all.
inline std::string_view take_until(std::string_view& text, std::string_view separators) {
    const auto part = text.substr(0, text.find_first_of(separators));
    text.remove_prefix(std::min(part.size() + 1, text.size()));
    return part;
}

/// The line is returned without its end, which may be CR LF.
inline std::string_view take_line(std::string_view& text) {
    auto line = take_until(text, "\n");
    if (line.ends_with('\r')) line.remove_suffix(1);
    return line;
}

/// The parts between separators that are not empty.
inline std::vector<std::string_view> words_of(std::string_view text, std::string_view separators) {
    std::vector<std::string_view> words;
    while (!text.empty()) {
        if (const auto word = take_until(text, separators); !word.empty()) words.push_back(word);
    }
    return words;
}

inline std::string_view trim(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

/// Returns nothing unless the whole text is the number. An integer may be given a base.
template <class T>
std::optional<T> parse_number(std::string_view text, auto... base) {
    T value = 0;
    const auto result = std::from_chars(text.data(), text.data() + text.size(), value, base...);
    if (result.ec != std::errc() || result.ptr != text.data() + text.size()) return std::nullopt;
    return value;
}

}  // namespace penumbra::yaml
