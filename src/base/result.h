#pragma once

#include <expected>
#include <string>
#include <utility>

#include <boost/config/helper_macros.hpp>

#include "base/error.h"

namespace penumbra {

/// A T, or the Error that prevented it. Test it, or use TRY, before reading either.
template <class T>
using Result = std::expected<T, Error>;

using Status = Result<void>;

/// Converts to any Result.
using Failure = std::unexpected<Error>;

inline Status ok() {
    return {};
}

/// `return fail(Errc::malformed, "...")` works in any function that returns a Result.
[[gnu::cold]] Failure fail(Errc code, std::string what, std::int32_t detail = 0);
[[gnu::cold]] Failure fail(const Error& error);
[[gnu::cold]] Failure fail(Error&& error);

}  // namespace penumbra

/// TRY(expression) returns the expression's failure to the caller. TRY(auto x, expression) also declares its value.
#define TRY(first, ...) PENUMBRA_TRY##__VA_OPT__(_VALUE)(return, PENUMBRA_TRIED, first __VA_OPT__(, ) __VA_ARGS__)
/// The same inside a coroutine.
#define CO_TRY(first, ...) PENUMBRA_TRY##__VA_OPT__(_VALUE)(co_return, PENUMBRA_TRIED, first __VA_OPT__(, ) __VA_ARGS__)

/// Awaits a Task of a Result, and returns its failure from the calling coroutine.
#define AWAIT_OK(...) PENUMBRA_TRY(co_return, PENUMBRA_TRIED, co_await __VA_ARGS__)
/// The same, and declares its value: AWAIT_VALUE(const auto rows, session.select(text)).
#define AWAIT_VALUE(declaration, ...) PENUMBRA_TRY_VALUE(co_return, PENUMBRA_TRIED, declaration, co_await __VA_ARGS__)

#define PENUMBRA_TRIED BOOST_JOIN(tried_, __COUNTER__)
#define PENUMBRA_TRY(leave, tried, ...)                                                  \
    do {                                                                                 \
        auto&& tried = (__VA_ARGS__);                                                    \
        if (!tried) leave ::penumbra::fail(static_cast<decltype(tried)>(tried).error()); \
    } while (false)
#define PENUMBRA_TRY_VALUE(leave, tried, declaration, ...)        \
    auto tried = (__VA_ARGS__);                                   \
    if (!tried) leave ::penumbra::fail(std::move(tried).error()); \
    declaration = *std::move(tried)
