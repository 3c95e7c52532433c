#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "sync/rows/treatment.h"

namespace penumbra::sync {

/// A payload may begin with a head: a kind, and fields as a run. A Footprint may follow it, or stand alone, in the same
/// form. The rest is the payload of a write or a resync.
struct Headed {
    BytesView head;  ///< with the Footprint; empty if there is neither
    BytesView rest;
};
Headed split_head(BytesView payload);

/// The default TTLs that the tables of a write had when the primary applied it.
class DefaultTtls {
  public:
    /// Adds a table to `head`, which is empty or comes from this function.
    static void append(Bytes& head, std::string_view keyspace, std::string_view table, std::int32_t ttl);
    /// Empty if the payload has no such head.
    static Result<DefaultTtls> decode(BytesView payload);

    std::optional<std::int32_t> of(std::string_view keyspace, std::string_view table) const;
    bool empty() const { return ttls_.empty(); }

  private:
    std::vector<std::pair<std::uint32_t, std::int32_t>> ttls_;  ///< by the checksum of the table's name
};

/// What a write that is resynced can have done to its rows. A difference beyond that may be a write that the primary
/// has lost. The default stands for any write.
struct Footprint {
    ColumnSet written = kAllColumns;
    ColumnSet removed = kAllColumns;  ///< it may take values or elements from these
    bool may_be_on_shadow = true;
    /// From this wall time on, a TTL may have ended the written values, which still cover the older ones.
    std::optional<std::int64_t> expires_at = {};

    /// Reduces what an entry explains by its kind to what this write explains in one of these columns.
    Drift narrow(Drift drift, ColumnSet columns, std::int64_t wall_micros) const;
    /// For a write whose primary has become the shadow. That cluster may have the write.
    Footprint reversed() const { return {written, removed, true, expires_at}; }
    /// The default appends nothing.
    void append_to(Bytes& head) const;
    static Result<Footprint> decode(BytesView payload);
    bool operator==(const Footprint&) const = default;
};

/// The head of a follow-up. Times are wall clock microseconds.
struct FollowUpTerms {
    std::int64_t not_before = 0;
    std::int64_t give_up_at = 0;  ///< A replica that is down is not awaited after this.
    /// The timestamp of list elements that the shadow did not confirm. A list that is overwritten above it cannot get
    /// them twice.
    std::optional<std::int64_t> list_timestamp = {};
    bool is_refused = false;  ///< The primary has refused the write for good, so no client may read it.
    /// No switch or verify waits for it. It is only for a replica that is down, or only for a TTL.
    bool is_unawaited = false;
    bool is_confirmed = false;  ///< The primary has the write, so only the shadow may apply it late.

    Bytes encode() const;
    /// Nothing if the payload has no such head.
    static Result<std::optional<FollowUpTerms>> decode(BytesView payload);
};

}  // namespace penumbra::sync
