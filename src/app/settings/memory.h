#pragma once

#include <cstddef>

#include "app/settings/settings.h"
#include "base/result.h"

namespace penumbra::app {

/// How --memory-budget is divided, in bytes; or, where none is given, what is enough: up to half of the memory that
/// this process may use, as clients' sockets, schemas and the program itself need some too.
struct Memory {
    std::size_t per_shard = 0;  ///< for requests and answers
    std::size_t journal = 0;    ///< an eighth of all: for the index of pending writes, or for their replay
};
Memory memory_of(const Settings& settings, std::size_t shards, std::size_t machine = 0);

/// Errc::invalid_argument, with what to give instead, where a shard could not hold one request of --max-frame.
Status check_memory(const Settings& settings, std::size_t shards, std::size_t machine = 0);

}  // namespace penumbra::app
