#include "sim/os/libc/interpose.h"

#include <dlfcn.h>

namespace penumbra::sim::libc {

void* find_original(const char* name) {
    void* const original = dlsym(RTLD_NEXT, name);
    // An ASSERT would print and abort, and both need an original.
    if (!original) __builtin_trap();
    return original;
}

std::string gather(const iovec* parts, std::size_t count) {
    std::string bytes;
    for (const auto& part : std::span(parts, count))
        bytes.append(static_cast<const char*>(part.iov_base), part.iov_len);
    return bytes;
}

}  // namespace penumbra::sim::libc
