#pragma once

#include <functional>

#include "control/store/rows.h"

namespace penumbra::control {

/// Durable rows. Blocks; one thread at a time.
class Backend {
  public:
    virtual ~Backend() = default;

    /// Reads kRoutingRanges.
    virtual Result<Rows> routing_rows() = 0;
    /// `prefix` is empty, a table, the checkpoints of one scope, or the start of a note's name.
    virtual Result<Rows> scan(std::string_view prefix) = 0;
    /// Returns one job or audit entry, or no row.
    virtual Result<Rows> get(std::string_view key) = 0;
    /// Stores all changes or none. Each key occurs once.
    virtual Status write(const RowChanges& changes) = 0;
    /// Like write(), but a full etcd queues the changes and stores them before any later write.
    virtual Status write_when_possible(const RowChanges& changes) { return write(changes); }
    /// True if the previous owner did not close the store.
    virtual bool was_cut_off() const = 0;
    /// While set, the next owner finds the store cut off even if this one closes it.
    virtual void set_recovery_pending(bool is_pending) = 0;
    /// See StateStore::when_lost().
    virtual void when_lost(const std::function<void(const Error&)>& /*tell*/) {}
};

}  // namespace penumbra::control
