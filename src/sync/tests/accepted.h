#pragma once

#include "sync/guard/acceptance.h"

namespace penumbra::sync::testing {

/// For the writes of a cluster without logins.
inline const std::optional<Acceptance> kAccepted = Acceptance::in_advance(nullptr);

}  // namespace penumbra::sync::testing
