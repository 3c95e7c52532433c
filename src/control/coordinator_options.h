#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "control/model/data_gates.h"
#include "journal/journal.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/pending/effect.h"

namespace penumbra::control {

/// The settings by which an operator accepts a loss or a guess, by name. One at its default has an empty value.
using AcceptedRules = std::map<std::string, std::string>;

struct CoordinatorOptions {
    std::string build;  ///< "0.2.0 (8aa4295)"
    AcceptedRules rules;
    routing::Phase default_phase = routing::Phase::source_only;
    bool is_default_phase_given = false;  ///< by a setting, and not by the state
    routing::TenantColumns tenant_column = "system_domain_id";
    Nanos hold_timeout = Seconds(2);    ///< requests of a scope wait at most so long for a change of its phase
    std::uint64_t owed_allowed = 1000;  ///< so many owed writes may be left to be paid inside the fence
    /// How long a change of phase waits for slow and pending writes while it holds no client. It is longer than a
    /// request, and than the resync of a counter.
    Nanos drain_patience = Seconds(12);
    Nanos allowed_skew = Millis(500);
    Nanos probe_timeout = Seconds(2);
    Nanos settle_timeout =
        Seconds(15);  ///< for what was under way before a scope's first change; nothing is held meanwhile
    Nanos job_stop_timeout = Seconds(30);
    Nanos look_timeout = Seconds(10);    ///< for a look at what is left on the source
    Nanos watch_interval = Millis(250);  ///< the shortest time between two turns of one of the Coordinator's loops
    Nanos compare_wait = Seconds(30);    ///< `complete` waits so long for its verify, which then continues as a job
    Nanos replay_wait = Seconds(15);     ///< for the results of rejected writes that an operator sends again
    UnmergeableReads unmergeable_reads = UnmergeableReads::gate;
    std::vector<std::string> expected_clients;
    std::uint64_t copy_rate = 0;      ///< rows per second of a job that has no pace of its own; 0: no limit
    std::uint64_t journal_quota = 0;  ///< compared with the disk at the start; 0: not told
    /// Told when the disk of the state directory is nearly full, and when it has room again: the journal then takes
    /// only what does not grow with the writes.
    std::function<void(bool)> disk_is_low;
    /// Told of all scopes that are shadowed and copied whenever they are others than before.
    std::function<void(std::set<routing::ScopeId>)> copied;
    /// Not empty: --phase may leave rows behind on the source, for this reason.
    std::string force_reason;
    /// Told of each step of a change; a test ends the process there.
    std::function<void(std::string_view)> at_step;

    void step(std::string_view name) const {
        if (at_step) at_step(name);
    }
};

/// The most pending writes with which a switch or a verify begins. Any number will do if the replay keeps up: it then
/// works them off in about the age of the oldest one. A hot row collects comparisons until its slow writes give way,
/// and one resync then ends them all. So comparisons count only if they stay for longer.
inline std::uint64_t pending_limit(const journal::Owed& pending, const CoordinatorOptions& options) {
    const Micros age(Shard::here().clock().wall_micros() - pending.oldest_appended_at);
    if (age < options.hold_timeout / 2) return std::max(pending.entries, options.owed_allowed);
    const bool are_recent = age < 2 * options.drain_patience;
    return options.owed_allowed + (are_recent ? pending.tagged(sync::tag::kCompares) : 0);
}

}  // namespace penumbra::control
