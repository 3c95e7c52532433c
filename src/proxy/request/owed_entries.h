#pragma once

#include <cstddef>
#include <vector>

#include "base/result.h"
#include "journal/journal.h"
#include "proxy/request/merge_rule.h"

namespace penumbra::proxy {

/// What the journal has of one request, or is about to have: the entries that the shadow is owed, and the intents that
/// were on disk before any cluster was asked. On one shard; reused with its buffers.
class OwedEntries {
  public:
    Owing state() const { return state_; }
    /// Why the state is Owing::failed, or an answer so far that was no success.
    const Error& error() const { return error_; }
    bool has_error() const { return !error_.what.empty(); }
    /// Slices of the ring stand for the write: the journal had no room for what it is.
    bool are_ranges() const { return are_ranges_; }

    void begin() { state_ = Owing::appending; }
    /// So many answers of the journal follow.
    void expect(std::size_t answers) { answers_ = answers; }
    void expect_ranges(std::size_t answers);
    void add(journal::EntryId entry) { entries_.push_back(entry); }
    /// One answer came. True: it was the last.
    bool came(const Status& how);
    /// All came.
    void end() { state_ = has_error() ? Owing::failed : Owing::durable; }

    bool is_empty() const { return entries_.empty() && intents_.empty(); }
    bool has_intents() const { return !intents_.empty(); }
    void add_intent(journal::EntryId intent) { intents_.push_back(intent); }
    /// They become pending. They carry no effect, so they do not make up for an entry that failed.
    void owe_intents();
    /// They are not needed: what is owed is on disk in other words, or nothing is.
    void settle_intents(journal::Journal& journal);

    /// Once, when both clusters and the journal have answered: the shadow has the write, or it is to be sent there.
    void settle(journal::Journal& journal);
    void release(journal::Journal& journal);

    /// For the next request, all intents being settled.
    void reset();

  private:
    Owing state_ = Owing::no;
    bool ended_ = false;  ///< settled or released
    bool are_ranges_ = false;
    std::size_t answers_ = 0;
    std::vector<journal::EntryId> entries_;
    std::vector<journal::EntryId> intents_;
    Error error_;
};

}  // namespace penumbra::proxy
