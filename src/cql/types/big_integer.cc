#include "cql/types/big_integer.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <iterator>

// This header compiles slowly, so no other file includes it.
#include <boost/multiprecision/cpp_int.hpp>

namespace penumbra::cql {

namespace {

namespace mp = boost::multiprecision;
using BigInteger = mp::number<mp::cpp_int_backend<>, mp::et_off>;

bool is_negative_varint(BytesView varint) {
    return !varint.empty() && varint[0] >= 0x80;
}

/// Drops the leading bytes that only repeat the sign.
BytesView shortened(BytesView varint) {
    static constexpr Byte kZero = 0;
    if (varint.empty()) return {&kZero, 1};
    while (varint.size() > 1 && varint[0] == (varint[1] >= 0x80 ? 0xFF : 0)) varint = varint.subspan(1);
    return varint;
}

void complement(Bytes& bytes) {
    for (auto& byte : bytes) byte = static_cast<Byte>(~byte);
}

// Boost reads and writes magnitudes. The complement of a negative number n is the magnitude -n - 1.
BigInteger number_of(BytesView varint) {
    BigInteger number;
    if (varint.empty()) return number;
    Bytes lowest_first(varint.rbegin(), varint.rend());  // Boost copies this order as a block.
    const bool negative = is_negative_varint(varint);
    if (negative) complement(lowest_first);
    mp::import_bits(number, lowest_first.data(), lowest_first.data() + lowest_first.size(), 8, false);
    if (negative) (++number).backend().negate();
    return number;
}

Bytes varint_of(const BigInteger& number) {
    Bytes bytes;
    bytes.reserve(1 + number.backend().size() * sizeof(mp::limb_type));
    bytes.push_back(0);  // room for the sign
    mp::export_bits(number < 0 ? -number - 1 : number, std::back_inserter(bytes), 8);
    if (number < 0) complement(bytes);
    bytes.erase(bytes.begin(), bytes.end() - std::ssize(shortened(bytes)));
    return bytes;
}

}  // namespace

Result<Bytes> parse_varint(std::string_view text) {
    const bool negative = text.starts_with('-');
    if (negative || text.starts_with('+')) text.remove_prefix(1);
    if (text.empty()) return fail(Errc::invalid_argument, "a number has no digits");
    // Boost takes a leading zero for octal, and throws at any other character than a digit.
    while (text.size() > 1 && text[0] == '0') text.remove_prefix(1);
    if (text.size() > kMaxNumberBytes * 2)
        return fail(Errc::unsupported, "a number of " + std::to_string(text.size()) + " digits is too long");
    if (const auto other = std::ranges::find_if(text, [](char c) { return c < '0' || c > '9'; }); other != text.end())
        return fail(Errc::invalid_argument, std::string("'") + *other + "' is not a digit");
    BigInteger number(std::string(text).c_str());
    if (negative) number.backend().negate();
    return varint_of(number);
}

std::string varint_text(BytesView varint) {
    return number_of(varint).str();
}

bool is_shortest_varint(BytesView varint) {
    return shortened(varint).size() == varint.size();
}

std::weak_ordering compare_varints(BytesView a, BytesView b) {
    a = shortened(a);
    b = shortened(b);
    const bool negative = is_negative_varint(a);
    if (negative != is_negative_varint(b)) return negative ? std::weak_ordering::less : std::weak_ordering::greater;
    if (a.size() != b.size()) return negative ? b.size() <=> a.size() : a.size() <=> b.size();
    return std::memcmp(a.data(), b.data(), a.size()) <=> 0;
}

std::weak_ordering compare_decimals(BytesView a, BytesView b) {
    const std::int64_t scale_a = load_be<std::int32_t>(a.data());
    const std::int64_t scale_b = load_be<std::int32_t>(b.data());
    if (scale_a == scale_b) return compare_varints(a.subspan(4), b.subspan(4));
    auto left = number_of(a.subspan(4));
    auto right = number_of(b.subspan(4));
    if (left.sign() * right.sign() <= 0) return left.sign() <=> right.sign();
    // Scales can differ by 2^32, and such a power of ten takes minutes. So only numbers of similar size are scaled.
    // The logarithm of a magnitude is at most 0.302 above its estimate.
    const auto estimate = [](const BigInteger& number, std::int64_t scale) {
        return static_cast<double>(mp::msb(mp::abs(number))) * std::log10(2.0) - static_cast<double>(scale);
    };
    if (const double above = estimate(left, scale_a) - estimate(right, scale_b); std::abs(above) > 1)
        return above * left.sign() < 0 ? std::weak_ordering::less : std::weak_ordering::greater;
    (scale_a < scale_b ? left : right) *= mp::pow(BigInteger(10), static_cast<unsigned>(std::abs(scale_a - scale_b)));
    return left.compare(right) <=> 0;
}

}  // namespace penumbra::cql
