#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "control/coordinator.h"
#include "journal/journal.h"
#include "sync/pending/owed_picture.h"

namespace penumbra::control {

/// An owed write that a cluster refused for good, for people.
struct SetAsideView {
    journal::SetAsideEntry entry;
    std::string migration;  ///< empty: of no migration, but of --phase
    std::optional<sync::OwedPicture> picture;
    std::string unreadable;  ///< why there is no picture
};

/// Which entries an order is about: those of one migration, or of all, and of these all or the ones that are named.
struct SetAsideOrder {
    std::optional<std::string> migration;
    std::vector<std::uint64_t> entries;  ///< empty: all
    std::string reason;                  ///< for the audit log
    std::string by = {};                 ///< who orders it; empty: not known
    bool dry_run = false;
};

struct SetAsideReport {
    std::vector<std::uint64_t> done;
    struct Failed {
        std::uint64_t entry = 0;
        std::string why;
    };
    std::vector<Failed> failed;
    std::vector<std::uint64_t> pending;  ///< the replay has not reached a result for them in time
    std::uint64_t left = 0;              ///< still set aside, of the order's migration

    /// Why the order is not done. Empty if it is.
    std::string shortfall() const;
};

/// What an operator can do with owed writes that a cluster refused for good: see them, offer them again, have their
/// rows made equal by reading, or give them up. Lives on the control shard; reads the journal on the background shard.
/// Every order that changes something is in the audit log. retry() and resync() wait for the cluster's response.
///
/// No read shows the TTL of a key-only row, so neither a resync nor a verify can replace its INSERT. resync() and
/// drop() leave each such INSERT pending for a shadow, as a statement of its own.
class SetAside {
  public:
    SetAside(journal::Journal& journal, Coordinator& coordinator, Shard& background)
        : journal_(journal), coordinator_(coordinator), background_(background) {}

    /// At most `limit`, oldest first within a migration.
    Task<Result<std::vector<SetAsideView>>> list(std::optional<std::string> migration, std::size_t limit);
    /// Offered for replay again; what is refused once more comes back.
    Task<Result<SetAsideReport>> retry(SetAsideOrder order);
    /// Their rows are owed as resyncs instead, which read the primary: for statements that the cluster will never take.
    Task<Result<SetAsideReport>> resync(SetAsideOrder order);
    /// Gone, unsent: the clusters may differ there until a verify repairs it.
    Task<Result<SetAsideReport>> drop(SetAsideOrder order);

  private:
    enum class Action : std::uint8_t { retry, resync, drop };
    Task<Result<SetAsideReport>> carry_out(Action action, SetAsideOrder order);
    /// A rejected write, and the pending writes that an action has made of it.
    struct Resent {
        journal::EntryInfo entry;
        std::vector<journal::EntryId> writes;
    };
    /// Returns the pending writes whose result is that of the action.
    Task<Result<std::vector<journal::EntryId>>> act(Action action, journal::SetAsideEntry entry);
    /// Returns the rows of the INSERTs that stay pending.
    Task<Result<std::vector<sync::OwedResync>>> keep_key_only_inserts(journal::EntryInfo entry);
    Task<Result<std::vector<journal::EntryId>>> resync_instead(journal::SetAsideEntry entry);
    bool awaits_replay(const Resent& resent) const;
    /// Waits for the replay for a while, and adds each write to one list of the report.
    Task<void> report_results(std::vector<Resent> resent, SetAsideReport* report);
    Result<std::optional<routing::ScopeId>> scope_of(const std::optional<std::string>& migration) const;
    std::string name_of(std::uint32_t scope) const;

    journal::Journal& journal_;
    Coordinator& coordinator_;
    Shard& background_;
    Log log_{"control"};
};

}  // namespace penumbra::control
