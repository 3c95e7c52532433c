#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/async.h"
#include "storage/sqlite.h"

namespace penumbra::sync {

/// One value that a repair deleted or overwrote on a shadow, as the statement that writes it again.
struct UndoEntry {
    std::int64_t id = 0;
    std::int64_t saved_at = 0;  ///< microseconds
    routing::Side cluster = routing::Side::source;
    std::string keyspace;
    std::string table;
    Bytes partition;
    std::string before_using;  ///< the statement, without its USING clause
    std::string after_using;
    std::optional<std::int64_t> timestamp;  ///< nothing if the cluster hid it
    std::int64_t expires = 0;               ///< seconds since 1970; 0 is never
    bool is_counter = false;
    /// A pending write may account for the value: an update that the shadow's counter lacked, or a failed write that
    /// only the shadow applied.
    bool includes_pending = false;
    std::string table_id = {};  ///< on the cluster that was the primary; empty in entries of earlier releases

    /// The statement with the remaining TTL. Empty if the value has expired.
    std::string statement(std::int64_t write_time, std::int64_t now_seconds) const;
    bool operator==(const UndoEntry&) const = default;
};

/// Stores undo entries in `undo.db`, on its own thread. Any shard.
class UndoLog {
  public:
    struct Limits {
        std::uint64_t bytes = 0;
        Nanos retention{};
        const Clock* clock = &Clock::system();
    };
    static Result<std::unique_ptr<UndoLog>> open(const std::filesystem::path& directory, Limits limits);

    enum class Need : std::uint8_t {
        required,  ///< The last eighth of the quota is only for scopes with few entries.
        optional,  ///< It may use half of the quota.
        /// A row that has expired. A refusal would keep it alive, so it is saved also in a full log. These entries have
        /// a quarter of the quota, in which the oldest make room.
        expiry,
    };
    /// The entries are on disk when this returns. Errc::conflict if the log is full.
    Task<Status> save(routing::ScopeId scope, std::vector<UndoEntry> entries, Need need);
    /// Entries with an id above `after`, oldest first.
    Task<Result<std::vector<UndoEntry>>> list(routing::ScopeId scope, std::int64_t after, std::size_t limit);
    /// Removes the entries with ids from `first` to `last`, and returns their number.
    Task<Result<std::int64_t>> remove(routing::ScopeId scope, std::int64_t first, std::int64_t last);

  private:
    UndoLog(storage::Database db, Limits limits) : db_(std::move(db)), limits_(limits) {}
    Status expire();
    Status insert(routing::ScopeId scope, const std::vector<UndoEntry>& entries, Need need);
    Status insert_entry(routing::ScopeId scope, const UndoEntry& entry, std::int64_t now);
    Status add_expiry(const UndoEntry& entry);
    Result<bool> has_room(routing::ScopeId scope, Need need);
    Result<std::vector<UndoEntry>> select(routing::ScopeId scope, std::int64_t after, std::size_t limit);

    storage::Database db_;
    const Limits limits_;
    Worker worker_{"undo"};
};

}  // namespace penumbra::sync
