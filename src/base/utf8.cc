#include "base/utf8.h"

#include <algorithm>
#include <array>
#include <span>

namespace penumbra {

namespace {

struct Range {
    char32_t first, last;
};

bool is_in(std::span<const Range> ranges, char32_t point) {
    return std::ranges::any_of(ranges, [&](const Range& one) { return point >= one.first && point <= one.last; });
}

constexpr std::array<Range, 9> kSteering{{{0x00, 0x1f},
                                          {0x7f, 0x9f},
                                          {0x200b, 0x200f},
                                          {0x2028, 0x202e},
                                          {0x2060, 0x206f},
                                          {0xfeff, 0xfeff},
                                          {0xfff9, 0xfffb},
                                          {0x061c, 0x061c},
                                          {0xe0000, 0xe007f}}};

constexpr std::array<Range, 6> kCombining{
    {{0x0300, 0x036f}, {0x0483, 0x0489}, {0x1ab0, 0x1aff}, {0x1dc0, 0x1dff}, {0x20d0, 0x20ff}, {0xfe00, 0xfe0f}}};

constexpr std::array<Range, 11> kWide{{{0x1100, 0x115f},
                                       {0x2e80, 0x303e},
                                       {0x3041, 0xa4cf},
                                       {0xa960, 0xa97f},
                                       {0xac00, 0xd7a3},
                                       {0xf900, 0xfaff},
                                       {0xfe30, 0xfe6f},
                                       {0xff00, 0xff60},
                                       {0xffe0, 0xffe6},
                                       {0x1f300, 0x1faff},
                                       {0x20000, 0x3fffd}}};

}  // namespace

CodePoint code_point_at(std::string_view text, std::size_t at) {
    const auto first = static_cast<unsigned char>(text[at]);
    const CodePoint invalid{first, 1, false};
    if (first < 0x80) return {first, 1, true};
    const std::size_t length = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    if (first < 0xc2 || first > 0xf4 || at + length > text.size()) return invalid;
    char32_t value = first & (0x7fu >> length);
    for (std::size_t i = 1; i < length; ++i) {
        const auto next = static_cast<unsigned char>(text[at + i]);
        if ((next & 0xc0) != 0x80) return invalid;
        value = value << 6 | (next & 0x3fu);
    }
    constexpr std::array<char32_t, 5> kSmallest{0, 0, 0x80, 0x800, 0x10000};
    const bool surrogate = value >= 0xd800 && value <= 0xdfff;
    if (value < kSmallest[length] || surrogate || value > 0x10ffff) return invalid;
    return {value, length, true};
}

std::string_view whole_characters(std::string_view text, std::size_t bytes) {
    while (bytes > 0 && bytes < text.size() && (static_cast<unsigned char>(text[bytes]) & 0xC0U) == 0x80U) --bytes;
    return text.substr(0, bytes);
}

bool steers_terminal(char32_t point) {
    return is_in(kSteering, point);
}

std::size_t places(char32_t point) {
    if (point < 0x300) return 1;
    if (is_in(kCombining, point)) return 0;
    return is_in(kWide, point) ? 2 : 1;
}

}  // namespace penumbra
