#include "sim/os/kernel/thread_storage.h"

#include <cerrno>
#include <cstring>
#include <span>
#include <utility>

#include <cxxabi.h>
#include <link.h>

#include "base/assert.h"

namespace penumbra::sim::kernel {

namespace {

struct Block {
    std::byte* live = nullptr;
    std::size_t size = 0;
    std::span<const std::byte> initial;  ///< the rest of the block starts as zeros
};

Block find_block() {
    Block block;
    dl_iterate_phdr(
        [](dl_phdr_info* object, std::size_t, void* found) {
            for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
                if (segment.p_type != PT_TLS) continue;
                // NOLINTNEXTLINE(performance-no-int-to-ptr): ELF gives addresses as numbers
                const auto* initial = reinterpret_cast<const std::byte*>(object->dlpi_addr + segment.p_vaddr);
                *static_cast<Block*>(found) = {
                    static_cast<std::byte*>(object->dlpi_tls_data), segment.p_memsz, {initial, segment.p_filesz}};
            }
            return 1;  // the executable is the first object
        },
        &block);
    ASSERT(block.live != nullptr);
    return block;
}

}  // namespace

ThreadStorage::ThreadStorage() {
    const auto block = find_block();
    live_ = block.live;
    copy_.resize(block.size);
    std::memcpy(copy_.data(), block.initial.data(), block.initial.size());
}

void ThreadStorage::save() {
    std::memcpy(copy_.data(), live_, copy_.size());
}

void ThreadStorage::load() const {
    std::memcpy(live_, copy_.data(), copy_.size());
}

SuspendedRuntime::SuspendedRuntime() : error_(errno), exceptions_(std::exchange(live_exceptions(), {})) {}

SuspendedRuntime::~SuspendedRuntime() {
    live_exceptions() = exceptions_;
    errno = error_;
}

SuspendedRuntime::Exceptions& SuspendedRuntime::live_exceptions() {
    return *reinterpret_cast<Exceptions*>(abi::__cxa_get_globals());
}

}  // namespace penumbra::sim::kernel
