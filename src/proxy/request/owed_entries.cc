#include "proxy/request/owed_entries.h"

#include <utility>

namespace penumbra::proxy {

void OwedEntries::expect_ranges(std::size_t answers) {
    are_ranges_ = true;
    answers_ = answers;
    error_ = {};
}

bool OwedEntries::came(const Status& how) {
    if (!how) error_ = how.error();
    return --answers_ == 0;
}

void OwedEntries::owe_intents() {
    entries_.insert(entries_.end(), intents_.begin(), intents_.end());
    intents_.clear();
}

void OwedEntries::settle_intents(journal::Journal& journal) {
    for (const auto intent : intents_) journal.settle(intent);
    intents_.clear();
}

void OwedEntries::settle(journal::Journal& journal) {
    if (std::exchange(ended_, true)) return;
    for (const auto entry : entries_) journal.settle(entry);
}

void OwedEntries::release(journal::Journal& journal) {
    if (std::exchange(ended_, true)) return;
    for (const auto entry : entries_) journal.release(entry);
}

void OwedEntries::reset() {
    state_ = Owing::no;
    ended_ = are_ranges_ = false;
    entries_.clear();
    error_ = {};
}

}  // namespace penumbra::proxy
