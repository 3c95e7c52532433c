#include "control/store/row_archive.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/sha.h>

#include "control/store/state_format.h"

namespace penumbra::control {

namespace {

std::string sha256_of(std::string_view bytes) {
    std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
    SHA256(reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size(), digest.data());
    return fmt::format("{:02x}", fmt::join(digest, ""));
}

std::string_view take_until(std::string_view& rest, char separator) {
    const auto word = rest.substr(0, rest.find(separator));
    rest.remove_prefix(std::min(word.size() + 1, rest.size()));
    return word;
}

Result<std::string> take_sized(std::string_view& rest) {
    const auto size = parse_number(take_until(rest, ' '));
    if (!size || *size >= rest.size()) return fail(Errc::corrupt, "a row has a wrong length");
    std::string text(rest.substr(0, *size));
    rest.remove_prefix(*size + 1);
    return text;
}

}  // namespace

std::string pack_rows(std::string_view kind, const Rows& rows) {
    std::string body;
    for (const auto& [key, value] : rows) body += fmt::format("{} {}\n{} {}\n", key.size(), key, value.size(), value);
    return fmt::format("{} {} {}\n", kind, kStateFormat, sha256_of(body)) + body;
}

Result<Rows> unpack_rows(std::string_view kind, std::string_view bytes) {
    auto header = take_until(bytes, '\n');
    if (take_until(header, ' ') != kind) return fail(Errc::corrupt, fmt::format("this is not a {} file", kind));
    const auto format = parse_number(take_until(header, ' '));
    if (!format) return fail(Errc::corrupt, "the first line has no format number: the file is damaged");
    TRY(check_format(*format));
    if (header != sha256_of(bytes))
        return fail(Errc::corrupt, "the checksum does not match: the file is damaged or truncated");
    Rows rows;
    while (!bytes.empty()) {
        TRY(auto key, take_sized(bytes));
        TRY(auto value, take_sized(bytes));
        rows.emplace_hint(rows.end(), std::move(key), std::move(value));
    }
    return rows;
}

}  // namespace penumbra::control
