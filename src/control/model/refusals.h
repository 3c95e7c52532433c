#pragma once

#include <string_view>

#include "base/result.h"

namespace penumbra::control {

inline auto stopping() {
    return fail(Errc::shutting_down, "penumbra is stopping");
}
inline auto too_many() {
    return fail(Errc::overloaded, "too many commands wait for their turn; try again");
}
inline Status check_reason(bool force, std::string_view reason) {
    if (!force || !reason.empty()) return ok();
    return fail(Errc::invalid_argument, "--force requires a --reason for the audit log");
}

}  // namespace penumbra::control
