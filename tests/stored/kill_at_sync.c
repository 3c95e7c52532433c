// For LD_PRELOAD: the process gets SIGKILL in place of its Nth sync or rename. KILL_AT_SYNC is N.
#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static void count() {
    static atomic_long calls;
    const char* fatal = getenv("KILL_AT_SYNC");
    if (fatal != nullptr && ++calls == strtol(fatal, nullptr, 10)) kill(getpid(), SIGKILL);
}

int fsync(int fd) {
    count();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fd) {
    count();
    return (int)syscall(SYS_fdatasync, fd);
}

int rename(const char* from, const char* to) {
    count();
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
