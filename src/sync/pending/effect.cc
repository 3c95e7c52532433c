#include "sync/pending/effect.h"

#include <algorithm>
#include <atomic>

#include "base/clock.h"
#include "runtime/async.h"
#include "sync/pending/item.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

// Layout: kind 13, the entry's own payload as a run, u8 tags, u8 state, i64 sequence, u32 count, and for each
// write: u8 kind, u8 one row, then as runs the row (a resync payload), the frame and the frame without lists.

namespace {

/// Stands for tag::kReordered, which the stored byte has no room for. A reordered effect has tag::kCompares anyway.
constexpr journal::Tags kStoredReordered = tag::kCompares;

journal::Tags tags_of_effect(const Effect& effect) {
    unsigned tags = effect.state == Effect::State::reversed ? tag::kReversed : 0;
    for (const auto& write : effect.writes) {
        const bool is_delta = write.kind != EffectWrite::Kind::idempotent;
        const bool is_in_doubt = is_delta && effect.state == Effect::State::in_doubt;
        tags |= tag::kEffect;
        if (is_delta && !is_in_doubt) tags |= tag::kDelta;
        if (is_in_doubt || write.frame.empty() || effect.state == Effect::State::approximate) tags |= tag::kAtRisk;
    }
    if (effect.is_reordered && !effect.writes.empty()) tags |= kStoredReordered;
    return static_cast<journal::Tags>(tags);
}

Result<journal::Tags> read_tags(BytesView whole) {
    // A switch requires the other follow-ups in memory, so these spill as a class of their own.
    TRY(const auto terms, FollowUpTerms::decode(whole));
    if (terms && terms->is_unawaited) return journal::Tags{0};
    const auto payload = split_head(whole).rest;
    Reader in(payload);
    TRY(const auto kind, in.u8());
    if (kind == kPayloadWithEffect) {
        TRY(read_run(in));
        TRY(const auto stored, in.u8());
        TRY(const auto state, in.u8());
        const bool is_missing =
            (stored & tag::kEffect) != 0 && state != static_cast<std::uint8_t>(Effect::State::delivered);
        const bool is_reordered = (stored & kStoredReordered) != 0;
        return static_cast<journal::Tags>(stored | (is_missing ? 0 : tag::kCompares) |
                                          (is_reordered ? tag::kReordered : 0));
    }
    if (is_batch_payload(payload)) return tag::kBatch;
    if (is_list_write_payload(payload)) return tag::kAtRisk;  // A failover cannot apply it without an effect.
    if (!is_resync_payload(payload)) return journal::Tags{0};
    // A range stands for writes that the journal had no room for.
    TRY(const auto request, decode_owed(payload));
    const bool is_range = std::get<OwedResync>(request).partition_key.empty();
    return static_cast<journal::Tags>(tag::kResync | (is_range ? tag::kAtRisk | tag::kRange : tag::kCompares));
}

Result<EffectWrite> read_effect_write(Reader& in) {
    TRY(const auto kind, in.u8());
    TRY(const auto is_one_row, in.u8());
    TRY(const auto row, read_run(in));
    TRY(const auto frame, read_run(in));
    TRY(const auto without_lists, read_run(in));
    if (kind > static_cast<std::uint8_t>(EffectWrite::Kind::counter) || !is_resync_payload(row))
        return fail(Errc::malformed, "an effect has a write of an unknown kind");
    TRY(auto decoded, decode_owed(row));
    return EffectWrite{static_cast<EffectWrite::Kind>(kind), std::get<OwedResync>(std::move(decoded)), is_one_row != 0,
                       copy_of(frame), copy_of(without_lists)};
}

}  // namespace

std::int64_t next_effect_sequence() {
    static std::atomic<std::int64_t> last{0};
    const auto now = Shard::here().clock().wall_micros();
    auto before = last.load();
    while (!last.compare_exchange_weak(before, std::max(before + 1, now))) {
    }
    return std::max(before + 1, now);
}

void encode_with_effect(BytesView payload, const Effect& effect, Bytes& out) {
    Writer writer(out);
    writer.u8(kPayloadWithEffect);
    write_run(writer, payload);
    writer.u8(static_cast<std::uint8_t>(tags_of_effect(effect) | (is_resync_payload(payload) ? tag::kResync : 0)));
    writer.u8(static_cast<std::uint8_t>(effect.state));
    writer.i64(effect.sequence);

    writer.u32(static_cast<std::uint32_t>(effect.writes.size()));
    for (const auto& write : effect.writes) {
        writer.u8(static_cast<std::uint8_t>(write.kind));
        writer.u8(write.is_one_row ? 1 : 0);
        Bytes row;
        encode_owed_resync(write.row, row);
        write_run(writer, BytesView(row));
        write_run(writer, BytesView(write.frame));
        write_run(writer, BytesView(write.without_lists));
    }
}

Bytes encode_reversed(const OwedResync& request, std::int64_t failed_at, const Footprint& footprint) {
    Bytes inner;
    encode_owed_resync(request, inner);
    Bytes payload;
    footprint.append_to(payload);
    encode_with_effect(inner, {Effect::State::reversed, failed_at}, payload);
    return payload;
}

Result<std::optional<Effect>> decode_effect(BytesView payload) {
    Reader in(split_head(payload).rest);
    TRY(const auto kind, in.u8());
    if (kind != kPayloadWithEffect) return std::nullopt;
    TRY(read_run(in));
    TRY(const auto tags, in.u8());
    TRY(const auto state, in.u8());
    if (state > static_cast<std::uint8_t>(Effect::State::reversed))
        return fail(Errc::malformed, "an effect has an unknown state");
    Effect effect{static_cast<Effect::State>(state)};
    effect.is_reordered = (tags & kStoredReordered) != 0;
    if (effect.state != Effect::State::delivered && effect.state != Effect::State::reversed)
        effect.acceptance = StoredAcceptance::read();
    TRY(effect.sequence, in.i64());

    TRY(const auto count, in.u32());
    while (effect.writes.size() < count) {
        TRY(auto write, read_effect_write(in));
        effect.writes.push_back(std::move(write));
    }
    return std::optional(std::move(effect));
}

bool is_unacknowledged(const Owed& write, const std::optional<Effect>& effect) {
    if (const auto* statement = std::get_if<OwedStatement>(&write)) return statement->for_both;
    if (effect) return effect->state == Effect::State::reversed && effect->sequence != 0;
    return !std::get<OwedResync>(write).partition_key.empty();
}

void tag_entries(journal::Options& options) {
    options.tags_of = [](BytesView payload) {
        const auto tags = read_tags(payload);
        return tags ? tags.value() : tag::kAtRisk;
    };
    options.discarded_tags = tag::kEffect;
    // RangeOrders refers to ranges by their ids. A failover skips batches, so they must not fill its window.
    options.resident_tags = tag::kRange | tag::kBatch;
    options.counted_streams = kFirstFollowUpStream;
}

Task<Result<journal::EntryId>> append_entry(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                            BytesView payload, std::optional<std::int64_t> appended_at) {
    const OneShot<Result<journal::EntryId>> durable;
    journal->append(
        stream, scope, payload, [durable](Result<journal::EntryId> entry) { durable.set(std::move(entry)); },
        journal::Journal::Stays::until_settled, appended_at);
    auto entry = co_await durable;
    co_return entry;
}

Task<Result<journal::EntryId>> append_released(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                               Bytes payload) {
    auto entry = co_await append_entry(journal, stream, scope, payload);
    if (entry) journal->release(entry.value());
    co_return entry;
}

Task<Result<journal::EntryId>> append_resync(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope,
                                             const OwedResync& request, const Footprint& footprint) {
    Bytes payload;
    footprint.append_to(payload);
    encode_owed_resync(request, payload);
    return append_released(journal, stream, scope, std::move(payload));
}

Task<Status> append_at_risk(journal::Journal* journal, std::uint8_t stream, std::uint32_t scope, OwedResync rows) {
    Bytes resync;
    encode_owed_resync(rows, resync);
    Bytes payload;
    encode_with_effect(resync, {Effect::State::delivered, next_effect_sequence(), {{.row = rows}}}, payload);
    AWAIT_OK(append_released(journal, stream, scope, std::move(payload)));
    co_return ok();
}

Task<void> flush(journal::Journal* journal) {
    const OneShot<Unit> flushed;
    journal->flush([flushed] { flushed.set(Unit{}); });
    co_await flushed;
}

}  // namespace penumbra::sync
