#include "journal/crc32c.h"

#include <cstring>

#include <boost/crc.hpp>

#if defined(__aarch64__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

namespace penumbra::journal {

std::uint32_t crc32c_by_table(BytesView bytes, std::uint32_t before) {
    constexpr std::uint32_t kCastagnoli = 0x1edc6f41;
    // Boost takes the first remainder with its bits reversed. A reflected sum of no bytes reverses them.
    const auto remainder = boost::crc_basic<32>(kCastagnoli, ~before, 0, true, true).checksum();
    boost::crc_optimal<32, kCastagnoli, 0, 0xffffffff, true, true> sum(remainder);
    sum.process_bytes(bytes.data(), bytes.size());
    return sum.checksum();
}

#if defined(__x86_64__)

bool crc32c_has_hardware() {
    return __builtin_cpu_supports("sse4.2");
}

__attribute__((target("sse4.2"))) std::uint32_t crc32c_by_hardware(BytesView bytes, std::uint32_t before) {
    std::uint64_t sum = static_cast<std::uint32_t>(~before);
    const Byte* at = bytes.data();
    std::size_t left = bytes.size();
    for (; left >= 8; left -= 8, at += 8) {
        std::uint64_t word = 0;
        std::memcpy(&word, at, sizeof word);
        sum = __builtin_ia32_crc32di(sum, word);
    }
    auto narrow = static_cast<std::uint32_t>(sum);
    for (; left > 0; --left, ++at) narrow = __builtin_ia32_crc32qi(narrow, *at);
    return ~narrow;
}

#elif defined(__aarch64__)

bool crc32c_has_hardware() {
    return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

__attribute__((target("+crc"))) std::uint32_t crc32c_by_hardware(BytesView bytes, std::uint32_t before) {
    std::uint32_t sum = ~before;
    const Byte* at = bytes.data();
    std::size_t left = bytes.size();
    for (; left >= 8; left -= 8, at += 8) {
        std::uint64_t word = 0;
        std::memcpy(&word, at, sizeof word);
        sum = __crc32cd(sum, word);
    }
    for (; left > 0; --left, ++at) sum = __crc32cb(sum, *at);
    return ~sum;
}

#else

bool crc32c_has_hardware() {
    return false;
}

std::uint32_t crc32c_by_hardware(BytesView bytes, std::uint32_t before) {
    return crc32c_by_table(bytes, before);
}

#endif

std::uint32_t crc32c(BytesView bytes, std::uint32_t before) {
    static const bool hardware = crc32c_has_hardware();
    return hardware ? crc32c_by_hardware(bytes, before) : crc32c_by_table(bytes, before);
}

}  // namespace penumbra::journal
