#include "sync/pending/senders.h"

#include <utility>

#include "base/capacities.h"

namespace penumbra::sync {

void Senders::add(journal::EntryId entry, Logins logins) {
    const std::lock_guard lock(mutex_);
    if (logins_.size() >= capacities().senders) {
        count_exceeded(Capacity::senders);
        logins_.erase(logins_.begin());
    }
    logins_[entry] = std::move(logins);
}

cluster::LoginPtr Senders::find(journal::EntryId entry, routing::Side side) const {
    const std::lock_guard lock(mutex_);
    const auto found = logins_.find(entry);
    return found == logins_.end() ? nullptr : found->second[static_cast<std::size_t>(side)];
}

void Senders::move(journal::EntryId from, journal::EntryId to) {
    const std::lock_guard lock(mutex_);
    if (auto known = logins_.extract(from)) logins_[to] = std::move(known.mapped());
}

void Senders::remove(journal::EntryId entry) {
    const std::lock_guard lock(mutex_);
    logins_.erase(entry);
}

}  // namespace penumbra::sync
