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

/// One value that a repair deleted or overwrote on a shadow, as the statement that writes it again. For a row or value
/// that the repair added, the statement removes it.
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
    /// only the shadow applied. For an absence it means that the shadow may simply have missed the write.
    bool includes_pending = false;
    std::string table_id = {};  ///< on the cluster that was the primary; empty if it is not known
    bool is_absence = false;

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
        /// A row that has expired, or an absence. Their number has no bound, and a refusal would stop the work. They
        /// are saved also in a full log, and have a quarter of the quota, in which the oldest make room.
        expendable,
    };
    /// The entries are on disk when this returns. They have consecutive ids, and it returns the first. Errc::conflict
    /// if the log is full.
    Task<Result<std::int64_t>> save(routing::ScopeId scope, std::vector<UndoEntry> entries, Need need);
    /// These absences are deletions. They become Need::required, and lose UndoEntry::includes_pending.
    Task<Status> confirm(routing::ScopeId scope, std::vector<std::int64_t> ids);
    /// Entries with an id above `after`, oldest first.
    Task<Result<std::vector<UndoEntry>>> list(routing::ScopeId scope, std::int64_t after, std::size_t limit);
    /// Removes the entries with ids from `first` to `last`, and returns their number.
    Task<Result<std::int64_t>> remove(routing::ScopeId scope, std::int64_t first, std::int64_t last);

  private:
    UndoLog(storage::Database db, Limits limits) : db_(std::move(db)), limits_(limits) {}
    Status expire();
    Result<std::int64_t> insert(routing::ScopeId scope, const std::vector<UndoEntry>& entries, Need need);
    Status insert_entry(routing::ScopeId scope, const UndoEntry& entry, std::int64_t now,
                        std::optional<std::int64_t> expendable_total);
    Status insert_expendable(routing::ScopeId scope, const UndoEntry& entry, std::int64_t now);
    Result<bool> has_room(routing::ScopeId scope, Need need);
    Status check_room(routing::ScopeId scope, Need need);
    Result<std::vector<UndoEntry>> select(routing::ScopeId scope, std::int64_t after, std::size_t limit);

    storage::Database db_;
    const Limits limits_;
    Worker worker_{"undo"};
};

}  // namespace penumbra::sync
