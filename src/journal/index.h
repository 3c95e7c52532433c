#pragma once

#include <cstdint>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "journal/entries.h"
#include "journal/journal.h"
#include "runtime/notifier.h"

namespace penumbra::journal {

/// What is owed and where it lies: the Entries behind one mutex. Any thread.
///
/// Appends do not come here: the writer adds what is on disk, a batch at a time. The mutex is taken for a few pointer
/// moves per settle. After recovery it is never held over a disk call.
class Index {
  public:
    /// Holds the mutex while it lives.
    class Locked {
      public:
        Locked(std::mutex& mutex, Entries& entries) : lock_(mutex), entries_(entries) {}
        Entries* operator->() const { return &entries_; }
        Entries& operator*() const { return entries_; }

      private:
        std::lock_guard<std::mutex> lock_;
        Entries& entries_;
    };

    explicit Index(const Options& options = {}) : tags_of_(options.tags_of), entries_(options) {}
    Index(const Index&) = delete;

    Locked lock() { return {mutex_, entries_}; }
    Tags tags_of(BytesView payload) const { return tags_of_ ? tags_of_(payload) : 0; }
    const Notifier& changed() const { return changed_; }
    const Notifier& offers_changed() const { return offers_changed_; }

    // These take no lock.
    /// An append of this ledger is accepted; its end is a drop, or failed().
    void accepted(Ledger& ledger) { entries_.accept(ledger); }
    void failed(Ledger& ledger);
    std::uint64_t owed() const { return entries_.owed; }
    std::uint64_t resident() const;
    bool can_load(std::uint8_t stream, const Clock& clock) const;
    SteadyTime load_retry_at(std::uint8_t stream) const { return entries_.streams[stream].load_again_at; }

    /// On disk, and counted by accepted() before. Ids grow from call to call within a ledger.
    void add(std::span<const NewEntry> added);

    struct Forgotten {
        EntryId first_kept;
        std::vector<std::uint8_t> streams;  ///< in which the scope has a ledger
    };
    /// Drops what the scope has on disk, in one stream or in all.
    Forgotten forget(std::optional<std::uint8_t> stream, std::uint32_t scope);

    std::vector<EntryInfo> owed(std::uint8_t stream, std::size_t limit);
    std::vector<EntryInfo> owed_by_scope(std::uint8_t stream, std::uint32_t scope);
    Offered offered_since(std::uint8_t stream, std::uint64_t position);
    /// The oldest pending entry of the scope, or the next id. Nothing if the scope never had an entry.
    std::optional<EntryId> first_owed(std::uint8_t stream, std::uint32_t scope);
    std::optional<Place> place(EntryId id);
    /// `under_way_since`: what stands for the oldest where all that is owed is still on its way to the disk.
    Owed owed_of(std::uint8_t stream, std::uint32_t scope, std::int64_t under_way_since);
    Owed owed_total(unsigned streams, std::int64_t under_way_since);
    std::vector<SetAsideEntry> set_aside_entries(std::optional<std::uint32_t> scope, std::size_t limit);

    // For the writer, of its segments.
    bool is_drained(const Segment& segment);
    void tell_when_drained(Segment& segment);

  private:
    /// Bounds how long one call keeps others waiting.
    static constexpr std::size_t kPerHold = 256;

    Tags (*const tags_of_)(BytesView);
    Notifier changed_;
    Notifier offers_changed_;
    std::mutex mutex_;
    Entries entries_;
};

}  // namespace penumbra::journal
