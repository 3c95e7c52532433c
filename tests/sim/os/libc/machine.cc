// Facts of the machine that would differ between runs or hosts.

#include <cstring>

#include <grp.h>
#include <malloc.h>
#include <pwd.h>
#include <sys/resource.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "sim/os/libc/interpose.h"

namespace penumbra::sim::libc {

namespace {

constexpr long kMemoryBytes = 8L << 30;
/// Descriptor numbers are never used again, so this bounds all descriptors that a simulation ever opens.
constexpr rlim_t kOpenFiles = 1 << 24;

}  // namespace

extern "C" {

int get_nprocs() noexcept {
    const auto* system = Kernel::running();
    return system ? static_cast<int>(system->options().processors) : REAL(get_nprocs)();
}

long sysconf(int name) noexcept {
    if (!Kernel::running()) return REAL(sysconf)(name);
    if (name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF) return get_nprocs();
    if (name == _SC_PHYS_PAGES || name == _SC_AVPHYS_PAGES) return kMemoryBytes / REAL(sysconf)(_SC_PAGE_SIZE);
    return REAL(sysconf)(name);
}

int gethostname(char* name, std::size_t size) noexcept {
    const auto* system = Kernel::running();
    if (!system) return REAL(gethostname)(name, size);
    const auto& own = system->machine().name;
    if (size <= own.size()) return to_libc(-ENAMETOOLONG);
    std::memcpy(name, own.c_str(), own.size() + 1);
    return 0;
}

int uname(utsname* names) noexcept {
    if (!Kernel::running()) return REAL(uname)(names);
    *names = {.sysname = "Linux", .release = "6.1.0", .version = "simulated", .machine = "simulated"};
    return gethostname(names->nodename, sizeof names->nodename);
}

/// The user database is empty.
int getpwuid_r(uid_t user, passwd* entry, char* buffer, std::size_t size, passwd** found) {
    if (!Kernel::running()) return REAL(getpwuid_r)(user, entry, buffer, size, found);
    *found = nullptr;
    return 0;
}

int getgrnam_r(const char* name, group* entry, char* buffer, std::size_t size, group** found) {
    if (!Kernel::running()) return REAL(getgrnam_r)(name, entry, buffer, size, found);
    *found = nullptr;
    return 0;
}

int getrlimit(__rlimit_resource_t resource, rlimit* limit) noexcept {
    if (!Kernel::running()) return REAL(getrlimit)(resource, limit);
    limit->rlim_cur = limit->rlim_max = resource == RLIMIT_NOFILE ? kOpenFiles : RLIM_INFINITY;
    return 0;
}

int setrlimit(__rlimit_resource_t resource, const rlimit* limit) noexcept {
    auto* system = Kernel::running();
    if (!system) return REAL(setrlimit)(resource, limit);
    rlimit present{};
    getrlimit(resource, &present);
    if (limit->rlim_cur != present.rlim_cur) system->unsupported("changing a resource limit");
    return 0;
}

int getrusage(__rusage_who_t who, rusage* usage) noexcept {
    if (!Kernel::running()) return REAL(getrusage)(who, usage);
    *usage = {};
    return 0;
}

/// All processes share one heap. Trimming it for each of them would only cost real time.
int malloc_trim(std::size_t pad) noexcept {
    return Kernel::running() ? 0 : REAL(malloc_trim)(pad);
}

}  // extern "C"

}  // namespace penumbra::sim::libc
