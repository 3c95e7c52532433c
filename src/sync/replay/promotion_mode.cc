#include "sync/replay/promotion_mode.h"

#include <algorithm>

#include <boost/container_hash/hash.hpp>

#include "base/redact.h"
#include "sync/io/requester.h"
#include "sync/pending/at_risk_log.h"
#include "sync/replay/fact_finder.h"

namespace penumbra::sync {

namespace {

/// Bounds what a promotion remembers to spare work.
constexpr std::size_t kMaxRecent = 16'384;
constexpr const char* kOvertakenDoubt = "not applied: it is older than a TRUNCATE or DROP, and could undo that";
/// Later resyncs and repairs of its rows did not wait for it, and carry neither all tombstones nor all timestamps.
constexpr const char* kRejectedDoubt = "applied after it was rejected: it may have restored deleted data";
constexpr const char* kUnconfirmedDoubt = "the new primary did not confirm it: ";

/// An acknowledged write may have no other copy, so only a TRUNCATE or DROP that has surely run withholds it.
bool were_cleared(const ReplayContext& context, const std::vector<Rows>& rows, std::int64_t written_at) {
    const auto was_cleared = [&](const Rows& one) { return context.control.was_cleared_since(one, written_at); };
    return !rows.empty() && std::ranges::all_of(rows, was_cleared);
}

std::size_t list_key(const Rows& rows, const std::vector<Bytes>& clustering) {
    return boost::hash_value(std::tie(rows.keyspace, rows.table, rows.partition_key, clustering));
}

}  // namespace

PromotionMode::PromotionMode(const ReplayContext& context, Executor& executor, routing::ScopeId scope,
                             std::function<bool()> is_wanted)
    : context_(context),
      executor_(executor),
      scope_(scope),
      is_wanted_(std::move(is_wanted)),
      end_(context.journal.next_id()),
      coverage_(context.evidence.coverage->snapshot(context.side, scope)),
      result_{.has_gaps = context.ranges.unwritten(context.stream(), scope) > 0} {
    context.ranges.forget(scope);
    for (const auto& rejected : context.journal.set_aside_entries(scope.value(), SIZE_MAX)) {
        if (rejected.entry.stream == context.stream()) context.journal.retry_set_aside(rejected.entry.id);
    }
}

Task<StepOutcome> PromotionMode::promote(RunningStep step) {
    const auto& item = step.item();
    const auto payload = context_.journal.read(item.id());
    if (!payload) co_return outcome_of(payload.error());
    StepOutcome outcome;
    if (item.effect) {
        outcome = co_await promote_effect(&step, payload.value());
    } else if (item.is_statement()) {
        outcome = co_await promote_statement(&step, payload.value());
    } else if (item.kind == Item::Kind::list_write || item.is_range()) {
        result_.has_gaps = true;
        const auto write = decode_owed(payload.value());
        co_await list_at_risk(write ? &write.value() : nullptr, item.entry.appended_at,
                              "these rows had to be read from the lost cluster");
    } else {
        co_await reverse(&item);  // Its write was not acknowledged.
    }
    ++result_.entries;
    co_return outcome;
}

Task<StepOutcome> PromotionMode::promote_statement(const RunningStep* step, BytesView payload) {
    const auto& item = step->item();
    const auto write = decode_owed(payload);
    if (!write) co_return outcome_of(write.error());
    const auto written_at = item.entry.appended_at;
    const bool is_overtaken = item.is_for_both() ? was_overtaken(context_, item, item.rows, written_at)
                                                 : were_cleared(context_, item.rows, written_at);
    Status sent = ok();
    if (!is_overtaken)
        sent = co_await send(step, &std::get<Statement>(write.value()), written_at, EffectWrite::Kind::idempotent);
    if (!sent && sent.error().code == Errc::cancelled) co_return outcome_of(sent.error());
    if (!sent && item.kind == Item::Kind::mutation)
        co_return StepOutcome{StepOutcome::Kind::refused, to_string(sent.error())};
    auto doubt = item.entry.is_retried ? kRejectedDoubt : age_doubt(item.rows, written_at);
    // No client relies on an unconfirmed write.
    if (is_overtaken) doubt = item.kind == Item::Kind::mutation ? kOvertakenDoubt : "";
    if (sent && !doubt.empty()) {
        co_await reverse(&item);
        co_await list_at_risk(&write.value(), written_at, std::move(doubt));
    }
    if (item.kind == Item::Kind::mutation) co_return StepOutcome{};
    // The former primary did not confirm it, and may still apply it. The entry keeps its age for its TTLs.
    const auto moved = co_await append_entry(&context_.journal, former_stream(), scope_.value(), payload, written_at);
    if (moved) {
        context_.senders.move(item.id(), moved.value());
        context_.journal.release(moved.value());
    } else {
        co_await reverse(&item);
    }
    co_return StepOutcome{};
}

bool PromotionMode::is_repeat(const Item& item) {
    if (!item.has_list_or_counter_change) return false;
    std::size_t rows = 0;
    for (const auto& one : item.rows) boost::hash_combine(rows, list_key(one, one.clustering));
    return !seen_effects_.emplace(item.sequence, rows).second;
}

Task<StepOutcome> PromotionMode::promote_effect(const RunningStep* step, BytesView payload) {
    const auto& item = step->item();
    const auto effect = decode_effect(payload);
    const auto ttls = DefaultTtls::decode(payload);
    if (!effect || !ttls) co_return outcome_of(effect ? ttls.error() : effect.error());
    if (is_repeat(item)) co_return StepOutcome{};
    if (item.has_list_or_counter_change) co_await note_attempt(item.sequence);
    const EffectEntry entry{step, *effect.value(), ttls.value(), split_head(payload).head};
    // In this order, because a list or counter change may depend on the others.
    for (const bool is_idempotent : {true, false}) {
        for (const auto& write : effect.value()->writes) {
            if ((write.kind == EffectWrite::Kind::idempotent) != is_idempotent) continue;
            const auto applied = co_await apply(&entry, &write);
            if (!applied) co_return outcome_of(applied.error());
        }
    }
    if (item.effect == Effect::State::delivered && !item.has(tag::kEffect)) co_await list_overtaken_lists(&item);
    co_await reverse(&item);
    co_return StepOutcome{};
}

Task<void> PromotionMode::note_attempt(std::int64_t sequence) {
    if (sequence >= attempted_from_) co_return;
    co_await context_.evidence.coverage->attempt(context_.side, scope_, sequence);
    attempted_from_ = std::min(attempted_from_, sequence);
}

Task<Status> PromotionMode::apply(const EffectEntry* entry, const EffectWrite* write) {
    using enum Coverage::Verdict;
    const auto* const effect = &entry->effect;
    const bool is_idempotent = write->kind == EffectWrite::Kind::idempotent;
    auto verdict = is_idempotent ? missing : coverage_.of(*write, effect->sequence);
    if (verdict == missing && !is_idempotent && effect->state == Effect::State::in_doubt) verdict = in_doubt;
    auto whole = entry->statement(*write, write->frame);
    std::string doubt;
    bool is_applied = false;
    const bool is_overtaken = were_cleared(context_, whole.rows, effect->sequence);
    if (effect->state == Effect::State::delivered) {
        doubt =
            "it may have had another result on the former primary: a refusal, an old timestamp, or another order of "
            "list elements";
    } else if (is_overtaken) {
        doubt = kOvertakenDoubt;
    } else if (write->frame.empty()) {
        doubt = "not applied: the statement could not be parsed";
    } else if (verdict == missing) {
        const auto sent = co_await send_or_reject(entry, &whole, write->kind);
        is_applied = sent && sent.value();
        if (!sent) doubt = kUnconfirmedDoubt + sent.error().what;
        if (is_applied) doubt = age_doubt(whole.rows, effect->sequence);
        if (is_applied && effect->state == Effect::State::approximate)
            doubt = "applied, but its values or its order may differ from the original";
    } else if (verdict == in_doubt || (write->kind == EffectWrite::Kind::list && write->without_lists.empty())) {
        doubt = "not sent again: the new primary may have it already";
    }
    if (is_applied && write->kind == EffectWrite::Kind::list) {
        changed_lists_.try_emplace(list_key(write->row, write->row.clustering), effect->sequence);
        changed_lists_.try_emplace(list_key(write->row, {}), effect->sequence);
    }
    if (!is_applied && !is_overtaken && !write->without_lists.empty()) {
        const auto rest = entry->statement(*write, write->without_lists);
        const auto sent = co_await send_or_reject(entry, &rest, EffectWrite::Kind::idempotent);
        if (!sent && doubt.empty()) doubt = kUnconfirmedDoubt + sent.error().what;
        is_applied = sent && sent.value();
    }
    const bool was_rejected = entry->step->item().entry.is_retried;
    if (is_applied && was_rejected && write->kind != EffectWrite::Kind::counter && doubt.empty())
        doubt = kRejectedDoubt;
    if (!is_wanted() || entry->step->stop->requested()) co_return fail(Errc::cancelled, "stopped");
    if (doubt.empty()) co_return ok();
    const auto listed = write->frame.empty() ? Owed(write->row) : Owed(std::move(whole));
    co_await list_at_risk(&listed, effect->sequence, std::move(doubt));
    co_return ok();
}

/// An idempotent write becomes a rejected write, as a plain one does. `rejected retry` would otherwise apply a plain
/// write without the effect that followed it, and restore what that has deleted.
Task<Result<bool>> PromotionMode::send_or_reject(const EffectEntry* entry, const Statement* statement,
                                                 EffectWrite::Kind kind) {
    const auto written_at = entry->effect.sequence;
    const auto sent = co_await send(entry->step, statement, written_at, kind);
    if (sent) co_return true;
    if (kind != EffectWrite::Kind::idempotent || sent.error().code == Errc::cancelled || !statement->acceptance)
        co_return fail(sent.error());
    auto payload = copy_of(entry->head);
    encode_owed_statement(statement->acceptance, {}, {}, statement->rows, statement->frame, payload);
    const auto kept = co_await append_entry(&context_.journal, context_.stream(), scope_.value(), payload, written_at);
    // The at-risk list keeps the statement if the journal is full.
    if (!kept) co_return fail(sent.error());
    context_.journal.set_aside(kept.value(), to_string(sent.error()));
    co_return false;
}

/// A list or counter change is repeated only if the cluster has surely not applied it.
Task<Status> PromotionMode::send(const RunningStep* step, const Statement* statement, std::int64_t written_at,
                                 EffectWrite::Kind kind) {
    constexpr int kMaxServerErrors = 5;
    const auto write_kind = kind == EffectWrite::Kind::counter ? cql::WriteKind::counter : cql::WriteKind::plain;
    Executor::Transmission request{&step->item(), statement, context_.side, written_at, Seconds(5)};
    for (int server_errors = 0; is_wanted() && !step->stop->requested();) {
        const auto sent = co_await executor_.transmit(&request);
        if (request.visible_for > Nanos(0))
            visible_until_ = std::max(visible_until_, Shard::here().clock().now() + request.visible_for);
        if (sent) co_return ok();
        const auto& error = sent.error();
        if (error.code != Errc::unavailable && !surely_not_done(error, write_kind, context_.own)) {
            if (classify(error) != Failure::passing || kind != EffectWrite::Kind::idempotent) co_return fail(error);
            if (error.code == Errc::server && !is_late(error) && ++server_errors == kMaxServerErrors)
                co_return fail(error);
        }
        co_await sleep(Millis(100), step->stop.get());  // between attempts
    }
    co_return fail(Errc::cancelled, "stopped");
}

std::string PromotionMode::age_doubt(const std::vector<Rows>& rows, std::int64_t written_at) const {
    const auto schema = context_.own.schema();
    const auto age = Micros(Shard::here().clock().wall_micros() - written_at);
    for (const auto& row : rows) {
        const auto* table = schema ? schema->table(row.keyspace, row.table) : nullptr;
        if ((table != nullptr && age >= table->tombstone_life()) ||
            context_.evidence.observations->may_have_purged(row.keyspace, row.table, written_at))
            return "applied later than gc_grace_seconds or tombstone_gc allows: it may have restored deleted data";
        if (context_.control.was_emptied_on(context_.side, row, written_at))
            return "applied after a TRUNCATE or DROP: it may have restored deleted data";
    }
    return {};
}

/// The shadow got this list change at once, and so before older ones that were pending.
Task<void> PromotionMode::list_overtaken_lists(const Item* delivered) {
    for (const auto& rows : delivered->rows) {
        const auto older = changed_lists_.find(list_key(rows, rows.clustering));
        if (older == changed_lists_.end() || older->second >= delivered->sequence) continue;
        const auto written_at = older->second;
        const Owed listed = rows;
        co_await list_at_risk(&listed, written_at,
                              "applied after a later change of the list: the order of elements may differ");
    }
}

Task<void> PromotionMode::list_at_risk(const Owed* write, std::int64_t written_at, std::string reason) {
    const auto schema = context_.own.schema();
    const auto rows = at_risk_rows(write, schema.get(), {scope_, context_.side, written_at, {}, {}, reason});
    ++result_.at_risk;
    for (const auto& listed : rows) {
        const auto added = co_await context_.evidence.at_risk->add(listed);
        if (added) continue;
        // A full disk must not keep the tenant without a database.
        log_.error("cannot record an at-risk write",
                   {kv("table", listed.table), kv("reason", without_values(reason)), kv("error", added.error())});
        result_.has_gaps = true;
    }
}

Task<void> PromotionMode::reverse(const Item* item) {
    if (reversed_.size() > kMaxRecent) reversed_.clear();
    for (const auto& rows : item->rows) {
        if (!reversed_.emplace(rows, item->is_unacknowledged).second) continue;
        const auto payload = encode_reversed(rows, item->is_unacknowledged ? item->entry.appended_at : 0);
        const auto entry = co_await append_released(&context_.journal, former_stream(), scope_.value(), payload);
        if (entry) continue;
        const OneShot<Status> durable;
        context_.ranges.order(former_stream(), scope_, rows.keyspace, rows.table, std::nullopt,
                              [durable](Status status) { durable.set(std::move(status)); });
        const auto requested = co_await durable;
        result_.has_gaps |= !requested;
    }
}

Task<Promotion> PromotionMode::finish() {
    auto& journal = context_.journal;
    const auto& clock = Shard::here().clock();
    const auto rejected = journal.set_aside_entries(scope_.value(), SIZE_MAX);
    for (const auto& one : rejected) {
        if (one.entry.stream != context_.stream()) continue;
        const auto payload = journal.read(one.entry.id);
        const auto write = payload ? decode_owed(payload.value()) : Result<Owed>(fail(payload.error()));
        auto reason = "rejected by the new primary: " + one.reason;
        co_await list_at_risk(write ? &write.value() : nullptr, one.entry.appended_at, std::move(reason));
    }
    if (has_lost_entries()) {
        result_.has_gaps = true;
        co_await list_at_risk(nullptr, clock.wall_micros(), unreadable_);
        journal.forget(context_.stream(), scope_.value());
    }
    journal.seal(context_.stream(), scope_.value());
    // A restart that found these entries again would list every counter and list change as at risk.
    if (result_.entries > 0) co_await flush(&journal);
    // Clients must not read a write that has expired.
    if (clock.now() < visible_until_) co_await sleep(visible_until_ - clock.now());
    co_return result_;
}

}  // namespace penumbra::sync
