#pragma once

#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include <boost/describe/enum.hpp>
#include <boost/describe/enumerators.hpp>
#include <boost/preprocessor/seq/for_each.hpp>
#include <boost/preprocessor/variadic/to_seq.hpp>

/// Lists the enumerators of `Enum` for enum_name() and parse_enum(). Use it once, in the namespace of the enum, in the
/// source file that defines its to_string(). The switch makes the compiler report an enumerator that the list lacks.
/// The names appear in JSON, metrics and stored records, so renaming a listed enumerator changes those formats.
#define ENUM_NAMES(Enum, ...)                                                                                         \
    [[maybe_unused]] inline void check_enum_names(Enum value) {                                                       \
        switch (value) { BOOST_PP_SEQ_FOR_EACH(ENUM_NAMES_CASE, Enum, BOOST_PP_VARIADIC_TO_SEQ(__VA_ARGS__)) break; } \
    }                                                                                                                 \
    BOOST_DESCRIBE_ENUM(Enum, __VA_ARGS__)                                                                            \
    static_assert(boost::describe::has_describe_enumerators<Enum>::value, "ENUM_NAMES is in the wrong namespace")
#define ENUM_NAMES_CASE(unused, Enum, enumerator) case Enum::enumerator:

namespace penumbra {

/// Each enumerator with its name. The underscore after a keyword, as in `static_`, is not part of the name.
template <class Enum>
inline constexpr auto kEnumNames = []<template <class...> class List, class... Entry>(List<Entry...>) {
    const auto trimmed = [](std::string_view name) { return name.substr(0, name.find_last_not_of('_') + 1); };
    return std::array{std::pair<Enum, std::string_view>(Entry::value, trimmed(Entry::name))...};
}(boost::describe::describe_enumerators<Enum>());

/// Returns `otherwise` for a value that is not an enumerator.
template <class Enum>
constexpr std::string_view enum_name(Enum value, std::string_view otherwise = "unknown") {
    for (const auto& [enumerator, name] : kEnumNames<Enum>) {
        if (enumerator == value) return name;
    }
    return otherwise;
}

/// The text must match a name exactly.
template <class Enum>
constexpr std::optional<Enum> parse_enum(std::string_view text) {
    for (const auto& [enumerator, name] : kEnumNames<Enum>) {
        if (name == text) return enumerator;
    }
    return std::nullopt;
}

}  // namespace penumbra
