#pragma once

#include <array>
#include <cstdint>
#include <filesystem>
#include <map>
#include <memory>
#include <span>
#include <vector>

#include <boost/container/flat_set.hpp>

#include "base/clock.h"
#include "journal/format.h"
#include "journal/spill.h"
#include "storage/file_system.h"

namespace penumbra::journal {

using Scopes = boost::container::flat_set<std::uint32_t>;

/// One segment file. The writer thread's, but for what says otherwise.
struct Segment {
    /// Adds a record to `scopes` and `stays_behind`.
    void count(const RecordHeader& record);
    /// Whether this segment must stay on disk while one of `older` does.
    bool is_pinned_by(std::span<const Segment* const> older) const;

    SegmentHeader header;
    std::filesystem::path path;
    std::shared_ptr<storage::File> file;  ///< A reader keeps the file open after its deletion.
    std::uint64_t size = 0;               ///< of the file, as far as we know
    std::uint64_t end = 0;                ///< of what is on disk for certain and counts; a tail beyond it does not
    bool clean = true;                    ///< nothing beyond `end` can be in the file
    bool clean_before = true;             ///< so was the one before it
    bool is_immovable = false;            ///< one of its rejected entries cannot be copied
    SteadyTime opened_at{};
    Scopes scopes;  ///< that have records in here, settled or not
    /// Scopes of the records in here that must not go before older ones of their scope: notes, lasting entries and
    /// moved entries.
    Scopes stays_behind;

    // Guarded by the index's mutex.
    std::uint64_t live = 0;                           ///< pending entries, spilled or not
    std::uint64_t rejected = 0;                       ///< those of them that are set aside
    std::uint64_t rejected_bytes = 0;                 ///< their size as moved records
    std::uint64_t indexed_end = kSegmentHeaderBytes;  ///< no pending entry lies behind it
    std::array<IdSet, 2> spilled;                     ///< untagged, tagged
    bool tell_when_drained = false;                   ///< the writer wants to know when `live` becomes 0
    bool is_closed = false;                           ///< it takes no more records
};

using Segments = std::map<SegmentId, std::unique_ptr<Segment>>;

/// Adds the file to `error`, and the remedy if it is Errc::corrupt.
Error damaged_segment(const std::filesystem::path& path, Error error);
Error damaged_record(const std::filesystem::path& path, std::uint64_t offset, std::string_view what);

/// Consecutive records of a segment. The checksums of their headers hold; those of their payloads are not checked.
struct Chunk {
    Bytes bytes;
    std::vector<Record> records;  ///< never empty; they point into `bytes`
    std::uint32_t begin = 0;
    std::uint32_t end = 0;
};

/// Reads a segment without the index's mutex, also after its deletion. Construct it under the mutex.
struct SegmentReader {
    explicit SegmentReader(const Segment& segment)
        : id(segment.header.id), path(segment.path), file(segment.file), end(segment.indexed_end) {}

    /// The records within `bytes` from `offset`, or one larger record. A chunk ends before a damaged record, so an
    /// error always concerns the record at `offset`.
    Result<Chunk> chunk(std::uint32_t offset, std::size_t bytes) const;

    SegmentId id;
    std::filesystem::path path;
    std::shared_ptr<storage::File> file;
    std::uint64_t end = 0;
};

/// Where the record of an entry lies.
struct Place {
    /// The caller's payload, with its checksum verified. Takes one read.
    Result<Bytes> read() const;
    /// The same, without a read if `ahead` has the record.
    Result<Bytes> read(ReadAhead& ahead) const;
    /// `bytes` begin with the record.
    Result<BytesView> payload_in(BytesView bytes) const;

    EntryInfo info;
    SegmentReader segment;
    std::uint32_t offset = 0;
    std::uint32_t length = 0;
};

}  // namespace penumbra::journal
