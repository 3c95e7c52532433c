#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "fleet/record.h"
#include "proxy/forward/share.h"
#include "proxy/stats/fleet_counts.h"

/// The messages by which a leader lets followers serve shadowed migrations.
namespace penumbra::member {

/// Leader to follower, every kBeat and whenever the leader waits for something.
struct ShareCall {
    fleet::Term term{0};
    std::uint64_t number = 0;  ///< grows within the term
    /// The last call whose report the leader has. The lease counts from that report. 0: the last call failed.
    std::uint64_t echo = 0;
    bool is_granted = false;
    std::int64_t floor = 0;                     ///< see proxy::ShareRenewal
    proxy::SharePtr share = nullptr;            ///< null: unchanged
    std::vector<std::uint64_t> differing = {};  ///< see sync::WriteSamples::differs()
    std::optional<Nanos> slow_after = {};       ///< asks for the counts
};

/// The follower's reply, when all its shards follow the call.
struct ShareReport {
    bool has_echo = false;   ///< The call named the follower's last report. If not, the follower has no lease.
    fleet::Epoch routed{0};  ///< of the record that its routes follow
    SteadyTime at = {};      ///< on the clock of SharedWrite::began
    proxy::ShareUse use = {};
    /// Open writes from then on are left out, because there are too many.
    SteadyTime omitted_since = SteadyTime::max();
    std::int64_t client_lead = 0;                   ///< see sync::TimestampFloors::lead()
    std::optional<proxy::ShareIds> wanted = {};     ///< what its clients write; nothing: unchanged
    std::optional<proxy::FleetCounts> counts = {};  ///< since the last ones
};

Bytes encode(const ShareCall& call);
std::string encode(const ShareReport& report);
Result<ShareCall> decode_share_call(BytesView bytes);
Result<ShareReport> decode_share_report(BytesView bytes);

}  // namespace penumbra::member
