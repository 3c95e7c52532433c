#include "proxy/mirror/pending_entries.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/capacities.h"
#include "base/inject.h"
#include "proxy/mirror/conditional_write.h"
#include "proxy/mirror/journal_entries.h"
#include "proxy/plan/key_only_insert.h"
#include "proxy/request/request_rules.h"
#include "sync/pending/range_orders.h"

namespace penumbra::proxy {

namespace {

/// The journal's stream for the shadow of this primary.
std::uint8_t shadow_stream(routing::Side primary) {
    return static_cast<std::uint8_t>(routing::other(primary));
}

/// A resync carries no tombstone of this write to the shadow, and cannot take one away from there.
void raise_floors(ShardServices& shard, const ClientRequest& request, const WriteOutcome& outcome) {
    if (request.is_counter()) return;
    auto& floors = *shard.context().floors;
    const auto now = Shard::here().clock().wall_micros();
    auto of_frame = request.write_timestamp();
    if (request.is_conditional()) {
        // The next writes follow a primary whose clock is behind ours, and must not all be below the floor.
        of_frame = std::min(now, shard.timestamps(outcome.primary.side).cluster_time());
        if (outcome.conditional) of_frame = std::max(of_frame, outcome.conditional->effect_timestamp());
    }
    const bool is_stray = outcome.primary.outcome != LegOutcome::ok && outcome.shadow.outcome != LegOutcome::unused &&
                          outcome.shadow.outcome != LegOutcome::refused;
    for (const auto& piece : request.pieces) {
        const auto timestamp =
            std::max(of_frame, oldest_timestamp(*piece.plan, piece.values, std::nullopt).value_or(0));
        for (const auto& part : piece.plan->parts) {
            for (const auto token : tokens_of(part, piece.values, shard.scratch())) {
                floors.raise(token, timestamp, now);
                if (is_stray && token) floors.add_stray(routing::other(outcome.primary.side), *token, timestamp, now);
            }
        }
    }
}

/// Replaces `head` with the footprint of a write that has no outcome yet.
void encode_early_footprint(const ClientRequest& request, Bytes& head) {
    auto footprint = footprint_of(request, {});
    // The shadow gets any other write only after the primary has confirmed it.
    footprint.may_be_on_shadow |= request.traits.mirroring == Mirroring::exact;
    head.clear();
    footprint.append_to(head);
}

bool names_partitions(const ClientRequest& request, Bytes& scratch) {
    return std::ranges::all_of(request.pieces, [&scratch](const Piece& piece) {
        return std::ranges::all_of(piece.plan->parts, [&](const PlanPart& part) {
            return std::ranges::all_of(tokens_of(part, piece.values, scratch),
                                       [](auto token) { return token.has_value(); });
        });
    });
}

using ScopedResyncs = std::vector<std::pair<routing::ScopeId, Bytes>>;

/// See PendingEntries::follow_open_attempts(). A node may be frozen for longer than the follow-up waits, so there is
/// another one when a node returns.
Task<void> watch_open_attempts(ShardServices* shard, LegResult primary, LegResult shadow, ScopedResyncs resyncs) {
    constexpr Nanos kPollInterval = Millis(500);
    const auto is_open = [](const LegResult& leg) { return leg.open_attempts && *leg.open_attempts > 0; };
    const auto is_before = [&](Nanos age) {
        return !shard->tasks().is_closed() && Shard::here().now() - primary.sent_at < age;
    };
    const auto destination = routing::other(primary.side);
    const auto append = [&] {
        auto& follow_ups = *shard->context().follow_ups;
        for (const auto& [scope, payload] : resyncs) {
            auto terms = follow_ups.expiry_terms(destination, scope);
            if (!terms) continue;
            terms->is_confirmed = primary.outcome == LegOutcome::ok;
            follow_ups.append(destination, scope, *terms, BytesView(payload), {});
        }
    };
    while (is_before(sync::FollowUps::kPromptWrite)) {
        co_await sleep(kPollInterval);
        if (!is_open(primary) && !is_open(shadow)) co_return;
    }
    append();
    // The failure detector has reported a frozen node by then.
    constexpr Nanos kDetectedAfter = Seconds(5);
    for (std::size_t down = 0; is_before(down > 0 ? sync::FollowUps::kPatience : kDetectedAfter);) {
        co_await sleep(kPollInterval);
        const auto earlier = std::exchange(down, 0);
        if (is_open(primary)) down += shard->pool(primary.side).nodes_down().size();
        if (is_open(shadow)) down += shard->pool(destination).nodes_down().size();
        if (down < earlier) append();
    }
}

}  // namespace

bool has_unrepeatable_values(const ClientRequest& request, const ShardServices& shard) {
    return request.any_plan(&Plan::is_volatile) ||
           (request.traits.binds_json && json_differs(request, ServerKinds::of(shard))) ||
           is_known_to_differ(request, *shard.context().write_samples);
}

std::size_t append_follow_ups_ahead(ShardServices& shard, const ClientRequest& request,
                                    const std::function<void(bool)>& done) {
    auto& follow_ups = *shard.context().follow_ups;
    const auto shadow = routing::other(routing::primary_of(request.phase));
    const auto scopes = pending_scopes(request);
    const WriteOutcome unsent;
    JournalEntries builder(request, unsent, Shard::here().clock(), shard.scratch());
    const auto entries = builder.resyncs();
    for (const auto& entry : entries) {
        Bytes payload;
        encode_early_footprint(request, payload);
        Writer(payload).raw(builder.payload(entry));
        for (const auto scope : scopes) {
            if (entry.is_for(scope)) follow_ups.append(shadow, scope, follow_ups.terms(), BytesView(payload), done);
        }
    }
    return JournalEntries::count(entries, scopes);
}

bool PendingEntries::append_intents() {
    if (shard_.options().durability != Durability::intent || !request_.touches_rows()) return false;
    // Past the quota, ranges stand for writes. The resync of a range could run before this write is sent.
    if (shard_.journal_is_full()) return false;
    const auto stream = shadow_stream(routing::primary_of(request_.phase));
    const auto scopes = pending_scopes(request_);
    const WriteOutcome unsent;
    JournalEntries builder(request_, unsent, Shard::here().clock(), shard_.scratch());
    const auto entries = builder.resyncs();
    progress_.intents_in_flight = JournalEntries::count(entries, scopes);
    // A crash brings back the intents of acknowledged writes too. They must not explain writes that a primary has lost.
    head_.clear();
    sync::Footprint{0, 0, false}.append_to(head_);
    for (const auto scope : scopes) {
        for (const auto& entry : entries) {
            if (!entry.is_for(scope)) continue;
            shard_.context().journal->append(
                stream, scope.value(), {head_, builder.payload(entry)},
                [this](Result<journal::EntryId> appended) { on_intent(std::move(appended)); });
        }
    }
    return true;
}

void PendingEntries::on_intent(Result<journal::EntryId> appended) {
    if (appended) {
        intents_.push_back(appended.value());
    } else {
        error_ = std::move(appended.error());
    }
    if (--progress_.intents_in_flight > 0) return;
    if (!has_error()) return listener_.on_intents_end(nullptr);
    const auto failure = std::exchange(error_, {});
    acknowledge_intents();  // an incomplete set protects nothing
    // A full journal does not stop the write. Ranges stand for it afterwards.
    listener_.on_intents_end(failure.code == Errc::overloaded ? nullptr : &failure);
}

void PendingEntries::append(PendingForm form, const WriteOutcome& outcome) {
    progress_.state = Owing::appending;
    progress_.primary = outcome.primary;
    encode_default_ttls(request_.pieces, head_);
    // A resync replaces an unconfirmed statement if its sender is not known any more.
    if (form == PendingForm::rows || form == PendingForm::lists || form == PendingForm::for_both)
        footprint_of(request_, outcome).append_to(head_);
    const bool is_repeated = (outcome.primary.outcome == LegOutcome::ok || form == PendingForm::for_both) &&
                             form != PendingForm::rows && !shard_.journal_is_full();
    if (!is_repeated || request_.traits.mirroring == Mirroring::resync) raise_floors(shard_, request_, outcome);
    progress_.needs_ranges = shard_.journal_is_full() && request_.touches_rows();
    const bool may_replay = outcome.acceptance || form == PendingForm::for_both;
    // An intent explains no difference to a verify, so it suffices only beside the write's follow-up.
    if (form == PendingForm::rows && !intents_.empty() && !outcome.is_decided() &&
        may_change_late(request_, outcome, false)) {
        promote_intents();
        progress_.state = Owing::durable;
    } else if (progress_.needs_ranges && !has_unrecorded_ttl()) {
        const bool has_memory = shard_.context().journal->resident_entries() < shard_.options().journal_most_entries;
        count_exceeded(has_memory ? Capacity::journal_bytes : Capacity::pending_entries);
        append_ranges();
    } else if ((form == PendingForm::rows || !may_replay) && request_.touches_rows()) {
        append_resyncs(outcome);
    } else if (may_replay) {
        append_statement(form, outcome);
    } else {
        progress_.state = Owing::durable;  // It has no rows to resync.
    }
    recycle(shard_.scratch());  // The journal has its own copy, and no budget counts this one.
}

sync::Effect PendingEntries::effect(const WriteOutcome& outcome) const {
    const EffectRisks risks{request_.flags.is_backdated, has_unrepeatable_values(request_, shard_)};
    return effect_of(request_, outcome, risks, shard_.timestamps(outcome.primary.side));
}

void PendingEntries::append_resyncs(const WriteOutcome& outcome) {
    const auto scopes = pending_scopes(request_);
    const bool has_effect = outcome.is_decided();
    const auto whole = has_effect ? effect(outcome) : sync::Effect();
    // After an unknown outcome the row may be an older one, which lives longer.
    const bool has_hidden_writes =
        outcome.primary.outcome == LegOutcome::ok && outcome.shadow.outcome != LegOutcome::ok &&
        (request_.is_conditional() || (outcome.shadow_refuses_text && request_.traits.inserts_key_only));
    JournalEntries builder(request_, outcome, Shard::here().clock(), shard_.scratch());
    for (const auto scope : scopes) {
        auto entries =
            has_effect ? builder.resyncs(share_of(whole, request_.pieces, scopes, scope)) : builder.resyncs();
        if (has_hidden_writes) {
            builder.add_hidden_writes(entries, sync::element_times(shard_.session(outcome.primary.side)),
                                      Shard::here().now(), shard_.timestamps(outcome.primary.side));
        }
        if (scope == scopes.front()) progress_.appends_in_flight = JournalEntries::count(entries, scopes);
        // The statements go first, because the resyncs of their rows wait for them.
        for (const auto& entry : std::views::reverse(entries)) {
            if (entry.is_for(scope)) append_payload(scope, builder.payload(entry));
        }
    }
}

void PendingEntries::append_statement(PendingForm form, const WriteOutcome& outcome) {
    const auto scopes = pending_scopes(request_);
    const bool has_effect = form == PendingForm::lists;
    const auto whole = has_effect ? effect(outcome) : sync::Effect();
    progress_.appends_in_flight = scopes.size();
    progress_.needs_sender = !outcome.acceptance;
    JournalEntries builder(request_, outcome, Shard::here().clock(), shard_.scratch());
    const auto statement = builder.statement(form, shard_.options(), shard_.edit());
    // The primary began to count the TTLs when it got the write, and the shadow may have taken seconds to fail.
    const auto& clock = Shard::here().clock();
    const auto age = std::chrono::duration_cast<Micros>(clock.now() - outcome.primary.sent_at).count();
    const auto written_at = has_effect ? std::nullopt : std::optional(clock.wall_micros() - age);
    for (const auto scope : scopes) {
        Bytes with_effect;
        if (has_effect)
            sync::encode_with_effect(statement, share_of(whole, request_.pieces, scopes, scope).effect, with_effect);
        append_payload(scope, has_effect ? BytesView(with_effect) : statement, written_at);
    }
}

void PendingEntries::append_payload(routing::ScopeId scope, BytesView payload, std::optional<std::int64_t> written_at) {
    if (INJECT("proxy.drop_owed_write")) return on_appended(ok());
    const auto on_durable = [this](Result<journal::EntryId> appended) {
        if (!appended) return on_appended(fail(std::move(appended.error())));
        entries_.push_back(appended.value());
        if (progress_.needs_sender) note_sender(appended.value());
        on_appended(ok());
    };
    shard_.context().journal->append(shadow_stream(progress_.primary.side), scope.value(), {head_, payload}, on_durable,
                                     journal::Journal::Stays::until_settled, written_at);
}

void PendingEntries::note_sender(journal::EntryId entry) {
    // The next process cannot repeat the write, and the primary may still apply it.
    keep_write(WriteRecord::State::pending);
    const auto& client = request_.client->identity();
    shard_.context().senders->add(entry, {client.login(routing::Side::source, Role::primary),
                                          client.login(routing::Side::target, Role::primary)});
}

void PendingEntries::append_ranges() {
    keep_write(WriteRecord::State::pending);
    note_row_marker_expiries();
    const auto ranges = ring_ranges(request_, shard_.scratch());
    const auto stream = shadow_stream(progress_.primary.side);
    const auto scopes = pending_scopes(request_);
    progress_.are_ranges = true;
    progress_.appends_in_flight = scopes.size() * ranges.size();
    error_ = {};
    for (const auto scope : scopes) {
        for (const auto& range : ranges) {
            shard_.context().range_orders->order(stream, scope, range.keyspace, range.table, range.slice,
                                                 [this](const Status& status) { on_appended(status); });
        }
    }
}

/// A crash forgets the TTLs of key-only rows that ranges stand for. Until the state says that such a TTL may be
/// missing, the write therefore also gets its usual entries.
bool PendingEntries::has_unrecorded_ttl() const {
    const auto& context = shard_.context();
    if (progress_.primary.outcome != LegOutcome::ok || !context.range_orders->has_reserve()) return false;
    const auto now = Shard::here().clock().wall_micros() / 1'000'000;
    std::int64_t expires = 0;
    for (const auto& piece : request_.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto row = part.key_only ? key_only_order(part, piece.values, {}, now) : std::nullopt;
            if (row) expires = std::max(expires, row->expires);
        }
    }
    const auto is_recorded = [&](routing::ScopeId scope) {
        return context.observations->is_stored(sync::Observation::unsent_ttls_of(scope), expires) ||
               context.observations->is_stored(sync::Observation::lost_ttls_of(scope), expires);
    };
    return expires != 0 && !std::ranges::all_of(pending_scopes(request_), is_recorded);
}

/// A range does not say when a row expires that has only its key. A write that may not have been applied, such as the
/// release of a lock, keeps the known expiry.
void PendingEntries::note_row_marker_expiries() const {
    auto& expiries = shard_.context().range_orders->ends();
    const auto micros = Shard::here().clock().wall_micros();
    const auto now = micros / 1'000'000;
    const bool is_applied = progress_.primary.outcome == LegOutcome::ok;
    for (const auto& piece : request_.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto resync = part.key_only ? key_only_order(part, piece.values, {}, now) : std::nullopt;
            if (!resync && (!is_applied || (!part.key_only && expiries.is_empty()))) continue;
            auto rows = resync.value_or(sync::OwedResync{part.keyspace, part.table});
            if (!resync) {
                append_partition_key(part, piece.values, rows.partition_key);
                for (const auto column : clustering_key(part, piece.values)) rows.clustering.push_back(copy_of(column));
            }
            if (!part.key_only || rows.partition_key.empty() || rows.clustering.size() != part.clustering.size()) {
                expiries.forget(rows);
                continue;
            }
            const auto of_frame = request_.is_conditional()
                                      ? shard_.timestamps(routing::primary_of(request_.phase)).cluster_time()
                                      : request_.write_timestamp();
            const auto written = oldest_timestamp(*piece.plan, piece.values, of_frame).value_or(of_frame);
            const bool fits = expiries.add(rows, is_applied ? std::optional(written) : std::nullopt, now);
            if (rows.expires == 0 || (fits && !is_applied)) continue;
            // Each new value is a write to the state. It is one step ahead, so that it covers the next INSERTs.
            constexpr std::int64_t kStep = 10;  // seconds
            auto& observations = *shard_.context().observations;
            observations.add({sync::Observation::Kind::marker_ttl, part.keyspace, part.table}, micros);
            for (const auto scope : pending_scopes(request_)) {
                if (!fits) expiries.lose(scope);
                const auto of_scope = fits ? sync::Observation::unsent_ttls_of : sync::Observation::lost_ttls_of;
                observations.add(of_scope(scope), (rows.expires / kStep + 2) * kStep);
            }
        }
    }
}

void PendingEntries::on_appended(const Status& status) {
    if (!status) error_ = status.error();
    if (--progress_.appends_in_flight > 0) return;
    // A range is small, and may be in the journal already.
    if ((has_error() || progress_.needs_ranges) && !progress_.are_ranges && request_.touches_rows())
        return append_ranges();
    progress_.state = has_error() ? Owing::failed : Owing::durable;
    if (has_error()) {
        promote_intents();
        keep_write(WriteRecord::State::open);
        shard_.throttled_log().journal_failure(error_);
    }
    listener_.on_append_end();
}

void PendingEntries::promote_intents() {
    entries_.insert(entries_.end(), intents_.begin(), intents_.end());
    intents_.clear();
}

void PendingEntries::acknowledge_intents() {
    for (const auto intent : intents_) shard_.context().journal->settle(intent);
    intents_.clear();
}

void PendingEntries::acknowledge() {
    acknowledge_intents();
    for (const auto entry : entries_) shard_.context().journal->settle(entry);
    entries_.clear();
}

void PendingEntries::release() {
    acknowledge_intents();
    for (const auto entry : entries_) shard_.context().journal->release(entry);
    entries_.clear();
}

bool PendingEntries::append_follow_ups(const WriteOutcome& outcome) {
    if (progress_.follow_ups_in_flight) return *progress_.follow_ups_in_flight > 0;
    auto& follow_ups = *shard_.context().follow_ups;
    const auto scopes = pending_scopes(request_);
    auto terms = follow_ups.terms();
    // A follower has no entry that replays its write, just as a full journal has none.
    if (!may_change_late(request_, outcome, progress_.are_ranges || request_.flags.is_shared)) {
        const auto once = follow_ups.expiry_terms(routing::other(outcome.primary.side), scopes.front());
        if (!once || !names_partitions(request_, shard_.scratch())) return false;
        terms = *once;
    }
    if (outcome.shadow.outcome == LegOutcome::unknown && adds_to_lists(request_, outcome.direct_effect)) {
        const auto& piece = request_.pieces.front();
        const std::optional given = outcome.direct_effect ? outcome.direct_effect->timestamp()
                                                          : effect_timestamp(request_, outcome.conditional,
                                                                             shard_.timestamps(outcome.primary.side));
        terms.list_timestamp = std::max(given, oldest_timestamp(*piece.plan, piece.values, std::nullopt));
    }
    terms.is_confirmed = outcome.primary.outcome == LegOutcome::ok;
    terms.is_refused = outcome.is_refused_for_good && outcome.shadow.outcome == LegOutcome::unknown;
    JournalEntries builder(request_, outcome, Shard::here().clock(), shard_.scratch());
    const auto entries = builder.resyncs();
    progress_.follow_ups_in_flight = INJECT("proxy.forget_follow_up") ? 0 : JournalEntries::count(entries, scopes);
    if (progress_.follow_ups_in_flight == 0U) return false;
    const auto on_response = [this](bool is_stored) {
        if (!is_stored) keep_write(WriteRecord::State::open);
        if (--*progress_.follow_ups_in_flight == 0) listener_.on_follow_ups_end();
    };
    for (const auto& entry : entries) {
        head_.clear();
        footprint_of(request_, outcome).append_to(head_);
        Writer(head_).raw(builder.payload(entry));
        for (const auto scope : scopes) {
            if (!entry.is_for(scope)) continue;
            follow_ups.append(routing::other(outcome.primary.side), scope, terms, BytesView(head_), on_response);
        }
    }
    return true;
}

void PendingEntries::follow_open_attempts(const WriteOutcome& outcome) {
    if (progress_.follow_ups_in_flight || !request_.any_plan(&Plan::may_expire) ||
        !names_partitions(request_, shard_.scratch()))
        return;
    ScopedResyncs resyncs;
    JournalEntries builder(request_, outcome, Shard::here().clock(), shard_.scratch());
    for (const auto& entry : builder.resyncs()) {
        Bytes payload;
        footprint_of(request_, outcome).append_to(payload);
        Writer(payload).raw(builder.payload(entry));
        for (const auto scope : pending_scopes(request_)) {
            if (entry.is_for(scope)) resyncs.emplace_back(scope, payload);
        }
    }
    shard_.tasks().spawn(watch_open_attempts(&shard_, outcome.primary, outcome.shadow, std::move(resyncs)));
}

void PendingEntries::reset() {
    progress_ = {};
    entries_.clear();
    intents_.clear();
    error_ = {};
}

}  // namespace penumbra::proxy
