#include "proxy/mirror/shadow_write.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/client/backend_reply.h"
#include "proxy/mirror/journal_entries.h"
#include "proxy/mirror/journal_size.h"
#include "proxy/mirror/pending_entries.h"
#include "proxy/mirror/write_reports.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

namespace {

using TtlChange = schema::DefaultTtlChanges::State;

/// The shadow would give the write its former default TTL. A replay names the TTL.
TtlChange default_ttl_change(const ClientRequest& request, ShardServices& shard) {
    const auto shadow = routing::other(routing::primary_of(request.phase));
    auto found = TtlChange::none;
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts)
            found = std::max(found, shard.default_ttl_changes().of(shadow, part.keyspace, part.table));
    }
    return found;
}

/// Whether the primary is likely to refuse the statement. If it lacks a table, the shadow has the only copy of its
/// rows, and no resync could take a write back. Each schema that is loaded brings new plans.
bool may_be_refused(const Plan& plan, const ShardServices& shard) {
    if (!plan.has_tables_on_both) [[unlikely]] {
        plan.has_tables_on_both = std::ranges::all_of(routing::kSides, [&](routing::Side side) {
            const auto& schema = shard.schema_of(side);
            const auto is_there = [&](const PlanPart& part) {
                return schema->table(part.keyspace, part.table) != nullptr;
            };
            return !schema || std::ranges::all_of(plan.parts, is_there);
        });
    }
    return !*plan.has_tables_on_both || plan.follows_primary_until > Shard::here().now();
}

/// This shard's copy of the observations of guessed row markers, in their order. It spares a DELETE their mutex.
const std::vector<sync::Observation>& guessed_markers(const std::shared_ptr<sync::Observations>& observations) {
    thread_local struct {
        std::shared_ptr<sync::Observations> of;
        std::uint64_t version = 0;
        std::vector<sync::Observation> guessed;
    } copy;
    const auto version = observations->version();
    if (copy.of == observations && copy.version == version) [[likely]]
        return copy.guessed;
    copy = {observations, version, {}};
    for (const auto& [one, seen_at] : observations->all()) {
        for (const auto side : routing::kSides) {
            if (one.kind == sync::Observation::guessed_markers_on(side)) copy.guessed.push_back(one);
        }
    }
    return copy.guessed;
}

/// Whether the request deletes rows of a table that may have guessed row markers on the primary.
bool deletes_beside_guesses(const ClientRequest& request, const std::shared_ptr<sync::Observations>& observations) {
    const auto kind = sync::Observation::guessed_markers_on(routing::primary_of(request.phase));
    const auto table_of = [](const sync::Observation& one) { return std::tie(one.kind, one.keyspace, one.table); };
    const auto is_of_request = [&request](const sync::Observation& one) {
        // Past the capacity, the default scope stands for all.
        return one.scope == routing::kDefaultScope ||
               std::ranges::find(request.scopes, one.scope) != request.scopes.end();
    };
    const auto is_affected = [&](const PlanPart& part) {
        if (!part.deletes_rows) return false;
        const auto table = std::tie(kind, part.keyspace, part.table);
        return std::ranges::any_of(std::ranges::equal_range(guessed_markers(observations), table, {}, table_of),
                                   is_of_request);
    };
    return std::ranges::any_of(request.pieces, [&](const Piece& piece) {
        return piece.plan->deletes_rows && std::ranges::any_of(piece.plan->parts, is_affected);
    });
}

}  // namespace

ShadowWrite::ShadowWrite(ShardServices& shard, ClientRequest& request, const Leg& primary, Owner& owner)
    : shard_(shard),
      request_(request),
      primary_(primary),
      owner_(owner),
      leg_(shard, request, Role::shadow, owner),
      deadline_(&owner),
      grace_(&owner) {}

bool ShadowWrite::take_turn() {
    if (conditional_ || !request_.is_write() || !routing::is_shadowed(request_.phase) || !request_.is_conditional())
        return true;
    request_.find_token(shard_.scratch());
    if (!request_.token) return true;
    conditional_ = std::make_shared<ConditionalWrite>(shard_, request_);
    return conditional_->take_turn([this] { owner_.start(); });
}

void ShadowWrite::begin() {
    auto& mirroring = request_.traits.mirroring;
    if (request_.traits.binds_json && mirroring != Mirroring::resync && json_differs(request_, ServerKinds::of(shard_)))
        mirroring = Mirroring::resync;
    if (is_known_to_differ(request_, *shard_.context().write_samples)) [[unlikely]]
        mirroring = Mirroring::resync;
    // Only the primary's row shows which default TTL its node had.
    if (default_ttl_change(request_, shard_) == TtlChange::in_flight) [[unlikely]]
        mirroring = Mirroring::resync;
    // A backdated write takes the way of a list append: the shadow gets it, and then its rows are compared.
    request_.flags.is_backdated = is_backdated(request_, shard_);
    const bool is_old = request_.flags.is_backdated;
    if (is_old || is_postdated(request_, Shard::here().clock())) [[unlikely]]
        mirroring = std::max(mirroring, Mirroring::once);
    shard_.stats().journal_demand += estimate_journal_size(request_, shard_.options().durability);
    if (mirroring == Mirroring::exact) [[likely]] {
        // No read shows the TTL of a row marker, so a resync could not take back an INSERT that the primary refuses.
        const bool is_hidden = request_.traits.inserts_key_only;
        const bool is_doubtful = std::ranges::any_of(
            request_.pieces, [this](const Piece& piece) { return may_be_refused(*piece.plan, shard_); });
        state_.follows_primary = !is_authorized() || deletes_copied_rows() || is_hidden || is_doubtful;
        return;
    }
    state_.compares_lists = adds_to_lists(request_, nullptr) && (is_old || !overwrites_lists_only());
    if (state_.compares_lists || mirroring == Mirroring::resync) register_list_write();
    if (!conditional_) return;
    arm_deadline();  // bounds its turn
    if (may_send_effect()) conditional_->date_before_paxos();
}

bool ShadowWrite::is_authorized() const {
    const auto shadow = routing::other(routing::primary_of(request_.phase));
    return acceptance_of(request_, primary_.result()) || request_.client->identity().login(shadow, Role::shadow) ||
           INJECT("proxy.shadow_before_acceptance");
}

bool ShadowWrite::deletes_copied_rows() const {
    // A crash must not leave this write on the source alone. sync::RowMarkers would take its copied rows for expired,
    // and so apply only a part of it to the target.
    if (request_.traits.deletes_atomically && request_.phase == routing::Phase::target_primary) return true;
    // It would also apply a DELETE that the primary refuses. No resync could restore the TTL of the shadow's marker.
    return deletes_beside_guesses(request_, shard_.context().observations);
}

bool ShadowWrite::overwrites_lists_only() const {
    constexpr std::int64_t kRecent = Micros(Seconds(10)).count();
    const auto timestamp = request_.write_timestamp();
    if (request_.flags.meets_repair || request_.subrequest || timestamp < Shard::here().clock().wall_micros() - kRecent)
        return false;
    for (const auto& piece : request_.pieces) {
        if (piece.plan->orders_lists) return false;
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, shard_.scratch());
            if (!token || timestamp <= shard_.context().partition_order->floor(*token)) return false;
        }
    }
    return true;
}

void ShadowWrite::register_list_write() {
    for (const auto& piece : request_.pieces) {
        if (!piece.plan->orders_lists) continue;
        for (const auto& part : piece.plan->parts) {
            const auto token = token_of(part, piece.values, shard_.scratch());
            if (!token || std::ranges::count(list_partitions_, *token) > 0) continue;
            list_partitions_.push_back(*token);
            state_.overlaps_list_write |= shard_.context().list_writes->begin(*token);
        }
    }
}

void ShadowWrite::adopt(const LegResult& sent) {
    // A statement that depends on state may have had another effect on the shadow.
    const auto outcome = request_.traits.mirroring == Mirroring::resync ? LegOutcome::unknown : sent.outcome;
    leg_.adopt({sent.side, outcome, sent.ended_there});
}

void ShadowWrite::on_primary_end(const cql::FrameView* response) {
    const bool is_applied = primary_.is_ok() && request_.traits.mirroring == Mirroring::resync;
    if (is_applied && response) state_.changed_nothing = changed_nothing(*response);
    if (conditional_) [[unlikely]]
        decide_on_row_copy();
    if (is_applied && !state_.changed_nothing && !state_.copies_row && may_send_effect()) make_direct_effect();
}

void ShadowWrite::decide_on_row_copy() {
    deadline_.cancel();
    if (!primary_.is_ok() || state_.changed_nothing) return conditional_->pass_turn();
    const auto& piece = request_.pieces.front();
    state_.copies_row = request_.pieces.size() == 1 && piece.plan->read_back && !piece.values.named() &&
                        !request_.flags.meets_repair && routing::waits_for_shadow(request_.phase) &&
                        conditional_->is_ordered() &&
                        shard_.context().cluster(routing::other(primary_.side())).is_connected();
    if (state_.copies_row && piece.plan->read_back->is_for_list()) {
        // The read only dates the effect.
        state_.copies_row =
            may_send_effect() && !RowCopy::select_on(shard_.session(primary_.side()), *piece.plan->read_back).empty();
    }
    if (!state_.copies_row) conditional_->end_turn();
}

bool ShadowWrite::may_send_effect() const {
    return request_.traits.mirroring == Mirroring::resync && routing::waits_for_shadow(request_.phase) &&
           !request_.subrequest && !request_.flags.meets_repair && !request_.traits.has_unparsed_piece &&
           (conditional_ ? conditional_->is_ordered() : !request_.is_conditional()) &&
           !has_unrepeatable_values(request_, shard_) && !request_.flags.is_backdated &&
           !is_postdated(request_, Shard::here().clock()) &&
           shard_.context().cluster(routing::other(routing::primary_of(request_.phase))).is_connected() &&
           !INJECT("proxy.journal_effect_only");
}

void ShadowWrite::make_direct_effect() {
    std::vector<sync::EffectWrite> writes;
    const auto timestamp = effect_timestamp(request_, conditional_.get(), shard_.timestamps(primary_.side()));
    for (const auto& piece : request_.pieces) append_effect_writes(piece, timestamp, writes);
    direct_effect_ = DirectEffect::make(std::move(writes));
    leg_.substitute(direct_effect_.get());
    state_.compares_lists = direct_effect_ != nullptr;
}

void ShadowWrite::send() {
    ASSERT(is_authorized());
    if (state_.copies_row) [[unlikely]]
        return copy_row();
    const auto side = routing::other(primary_.side());
    if (shard_.context().cluster(side).is_down() || is_deferred(side) ||
        default_ttl_change(request_, shard_) != TtlChange::none || !shard_.breaker(side).allows(Shard::here().now())) {
        // The write becomes pending as soon as the primary has it.
        leg_.adopt({side, LegOutcome::refused});
        ++shard_.counters().shadow_not_sent;
        return;
    }
    ++shard_.counters().shadow_writes;
    arm_deadline();
    if (INJECT("proxy.drop_shadow_write")) {
        leg_.adopt({side, LegOutcome::ok});
        shard_.breaker(side).answered();
    } else {
        leg_.send(side);
    }
}

bool ShadowWrite::is_deferred(routing::Side shadow) const {
    const auto defers = [&](routing::ScopeId scope) {
        return shard_.gate(scope).catch_up.defers_counters_for == shadow;
    };
    return request_.traits.mirroring == Mirroring::once && request_.is_counter() &&
           std::ranges::any_of(request_.scopes, defers) && !is_strict();
}

void ShadowWrite::send_ahead() {
    if (leg_.outcome() == LegOutcome::unused && adds_to_lists(request_, nullptr) && !request_.flags.is_backdated &&
        is_authorized() && !deletes_copied_rows())
        send();
}

void ShadowWrite::copy_row() {
    const auto side = routing::other(primary_.side());
    leg_.adopt({side, LegOutcome::pending});
    // A read at the level of the commit sees it. Not every server reads at EACH_QUORUM.
    const auto level = request_.parameters.consistency;
    const auto committed = level == cql::Consistency::each_quorum ? cql::Consistency::local_quorum : level;
    ConditionalWrite::Levels levels{
        {first_read_level(request_, primary_.outcome()).value_or(committed),
         request_.client->datacenter(primary_.side())},
        {level_on(Role::shadow, request_, shard_.options()).value_or(cql::Consistency::local_quorum),
         request_.client->datacenter(side)}};
    const auto ended = [this](LegOutcome outcome) {
        if (!conditional_->has_sent_copy() && request_.deadline.is_armed() && may_send_effect()) make_direct_effect();
        // The effect takes the place of a copy that was not sent.
        if (direct_effect_) state_.copies_row = false;
        leg_.adopt({leg_.side(), direct_effect_ ? LegOutcome::unused : outcome});
        owner_.advance();
    };
    const auto& piece = request_.pieces.front();
    conditional_->copy(RowCopy(*piece.plan, piece.values), primary_.side(), std::move(levels), ended);
}

void ShadowWrite::record_end(const cql::FrameView* frame, const Error* error) {
    if (state_.has_grace) {
        grace_.cancel();
        shard_.deadlines().grace().shadow_responded(Shard::here().now() - grace_.at());
    }
    const auto side = leg_.side();
    bool is_healthy = leg_.is_ok();
    if (!is_healthy && frame) {
        const auto code = cql::peek_error_code(*frame);
        state_.is_forbidden = code && code.value() == cql::ErrorCode::unauthorized &&
                              request_.client->identity().login(side, Role::shadow) != nullptr;
        if (leg_.is_text_refused() || state_.is_forbidden) {
            const auto refusal = cql::decode_error(*frame);
            refusal_ = refusal ? refusal.value().message : std::string_view();
        }
        is_healthy = code && error_meaning(request_, code.value(), side, ServerKinds::of(shard_)).cluster_is_well;
    }
    if (is_healthy) {
        shard_.breaker(side).answered();
    } else {
        shard_.breaker(side).failed(Shard::here().now());
    }
    if (leg_.is_ok()) return;
    ++shard_.counters().shadow_failures;
    shard_.throttled_log().shadow_failure(frame, error, side);
}

void ShadowWrite::on_deadline() {
    if (conditional_ && !direct_effect_) {
        // A copy has its own deadlines, so only a proxy that stops ends one here.
        if (!abort_copy() && primary_.is_in_flight()) conditional_->forfeit_turn();
    } else if (leg_.is_in_flight()) {
        give_up(
            {Errc::timeout, fmt::format("the {} cluster did not respond in time", routing::to_string(leg_.side()))});
    }
}

void ShadowWrite::give_up(const Error& why) {
    leg_.abandon();
    owner_.on_shadow_end(nullptr, &why);
}

bool ShadowWrite::abort_copy() {
    if (!conditional_ || !conditional_->is_copying()) return false;
    conditional_->abort_copy();
    return true;
}

void ShadowWrite::begin_grace() {
    if (!std::exchange(state_.has_grace, true)) shard_.deadlines().begin_grace(grace_);
}

void ShadowWrite::record_append() const {
    if (state_.grace_ended_at)
        shard_.deadlines().grace().appended(*state_.grace_ended_at, Shard::here().now(), leg_.is_in_flight());
}

bool ShadowWrite::is_strict() const {
    if (shard_.options().on_shadow_failure != OnShadowFailure::strict || request_.phase != routing::Phase::shadow_sync)
        return false;
    if (leg_.outcome() != LegOutcome::refused && leg_.outcome() != LegOutcome::unknown) return true;
    // A failover is the decision to go on without the other cluster.
    return std::ranges::none_of(request_.scopes,
                                [this](auto scope) { return shard_.router()->of_scope(scope).has_failed_over; });
}

/// A write that the primary refuses has to be removed from the shadow, also if only a follower has sent it there.
LegOutcome ShadowWrite::outcome() const {
    const auto own = leg_.outcome();
    if (!request_.flags.was_shadowed || primary_.outcome() != LegOutcome::refused) return own;
    return own == LegOutcome::unused || own == LegOutcome::refused ? LegOutcome::ok : own;
}

void ShadowWrite::describe(MergeState& state) const {
    state.shadow = outcome();
    state.adds_to_lists = state_.compares_lists;
    state.follows_primary = follows_primary();
    state.sends_result = state_.copies_row || direct_effect_;
    state.nothing_changed = state_.changed_nothing;
    state.shadow_refuses_text = leg_.is_text_refused();
    state.grace_ended = state_.grace_ended_at.has_value();
    state.strict = is_strict();
}

void ShadowWrite::describe(WriteOutcome& outcome) const {
    outcome.shadow = leg_.result();
    outcome.shadow.outcome = this->outcome();
    outcome.shadow_refuses_text = leg_.is_text_refused();
    outcome.copies_row = state_.copies_row;
    outcome.overlaps_list_write = state_.overlaps_list_write;
    outcome.direct_effect = direct_effect_.get();
    outcome.conditional = conditional_.get();
}

void ShadowWrite::end() {
    if ((leg_.is_text_refused() || state_.is_forbidden) && primary_.is_ok()) [[unlikely]] {
        // A shadow that is behind refuses an index that its list does not have yet. The statement is not at fault.
        if (!direct_effect_ || !direct_effect_->changes_lists()) {
            const auto kind = state_.is_forbidden ? Incident::Kind::forbidden : Incident::Kind::refused;
            report_shadow_refusal(shard_, request_, leg_.side(), kind, refusal_);
        }
    }
    if (conditional_) std::exchange(conditional_, nullptr)->cancel();
    for (const auto partition : list_partitions_) shard_.context().list_writes->end(partition);
    list_partitions_.clear();
}

void ShadowWrite::reset() {
    leg_.reset();
    deadline_.cancel();
    grace_.cancel();
    direct_effect_.reset();
    state_ = {};
}

}  // namespace penumbra::proxy
