#pragma once

#include <cstdint>
#include <utility>

#include <fmt/format.h>

#include "base/result.h"
#include "cql/protocol/error_message.h"

namespace penumbra::sim {

/// Cassandra refuses the statement with this code. The text is ours, so tests compare only codes.
template <class... Arguments>
auto refuse(cql::ErrorCode code, fmt::format_string<Arguments...> text, Arguments&&... arguments) {
    return fail(Errc::server, fmt::format(text, std::forward<Arguments>(arguments)...),
                static_cast<std::int32_t>(code));
}

template <class... Arguments>
auto invalid(fmt::format_string<Arguments...> text, Arguments&&... arguments) {
    return refuse(cql::ErrorCode::invalid, text, std::forward<Arguments>(arguments)...);
}

/// Cassandra may accept the statement, but the store does not model it.
template <class... Arguments>
auto unsupported(fmt::format_string<Arguments...> what, Arguments&&... arguments) {
    return fail(Errc::unsupported,
                "the simulation does not model " + fmt::format(what, std::forward<Arguments>(arguments)...));
}

/// Turns a failure of src/cql, which has judged a client's value, into the server's refusal.
template <class T>
Result<T> or_invalid(Result<T> result) {
    if (result || result.error().code == Errc::unsupported || result.error().code == Errc::server) return result;
    return invalid("{}", result.error().what);
}

}  // namespace penumbra::sim
