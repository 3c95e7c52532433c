#pragma once

#include <functional>

namespace penumbra {

/// Work for a shard or a worker. It may own move-only values.
using Job = std::move_only_function<void()>;

}  // namespace penumbra
