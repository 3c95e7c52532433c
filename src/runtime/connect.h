#pragma once

#include "runtime/async.h"
#include "runtime/stream.h"

namespace penumbra {

/// As connect() of stream.h, but it also fails when `stop` is requested. `stop` may be null.
Task<Result<int>> connect(Endpoint to, Deadline by, std::uint16_t source_port, StopSignal* stop);

}  // namespace penumbra
