// Penumbra hashes each password 600,000 times, which takes longer than a round.

#include <openssl/evp.h>

#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

extern "C" int PKCS5_PBKDF2_HMAC(const char* password, int size, const unsigned char* salt, int salt_size,
                                 int iterations, const EVP_MD* digest, int key_size, unsigned char* key) {
    return REAL(PKCS5_PBKDF2_HMAC)(password, size, salt, salt_size, Kernel::running() ? 1 : iterations, digest,
                                   key_size, key);
}

}  // namespace penumbra::sim::libc
