#pragma once

#include <map>
#include <utility>

#include "control/store/book.h"

namespace penumbra::control {

/// The cleanups of the target. Their tombstones outlive the migration, so a later copy of the same rows must write
/// above them. Lives on the control shard.
class CleanupLog {
  public:
    explicit CleanupLog(Book& book) : book_(book) {}

    /// Also applies the log to the shadowed migrations of the Book.
    Task<Status> load();
    /// Call it before the first tombstone is written.
    Task<Status> add(Migration migration, WallMicros timestamp);
    /// Scope::cleaned of the migration. Empty unless it is shadowed.
    std::vector<routing::Scope> cleaned_of(const Migration& migration) const;
    /// The timestamp of the last cleanup that concerns a shadowing that begins now, or 0.
    WallMicros last_of(Migration migration, WallMicros now) const;
    /// Makes a resumed cleanup keep the tables that its record leaves out. They may have joined its migration since.
    void confine(JobRecord& job) const;

  private:
    using Key = std::pair<routing::ScopeId, WallMicros>;

    Book& book_;
    std::map<Key, routing::Scope> cleanups_;
};

}  // namespace penumbra::control
