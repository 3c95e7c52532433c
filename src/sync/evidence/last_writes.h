#pragma once

#include <array>
#include <filesystem>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/state_directory.h"
#include "sync/evidence/recent_writes.h"

namespace penumbra::sync {

/// What the process that had a state directory before this one has left of its RecentWrites: its shared memory after a
/// crash, and the file `last-writes`. Each part is missing if it is lost, damaged or of an even earlier process.
struct LastWrites {
    std::optional<AnnouncedTables> tables;
    /// The writes that may be on only one cluster.
    std::optional<std::vector<RecordedWrite>> unfinished;
    std::array<UnsyncedWrites, 2> unsynced;  ///< by Side

    /// Blocks on the disk.
    static LastWrites of_previous(const storage::StateDirectory& directory);
};

/// The file `last-writes` of this process. Blocks on the disk.
///
///     u8 version · u16 length, the run's name · the ids of AnnouncedTables · for each side: u8 is_complete, u32 since,
///     the writes
///
/// A list is a u32 count and its entries. A write is u32 scope, u32 table, i64 token, u32 moment.
class LastWritesFile {
  public:
    explicit LastWritesFile(const storage::StateDirectory& directory);

    /// Only a process that ends passes its unsynced writes.
    Status store(const std::set<routing::ScopeId>& tables, const std::array<UnsyncedWrites, 2>& unsynced = {}) const;
    /// The next process then knows no tables.
    Status remove() const;

  private:
    std::filesystem::path path_;
    std::string run_;
};

}  // namespace penumbra::sync
