#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "control/model/health.h"
#include "control/model/migration.h"
#include "journal/journal.h"
#include "routing/phase.h"

/// What may follow what, and under which conditions: pure, so that every case is in a test. docs/phases.md has the
/// picture.
namespace penumbra::control {

enum class Command : std::uint8_t { switch_, reverse, complete, cancel };
std::string_view to_string(Command command);

/// A change of phase that the state machine has, whether or not its gates are open.
struct Move {
    routing::Phase from = routing::Phase::source_only;
    routing::Phase to = routing::Phase::source_only;

    /// The authority moves: inside the fence nothing may be owed to the side that gets it.
    bool changes_primary() const { return routing::primary_of(from) != routing::primary_of(to); }
    /// Inside the fence exactly nothing may be owed to the creditor: it is about to be the authority, or to be alone.
    bool must_drain() const { return changes_primary() || ends_shadowing(); }

    /// The shadow is let go: what it is owed is forgotten.
    bool ends_shadowing() const { return routing::is_shadowed(from) && !routing::is_shadowed(to); }
    bool begins_shadowing() const { return !routing::is_shadowed(from) && routing::is_shadowed(to); }
    /// Whose owed writes the gates ask about: the side that gets the authority or must be in step.
    std::optional<routing::Side> creditor() const;
    bool operator==(const Move&) const = default;
};

/// `to` is for switch_ only. A refusal is Errc::conflict (or invalid_argument where `to` is missing) and says what can
/// be done.
Result<Move> plan(routing::Phase from, Command command, std::optional<routing::Phase> to);

enum class MoveGate : std::uint8_t {
    clusters_reachable,  ///< a node of each cluster answers
    target_reachable,    ///< the one that will be alone answers
    schemas_agree,       ///< every table in scope is on both, with the same columns
    clocks_agree,        ///< a timestamp of ours would not lie behind one that a server gave out
    copied,              ///< a copy finished since shadowing began
    verified,            ///< the last verify began after the copy and found nothing
    journal_drained,     ///< little enough is owed to the creditor; exactly nothing is asked for again inside the fence
    nothing_set_aside,   ///< no owed write was refused for good
    no_job_running,      ///< no copy or verify of the migration is under way
    lifetimes_over,      ///< no copied row can end any more in a way that only the source shows
    tombstones_kept,     ///< the target does not purge tombstones early
    ttls_known,          ///< the new primary has no collection element whose TTL is in doubt
    other_clients,       ///< every client that bypasses the proxy is in `expected-clients`
    reads_mergeable,     ///< no read that applications send will be refused
    source_compared,     ///< the verify of `complete` shows that the source has no rows of its own
    in_step,             ///< nothing suggests that the new primary lacks more than the pending writes
    users_ready,         ///< the users that were seen can log in on the new primary, and have their permissions there
    statements_ready,    ///< the new primary prepares the statement shapes that were seen
    indexes_built,       ///< every node of the new primary has built the indexes and views
    record,  ///< the clusters can record the move, and no other state is in its way; listed only when closed
};
std::string_view to_string(MoveGate gate);
std::optional<MoveGate> parse_gate(std::string_view text);

/// Which gates a move has, in the order in which they are shown.
std::vector<MoveGate> gates_of(const Move& move);

/// What opens a gate that has several remedies.
enum class Remedy : std::uint8_t {
    usual,
    in_detail,  ///< GateResult::detail names it
    await_job,
    copy,
    repair,
    remove_cause,
    discard_newer,
    fail_over_to_source,
    fail_over_to_target,
    decide_rights,
    await_window
};

struct GateResult {
    MoveGate gate = MoveGate::clusters_reachable;
    bool passed = false;
    std::string detail;
    Remedy remedy = Remedy::usual;  ///< not stored
};

/// What the gates are decided on; collected by the coordinator.
struct Facts {
    struct Cluster {
        std::string problem = {};  ///< empty if it answered, otherwise why not
        /// How far its clock is ahead of ours (negative: behind); nothing if it did not answer.
        std::optional<Nanos> ahead = {};
        Nanos uncertainty{0};  ///< how far that reading may be off, because an answer takes time
    };
    const Cluster& cluster(routing::Side side) const { return side == routing::Side::source ? source : target; }
    bool both_answer() const { return source.problem.empty() && target.problem.empty(); }

    Cluster source, target;
    std::vector<std::string> schema_differences;
    Nanos allowed_skew{0};
    CopyRecord copy;
    std::string left_by_copy;  ///< of one that failed: see Jobs::left_by_copy()
    VerifyRecord verify;
    std::optional<Nanos> uncertain_for;  ///< see OwedWrites::delays_switch_for()
    Nanos slow_clock_delay{0};           ///< see sync::TimestampFloors::switch_delay()
    journal::Owed owed;                  ///< to the move's creditor
    std::uint64_t owed_allowed = 0;
    std::optional<JobKind> running;
    Health health;
    bool has_failed_over = false;
    std::string sample_problem;  ///< why the sample of the shadow is incomplete

    std::vector<GateResult> decided;  ///< the gates of data_gates.h and of Readiness
};

/// One sentence per gate that says what was found.
GateResult check(MoveGate gate, const Move& move, const Facts& facts);
std::vector<GateResult> check_all(const Move& move, const Facts& facts);
bool all_passed(const std::vector<GateResult>& gates);

/// Errc::conflict while the phase of the migration comes from a backup.
Status check_confirmed(const Migration& migration);

/// Which jobs a phase has room for, with the remedy where it has none.
Status may_run(JobKind kind, routing::Phase phase);

}  // namespace penumbra::control
