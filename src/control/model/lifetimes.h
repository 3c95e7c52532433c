#pragma once

#include <map>
#include <mutex>
#include <string>

#include "control/model/data_gates.h"
#include "schema/accepted_losses.h"

/// The gates about the TTLs and timestamps that a server hides, and that a copy therefore had to guess.
namespace penumbra::control {

/// When sync::RowWatch last ended a row that had lost its last cell and never had a marker. In memory only. Any thread.
class EndedRows {
  public:
    using Tables = std::map<std::string, WallMicros>;

    void note(routing::ScopeId scope, const std::string& table, WallMicros at) {
        const std::lock_guard lock(mutex_);
        last_[scope][table] = at;
    }
    Tables of(routing::ScopeId scope) const {
        const std::lock_guard lock(mutex_);
        const auto found = last_.find(scope);
        return found == last_.end() ? Tables() : found->second;
    }

  private:
    mutable std::mutex mutex_;
    std::map<routing::ScopeId, Tables> last_;
};

/// What is known about the guesses of one migration on one cluster.
struct Guesses {
    const Migration& migration;
    routing::Side side;  ///< the cluster that is about to serve the rows
    const sync::Evidence& evidence;
    WallMicros now = 0;
    schema::AcceptedLosses accepted = {};
};

/// Names the tables in which that cluster would expire elements or preloaded rows at another time, or give a write
/// with an old timestamp another result. Such a write counts for `usage_window`.
GateResult ttls_gate(const Tables& tables, const Guesses& guesses, Nanos usage_window);

/// Names the tables in which key-only rows would stay on that cluster for ever once the other one is gone.
///
/// A guessed marker counts until its row has ended or was INSERTed again, if anything shows that such rows of the table
/// expire. No TTL that was seen bounds that wait, since older rows may have a longer one. Only a rule does. An open
/// gate has a detail if there are guessed markers of which nothing is known.
///
/// Rows without a marker end with their last cell. If one did so some time after the switch, the gate waits as long
/// again.
GateResult lifetimes_gate(const Tables& tables, const Guesses& guesses, const EndedRows::Tables& ended);

/// Why copied rows of a shadowed migration may outlive their TTL, as a phrase. Empty if none do.
std::string overdue_expiry(const Migration& migration, const sync::Evidence& evidence, WallMicros now);

}  // namespace penumbra::control
