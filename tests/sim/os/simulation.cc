#include "sim/os/simulation.h"

#include <exception>

#include <sys/personality.h>
#include <sys/single_threaded.h>
#include <unistd.h>

#include "base/assert.h"
#include "sim/os/kernel/crash_guard.h"
#include "sim/os/kernel/kernel.h"
#include "sim/os/kernel/sqlite_processes.h"

namespace penumbra::sim {

using kernel::Kernel;

SimulationSummary simulate(std::uint64_t seed, std::function<void()> main, const SimulationOptions& options) {
    ASSERT(Kernel::running() == nullptr);
    // pthread_create would do this. While the flag is set, libstdc++ omits wakes, for example in std::stop_token.
    __libc_single_threaded = 0;
    const kernel::CrashGuard guard;
    Kernel system(seed, options);
    auto& scheduler = system.scheduler();
    std::exception_ptr thrown;
    system.spawn(system.add_machine("test", "10.255.255.1"), "test", [&]() -> int {
        kernel::separate_sqlite_processes();
        try {
            std::exchange(main, nullptr)();
        } catch (...) {
            thrown = std::current_exception();
        }
        scheduler.stop();
    });
    scheduler.run();
    if (thrown) std::rethrow_exception(thrown);
    return {scheduler.now(), scheduler.steps(), scheduler.trace_hash()};
}

Nanos elapsed() {
    return Kernel::get().scheduler().now();
}

std::uint64_t trace_hash() {
    return Kernel::get().scheduler().trace_hash();
}

bool fix_addresses(char** argv) {
    constexpr unsigned long kQuery = 0xffffffff;
    const int present = personality(kQuery);
    if (present < 0) return false;
    if ((present & ADDR_NO_RANDOMIZE) != 0) return true;
    if (personality(static_cast<unsigned long>(present) | ADDR_NO_RANDOMIZE) < 0) return false;
    execv("/proc/self/exe", argv);
    return false;
}

}  // namespace penumbra::sim
