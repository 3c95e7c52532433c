#include "base/error.h"

#include <system_error>

#include <fmt/format.h>

#include "base/enum_names.h"

namespace penumbra {

ENUM_NAMES(Errc, invalid_argument, malformed, unsupported, not_found, already_exists, conflict, unavailable, timeout,
           closed, overloaded, shutting_down, cancelled, server, io, corrupt, internal);
std::string_view to_string(Errc code) {
    return enum_name(code);
}

Error::Error(Errc c, std::string text, std::int32_t d) : code(c), detail(d), what(std::move(text)) {}
Error::Error(const Error&) = default;
Error::Error(Error&&) noexcept = default;
Error& Error::operator=(const Error&) = default;
Error& Error::operator=(Error&&) noexcept = default;
Error::~Error() = default;

Error Error::in(std::string_view context) const& {
    return {code, fmt::format("{}: {}", context, what), detail};
}

Error Error::in(std::string_view context) && {
    what.insert(0, ": ");
    what.insert(0, context);
    return std::move(*this);
}

Error system_error(std::string_view operation, std::string_view thing, int errno_value) {
    return {Errc::io, fmt::format("{} {}: {}", operation, thing, std::generic_category().message(errno_value)),
            errno_value};
}

std::string to_string(const Error& error) {
    return fmt::format("{}: {}", to_string(error.code), error.what);
}

}  // namespace penumbra
