#pragma once

#include <sys/types.h>

#include "base/result.h"

namespace penumbra {

/// The user who opened the other end of a TCP connection on loopback. Fails if that end is closed, or if the kernel
/// does not tell. It is one lookup in the kernel's hash table (sock_diag), and does not block.
Result<uid_t> peer_user(int connection);

}  // namespace penumbra
