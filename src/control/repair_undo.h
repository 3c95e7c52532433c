#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "control/coordinator.h"
#include "schema/owed_schema.h"
#include "sync/evidence/observations.h"
#include "sync/evidence/undo_log.h"
#include "sync/guard/guarded_session.h"
#include "sync/io/truncation.h"

namespace penumbra::control {

/// Lists, restores and drops the values that repairs removed. Lives on the control shard.
class RepairUndo {
  public:
    static constexpr std::size_t kPageSize = 500;
    enum class Action : std::uint8_t { restore, drop };
    /// The entries with these ids. Without ids, all entries; a restore then takes one page of those above `after`.
    struct Selection {
        std::vector<std::uint64_t> ids;
        std::int64_t after = 0;
    };
    struct Outcome {
        std::int64_t done = 0;
        std::int64_t kept = 0;             ///< not restored, and still in the log
        std::optional<std::int64_t> next;  ///< Selection::after of the next page, if there is one
    };

    RepairUndo(sync::UndoLog& log, const sync::WriteGuard& guard, journal::Journal& journal, Coordinator& coordinator,
               const schema::OwedSchema& changes, const sync::Observations& observations,
               std::array<std::unique_ptr<cluster::Session>, 2> sessions)
        : log_(log),
          guard_(guard),
          journal_(journal),
          coordinator_(coordinator),
          changes_(changes),
          observations_(observations),
          sessions_(std::move(sessions)) {}

    Task<Result<std::vector<sync::UndoEntry>>> list(std::string migration, std::int64_t after);
    /// Records the action in the audit log. A restored entry leaves the log only if the primary shows its value.
    Task<Result<Outcome>> apply(Action action, std::string migration, Selection selection, std::string by);
    /// How many entries apply() would take, over all pages. It refuses the same selections.
    Task<Result<std::uint64_t>> count(std::string migration, Selection selection);

  private:
    enum class Chosen : std::uint8_t { by_id, with_all };

    Task<Result<std::vector<sync::UndoEntry>>> named(const Migration* migration, std::vector<std::uint64_t> ids);
    Task<Status> apply_to(Action action, Migration migration, Selection selection, Outcome* outcome);
    /// Returns whether the entry may leave the log.
    Task<Result<bool>> restore(const Migration* migration, const sync::UndoEntry* entry, Chosen chosen);
    /// A TRUNCATE or a DROP leaves no tombstone that would hide a restored value.
    Task<Result<bool>> was_emptied(sync::GuardedSession primary, const sync::UndoEntry* entry, std::int64_t not_before);
    /// Writes to the primary. The shadow gets the value by a resync.
    Task<Status> write(const Migration* migration, const sync::UndoEntry* entry, std::string statement);
    sync::GuardedSession primary_of(const Migration& migration) const {
        return *sessions_[static_cast<std::size_t>(routing::primary_of(migration.phase))];
    }

    sync::UndoLog& log_;
    const sync::WriteGuard& guard_;
    journal::Journal& journal_;
    Coordinator& coordinator_;
    const schema::OwedSchema& changes_;
    const sync::Observations& observations_;
    std::array<std::unique_ptr<cluster::Session>, 2> sessions_;  ///< by Side
    Turnstile commands_;                                         ///< two restores at once would add to a counter twice
    /// Of all nodes of the primary, read once for each page of entries.
    std::optional<sync::KnownTruncations> truncations_;
};

}  // namespace penumbra::control
