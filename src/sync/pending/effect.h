#pragma once

#include <optional>
#include <string>
#include <vector>

#include "journal/journal.h"
#include "runtime/task.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// One statement of an acknowledged write, in a form that the shadow can apply without the primary.
struct EffectWrite {
    enum class Kind : std::uint8_t { idempotent, list, counter };

    Kind kind = Kind::idempotent;
    OwedResync row;
    bool is_one_row = false;   ///< its lists and counters are all in `row`, and none is static
    Bytes frame = {};          ///< a QUERY with a timestamp and no condition; empty if none can be made
    Bytes without_lists = {};  ///< the same with its lists unset, which is idempotent; may be empty
};

/// What a journal entry carries for a failover. A replay resyncs the rows from the primary and ignores this.
struct Effect {
    enum class State : std::uint8_t {
        unsent,       ///< the shadow lacks it
        in_doubt,     ///< the shadow may have its list and counter changes
        approximate,  ///< the shadow lacks it, and may compute another result or refuse it
        delivered,    ///< the shadow has it; `writes` names the rows that may differ from the primary's
        reversed,     ///< no write: the resync changed direction, so it saves what it removes
    };

    State state = State::unsent;
    std::int64_t sequence = 0;  ///< see next_effect_sequence()

    std::vector<EffectWrite> writes = {};
    /// Set by decode_effect() if the primary had applied the write, which is so for all writes that have a frame.
    std::optional<Acceptance> acceptance = {};
    bool is_reordered = false;  ///< `delivered`, and the rows differ at most in the order of list elements
};

/// The wall clock in microseconds, strictly increasing within the process. Any shard.
std::int64_t next_effect_sequence();

/// Appends `payload` with its effect. `payload` must not be a part of `out`.
void encode_with_effect(BytesView payload, const Effect& effect, Bytes& out);
/// A resync request for the former primary. `failed_at` becomes Effect::sequence: the time of an unacknowledged write
/// of these rows, or 0 if there was none.
Bytes encode_reversed(const OwedResync& request, std::int64_t failed_at = 0, const Footprint& footprint = {});
/// Nothing if the payload has no effect.
Result<std::optional<Effect>> decode_effect(BytesView payload);
/// Whether the entry is for a write that failed or timed out, and that either cluster may have applied.
bool is_unacknowledged(const Owed& write, const std::optional<Effect>& effect);

namespace tag {
constexpr journal::Tags kResync = 1;  ///< a replay sends no statement
constexpr journal::Tags kEffect = 2;  ///< has writes that a failover applies
constexpr journal::Tags kDelta = 4;   ///< one of these must not be applied twice
constexpr journal::Tags kAtRisk = 8;  ///< a failover cannot apply it exactly
constexpr journal::Tags kReversed = 16;
constexpr journal::Tags kCompares = 32;    ///< it stands for no acknowledged write that the shadow lacks
constexpr journal::Tags kRange = 64;       ///< resyncs a token range or a table, and may have replaced older entries
constexpr journal::Tags kBatch = 128;      ///< a logged batch with rows of both primaries
constexpr journal::Tags kReordered = 256;  ///< with kAtRisk: see Effect::is_reordered
}  // namespace tag

/// Makes a journal count its entries by these tags.
void tag_entries(journal::Options& options);

/// Appends an entry that is not offered for replay yet. `payload` must outlive the task.
Task<Result<journal::EntryId>> append_entry(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                            BytesView payload, std::optional<std::int64_t> appended_at = {});
/// Appends an entry and offers it for replay.
Task<Result<journal::EntryId>> append_released(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                               Bytes payload);
/// As append_released(), for a resync request.
Task<Result<journal::EntryId>> append_resync(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                             const OwedResync& request, const Footprint& footprint = {});
/// The same for rows that a write of unknown outcome may still change on that cluster. They are at risk meanwhile.
Task<Status> append_at_risk(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope, OwedResync rows);
/// See Journal::flush().
Task<void> flush(journal::Journal* journal);

}  // namespace penumbra::sync
