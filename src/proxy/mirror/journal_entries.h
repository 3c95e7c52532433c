#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include <boost/container/small_vector.hpp>

#include "cql/protocol/frame_edit.h"
#include "proxy/mirror/effect_writes.h"
#include "proxy/mirror/listed_partitions.h"
#include "proxy/mirror/write_outcome.h"
#include "proxy/shard/proxy_options.h"
#include "proxy/shard/timestamps.h"
#include "sync/io/row_stream.h"
#include "sync/rows/ring_slice.h"

namespace penumbra::proxy {

/// The timestamp at which the shadow gets the write's effect. Draws one for a conditional write that has no turn.
std::int64_t effect_timestamp(const ClientRequest& request, const ConditionalWrite* conditional,
                              Timestamps& timestamps);

/// Why the shadow may compute another result from a write than the primary did.
struct EffectRisks {
    bool is_backdated = false;
    bool has_unrepeatable_values = false;
};
/// What a failover has to know about a write whose outcome is decided.
sync::Effect effect_of(const ClientRequest& request, const WriteOutcome& outcome, EffectRisks risks,
                       Timestamps& timestamps);

sync::Footprint footprint_of(const ClientRequest& request, const WriteOutcome& outcome);

/// Replaces `head` with the default TTLs of the pieces' tables: see sync::DefaultTtls.
void encode_default_ttls(std::span<const Piece> pieces, Bytes& head);

/// A slice of a table, or all of it. It stands for a write when the journal has no room.
struct RingRange {
    std::string_view keyspace, table;
    std::optional<sync::RingSlice> slice;
    auto operator<=>(const RingRange&) const = default;
};
/// Sorted, and without repeats.
std::vector<RingRange> ring_ranges(const ClientRequest& request, Bytes& scratch);

/// Builds the payloads of a write's journal entries from the request and its outcome. It knows no journal and no shard.
/// The payloads are in the caller's buffer, which statement() and resyncs() clear first.
class JournalEntries {
  public:
    struct Entry {
        std::size_t at;
        std::size_t size;
        /// The only scope that gets it. Any other entry is for all scopes, and each passes over the others' rows.
        std::optional<routing::ScopeId> owner = {};

        bool is_for(routing::ScopeId scope) const { return !owner || owner == scope; }
    };
    using Entries = boost::container::small_vector<Entry, 4>;

    JournalEntries(const ClientRequest& request, const WriteOutcome& outcome, const Clock& clock, Bytes& buffer);

    /// How many appends these entries take. It is not 0 for the request's pending_scopes().
    static std::size_t count(const Entries& entries, const Scopes& scopes);

    /// The request as a replay sends it. `edit` is scratch space.
    BytesView statement(PendingForm form, const ProxyOptions& options, cql::FrameEdit& edit);
    /// One resync request for each row that the statements touch.
    Entries resyncs() { return encode_resyncs(nullptr); }
    /// The same, each with the writes of `share` to its rows.
    Entries resyncs(EffectShare share);
    /// Adds statements for what an applied conditional write did and a resync cannot read: see key_only_insert() and
    /// CollectionEffect. `element_times` is the primary's, and `now` is the time of this turn.
    void add_hidden_writes(Entries& entries, sync::ElementTimes element_times, SteadyTime now, Timestamps& timestamps);

    BytesView payload(const Entry& entry) const { return BytesView(buffer_).subspan(entry.at, entry.size); }

  private:
    /// `entry_of_write` gets the index of the entry for each of the effect_rows(), unless it is null.
    Entries encode_resyncs(std::vector<std::size_t>* entry_of_write);
    /// An empty `row` stands for the whole partition.
    void append_resync(const Piece& piece, const PlanPart& part, const ClusteringKey& row,
                       std::optional<cql::Consistency> first_read);

    const ClientRequest& request_;
    const WriteOutcome& outcome_;
    const Clock& clock_;
    Bytes& buffer_;
    const ListedPartitions listed_;
};

}  // namespace penumbra::proxy
