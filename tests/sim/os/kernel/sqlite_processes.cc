#include "sim/os/kernel/sqlite_processes.h"

#include <sqlite3.h>
#include <sys/stat.h>

#include "base/assert.h"
#include "sim/os/kernel/kernel.h"

namespace penumbra::sim::kernel {

namespace {

/// Distinguishes the processes of successive simulations, whose pids repeat.
dev_t simulations = 0;

int with_device_of_process(int result, struct stat* status) {
    if (const auto* kernel = Kernel::running(); kernel && result == 0)
        status->st_dev ^= (simulations << 52) ^ (static_cast<dev_t>(kernel->program().pid) << 32);
    return result;
}

int stat_in_process(const char* path, struct stat* status) {
    return with_device_of_process(stat(path, status), status);
}

int fstat_in_process(int descriptor, struct stat* status) {
    return with_device_of_process(fstat(descriptor, status), status);
}

}  // namespace

void separate_sqlite_processes() {
    ++simulations;
    sqlite3_vfs* const files = sqlite3_vfs_find(nullptr);
    const auto replace = [files](const char* name, auto* call) {
        const int result = files->xSetSystemCall(files, name, reinterpret_cast<sqlite3_syscall_ptr>(call));
        ASSERT(result == SQLITE_OK);
    };
    replace("stat", stat_in_process);
    replace("fstat", fstat_in_process);
    // SQLite seeds itself again on the next use. It finds no /dev/urandom, and takes the virtual time and the pid.
    sqlite3_randomness(0, nullptr);
}

}  // namespace penumbra::sim::kernel
