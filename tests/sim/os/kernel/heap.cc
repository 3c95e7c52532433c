#include "sim/os/kernel/heap.h"

#include <algorithm>
#include <bit>
#include <cstdint>
#include <new>
#include <utility>

#include <sys/mman.h>

#include "base/assert.h"

namespace penumbra::sim::kernel {

namespace {

/// Address space for all simulations of this program. Only the pages that are touched cost memory.
constexpr std::size_t kRegionBytes = std::size_t{256} << 30;
constexpr std::size_t kSmallestShift = 4;

std::byte* region = nullptr;
std::size_t used = 0;

struct SizeClass {
    std::size_t index;
    std::size_t bytes;
};

/// Rounds up to a multiple of 16 with three significant bits, so a block wastes at most a fifth of its size.
SizeClass size_class_of(std::size_t bytes) {
    const auto last = std::max<std::size_t>(bytes, 1) - 1;
    const auto shift = std::max<std::size_t>(std::bit_width(last >> 3), kSmallestShift);
    const auto steps = last >> shift;
    return {(shift - kSmallestShift) * 4 + steps, (steps + 1) << shift};
}

}  // namespace

Heap::Heap() {
    if (!region) {
        void* const mapped =
            mmap(nullptr, kRegionBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
        if (mapped == MAP_FAILED) throw std::bad_alloc();
        region = static_cast<std::byte*>(mapped);
    }
    begin_ = region + used;
}

void* Heap::allocate(std::size_t bytes) {
    if (bytes > kRegionBytes) throw std::bad_alloc();
    const auto size_class = size_class_of(bytes);
    Header* header = free_[size_class.index];
    if (header) {
        free_[size_class.index] = header->next_free;
    } else {
        const auto total = sizeof(Header) + size_class.bytes;
        if (total > kRegionBytes - used) throw std::bad_alloc();
        header = new (region + std::exchange(used, used + total)) Header{size_class.index, nullptr};
    }
    header->next_free = header;  // marks the block as taken
    return header + 1;
}

void Heap::release(void* block) {
    if (static_cast<std::byte*>(block) < begin_) return;
    Header* const header = static_cast<Header*>(block) - 1;
    const bool is_taken = header->next_free == header;
    ASSERT(is_taken);
    header->next_free = std::exchange(free_[header->size_class], header);
}

bool Heap::is_simulated(const void* block) {
    return region && reinterpret_cast<std::uintptr_t>(block) - reinterpret_cast<std::uintptr_t>(region) < kRegionBytes;
}

}  // namespace penumbra::sim::kernel
