#pragma once

#include "base/result.h"

namespace penumbra::control {

inline auto stopping() {
    return fail(Errc::shutting_down, "penumbra is stopping");
}
inline auto too_many() {
    return fail(Errc::overloaded, "too many commands wait for their turn; try again");
}

}  // namespace penumbra::control
