#pragma once

#include <cstddef>
#include <string_view>

/// Text of users as a terminal takes it, code point by code point.
namespace penumbra {

struct CodePoint {
    char32_t value = 0;      ///< of a byte that begins no character: that byte
    std::size_t length = 1;  ///< in bytes
    bool valid = true;
};
/// `at` lies within the text.
CodePoint code_point_at(std::string_view text, std::size_t at);

/// The first `bytes` bytes of the text, or fewer if that would split a character.
std::string_view whole_characters(std::string_view text, std::size_t bytes);

/// Whether a terminal may do something else with it than show it: control characters, those that turn the direction of
/// what follows, and those that take no place and change no letter.
bool steers_terminal(char32_t point);

/// Places that a terminal gives it: none for an accent on the letter before, two for Chinese, Japanese, Korean, emoji.
std::size_t places(char32_t point);

}  // namespace penumbra
