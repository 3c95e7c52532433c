#pragma once

#include <compare>
#include <string>
#include <string_view>

#include "base/bytes.h"

/// The numbers of any size. A varint is a big-endian two's complement, and no bytes mean zero. A decimal is a scale of
/// four bytes and a varint.
namespace penumbra::cql {

/// The longest number that is converted to text or scaled. The time for both grows with the square of the length.
inline constexpr std::size_t kMaxNumberBytes = std::size_t{32} * 1024;

/// The shortest varint of an optional sign and decimal digits.
Result<Bytes> parse_varint(std::string_view text);
/// The caller keeps `varint` within kMaxNumberBytes.
std::string varint_text(BytesView varint);
/// Whether Java's BigInteger.toByteArray() gives these bytes: at least one, and none that only repeats the sign.
bool is_shortest_varint(BytesView varint);

std::weak_ordering compare_varints(BytesView a, BytesView b);
/// Compares by value, whatever the scales. The caller keeps both within kMaxNumberBytes.
std::weak_ordering compare_decimals(BytesView a, BytesView b);

}  // namespace penumbra::cql
