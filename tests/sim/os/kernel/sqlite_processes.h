#pragma once

namespace penumbra::sim::kernel {

/// Makes SQLite treat simulated processes as separate ones, and seeds its random numbers. The first thread calls it.
///
/// SQLite keeps the locks and the shared memory of each file in a static table, by device and inode. A killed process
/// would leave its locks there. So SQLite sees another device number in each process, and locks through fcntl alone.
void separate_sqlite_processes();

}  // namespace penumbra::sim::kernel
