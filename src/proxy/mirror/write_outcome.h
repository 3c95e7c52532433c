#pragma once

#include <cstdint>
#include <optional>

#include "proxy/request/client_request.h"
#include "proxy/request/direct_effect.h"
#include "proxy/request/subrequest.h"

namespace penumbra::proxy {

class ConditionalWrite;

/// What has become of a mirrored write on the two clusters so far. The functions below depend only on this and on the
/// request.
struct WriteOutcome {
    LegResult primary = {};
    LegResult shadow = {};
    bool has_response = false;  ///< the primary has responded, possibly with an error
    /// The primary refused the statement itself, as for a guardrail or a missing permission.
    bool is_refused_for_good = false;
    bool shadow_refuses_text = false;
    bool copies_row = false;           ///< the shadow gets the cells by a RowCopy
    bool overlaps_list_write = false;  ///< see ListWrites
    const DirectEffect* direct_effect = nullptr;
    const ConditionalWrite* conditional = nullptr;
    std::optional<sync::Acceptance> acceptance = {};  ///< see acceptance_of()

    /// Whether the client can rely on the primary's response. After any other failure, the write may still be applied.
    bool is_decided() const { return primary.outcome == LegOutcome::ok || is_refused_for_good; }
};

/// Whether Penumbra's own user may apply the write, given what the primary has responded so far.
std::optional<sync::Acceptance> acceptance_of(const ClientRequest& request, const LegResult& primary);

/// The form in which the journal stores a pending write.
enum class PendingForm : std::uint8_t {
    statement,  ///< it is replayed to the shadow
    for_both,   ///< it is replayed to both clusters; without an acceptance the primary gets it as the client
    lists,      ///< it is replayed without the elements that it adds to lists
    rows,       ///< its rows are resynced
};
/// For a write that the primary has applied.
PendingForm pending_form(const ClientRequest& request, const WriteOutcome& outcome);

/// The scopes that get journal entries. Every shadowed scope of the request does, because each fence must see the
/// write.
Scopes pending_scopes(const ClientRequest& request);

/// Whether what the shadow gets changes lists. `direct_effect` may be null.
bool adds_to_lists(const ClientRequest& request, const DirectEffect* direct_effect);

/// True if the primary may still apply the write and the write is idempotent, so that it can be replayed to both
/// clusters at its original timestamp.
bool may_replay_to_both(const ClientRequest& request, const LegResult& primary);

/// Whether the rows may still change after their resync. `is_stored_as_ranges`: the journal had no room for the write.
bool may_change_late(const ClientRequest& request, const WriteOutcome& outcome, bool is_stored_as_ranges);
/// The same, or their expiry may.
bool may_arrive_late(const ClientRequest& request, const WriteOutcome& outcome, bool is_stored_as_ranges);

/// The level of the read that a resync must begin with. The write may be on one replica only, or be accepted by Paxos
/// and not committed.
std::optional<cql::Consistency> first_read_level(const ClientRequest& request, LegOutcome primary);

}  // namespace penumbra::proxy
