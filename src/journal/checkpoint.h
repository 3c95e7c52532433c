#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <set>
#include <tuple>

#include "base/log.h"
#include "journal/index.h"
#include "journal/snapshot.h"
#include "storage/file_system.h"

namespace penumbra::journal {

/// The checkpoint file of one stream. It is only a cache: without it, recovery reads all segments. The writer
/// thread's, after recovery on the thread that opens.
class Checkpoint {
  public:
    /// Recovery applies the records from here on.
    struct Position {
        SegmentId segment;
        std::uint64_t offset = 0;
    };

    Checkpoint(storage::FileSystem& files, Index& index, const std::filesystem::path& directory, std::uint8_t stream)
        : files_(&files), index_(&index), path_(directory / kCheckpointName), stream_(stream) {}

    /// The directory has the file.
    void found() { may_exist_ = true; }
    /// Reads the file into the index. If it is missing, unreadable or outdated, the position is before all segments.
    Position restore(const Segments& segments);
    /// Stores the index, unless the file has that state already.
    Status write(const Segment& newest);
    /// The file is gone for good once this succeeds.
    Status remove();
    /// Whether the checkpoint stays valid without the segment.
    bool allows_deleting(SegmentId id) const { return !may_exist_ || drained_.contains(id); }

  private:
    using Version = std::tuple<std::uint64_t, SegmentId, std::uint64_t>;  // changes of the index, and the position

    Result<Bytes> read() const;
    Status replace(const std::filesystem::path& temporary, const Snapshot& snapshot);

    storage::FileSystem* files_;
    Index* index_;
    std::filesystem::path path_;
    std::uint8_t stream_;
    Log log_{"journal"};
    bool may_exist_ = false;
    std::optional<Version> written_;
    std::set<SegmentId> drained_;  // closed segments without a pending entry in the file
};

}  // namespace penumbra::journal
