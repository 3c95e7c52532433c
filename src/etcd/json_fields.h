#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

#include <boost/json/value.hpp>

/// Reads members of the JSON that etcd returns or stores. etcd omits zero, false and empty values, and writes 64-bit
/// numbers as strings. A missing member therefore has the empty value of its type.
namespace penumbra::etcd {

inline const boost::json::value& field(const boost::json::value& object, std::string_view name) {
    static const boost::json::value kNull;
    const auto* found = object.is_object() ? object.get_object().if_contains(name) : nullptr;
    return found ? *found : kNull;
}

inline std::string text(const boost::json::value& object, std::string_view name) {
    const auto* found = field(object, name).if_string();
    return found ? std::string(*found) : std::string();
}

inline std::int64_t number(const boost::json::value& object, std::string_view name) {
    if (const auto* found = field(object, name).if_int64()) return *found;
    const auto digits = text(object, name);
    std::int64_t value = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), value);
    return value;
}

inline bool flag(const boost::json::value& object, std::string_view name) {
    const auto* found = field(object, name).if_bool();
    return found && *found;
}

inline const boost::json::array& list(const boost::json::value& object, std::string_view name) {
    static const boost::json::array kEmpty;
    const auto* found = field(object, name).if_array();
    return found ? *found : kEmpty;
}

}  // namespace penumbra::etcd
