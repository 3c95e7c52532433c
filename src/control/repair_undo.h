#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "control/coordinator.h"
#include "sync/evidence/undo_log.h"

namespace penumbra::control {

/// Lists, restores and drops the values that repairs removed. Lives on the control shard.
class RepairUndo {
  public:
    static constexpr std::size_t kPageSize = 500;
    enum class Action : std::uint8_t { restore, drop };
    struct Outcome {
        std::int64_t done = 0;
        bool has_more = false;  ///< a restore of all entries takes one page for each call
    };

    RepairUndo(sync::UndoLog& log, journal::Journal& journal, Coordinator& coordinator,
               std::array<std::unique_ptr<cluster::Session>, 2> sessions)
        : log_(log), journal_(journal), coordinator_(coordinator), sessions_(std::move(sessions)) {}

    Task<Result<std::vector<sync::UndoEntry>>> list(std::string migration, std::int64_t after);
    /// Acts on the entries with these ids, or on all if there are none, and records that in the audit log.
    Task<Result<Outcome>> apply(Action action, std::string migration, std::vector<std::uint64_t> ids, std::string by);

  private:
    Task<Status> apply_to(Action action, Migration migration, std::vector<std::uint64_t> ids, Outcome* outcome);
    /// Writes the value to the primary as of the repair, so that later writes win. The shadow gets it by a resync.
    Task<Status> restore(const Migration* migration, const sync::UndoEntry* entry);

    sync::UndoLog& log_;
    journal::Journal& journal_;
    Coordinator& coordinator_;
    std::array<std::unique_ptr<cluster::Session>, 2> sessions_;  ///< by Side
    Turnstile commands_;                                         ///< two restores at once would add to a counter twice
};

}  // namespace penumbra::control
