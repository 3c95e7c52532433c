#pragma once

#include <array>
#include <cstddef>

namespace penumbra::sim::kernel {

/// The memory behind `operator new` in one simulation.
///
/// Penumbra iterates over sets of pointers, such as its client connections. With malloc, their order would depend on
/// what the program had allocated before the simulation. Here it depends on the simulation alone.
///
/// The memory is never returned to the system, because objects such as an exception may outlive the simulation.
class Heap {
  public:
    Heap();

    void* allocate(std::size_t bytes);
    /// Does nothing for a block of an earlier simulation.
    void release(void* block);
    /// Whether the block is from any simulation.
    static bool is_simulated(const void* block);

  private:
    /// Precedes each block.
    struct alignas(std::max_align_t) Header {
        std::size_t size_class;
        Header* next_free;
    };

    const std::byte* begin_;
    std::array<Header*, 256> free_{};  // by size class
};

}  // namespace penumbra::sim::kernel
