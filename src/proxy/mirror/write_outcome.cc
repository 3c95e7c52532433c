#include "proxy/mirror/write_outcome.h"

#include "base/inject.h"
#include "cql/protocol/write_error.h"

namespace penumbra::proxy {

std::optional<sync::Acceptance> acceptance_of(const ClientRequest& request, const LegResult& primary) {
    if (primary.acceptance) return primary.acceptance;
    if (request.is_committed()) return request.subrequest->committed;
    const auto& identity = request.client->identity();
    return sync::Acceptance::in_advance(identity.login(routing::primary_of(request.phase), Role::primary));
}

PendingForm pending_form(const ClientRequest& request, const WriteOutcome& outcome) {
    if (request.traits.mirroring != Mirroring::once || INJECT("proxy.replay_twice")) return PendingForm::statement;
    return adds_to_lists(request, outcome.direct_effect) ? PendingForm::lists : PendingForm::rows;
}

Scopes pending_scopes(const ClientRequest& request) {
    Scopes scopes;  // every path returns this one, so it is built in place
    if (request.scopes.size() == 1) {
        scopes = request.scopes;
        return scopes;
    }
    for (const auto scope : request.scopes) {
        const auto phase = request.pieces.front().plan->router->of_scope(scope).route.phase;
        if (routing::is_shadowed(phase) && routing::primary_of(phase) == routing::primary_of(request.phase))
            scopes.push_back(scope);
    }
    // Only a statement without a known table has no such scope.
    if (scopes.empty()) scopes.push_back(routing::kDefaultScope);
    return scopes;
}

bool adds_to_lists(const ClientRequest& request, const DirectEffect* direct_effect) {
    if (direct_effect) return direct_effect->changes_lists();
    return request.traits.mirroring == Mirroring::once && !request.is_counter();
}

bool may_replay_to_both(const ClientRequest& request, const LegResult& primary) {
    const bool may_arrive = (primary.outcome == LegOutcome::unknown && !primary.ended_there) || request.is_committed();
    return may_arrive && request.traits.mirroring == Mirroring::exact && !request.traits.has_unparsed_piece &&
           request.touches_rows();
}

bool may_change_late(const ClientRequest& request, const WriteOutcome& outcome, bool is_stored_as_ranges) {
    const auto& primary = outcome.primary;
    if (request.is_committed() && primary.outcome != LegOutcome::ok && !may_replay_to_both(request, primary))
        return true;
    if (primary.outcome != LegOutcome::unknown) {
        return outcome.shadow.outcome == LegOutcome::unknown &&
               (adds_to_lists(request, outcome.direct_effect) || outcome.copies_row || outcome.direct_effect ||
                outcome.is_refused_for_good);
    }
    if (may_replay_to_both(request, primary)) return is_stored_as_ranges;
    // A serial read decides a condition. That resync is final, unless the coordinator has yet to begin the write.
    return !outcome.has_response || !request.is_conditional();
}

bool may_arrive_late(const ClientRequest& request, const WriteOutcome& outcome, bool is_stored_as_ranges) {
    // At one timestamp the later expiry wins, so no replay covers a write with a TTL.
    const bool is_unknown =
        outcome.shadow.outcome == LegOutcome::unknown || may_replay_to_both(request, outcome.primary);
    return may_change_late(request, outcome, is_stored_as_ranges) ||
           (is_unknown && request.any_plan(&Plan::may_expire));
}

std::optional<cql::Consistency> first_read_level(const ClientRequest& request, LegOutcome primary) {
    const bool is_known = primary == LegOutcome::ok || primary == LegOutcome::refused;
    if (is_known && cql::is_majority(request.parameters.consistency)) return std::nullopt;
    if (!request.is_conditional()) return cql::Consistency::all;
    const auto serial = request.parameters.serial_consistency.value_or(cql::Consistency::serial);
    return cql::is_serial(serial) ? serial : cql::Consistency::serial;  // some servers accept any level there
}

}  // namespace penumbra::proxy
