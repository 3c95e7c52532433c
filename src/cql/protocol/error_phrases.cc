#include "cql/protocol/error_phrases.h"

#include <algorithm>
#include <cctype>

namespace penumbra::cql {

bool mentions(std::string_view message, std::initializer_list<std::string_view> phrases) {
    const auto lowercase = [](unsigned char c) { return static_cast<char>(std::tolower(c)); };
    return std::ranges::any_of(
        phrases, [&](std::string_view phrase) { return !std::ranges::search(message, phrase, {}, lowercase).empty(); });
}

bool reports_unknown_name(std::string_view message) {
    return mentions(message, {"unconfigured table", "does not exist", "doesn't exist", "can't find a keyspace",
                              "undefined column", "undefined name", "unknown cf", "unknown identifier", "unknown field",
                              "unknown function", "unrecognized name", "unrecognized column"});
}

}  // namespace penumbra::cql
