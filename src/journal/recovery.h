#pragma once

#include <cstdint>
#include <list>
#include <optional>
#include <span>
#include <vector>

#include "journal/index.h"

namespace penumbra::journal {

/// Applies the records of one stream to the index, in the order of the files. It runs before any other thread uses the
/// index, so it may read the disk under the mutex.
class Recovery {
  public:
    Recovery(Index& index, std::uint8_t stream) : index_(index), stream_(stream) {}

    /// An error names file, offset and remedy.
    Status apply(Segment& segment, const Record& record);

  private:
    struct Row {
        EntryId id;
        std::int64_t appended_at = 0;
        std::uint32_t offset = 0;
        std::uint32_t length = 0;
        std::uint32_t scope = 0;
        std::optional<Tags> tags;
    };
    /// The entries of a segment before `end`. Notes about spilled entries find their records here.
    struct Table {
        const Segment* segment = nullptr;
        std::uint32_t end = kSegmentHeaderBytes;
        std::vector<Row> rows;
    };

    Status add_entry(Entries& entries, Ledger& ledger, Segment& segment, const Record& record);
    Status apply_note(Entries& entries, Ledger& ledger, const RecordHeader& header, SetAsideNote note);
    /// Loads the entry if it is spilled. Null: it is not pending.
    Result<Entry*> resident(Entries& entries, Ledger& ledger, EntryId id);
    Status drop(Entries& entries, Ledger& ledger, EntryId id);
    Status forget(Entries& entries, Ledger& ledger, EntryId first_kept);
    /// The rows of the segment with an id from `first` to `last`. They are valid until the next call.
    Result<std::span<const Row>> rows(const Segment& segment, EntryId first, EntryId last);

    Index& index_;
    const std::uint8_t stream_;
    std::list<Table> tables_;  // most recently used first
};

}  // namespace penumbra::journal
