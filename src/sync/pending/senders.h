#pragma once

#include <array>
#include <map>
#include <mutex>

#include "cluster/identity.h"
#include "journal/journal.h"
#include "routing/phase.h"

namespace penumbra::sync {

/// The logins of the clients whose writes are pending without an Acceptance. The replay repeats such a write as its
/// sender, as a driver would. Passwords stay off the disk, so after a restart or a change of leader the write is not
/// repeated, and its rows are resynced. The same applies to the oldest entries past Capacities::senders. Any thread.
class Senders {
  public:
    /// By Side. A null login means that the cluster would not check this client.
    using Logins = std::array<cluster::LoginPtr, 2>;

    void add(journal::EntryId entry, Logins logins);
    /// Returns null if the write must not be sent to that cluster.
    cluster::LoginPtr find(journal::EntryId entry, routing::Side side) const;
    /// The write has a new entry.
    void move(journal::EntryId from, journal::EntryId to);
    void remove(journal::EntryId entry);

  private:
    mutable std::mutex mutex_;
    std::map<journal::EntryId, Logins> logins_;
};

}  // namespace penumbra::sync
