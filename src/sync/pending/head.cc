#include "sync/pending/head.h"

#include <algorithm>

#include "journal/crc32c.h"
#include "sync/pending/payload.h"

namespace penumbra::sync {

namespace {

constexpr std::uint8_t kDefaultTtlsHead = 15;
constexpr std::uint8_t kFollowUpHead = 16;
constexpr std::uint8_t kRefused = 1, kConfirmed = 2;
constexpr std::size_t kFieldsAt = 1 + 4;

std::uint32_t checksum_of(std::string_view keyspace, std::string_view table) {
    return journal::crc32c(bytes_of(table), journal::crc32c(bytes_of(keyspace)) + 1);
}

/// Empty unless the payload has a head of this kind.
BytesView head_fields(BytesView payload, std::uint8_t kind) {
    const auto head = split_head(payload).head;
    return !head.empty() && head.front() == kind ? head.subspan(kFieldsAt) : BytesView();
}

}  // namespace

Headed split_head(BytesView payload) {
    const bool has_head =
        payload.size() >= kFieldsAt && (payload.front() == kDefaultTtlsHead || payload.front() == kFollowUpHead);
    if (!has_head) return {{}, payload};
    const auto size = std::min(payload.size(), kFieldsAt + load_be<std::uint32_t>(payload.data() + 1));
    return {payload.first(size), payload.subspan(size)};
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
    out.u8(awaits_replica ? 1 : 0);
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
    TRY(terms.awaits_replica, in.u8());
    if (!in.done()) {
        TRY(terms.list_timestamp, in.i64());
    }
    return std::optional(terms);
}

}  // namespace penumbra::sync
