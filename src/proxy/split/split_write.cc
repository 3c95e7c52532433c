#include "proxy/split/split_write.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/raw_reply.h"
#include "proxy/client/backend_reply.h"
#include "proxy/mirror/journal_entries.h"
#include "proxy/shard/shard_services.h"
#include "proxy/split/permissions.h"
#include "proxy/split/write_parts.h"

namespace penumbra::proxy {

using routing::Side;

namespace {

Bytes batch_record(const SplitRequest& request, const WriteParts& parts, sync::Acceptance accepted) {
    std::vector<sync::OwedResync> partitions;  // or tables, where the statement does not name one
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            sync::OwedResync rows{part.keyspace, part.table};
            append_partition_key(part, piece.values, rows.partition_key);
            if (std::ranges::count(partitions, rows) == 0) partitions.push_back(std::move(rows));
        }
    }
    std::vector<sync::GuardedWrite> list_writes;
    const auto for_source = parts.frame_for(Side::source, list_writes);
    const auto for_target = parts.frame_for(Side::target, list_writes);
    Bytes record;
    encode_default_ttls(request.pieces, record);
    sync::encode_owed_batch(accepted, partitions, for_source, for_target, list_writes, record);
    return record;
}

/// The entry belongs to the default scope, which no change of phase forgets.
Task<Result<journal::EntryId>> log_batch(SplitRequest* request, const WriteParts* parts, sync::Acceptance accepted) {
    const auto record = batch_record(*request, *parts, accepted);
    const OneShot<Result<journal::EntryId>> durable;
    request->shard.context().journal->append(
        static_cast<std::uint8_t>(Side::target), routing::kDefaultScope.value(), record,
        [durable](Result<journal::EntryId> entry) { durable.set(std::move(entry)); });
    co_return co_await durable;
}

Task<SplitResponse> refuse_write(SplitRequest* request, Error why) {
    const auto named =
        std::ranges::find_if(request->pieces, [](const auto& piece) { return !piece.plan->parts.empty(); });
    const auto& table = named->plan->parts.front();
    auto what =
        fmt::format("execute this write to {}.{}, whose rows are on different clusters: {}. It was not executed",
                    table.keyspace, table.table, why.what);
    if (why.code != Errc::unsupported && why.code != Errc::invalid_argument && why.code != Errc::server)
        co_return SplitResponse{
            error_frame(request->frame.version(), cql::ErrorCode::overloaded, "Penumbra cannot " + what)};
    co_return co_await request->refuse(std::move(what));
}

/// A part of the write is applied, so the error must not tell the driver that nothing happened.
Bytes partial_failure(const SplitRequest& request, const WriteParts& parts, Bytes cause) {
    const std::string_view type = request.pieces.front().plan->is_counter ? "COUNTER"
                                  : parts.is_logged()                     ? "BATCH"
                                                                          : "UNLOGGED_BATCH";
    return error_frame(
        request.frame.version(), cql::ErrorCode::write_timeout,
        "a part of this write, which spans both clusters, was not confirmed: " + cluster::error_text(std::move(cause)),
        cql::WriteTimeout{request.parameters.consistency, 0, 1, type, std::nullopt});
}

bool has_condition(const SplitRequest& request) {
    return std::ranges::any_of(request.pieces, [](const auto& piece) { return piece.plan->is_conditional; });
}

/// Returns the first error response.
Task<std::optional<Bytes>> send_parts(SplitRequest* request, const WriteParts* parts, LegResult whole,
                                      std::optional<sync::Acceptance> committed) {
    std::vector<SubrequestPtr> running;
    for (const auto& part : parts->parts()) {
        const bool is_shadowed = routing::is_shadowed(part.route.phase);
        if (!is_shadowed && routing::primary_of(part.route.phase) == whole.side) continue;
        // Without a batch log, a replay of this part could apply it without the rest of its logged batch.
        const bool must_not_replay = parts->is_logged() && !committed && whole.outcome != LegOutcome::ok;
        running.push_back(
            request->start({.frame = parts->frame_of(part),
                            .route = part.route,
                            .sent = is_shadowed && !part.bypasses_source ? std::optional(whole) : std::nullopt,
                            .by_resync = part.by_resync || must_not_replay || has_condition(*request),
                            .committed = committed}));
    }
    std::optional<Bytes> failure;
    for (const auto& part : running) {
        auto response = co_await part->response;
        if (!failure && !cluster::is_result(response)) failure = std::move(response);
    }
    co_return failure;
}

/// The replay cannot complete a batch after gc_grace_seconds, and a lost proxy or cluster takes minutes to return.
Status check_replay_time(const SplitRequest& request) {
    constexpr std::int32_t kMinGraceSeconds = 600;
    for (const auto side : routing::kSides) {
        const auto schema = request.shard.context().cluster(side).schema();
        for (const auto& piece : request.pieces) {
            for (const auto& part : piece.plan->parts) {
                const auto* table = schema ? schema->table(part.keyspace, part.table) : nullptr;
                if (!table || table->tombstone_life() >= Seconds(kMinGraceSeconds)) continue;
                return fail(Errc::unsupported, fmt::format("a logged batch cannot be atomic, because {} has {} on the "
                                                           "{}. Keep tombstones for {} s, or use an UNLOGGED batch",
                                                           table->cql_name(), cql::tombstone_setting(*table),
                                                           routing::to_string(side), kMinGraceSeconds));
            }
        }
    }
    return ok();
}

/// The timeout of such a batch would make a switch wait for `late-writes` again.
bool gives_way_to_switch(const SplitRequest& request, const WriteParts& parts) {
    bool has_list_elements = false;
    bool is_refused = false;
    for (const auto& part : parts.parts()) {
        for (const auto& guard : part.guards) has_list_elements |= !guard.probes.empty();
        for (const auto scope : part.route.scopes)
            is_refused |= request.shard.gate(scope).catch_up.refuses_list_batches;
    }
    return has_list_elements && is_refused;
}

Status check_atomic(const SplitRequest& request, const WriteParts& parts) {
    TRY(check_replay_time(request));
    if (parts.is_repeatable() && gives_way_to_switch(request, parts))
        return fail(Errc::overloaded, "a switch is waiting for earlier logged batches with list elements. Try again");
    if (parts.is_repeatable()) return ok();
    return fail(Errc::unsupported,
                "a logged batch cannot be atomic if it calls a user function, has a time without a zone, computes a "
                "list, or changes a list by index or by value. Use an UNLOGGED batch");
}

/// The clusters that have to accept the write in advance. The replay of a journalled batch has Penumbra's own user.
/// Without the journal, the source still must not apply its part of a write that the target forbids.
std::vector<Side> clusters_to_ask(const WriteParts& parts, bool is_journalled) {
    std::vector<Side> sides;
    if (is_journalled && parts.is_primary(Side::source)) sides.push_back(Side::source);
    if (parts.is_primary(Side::target) && (is_journalled || parts.is_primary(Side::source)))
        sides.push_back(Side::target);
    return sides;
}

Status check_two_primaries(const SplitRequest& request) {
    if (has_condition(request))
        return fail(Errc::unsupported,
                    "a condition requires all its rows on one cluster. Move the other tenants of the partition");
    const auto& target = request.shard.context().cluster(Side::target);
    if (!target.is_connected() && request.shard.pool(Side::target).nodes_up() == 0)
        return fail(Errc::unavailable, "the target is down");
    return ok();
}

}  // namespace

Task<SplitResponse> split_write(SplitRequest* request) {
    WriteParts parts(*request);
    auto ready = co_await parts.divide();
    const bool has_two_primaries = parts.is_primary(Side::source) && parts.is_primary(Side::target);
    if (ready && has_two_primaries) ready = check_two_primaries(*request);

    const bool requires_log = has_two_primaries && parts.is_logged();
    if (ready && requires_log) ready = check_atomic(*request, parts);
    const bool wants_log =
        requires_log || (request->shard.options().durability == Durability::intent && parts.is_repeatable());
    std::optional<sync::Acceptance> accepted;
    if (const auto asked = clusters_to_ask(parts, wants_log); ready && !asked.empty()) {
        auto verdict = co_await ask_for_permission(request, &parts, asked);
        if (auto* refusal = std::get_if<Bytes>(&verdict)) co_return SplitResponse{std::move(*refusal)};
        accepted = std::get<sync::Acceptance>(verdict);
    }
    std::optional<journal::EntryId> logged;
    if (accepted && wants_log) {
        auto entry = co_await log_batch(request, &parts, *accepted);
        if (entry) {
            logged = entry.value();
        } else if (requires_log) {
            ready = fail(std::move(entry).error());
        }
    }
    auto& journal = *request->shard.context().journal;
    if (!ready) {
        if (logged) journal.discard(*logged);
        co_return co_await refuse_write(request, ready.error());
    }

    auto frame = parts.frame_without_bypasses();
    if (frame.empty()) frame = copy_of(request->frame.whole);
    const auto whole = request->send(parts.is_primary(Side::source) ? Side::source : Side::target, std::move(frame));
    auto response = co_await whole->response;
    const auto outcome = whole->primary.outcome;
    bool is_final = outcome != LegOutcome::unknown;
    if (!is_final ||
        (outcome == LegOutcome::ok && !changed_nothing(cql::view_frame(response, cql::Direction::response).value()))) {
        auto failure = co_await send_parts(request, &parts, whole->primary, logged ? accepted : std::nullopt);
        // An error such as UNAVAILABLE would deny the part that the other primary or the replay applies.
        if (!is_final && has_two_primaries) {
            response = partial_failure(*request, parts, std::move(response));
        } else if (failure && is_final) {
            response = partial_failure(*request, parts, std::move(*failure));
            is_final = false;
        }
    }
    if (logged && is_final) journal.discard(*logged);
    if (logged && !is_final) journal.release(*logged);
    co_return SplitResponse{std::move(response)};
}

}  // namespace penumbra::proxy
