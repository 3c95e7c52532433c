// Every source of randomness draws from the seed.

#include <algorithm>
#include <cstring>
#include <random>
#include <system_error>

#include <openssl/rand.h>
#include <sys/random.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

void fill(void* into, std::size_t size) {
    for (std::size_t at = 0; at < size; at += sizeof(std::uint64_t)) {
        const auto word = Kernel::running()->entropy().next();
        std::memcpy(static_cast<char*>(into) + at, &word, std::min(sizeof word, size - at));
    }
}

}  // namespace

extern "C" {

ssize_t getrandom(void* into, std::size_t size, unsigned flags) {
    if (!Kernel::running()) return REAL(getrandom)(into, size, flags);
    fill(into, size);
    return static_cast<ssize_t>(size);
}

int getentropy(void* into, std::size_t size) {
    if (!Kernel::running()) return REAL(getentropy)(into, size);
    fill(into, size);
    return 0;
}

int RAND_bytes(unsigned char* into, int size) {
    if (!Kernel::running()) return REAL(RAND_bytes)(into, size);
    fill(into, static_cast<std::size_t>(size));
    return 1;
}

}  // extern "C"

}  // namespace penumbra::sim::libc

// libstdc++ would use the RDSEED instruction. These definitions keep no state, so that an object works both inside and
// outside a simulation.

void std::random_device::_M_init(const std::string&) {}

void std::random_device::_M_fini() {}

std::random_device::result_type std::random_device::_M_getval() {
    result_type value = 0;
    if (getentropy(&value, sizeof value) != 0) throw std::system_error(errno, std::generic_category(), "getentropy");
    return value;
}
