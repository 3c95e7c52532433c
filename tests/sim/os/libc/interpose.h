#pragma once

#include <cerrno>
#include <concepts>
#include <string>

#include <sys/uio.h>

#include "sim/os/kernel/kernel.h"

/// The files of this folder define functions of libc. The dynamic linker prefers the executable's definitions, also for
/// the calls of shared libraries. Outside a simulation each function calls the original.
///
/// The definitions are in `extern "C"` blocks inside this namespace, which gives them their global symbols.
namespace penumbra::sim::libc {

using namespace kernel;

/// The definition that ours hides. Traps if there is none.
void* find_original(const char* name);

/// The original of the function `name`.
#define REAL(name)                                                                 \
    (reinterpret_cast<decltype(&::name)>([] {                                      \
        static void* const original = ::penumbra::sim::libc::find_original(#name); \
        return original;                                                           \
    }()))

/// Turns the kernel's negated errno into libc's -1 and errno.
template <std::signed_integral Number>
Number to_libc(Number result) {
    if (result >= 0) return result;
    errno = static_cast<int>(-result);
    return -1;
}

inline bool is_simulated(int descriptor) {
    return descriptor >= DescriptorTable::kFirst && Kernel::running();
}

/// Applies `call` to a simulated descriptor of this kind, and returns its result as libc would.
template <typename Kind, typename Call>
auto with(int descriptor, Call call) {
    using Number = decltype(call(std::declval<Kind&>()));
    auto& system = *Kernel::running();
    system.scheduler().charge_call();
    Descriptor* const found = system.descriptors().find(descriptor);
    if (!found) return to_libc<Number>(-EBADF);
    auto* const typed = dynamic_cast<Kind*>(found);
    return to_libc<Number>(typed ? call(*typed) : -EINVAL);
}

/// The virtual time at which `clock` shows `time` on the caller's machine.
Time deadline_at(clockid_t clock, const timespec& time);

std::string gather(const iovec* parts, std::size_t count);

}  // namespace penumbra::sim::libc
