#include "sync/replay/executor.h"

#include <algorithm>
#include <utility>

#include "base/inject.h"
#include "cql/protocol/error_phrases.h"
#include "cql/types/token.h"
#include "sync/evidence/recent_writes.h"
#include "sync/io/requester.h"
#include "sync/pending/owed_frame.h"
#include "sync/pending/renamed_keys.h"
#include "sync/replay/fact_finder.h"

namespace penumbra::sync {

namespace {

constexpr std::int64_t kMicrosPerSecond = 1'000'000;
constexpr int kPrepareAttempts = 4;

/// Drivers route a batch by its first partition too.
std::optional<cluster::PartitionName> first_partition(const Item& item) {
    if (item.rows.empty() || item.rows.front().partition_key.empty()) return std::nullopt;
    const auto& rows = item.rows.front();
    return cluster::PartitionName{rows.keyspace, rows.table, cql::murmur3_token(rows.partition_key)};
}

}  // namespace

void note_written(const Evidence& evidence, const Item& item, std::uint8_t sides) {
    if (evidence.recent_writes == nullptr) return;
    for (const auto& rows : item.rows) {
        const WrittenRow row{rows.keyspace, rows.table, rows.partition_key};
        if (item.kind != Item::Kind::batch) {
            evidence.recent_writes->note(item.scope(), {&row, 1}, sides);
            continue;
        }
        // A logged batch is in the default scope.
        for (const auto& [scope, shadow] : evidence.guard->shadows_of(row))
            evidence.recent_writes->note(scope, {&row, 1}, sides);
    }
}

const GuardedSession& Executor::session(routing::Side side) const {
    return side == context_.side ? context_.own : context_.other;
}

Executor::Transmission Executor::transmission(const Item& item, const Statement& statement, routing::Side to) const {
    return {&item, &statement, to, item.entry.appended_at, context_.options.request_timeout};
}

Result<Statement> Executor::with_remaining_ttls(const Transmission& request, TtlState* ttls) const {
    // Servers count TTLs in whole seconds of their clock.
    const Seconds elapsed(Shard::here().clock().wall_micros() / kMicrosPerSecond -
                          request.written_at / kMicrosPerSecond);
    const bool is_changing = std::ranges::any_of(
        request.item->rows, [&](const Rows& rows) { return context_.control.is_changing(request.to, rows); });
    const auto schema = session(request.to).schema();
    return with_ttl_left(*request.statement, std::max(elapsed, Seconds(0)), schema.get(), ttls,
                         is_changing ? SchemaState::changing : SchemaState::stable);
}

Result<WritePermit> Executor::permit(const Transmission& request) const {
    const auto& item = *request.item;
    const auto& guard = *context_.evidence.guard;
    if (!request.is_repair) {
        note_written(context_.evidence, item, RecentWrites::bit_of(request.to));
        return guard.permit_pending({item.scope(), context_.side, item.is_for_both()}, request.to);
    }
    std::vector<WrittenRow> written;
    written.reserve(item.rows.size());
    for (const auto& rows : item.rows)
        written.push_back({rows.keyspace, rows.table, rows.partition_key, rows.clustering});
    return guard.permit(WritePurpose::repair(item.scope(), request.to), written);
}

Task<Result<Acceptance>> Executor::exchange(const Transmission* request, const GuardedSession* to,
                                            Statement statement) {
    std::optional<Endpoint> node;  // A node that lacks a prepared statement gets it, and then the next attempt.
    const auto partition = first_partition(*request->item);
    for (int attempt = 1;; ++attempt) {
        const auto by = Deadline::in(Shard::here().clock(), request->timeout);
        std::vector<Bytes> ids;
        for (const auto& prepared : statement.prepared) {
            const auto& keyspace = prepared.keyspace.empty() ? statement.keyspace : prepared.keyspace;
            AWAIT_VALUE(auto id, to->prepare(prepared.text, keyspace, node, by));
            ids.push_back(std::move(id));
        }
        CO_TRY(auto frame, translate_frame(statement, ids));
        CO_TRY(auto permitted, permit(*request));
        auto sending = to->send_to(std::move(permitted), &node, partition ? &*partition : nullptr, std::move(frame),
                                   statement.keyspace, by);
        const auto reply = co_await std::move(sending);
        if (const auto accepted = Acceptance::of(reply)) co_return *accepted;
        const auto response = reply ? answer_of(reply.value()) : Status(fail(reply.error()));
        if (response) co_return fail(Errc::malformed, "the response to a write is neither a result nor an error");
        if (cql::has_code(response.error(), cql::ErrorCode::unavailable)) {
            if (auto at_all = for_fewer_replicas(statement.frame)) {
                statement.frame = std::move(*at_all);
                continue;
            }
        }
        if (!cql::has_code(response.error(), cql::ErrorCode::unprepared) || attempt >= kPrepareAttempts)
            co_return fail(response.error());
    }
}

/// A frozen node counts the TTL from its return, and that expiry wins over those of later attempts. One follow-up
/// covers all attempts, because its resync waits for the statement.
Task<void> Executor::expect_late_expiry(const Transmission* request) {
    const auto& item = *request->item;
    const auto queued = queue_.find(item);
    // A logged batch is in no migration, and the resync of a whole table would cost far more than the write.
    const auto is_table = [](const Rows& rows) { return rows.partition_key.empty(); };
    if (item.kind == Item::Kind::batch || std::ranges::any_of(item.rows, is_table)) co_return;
    auto terms = context_.follow_ups.expiry_terms(context_.side, item.scope());
    if (!queued || !terms || std::exchange(queued->may_expire_late, true)) co_return;
    terms->is_confirmed = item.kind == Item::Kind::mutation;
    for (const auto& rows : item.rows)
        co_await context_.follow_ups.add(context_.side, item.scope(), *terms, rows, item.footprint);
}

Task<Result<Acceptance>> Executor::transmit(Transmission* request) {
    std::unique_ptr<cluster::Session> as_sender;
    if (!request->statement->acceptance && !INJECT("sync.replay_without_acceptance")) {
        auto sender = context_.senders.find(request->item->id(), request->to);
        if (!sender) co_return fail(Errc::not_found, "the sender of the write is not known any more");
        as_sender = context_.control.open_session(request->to, std::move(sender));
    }
    const auto to = as_sender ? GuardedSession(*as_sender) : session(request->to);
    auto ttls = TtlState::none;
    CO_TRY(auto statement, with_remaining_ttls(*request, &ttls));
    const auto& clock = Shard::here().clock();
    const auto began = clock.now();
    auto exchanging = exchange(request, &to, std::move(statement));
    auto sent = co_await std::move(exchanging);
    if (sent || is_late(sent.error())) context_.pacer().record(request->to, clock.now() - began);
    if (sent) ++accepted_statements_;
    if (ttls == TtlState::ended)
        request->visible_for = Micros(kMicrosPerSecond - clock.wall_micros() % kMicrosPerSecond);
    const bool may_be_late = sent ? clock.now() - began > FollowUps::kPromptWrite
                                  : is_late(sent.error()) || sent.error().code == Errc::closed;
    if (ttls != TtlState::none && may_be_late) co_await expect_late_expiry(request);
    // Only Penumbra's own login can become right again.
    if (!sent && as_sender && is_refused_login(sent.error()))
        co_return fail(Errc::not_found, "the password of the write's sender has changed");
    co_return sent;
}

/// The write may be older than a RENAME, and no resync replaces the INSERT of a lock. A primary keeps its refusal,
/// because it would also refuse a later DELETE of the row.
Task<std::optional<Statement>> Executor::with_present_names(const Transmission* request) const {
    const auto scope = context_.control.scope(request->item->scope());
    if (!scope || scope->primary == request->to) co_return std::nullopt;
    const auto& clock = Shard::here().clock();
    const auto schema = co_await session(request->to).schema_as_of(clock.now(), Deadline::in(clock, request->timeout));
    if (!schema) co_return std::nullopt;
    co_return with_renamed_keys(*request->statement, *schema.value());
}

Task<StepOutcome> Executor::send(RunningStep step) {
    auto statement = read_statement(context_.journal, step.item(), &read_ahead_);
    if (!statement) co_return outcome_of(statement.error());
    if (step.queued->acceptance) statement.value().acceptance = step.queued->acceptance;
    auto request = transmission(step.item(), statement.value(), context_.side);
    auto sent = co_await transmit(&request);
    if (!sent && cql::reports_unknown_name(sent.error().what)) {
        const auto renamed = co_await with_present_names(&request);
        if (renamed) {
            auto again = transmission(step.item(), *renamed, context_.side);
            sent = co_await transmit(&again);
            request.visible_for = again.visible_for;
        }
    }
    // An expired write stays pending while it is visible, so a switch or a failover waits for its end.
    co_return sent ? StepOutcome{.delay = request.visible_for} : outcome_of(sent.error());
}

std::optional<Executor::Delays> Executor::delay_removals(const Item& item) const {
    Delays delays;
    delays.reserve(item.rows.size());
    for (const auto& rows : item.rows) delays.push_back(context_.control.delay_removals(rows, item.entry.appended_at));
    if (was_overtaken(context_, item, item.rows, item.entry.appended_at)) return std::nullopt;
    return delays;
}

Task<StepOutcome> Executor::send_to_primary(RunningStep step) {
    const auto statement = read_statement(context_.journal, step.item());
    if (!statement) co_return outcome_of(statement.error());
    auto request = transmission(step.item(), statement.value(), routing::other(context_.side));
    // An expired value would show on the primary for a second.
    auto ttls = TtlState::none;
    const auto shortened = with_remaining_ttls(request, &ttls);
    const auto delays = delay_removals(step.item());
    if (!shortened || ttls == TtlState::ended || !delays) co_return StepOutcome{StepOutcome::Kind::withdrawn};
    const auto sent = co_await transmit(&request);
    // A write that the primary's replicas time out again and again must not stay pending for good.
    const bool is_hopeless = !sent && sent.error().code == Errc::server && is_late(sent.error()) &&
                             step.queued->progress.backoff > context_.options.retry.first_pause;
    if (is_hopeless) co_return StepOutcome{StepOutcome::Kind::withdrawn};
    if (!sent) co_return outcome_of(sent.error());
    step.queued->acceptance = sent.value();
    co_return StepOutcome{};
}

Task<StepOutcome> Executor::send_without_elements(RunningStep step) {
    auto& queued = *step.queued;
    auto statement = read_statement(context_.journal, step.item());
    if (!statement) co_return outcome_of(statement.error());
    const auto schema = context_.own.schema();
    const auto emptied = without_list_elements(std::move(statement).value(), schema.get());
    if (!emptied) co_return StepOutcome{StepOutcome::Kind::withdrawn};
    queued.list_times = emptied.value().times;
    // A resync that came after the write has done all that it would do, except for the tombstone of an overwrite.
    const bool is_needless = queued.progress.stage == ItemProgress::Stage::resynced && !emptied.value().overwrites;
    if (!emptied.value().complete || is_needless) co_return StepOutcome{StepOutcome::Kind::withdrawn};

    auto request = transmission(step.item(), emptied.value().statement, context_.side);
    // Only a resync fills the list again, so an overwrite must not reach a primary.
    request.is_repair = emptied.value().overwrites;
    queued.progress.stage = ItemProgress::Stage::unclaimed;
    const auto sent = co_await transmit(&request);
    queued.changed_at = queue_.tick();
    if (sent) co_return StepOutcome{};
    // The resync decides by the phase and the owner of each row.
    const bool is_forbidden = sent.error().code == Errc::conflict || is_withheld(sent.error());
    co_return is_forbidden ? StepOutcome{StepOutcome::Kind::withdrawn} : outcome_of(sent.error());
}

Task<Status> Executor::append_batch_resyncs(const Item* item, BatchResyncs* resyncs) {
    if (resyncs->has_value()) co_return ok();
    auto& entries = resyncs->emplace();
    for (const auto& rows : item->rows) {
        Bytes payload;
        encode_owed_resync(rows, payload);
        const auto shadows = context_.evidence.guard->shadows_of({rows.keyspace, rows.table, rows.partition_key});
        for (const auto& [scope, shadow] : shadows) {
            const auto entry = co_await append_entry(&context_.journal, write_stream(shadow), scope.value(), payload);
            if (!entry) co_return fail(Errc::unavailable, entry.error().what);
            entries.push_back(entry.value());
        }
    }
    co_return ok();
}

Task<Status> Executor::send_part(const Item* item, const Statement* batch, BytesView frame, routing::Side to) {
    const Statement part{.frame = copy_of(frame), .acceptance = batch->acceptance, .default_ttls = batch->default_ttls};
    auto request = transmission(*item, part, to);
    AWAIT_OK(transmit(&request));
    co_return ok();
}

Task<Status> Executor::send_list_writes(const Item* item, const Statement* batch, BatchResyncs* resyncs) {
    for (const auto& write : batch->list_writes) {
        const auto to = write.is_for_source ? routing::Side::source : routing::Side::target;
        bool is_applied = false;
        for (std::size_t i = 0; i < write.probes.size() && !is_applied; ++i) {
            AWAIT_VALUE(const auto found,
                        session(to).select_frame(std::nullopt, write.probes[i], context_.request_deadline()));
            is_applied = !found.empty();
        }
        if (is_applied) continue;
        AWAIT_OK(append_batch_resyncs(item, resyncs));
        AWAIT_OK(send_part(item, batch, write.frame, to));
    }
    co_return ok();
}

Task<StepOutcome> Executor::complete_batch(RunningStep step) {
    const auto* item = &step.item();
    const auto statement = read_statement(context_.journal, *item);
    if (!statement) co_return outcome_of(statement.error());
    const auto* batch = &statement.value();
    const auto delays = delay_removals(*item);
    if (!delays) co_return StepOutcome{StepOutcome::Kind::not_yet};
    // The frames empty the lists that the batch overwrites, so the elements go first. An older element can mislead a
    // probe until then, so the lists are probed again afterwards.
    BatchResyncs resyncs;
    auto sent = co_await send_list_writes(item, batch, &resyncs);
    if (sent) {
        sent = co_await send_part(item, batch, batch->source_frame, routing::Side::source);
        // A source that does not respond may have its part, and may never return.
        if (sent || outcome_of(sent.error()).kind == StepOutcome::Kind::outage) {
            auto on_target = co_await send_part(item, batch, batch->frame, routing::Side::target);
            if (sent) sent = std::move(on_target);
        }
    }
    if (sent) sent = co_await send_list_writes(item, batch, &resyncs);
    for (const auto entry : resyncs.value_or(std::vector<journal::EntryId>())) context_.journal.release(entry);
    if (sent) co_return StepOutcome{};
    auto outcome = outcome_of(sent.error());
    const bool may_arrive = item->has_list_elements && sent.error().code != Errc::unavailable && outcome.is_failure();
    if (may_arrive) outcome.delay = context_.follow_ups.window();
    co_return outcome;
}

Task<StepOutcome> Executor::abandon_batch(RunningStep step) {
    BatchResyncs resyncs;
    const auto appended = co_await append_batch_resyncs(&step.item(), &resyncs);
    for (const auto entry : *resyncs) context_.journal.release(entry);
    if (!appended) co_return outcome_of(appended.error());
    log_.warn(step.item().is_accepted ? "a logged batch is not completed, because a TRUNCATE or DROP has come after it"
                                      : "a logged batch is not completed, because its sender's permissions are unknown",
              {kv("entry", step.item().id())});
    co_return StepOutcome{};
}

}  // namespace penumbra::sync
