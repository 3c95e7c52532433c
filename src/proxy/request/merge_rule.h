#pragma once

#include <cstdint>
#include <string_view>

#include "proxy/plan/plan.h"

namespace penumbra::proxy {

/// What became of a write on one cluster.
enum class LegOutcome : std::uint8_t { unused, pending, ok, refused, unknown };

/// How far the journal is with what the shadow is owed of it.
enum class Owing : std::uint8_t { no, appending, durable, failed };

/// A write to two clusters at one moment: all that decides what happens next.
struct MergeState {
    LegOutcome primary = LegOutcome::pending;
    LegOutcome shadow = LegOutcome::unused;
    Owing owing = Owing::no;
    Mirroring mirroring = Mirroring::exact;
    bool answered = false;  ///< the client was told something
    /// Of lists nobody can say that the shadow has it before the rows were compared: they keep the order of arrival.
    bool adds_to_lists = false;
    bool nothing_changed = false;      ///< a condition did not hold
    bool shadow_refuses_text = false;  ///< for what it says: sent again it would be refused again
    bool waits_for_shadow = true;      ///< the phase lets the client wait for it, up to the shadow's deadline
    bool grace_ended = false;          ///< see ShadowGrace
    bool may_be_made_sure = false;     ///< the primary may be sent it again
    bool strict = false;               ///< the client is to hear that the shadow has not got it
    bool sends_result = false;         ///< the shadow gets its cells or its effect before the answer
    bool is_refused_for_good = false;  ///< the client will take it that the write has no effect
    bool is_logged = false;            ///< a part of a batch that the replay completes on both clusters
    bool follows_primary = false;      ///< see ShadowWrite::follows_primary()
    bool is_shared = false;            ///< a follower serves it, and only the leader's journal is replayed
    bool has_response = true;          ///< the primary's outcome is its own word
};

enum class MergeStep : std::uint8_t {
    wait,             ///< for a cluster or the journal
    wait_for_grace,   ///< the shadow may be about to respond, and a write that it has costs no disk
    send_to_shadow,   ///< only now that the primary took it
    owe_write,        ///< the statement, as far as it may be sent again
    owe_rows,         ///< orders to make its rows equal
    owe_to_both,      ///< the statement, to the primary as well
    acknowledge,      ///< the primary's answer
    tell_of_primary,  ///< that it did not take the write, or did not say
    tell_of_shadow,   ///< that it did not take the write, though the primary did
    tell_of_journal,  ///< neither the shadow nor the disk has it: to acknowledge it would be to lie
    ask_leader,       ///< it executes the write again, at the same timestamp
    finish,
};
std::string_view to_string(MergeStep step);

/// The merge rule. Pure: MirroredWrite carries out each step and asks again.
///
/// The primary's answer is the answer. A write that the primary took is acknowledged when the shadow has it too or the
/// journal has it on disk. A write that the primary did not surely refuse or take is sent again to both clusters where
/// it may be; else, like all that cannot be sent twice, it becomes an order to resync its rows.
MergeStep next_step(const MergeState& write);

}  // namespace penumbra::proxy
