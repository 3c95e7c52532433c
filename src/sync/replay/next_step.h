#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "sync/pending/item.h"

namespace penumbra::sync {

/// The steps of an item. "The cluster" is the one whose stream has the item: the shadow, unless a switch or a failover
/// has made it the primary since.
enum class Action : std::uint8_t {
    wait,
    send,                   ///< the statement, to the cluster
    send_to_primary,        ///< the statement, to the other cluster first
    send_without_elements,  ///< a list write, in a form that may be repeated
    complete_batch,         ///< both parts of a logged batch
    abandon_batch,          ///< replace a logged batch with resyncs of its partitions
    claim,                  ///< begin a resync, which also stands for the items that have the same rows
    read_serial,            ///< make the primary finish or give up a conditional write
    probe_replicas,         ///< hear from every replica of a counter, and then leave it alone for a while
    drain,                  ///< await the requests in flight, and take a position in the journal
    compare,                ///< read both clusters, and repair the shadow
    reverse,                ///< make the rows pending for the other cluster
    requeue,                ///< turn a follow-up into an ordinary resync
    add_follow_up,
    promote,  ///< apply the item to the new primary of a failover
    acknowledge,
    reject,
};

/// How far an item has come. Only in memory: after a restart every item begins again.
struct ItemProgress {
    enum class Delivery : std::uint8_t {
        unsent,
        on_primary,  ///< after Action::send_to_primary
        sent,
        refused,    ///< by the cluster, for what it says
        withdrawn,  ///< It must not be sent, or need not be.
    };
    enum class Stage : std::uint8_t { unclaimed, claimed, prepared, drained, resynced };

    Delivery delivery = Delivery::unsent;
    Stage stage = Stage::unclaimed;
    /// The shadow has no update of this counter on its way, and a follow-up covers those of the primary. So the resync
    /// does not wait for them, and is not final.
    bool is_provisional = false;
    /// The write only INSERTs keys, and its resync has found such a row on both clusters. No read shows their TTLs, so
    /// the shadow gets the write however old it is, and another resync follows.
    bool renews_marker = false;
    bool has_follow_up = false;
    bool is_promoted = false;
    bool is_rejected = false;
    /// ItemFacts::losses_version when the LossGuard last held its resync back.
    std::optional<std::uint64_t> held_back_at = {};
    std::string error = {};  ///< of the last refusal
    SteadyTime not_before = {};

    Nanos backoff{0};  ///< 0 until a step has failed
    std::size_t unclear_failures = 0;
    std::size_t replica_failures = 0;
    std::uint64_t successes_seen = 0;  ///< RetryContext::successes at the last failure
};

/// What the rule must know besides the item.
struct ItemFacts {
    enum class Mode : std::uint8_t {
        replay,
        promotion,  ///< A failover applies the item, without the other cluster.
        suspended,  ///< A failover has begun, a former leader may have older writes, or the time is disputed.
    };
    enum class Scope : std::uint8_t { shadowed, unshadowed, gone };

    SteadyTime now = {};
    Mode mode = Mode::replay;
    Scope scope = Scope::shadowed;
    bool is_primary = false;  ///< The cluster is the scope's primary by now.

    // Of a statement.
    Nanos age{0};
    Nanos late_window{0};        ///< see FollowUps
    bool is_too_old = false;     ///< A later deletion of its rows may have lost its tombstone.
    bool is_overtaken = false;   ///< Its table was truncated or dropped, or has lost a column, since.
    bool is_recovered = false;   ///< It is from before a restart, so it may have been replayed already.
    bool awaits_schema = false;  ///< The cluster is about to get an older schema change of its table.
    /// The next retried mutation of its partitions. Only for a retried mutation whose cluster is the primary.
    std::optional<journal::EntryId> younger_retry = {};

    // Of a resync or a promotion.
    bool is_counter = false;
    std::uint64_t losses_version = 0;  ///< of LossGuard::changed()
    bool is_claimant_held_back = false;
    std::optional<journal::EntryId> claimant = {};           ///< another item that resyncs the same rows
    std::optional<journal::EntryId> older_statement = {};    ///< of its partitions, and not sent yet
    bool has_spilled_statements = false;                     ///< older ones, of any partition
    std::optional<journal::EntryId> older_effect = {};       ///< of its partitions
    std::optional<journal::EntryId> refused_follow_up = {};  ///< of its rows: see FollowUpTerms::is_refused
};

struct Step {
    enum class Awaits : std::uint8_t {
        nothing,
        time,
        item,   ///< the end of its claim or of the item itself
        load,   ///< more of the scope's spilled entries
        state,  ///< a change of phases, failovers, leadership, pending schema changes or the LossGuard
    };

    Action action = Action::wait;
    Awaits awaits = Awaits::nothing;
    SteadyTime until = {};
    journal::EntryId item = {};
    std::string_view reason = {};  ///< of a rejection
};

/// The replay rule. Pure: the Replayer carries out each step and asks again. README.md explains the order.
Step next_step(const Item& item, const ItemProgress& progress, const ItemFacts& facts);

/// How a step has ended.
struct StepOutcome {
    enum class Kind : std::uint8_t {
        done,
        withdrawn,        ///< The statement was not sent: see Delivery::withdrawn.
        not_yet,          ///< The rows are about to change, or a replica is silent.
        held_back,        ///< The primary may have lost writes of the rows.
        outage,           ///< It says nothing about the item. A refused login is one.
        replicas_failed,  ///< an outage, unless the cluster accepts other items
        schema_differs,   ///< A schema change may be on its way.
        unclear,          ///< It may mean "later" or "never".
        refused,
    };

    Kind kind = Kind::done;
    std::string error = {};
    Nanos delay{0};                    ///< before the next step
    std::uint64_t losses_version = 0;  ///< from before a step that was held back

    /// Whether the cluster may be unable to accept anything.
    bool is_failure() const { return kind >= Kind::outage && kind != Kind::refused; }
};
StepOutcome outcome_of(const Error& error);

struct RetryPolicy {
    Nanos first_pause = Millis(50);
    /// Between attempts while the cluster accepts nothing. An item that fails alone waits up to 12 times as long.
    Nanos longest_pause = Seconds(5);
    /// Unclear failures count as a refusal after this many: ScyllaDB's catch-all error, or rows that go on differing.
    std::size_t unclear_attempts = 8;
    /// The same for failures of the replicas, such as a mutation that is too large for them.
    std::size_t replica_attempts = 20;
};
struct RetryContext {
    SteadyTime now = {};
    std::uint64_t successes = 0;  ///< the steps of any item that the cluster has accepted
};

/// The other half of the rule: what the outcome of a step means for its item. Pure.
void record_outcome(ItemProgress& progress, Action action, StepOutcome outcome, const RetryPolicy& policy,
                    const RetryContext& context);

}  // namespace penumbra::sync
