#include "sync/rows/value_cuts.h"

#include <algorithm>
#include <compare>
#include <cstdint>
#include <limits>

#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sync {

namespace {

using cql::TypeKind;

/// How values of a type stand on a line of whole numbers, in the order of the servers.
struct Line {
    std::uint64_t first = 0, last = 0;
    bool exact = false;  ///< one value for each number
    std::uint64_t (*number)(BytesView value) = nullptr;
    Bytes (*value)(std::uint64_t number) = nullptr;
};

constexpr std::uint64_t kSign = std::uint64_t{1} << 63;

template <class T, bool is_signed>
std::uint64_t number_of(BytesView value) {
    const auto raw = load_be<T>(value.data());
    if constexpr (is_signed) return static_cast<std::uint64_t>(std::int64_t{raw}) ^ kSign;
    return static_cast<std::uint64_t>(raw);
}
template <class T, bool is_signed>
Bytes value_of(std::uint64_t number) {
    Bytes out(sizeof(T));
    store_be<T>(out.data(), static_cast<T>(is_signed ? number ^ kSign : number));
    return out;
}
template <class T>
Line signed_line() {
    return {static_cast<std::uint64_t>(std::int64_t{std::numeric_limits<T>::min()}) ^ kSign,
            static_cast<std::uint64_t>(std::int64_t{std::numeric_limits<T>::max()}) ^ kSign, true, number_of<T, true>,
            value_of<T, true>};
}

/// The bits of a float, turned so that greater ones are greater: negative ones all over, others in their sign.
template <class T>
T in_order(T bits) {
    constexpr T sign = T{1} << (sizeof(T) * 8 - 1);
    return bits & sign ? static_cast<T>(~bits) : static_cast<T>(bits | sign);
}
template <class T>
T from_order(T bits) {
    constexpr T sign = T{1} << (sizeof(T) * 8 - 1);
    return bits & sign ? static_cast<T>(bits & ~sign) : static_cast<T>(~bits);
}
template <class T, T infinity>
Line float_line() {
    constexpr T sign = T{1} << (sizeof(T) * 8 - 1);
    return {in_order<T>(infinity | sign), in_order<T>(infinity), false,
            [](BytesView value) { return std::uint64_t{in_order(load_be<T>(value.data()))}; },
            [](std::uint64_t number) {
                Bytes out(sizeof(T));
                store_be<T>(out.data(), from_order(static_cast<T>(number)));
                return out;
            }};
}

constexpr std::uint64_t kLow12 = 0xFFF, kLow60 = (std::uint64_t{1} << 60) - 1;

/// The version, then the time of version 1 or the first bits of any other.
std::uint64_t number_of_uuid(BytesView value) {
    const auto high = load_be<std::uint64_t>(value.data());
    const auto version = high >> 12 & 0xF;
    const auto rest = version == 1 ? (high & kLow12) << 48 | (high >> 16 & 0xFFFF) << 32 | high >> 32
                                   : high >> 16 << 12 | (high & kLow12);
    return version << 60 | rest;
}
Bytes uuid_of_number(std::uint64_t number) {
    const auto version = number >> 60;
    const auto rest = number & kLow60;
    const auto high = version == 1 ? rest << 32 | (rest >> 32 & 0xFFFF) << 16 | version << 12 | rest >> 48
                                   : rest >> 12 << 16 | version << 12 | (rest & kLow12);
    Bytes out(16);
    store_be<std::uint64_t>(out.data(), high);
    store_be<std::uint64_t>(out.data() + 8, 0x8080808080808080);  // the first of its time in either order
    return out;
}

std::optional<Line> line_of(const cql::DataType& type) {
    constexpr std::uint64_t kNanosOfDay = 86'400'000'000'000;
    constexpr std::uint64_t kVersion1 = std::uint64_t{1} << 60;
    switch (type.kind) {
        case TypeKind::tinyint:
            return signed_line<std::int8_t>();
        case TypeKind::smallint:
            return signed_line<std::int16_t>();
        case TypeKind::int_:
            return signed_line<std::int32_t>();
        case TypeKind::bigint:
        case TypeKind::timestamp:
            return signed_line<std::int64_t>();
        case TypeKind::date:
            return Line{0, 0xFFFFFFFF, true, number_of<std::uint32_t, false>, value_of<std::uint32_t, false>};
        case TypeKind::time:
            return Line{0, kNanosOfDay - 1, true, number_of<std::uint64_t, false>, value_of<std::uint64_t, false>};
        case TypeKind::float_:
            return float_line<std::uint32_t, 0x7F800000>();
        case TypeKind::double_:
            return float_line<std::uint64_t, 0x7FF0000000000000>();
        case TypeKind::uuid:
            return Line{0, ~std::uint64_t{0}, false, number_of_uuid, uuid_of_number};
        case TypeKind::timeuuid:
            return Line{kVersion1, kVersion1 | kLow60, false, number_of_uuid, uuid_of_number};
        default:
            return std::nullopt;
    }
}

/// Characters (of blobs: bytes) of a text, and how many of them one number can hold.
struct Alphabet {
    std::uint64_t size;
    std::size_t digits;
};
std::optional<Alphabet> alphabet_of(const cql::DataType& type) {
    if (type.kind == TypeKind::text) return Alphabet{0x110000, 3};
    if (type.kind == TypeKind::ascii) return Alphabet{0x80, 9};
    if (type.kind == TypeKind::blob) return Alphabet{0x100, 7};
    return std::nullopt;
}

using Characters = std::vector<std::uint32_t>;

Characters characters_of(const cql::DataType& type, BytesView value) {
    Characters out;
    for (std::size_t at = 0; at < value.size();) {
        const auto first = std::uint32_t{value[at++]};
        if (type.kind != TypeKind::text || first < 0x80) {
            out.push_back(first);
            continue;
        }
        const int more = first >= 0xF0 ? 3 : first >= 0xE0 ? 2 : 1;
        auto character = first & (0x3Fu >> more);
        for (int i = 0; i < more && at < value.size(); ++i)
            character = character << 6 | (std::uint32_t{value[at++]} & 0x3F);
        out.push_back(character);
    }
    return out;
}

void append_character(const cql::DataType& type, std::uint32_t character, Bytes& out) {
    if (type.kind != TypeKind::text || character < 0x80) {
        out.push_back(static_cast<Byte>(character));
        return;
    }
    if (character >= 0xD800 && character < 0xE000) character = 0xD7FF;  // no characters
    const int more = character >= 0x10000 ? 3 : character >= 0x800 ? 2 : 1;
    constexpr std::uint32_t kHeads[] = {0, 0xC0, 0xE0, 0xF0};
    out.push_back(static_cast<Byte>(kHeads[more] | character >> (6 * more)));
    for (int i = more - 1; i >= 0; --i) out.push_back(static_cast<Byte>(0x80 | (character >> (6 * i) & 0x3F)));
}

/// Numbers that cut [first, last] evenly.
std::vector<std::uint64_t> cut_numbers(std::uint64_t first, std::uint64_t last, std::size_t pieces) {
    std::vector<std::uint64_t> cuts;
    if (first >= last) return cuts;
    const auto step = std::max<std::uint64_t>((last - first) / pieces, 1);
    for (std::size_t i = 1; i < pieces && (last - first) / step >= i; ++i) cuts.push_back(first + step * i);
    return cuts;
}

std::vector<Bytes> cut_texts(const cql::DataType& type, const Alphabet& alphabet, const std::optional<Bytes>& low,
                             const std::optional<Bytes>& high, std::size_t pieces) {
    const auto from = characters_of(type, low.value_or(Bytes{}));
    const auto to = characters_of(type, high.value_or(Bytes{}));
    std::size_t shared = 0;
    while (low && high && shared < from.size() && shared < to.size() && from[shared] == to[shared]) ++shared;
    const auto number = [&](const Characters& characters) {
        std::uint64_t out = 0;
        for (std::size_t i = shared; i < shared + alphabet.digits; ++i)
            out = out * alphabet.size + (i < characters.size() ? characters[i] : 0);
        return out;
    };
    std::uint64_t last = 1;
    for (std::size_t i = 0; i < alphabet.digits; ++i) last *= alphabet.size;
    std::vector<Bytes> cuts;
    for (auto cut : cut_numbers(low ? number(from) : 0, high ? number(to) : last - 1, pieces)) {
        Characters behind(alphabet.digits);
        for (auto at = behind.rbegin(); at != behind.rend(); ++at, cut /= alphabet.size)
            *at = static_cast<std::uint32_t>(cut % alphabet.size);
        while (!behind.empty() && behind.back() == 0) behind.pop_back();
        Bytes value;
        for (std::size_t i = 0; i < shared; ++i) append_character(type, from[i], value);
        for (const auto character : behind) append_character(type, character, value);
        cuts.push_back(std::move(value));
    }
    return cuts;
}

}  // namespace

std::vector<Bytes> cut_between(const cql::DataType& type, const std::optional<Bytes>& low,
                               const std::optional<Bytes>& high, std::size_t pieces) {
    std::vector<Bytes> cuts;
    if (const auto alphabet = alphabet_of(type)) {
        cuts = cut_texts(type, *alphabet, low, high, pieces);
    } else if (const auto line = line_of(type)) {
        // An empty value is one too, and the first of all.
        const auto first = low && !low->empty() ? line->number(*low) : line->first;
        const auto last = high ? (high->empty() ? line->first : line->number(*high)) : line->last;
        for (const auto cut : cut_numbers(first, last, pieces)) cuts.push_back(line->value(cut));
    }
    std::erase_if(cuts, [&](const Bytes& cut) {
        return (low && std::is_lteq(cql::compare_values(type, cut, *low))) ||
               (high && std::is_gteq(cql::compare_values(type, cut, *high)));
    });
    return cuts;
}

bool adjacent(const cql::DataType& type, const std::optional<Bytes>& low, const Bytes& high) {
    const auto line = line_of(type);
    if (!line || !line->exact || high.empty() || (low && low->empty())) return false;
    const auto number = line->number(high);
    return low ? number == line->number(*low) + 1 : number == line->first;
}

}  // namespace penumbra::sync
