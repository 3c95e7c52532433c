#pragma once

#include <string_view>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "base/result.h"

namespace penumbra::control {

/// Parses a stored row and passes it to `decode`, which may use the throwing accessors of Boost.JSON.
template <class Record, std::invocable<const boost::json::object&> Decode>
Result<Record> decode_row(std::string_view key, std::string_view text, Decode decode) {
    boost::json::parse_options options;
    options.allow_invalid_utf8 = true;  // an error text or a statement may be cut inside a character
    std::string why;
    try {
        const auto row = boost::json::parse(text, {}, options);
        Result<Record> record = decode(row.as_object());
        if (record) return record;
        why = record.error().what;
    } catch (const std::exception& error) {
        why = error.what();
    }
    return fail(Errc::corrupt,
                fmt::format("state store: the row {} is damaged ({}). Restore a backup with `penumbra state restore`",
                            key, why));
}

inline std::string text_column(const boost::json::object& row, std::string_view name) {
    return row.at(name).is_null() ? std::string() : std::string(row.at(name).as_string());
}
inline std::uint64_t count_column(const boost::json::object& row, std::string_view name) {
    return row.at(name).to_number<std::uint64_t>();
}
inline std::optional<std::int64_t> optional_column(const boost::json::object& row, std::string_view name) {
    if (row.at(name).is_null()) return std::nullopt;
    return row.at(name).as_int64();
}

template <class T>
void read_member(const boost::json::value& in, std::string_view name, T& member) {
    member = boost::json::value_to<T>(in.at(name));
}

}  // namespace penumbra::control
