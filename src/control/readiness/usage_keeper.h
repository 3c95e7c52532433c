#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/log.h"
#include "control/store/book.h"
#include "proxy/stats/usage.h"
#include "runtime/gate.h"

namespace penumbra::control {

/// Keeps the users and statement shapes of a Usage in the state store, without passwords. Control shard.
///
/// New entries are appended as further notes within a second. A rewrite of the whole record replaces these notes every
/// ten minutes, or as seldom as the budget for writes requires. Too many notes force a rewrite.
class UsageKeeper {
  public:
    UsageKeeper(proxy::Usage& usage, Book& book) : usage_(usage), book_(book) {}

    /// Adds the stored entries to the Usage. They have not aged since the last rewrite, because the record has missed
    /// their later uses. A backup of yesterday would otherwise lack the statements of each night.
    Task<Status> start();
    /// Stores what has changed. Call it before the store closes.
    Task<void> stop();

  private:
    enum class Save : std::uint8_t { append, rewrite };
    using Notes = std::map<std::string, std::string>;

    Task<void> run();
    Task<void> save(Save how);
    /// These three run on the store's thread. write() returns the number of bytes written.
    Result<std::size_t> write(StateStore& store, Save how, const Clock& clock);
    Notes appended_notes(const Clock& clock);
    Notes rewritten_notes(const Clock& clock);

    /// What was appended since the last rewrite.
    struct Appended {
        std::size_t notes = 0;
        std::size_t bytes = 0;
        std::set<std::pair<proxy::UsageGap::Kind, proxy::UsedTable>> gaps;  ///< for entries that found no room
    };

    proxy::Usage& usage_;
    Book& book_;
    std::map<std::string, std::size_t> stored_;  ///< the hash of each note, by its name
    Appended appended_;
    std::uint64_t saved_version_ = 0;
    SteadyTime rewrite_at_;
    SteadyTime budget_spent_until_ = SteadyTime::min();
    bool is_failing_ = false;
    Log log_{"control"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
