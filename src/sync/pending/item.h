#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.h"
#include "cql/schema/schema.h"
#include "journal/journal.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "sync/locks/place.h"
#include "sync/pending/effect.h"
#include "sync/pending/head.h"
#include "sync/pending/owed_write.h"

namespace penumbra::sync {

/// A row, a partition, a token range or a table, with the level at which a resync reads it first.
using Rows = OwedResync;
using Statement = OwedStatement;

/// Whether two of them may have a row in common. The rows of one partition share their static columns.
bool have_common_rows(const Rows& one, const Rows& other);
TokenRange tokens_of(const Rows& rows);
/// `rows` are of one table, and not empty. A row stands for its partition if `table` is null or if its key has several
/// encodings, as 1.0 and 1.00 are. A range stands for the table.
PlacePtr place_of(std::span<const Rows> rows, const cql::Table* table);

/// The journal has two streams for each cluster. Follow-ups do not count as pending writes.
constexpr std::uint8_t write_stream(routing::Side side) {
    return static_cast<std::uint8_t>(side);
}
constexpr std::uint8_t kFirstFollowUpStream = 2;
constexpr std::uint8_t follow_up_stream(routing::Side side) {
    return static_cast<std::uint8_t>(kFirstFollowUpStream + write_stream(side));
}
constexpr routing::Side side_of_stream(std::uint8_t stream) {
    return static_cast<routing::Side>(stream % kFirstFollowUpStream);
}

/// What the replay must know of a journal entry to decide its next step. It leaves out the statement's frame, which
/// may be large.
struct Item {
    enum class Kind : std::uint8_t {
        mutation,     ///< an idempotent write that the primary has applied
        unconfirmed,  ///< an idempotent write that the primary did not confirm
        list_write,   ///< a write that adds list elements, which a repeat would double
        batch,        ///< a logged batch with rows of both primaries
        resync,       ///< rows to read from the primary; it may carry the effect of a write, for a failover
        follow_up,    ///< a resync after a write that a cluster may still apply
    };

    journal::EntryInfo entry;
    Kind kind = Kind::mutation;
    std::vector<Rows> rows = {};
    std::size_t bytes = 0;                     ///< of the payload
    std::optional<Effect::State> effect = {};  ///< see Effect
    std::int64_t sequence = 0;                 ///< of the effect
    bool has_list_or_counter_change = false;   ///< in its effect
    bool is_unacknowledged = false;            ///< Its client got an error, and either cluster may have the write.
    bool is_accepted = false;                  ///< The statement has an Acceptance.
    bool has_list_elements = false;            ///< of a batch
    FollowUpTerms terms = {};                  ///< of a follow-up
    SteadyTime due = {};                       ///< FollowUpTerms::not_before, on the steady clock
    Footprint footprint = {};

    journal::EntryId id() const { return entry.id; }
    routing::ScopeId scope() const { return routing::ScopeId(entry.scope); }
    bool has(journal::Tags tags) const { return (entry.tags & tags) != 0; }
    bool is_statement() const { return kind == Kind::mutation || kind == Kind::unconfirmed || kind == Kind::batch; }
    bool is_retried_mutation() const { return kind == Kind::mutation && entry.is_retried; }
    /// Whether either cluster may lack its write.
    bool is_for_both() const { return kind == Kind::unconfirmed || kind == Kind::batch; }
    /// Whether it resyncs a token range or a table.
    bool is_range() const {
        return (kind == Kind::resync || kind == Kind::follow_up) && !rows.empty() && rows.front().partition_key.empty();
    }
    /// Whether a failover would apply something of it.
    bool has_unsent_effect() const { return has(tag::kEffect) && effect != Effect::State::delivered; }
};
using ItemPtr = std::shared_ptr<const Item>;

/// Reads the payloads of all releases.
Result<Item> decode_item(const journal::EntryInfo& entry, BytesView payload, const Clock& clock);
/// Of an item that has one. Blocks on the disk.
Result<Statement> read_statement(const journal::Journal& journal, const Item& item,
                                 journal::ReadAhead* ahead = nullptr);

/// The rows of an entry. Empty if they are not known, as for an entry that cannot be read. `penumbra rejected list`
/// shows that error. Blocks on the disk.
std::vector<Rows> rows_of_entry(const journal::Journal& journal, const journal::EntryInfo& entry);

}  // namespace penumbra::sync
