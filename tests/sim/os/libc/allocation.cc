// operator new and operator delete. The forms for arrays and for std::nothrow call these.

#include <cstdlib>
#include <new>

#include "sim/os/kernel/kernel.h"

using penumbra::sim::kernel::Heap;
using penumbra::sim::kernel::Kernel;

void* operator new(std::size_t bytes) {
    if (auto* system = Kernel::running()) return system->heap().allocate(bytes);
    if (void* const block = std::malloc(bytes)) return block;
    throw std::bad_alloc();
}

void operator delete(void* block) noexcept {
    if (!Heap::is_simulated(block)) return std::free(block);
    if (auto* system = Kernel::running()) system->heap().release(block);
}

void operator delete(void* block, std::size_t) noexcept {
    operator delete(block);
}
