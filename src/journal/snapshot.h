#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <vector>

#include "journal/entries.h"

namespace penumbra::journal {

/// The index of one stream at one moment, without pointers: the content of a checkpoint. README.md has its format.
struct Snapshot {
    struct SegmentState {
        SegmentId id;
        std::uint64_t first_sequence = 0;  ///< with `created_at`, it tells the file from another one of its name
        std::int64_t created_at = 0;
        std::uint64_t end = 0;
        std::uint64_t live = 0;
        Scopes scopes;
        Scopes stays_behind;
        std::array<IdSet, 2> spilled;
    };
    struct Queue {
        std::uint32_t scope = 0;
        bool is_tagged = false;
        EntryId floor;
        std::vector<std::pair<SegmentId, SpillRun>> runs;  ///< SpillRun::segment is not used
    };
    struct Resident {
        EntryInfo info;
        SegmentId segment;
        std::uint32_t offset = 0;
        std::uint32_t length = 0;
        EntryState state = EntryState::under_way;
        bool is_moved = false;
        SetAside why;
    };

    /// On the writer's thread, between group commits.
    static Snapshot of(Entries& entries, std::uint8_t stream);
    /// Writes in pieces, so that the encoded bytes are never in memory as a whole.
    Status write(storage::File& file) const;
    static Result<Snapshot> decode(BytesView bytes);

    /// Whether these files, of which only the headers were read, are those that it describes.
    bool fits(Entries& entries, const Segments& files) const;
    /// Requires fits(). It leaves the ends of the segments in Segment::end.
    void restore(Entries& entries, const Segments& files) &&;

    std::uint8_t stream = 0;
    std::vector<SegmentState> segments;  ///< oldest first; the end of the last one is the snapshot's position
    std::vector<Queue> queues;
    std::vector<Resident> residents;
};

}  // namespace penumbra::journal
