#include "sync/pending/head.h"

#include <algorithm>

#include "journal/crc32c.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

namespace {

constexpr std::uint8_t kDefaultTtlsHead = 15;
constexpr std::uint8_t kFollowUpHead = 16;
constexpr std::uint8_t kFootprintHead = 17;
constexpr std::uint8_t kRefused = 1, kConfirmed = 2;
constexpr std::size_t kFieldsAt = 1 + 4;

std::uint32_t checksum_of(std::string_view keyspace, std::string_view table) {
    return journal::crc32c(bytes_of(table), journal::crc32c(bytes_of(keyspace)) + 1);
}

/// 0 unless the payload begins with a head of this kind.
std::size_t head_size(BytesView payload, std::uint8_t kind) {
    if (payload.size() < kFieldsAt || payload.front() != kind) return 0;
    return std::min(payload.size(), kFieldsAt + load_be<std::uint32_t>(payload.data() + 1));
}

std::size_t first_head_size(BytesView payload) {
    return std::max(head_size(payload, kDefaultTtlsHead), head_size(payload, kFollowUpHead));
}

/// Empty unless the payload begins with a head of this kind.
BytesView head_fields(BytesView payload, std::uint8_t kind) {
    const auto size = head_size(payload, kind);
    return size == 0 ? BytesView() : payload.first(size).subspan(kFieldsAt);
}

}  // namespace

Headed split_head(BytesView payload) {
    auto size = first_head_size(payload);
    size += head_size(payload.subspan(size), kFootprintHead);
    return {payload.first(size), payload.subspan(size)};
}

Drift Footprint::narrow(Drift drift, ColumnSet columns, std::int64_t wall_micros) const {
    if ((written & columns) == 0) return std::min(drift, Drift::form);
    if (drift == Drift::either_behind && may_be_on_shadow) return drift;
    const bool removes = (removed & columns) != 0 || (expires_at && *expires_at <= wall_micros);
    return std::min(drift, removes ? Drift::shadow_behind : Drift::shadow_lacks);
}

void Footprint::append_to(Bytes& head) const {
    if (*this == Footprint()) return;
    Writer out(head);
    out.u8(kFootprintHead);
    out.u32(8 + 8 + 1 + (expires_at ? 8 : 0));
    out.i64(static_cast<std::int64_t>(written));
    out.i64(static_cast<std::int64_t>(removed));
    out.u8(may_be_on_shadow ? 1 : 0);
    if (expires_at) out.i64(*expires_at);
}

Result<Footprint> Footprint::decode(BytesView payload) {
    Reader in(head_fields(payload.subspan(first_head_size(payload)), kFootprintHead));
    if (in.done()) return Footprint();
    TRY(const auto columns, in.i64());
    TRY(const auto removals, in.i64());
    TRY(const auto on_shadow, in.u8());
    Footprint footprint{static_cast<ColumnSet>(columns), static_cast<ColumnSet>(removals), on_shadow != 0};
    if (!in.done()) {
        TRY(footprint.expires_at, in.i64());
    }
    return footprint;
}

void DefaultTtls::append(Bytes& head, std::string_view keyspace, std::string_view table, std::int32_t ttl) {
    const auto name = checksum_of(keyspace, table);
    for (auto at = kFieldsAt; at < head.size(); at += 8) {
        if (load_be<std::uint32_t>(head.data() + at) == name) return;
    }
    Writer out(head);
    if (head.empty()) {
        out.u8(kDefaultTtlsHead);
        out.u32(0);
    }
    out.u32(name);
    out.i32(ttl);
    store_be(head.data() + 1, static_cast<std::uint32_t>(head.size() - kFieldsAt));
}

Result<DefaultTtls> DefaultTtls::decode(BytesView payload) {
    DefaultTtls decoded;
    for (Reader in(head_fields(payload, kDefaultTtlsHead)); !in.done();) {
        TRY(const auto name, in.u32());
        TRY(const auto ttl, in.i32());
        decoded.ttls_.emplace_back(name, ttl);
    }
    return decoded;
}

std::optional<std::int32_t> DefaultTtls::of(std::string_view keyspace, std::string_view table) const {
    const auto found =
        std::ranges::find(ttls_, checksum_of(keyspace, table), &std::pair<std::uint32_t, std::int32_t>::first);
    return found == ttls_.end() ? std::nullopt : std::optional(found->second);
}

Bytes FollowUpTerms::encode() const {
    Bytes fields;
    Writer out(fields);
    out.i64(not_before);
    out.i64(give_up_at);
    out.u8((is_refused ? kRefused : 0) | (is_confirmed ? kConfirmed : 0));
    out.u8(is_unawaited ? 1 : 0);
    if (list_timestamp) out.i64(*list_timestamp);
    Bytes head{kFollowUpHead};
    Writer writer(head);
    write_run(writer, BytesView(fields));
    return head;
}

Result<std::optional<FollowUpTerms>> FollowUpTerms::decode(BytesView payload) {
    Reader in(head_fields(payload, kFollowUpHead));
    if (in.done()) return std::nullopt;
    FollowUpTerms terms;
    TRY(terms.not_before, in.i64());
    TRY(terms.give_up_at, in.i64());
    TRY(const auto on_primary, in.u8());
    terms.is_refused = (on_primary & kRefused) != 0;
    terms.is_confirmed = (on_primary & kConfirmed) != 0;
    TRY(terms.is_unawaited, in.u8());
    if (!in.done()) {
        TRY(terms.list_timestamp, in.i64());
    }
    return std::optional(terms);
}

}  // namespace penumbra::sync
