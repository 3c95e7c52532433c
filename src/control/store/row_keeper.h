#pragma once

#include <functional>

#include "base/result.h"
#include "storage/sqlite.h"

namespace penumbra::control {

/// Where the rows of a StateStore are kept for good. The rules of the state are SQL and exist once, in StateStore; an
/// implementation only sees to it that what a transaction changed survives. One thread at a time.
class RowKeeper {
  public:
    virtual ~RowKeeper() = default;
    /// The tables of state_tables.h. They are written in transactions only: what commit() returned well for is kept.
    virtual storage::Database& rows() = 0;
    /// The last process that had these rows did not end in good order.
    virtual bool was_cut_off() const = 0;
    /// That process had its journal in another directory.
    virtual bool was_elsewhere() const { return false; }
    /// Removes every row, but in a file the note that a state is being moved there.
    virtual Status clear() = 0;
    /// `tell` is called once, on another thread, when another process has taken the rows over. A file's lock prevents
    /// it.
    // NOLINTNEXTLINE(performance-unnecessary-value-param): an implementation keeps it
    virtual void when_lost(std::function<void(const Error&)> /*tell*/) {}
};

}  // namespace penumbra::control
