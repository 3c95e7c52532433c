#pragma once

#include <map>
#include <span>
#include <vector>

#include "journal/journal.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// Makes the effects of a row leave the journal oldest first, in whatever order their resyncs end. A failover would
/// otherwise apply an INSERT without the DELETE that followed it.
class EffectQueue {
  public:
    /// In the order of the journal.
    void add(journal::EntryId id, const OwedResync& rows);
    /// These entries for `rows` are resynced. Returns all entries that may be settled now.
    std::vector<journal::EntryId> resynced(std::span<const journal::EntryId> ids, const OwedResync& rows);

  private:
    struct Entry {
        journal::EntryId id;
        std::vector<Bytes> row;  ///< empty: the whole partition
        bool is_resynced = false;
    };

    std::map<OwedResync, std::vector<Entry>> partitions_;
};

}  // namespace penumbra::sync
