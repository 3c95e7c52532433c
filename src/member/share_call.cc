#include "member/share_call.h"

#include <string_view>

namespace penumbra::member {

namespace {

/// A part of a journal begins with its term, which never gets so high.
constexpr std::string_view kShareCall = "share:", kShareRequest = "share?";

/// A list is a u32 count and its entries.
template <class Range, class Put>
void put_list(Writer& out, const Range& entries, Put put) {
    out.u32(static_cast<std::uint32_t>(entries.size()));
    for (const auto& entry : entries) put(entry);
}

/// A count that the bytes do not bear out allocates nothing.
template <class Get>
Status get_list(Reader& in, Get get) {
    TRY(const auto count, in.u32());
    for (std::uint32_t i = 0; i < count; ++i) {
        TRY(get());
    }
    return ok();
}

Result<bool> get_flag(Reader& in) {
    TRY(const auto flag, in.u8());
    return flag != 0;
}

Result<SteadyTime> get_time(Reader& in) {
    TRY(const auto nanos, in.i64());
    return SteadyTime(Nanos(nanos));
}

void put_ids(Writer& out, const proxy::ShareIds& ids) {
    put_list(out, ids, [&out](routing::ScopeId id) { out.u32(id.value()); });
}

Status get_ids(Reader& in, proxy::ShareIds& ids) {
    return get_list(in, [&]() -> Status {
        TRY(const auto id, in.u32());
        ids.insert(ids.end(), routing::ScopeId(id));
        return ok();
    });
}

enum class Times : std::uint8_t { without, with };

void put_writes(Writer& out, const std::vector<proxy::SharedWrite>& writes, Times times) {
    put_list(out, writes, [&out, times](const proxy::SharedWrite& write) {
        out.u32(write.scope.value());
        out.u32(write.table.value());
        out.i64(write.token);
        if (times == Times::with) out.i64(write.began.time_since_epoch().count());
    });
}

Status get_writes(Reader& in, std::vector<proxy::SharedWrite>& writes, Times times) {
    return get_list(in, [&]() -> Status {
        TRY(const auto scope, in.u32());
        TRY(const auto table, in.u32());
        TRY(const auto token, in.i64());
        writes.push_back({routing::ScopeId(scope), sync::TableKey(table), token});
        if (times == Times::with) {
            TRY(writes.back().began, get_time(in));
        }
        return ok();
    });
}

/// Visits the numbers of a fixed place in the encoding.
template <class Counts, class Visit>
void for_each_number(Counts& counts, Visit visit) {
    for (auto* number : {&counts.requests, &counts.errors, &counts.journal_demand}) visit(*number);
    for (auto& times : counts.answer_times) {
        for (auto& bucket : times.buckets) visit(bucket);
        for (auto* number : {&times.count, &times.sum_nanos, &times.max_nanos}) visit(*number);
    }
}

void put_counts(Writer& out, const proxy::FleetCounts& counts) {
    for_each_number(counts, [&out](std::uint64_t number) { out.u64(number); });
    put_list(out, counts.outcomes, [&out](const auto& entry) {
        out.u32(entry.first.value());
        const auto& one = entry.second;
        for (const auto number : {one.answers, one.slow, one.failures, one.refusals}) out.u64(number);
    });
}

Status get_counts(Reader& in, proxy::FleetCounts& counts) {
    std::vector<std::uint64_t*> numbers;
    for_each_number(counts, [&numbers](std::uint64_t& number) { numbers.push_back(&number); });
    for (auto* number : numbers) {
        TRY(*number, in.u64());
    }
    return get_list(in, [&]() -> Status {
        TRY(const auto scope, in.u32());
        auto& one = counts.outcomes[routing::ScopeId(scope)];
        for (auto* number : {&one.answers, &one.slow, &one.failures, &one.refusals}) {
            TRY(*number, in.u64());
        }
        return ok();
    });
}

}  // namespace

Bytes encode(const ShareCall& call) {
    Bytes bytes;
    Writer out(bytes);
    out.raw(kShareCall);
    for (const auto number : {call.term.value(), call.number, call.echo}) out.u64(number);
    out.u8(call.is_granted ? 1 : 0);
    out.i64(call.floor);
    out.i64(call.slow_after.value_or(Nanos(-1)).count());
    put_list(out, call.differing, [&out](std::uint64_t shape) { out.u64(shape); });
    out.u8(call.share ? 1 : 0);
    if (!call.share) return bytes;
    put_ids(out, call.share->withheld);
    put_ids(out, call.share->writable);
    return bytes;
}

Result<ShareCall> decode_share_call(BytesView bytes) {
    if (!is_share_call(bytes)) return fail(Errc::malformed, "the leader's call is not about a share");
    Reader in(bytes.subspan(kShareCall.size()));
    TRY(const auto term, in.u64());
    ShareCall call{fleet::Term(term)};
    TRY(call.number, in.u64());
    TRY(call.echo, in.u64());
    TRY(call.is_granted, get_flag(in));
    TRY(call.floor, in.i64());
    TRY(const auto slow_after, in.i64());
    if (slow_after >= 0) call.slow_after = Nanos(slow_after);
    TRY(get_list(in, [&]() -> Status {
        TRY(call.differing.emplace_back(), in.u64());
        return ok();
    }));
    TRY(const bool has_share, get_flag(in));
    if (!has_share) return call;
    const auto share = std::make_shared<proxy::Share>();
    TRY(get_ids(in, share->withheld));
    TRY(get_ids(in, share->writable));
    call.share = share;
    return call;
}

std::string encode(const ShareReport& report) {
    Bytes bytes;
    Writer out(bytes);
    for (const bool flag : {report.has_echo, report.use.has_lost_writes}) out.u8(flag ? 1 : 0);
    out.u64(report.routed.value());
    for (const auto time : {report.at, report.omitted_since}) out.i64(time.time_since_epoch().count());
    out.i64(report.client_lead);
    put_writes(out, report.use.open, Times::with);
    put_writes(out, report.use.ended, Times::without);
    out.u32(static_cast<std::uint32_t>(report.use.cell_removals.size()));
    out.raw(report.use.cell_removals);
    out.u8(report.wanted ? 1 : 0);
    if (report.wanted) put_ids(out, *report.wanted);
    out.u8(report.counts ? 1 : 0);
    if (report.counts) put_counts(out, *report.counts);
    return std::string(text_of(bytes));
}

Result<ShareReport> decode_share_report(BytesView bytes) {
    Reader in(bytes);
    ShareReport report;
    TRY(report.has_echo, get_flag(in));
    TRY(report.use.has_lost_writes, get_flag(in));
    TRY(const auto routed, in.u64());
    report.routed = fleet::Epoch(routed);
    TRY(report.at, get_time(in));
    TRY(report.omitted_since, get_time(in));
    TRY(report.client_lead, in.i64());
    TRY(get_writes(in, report.use.open, Times::with));
    TRY(get_writes(in, report.use.ended, Times::without));
    TRY(const auto size, in.u32());
    TRY(const auto removals, in.take(size));
    report.use.cell_removals = copy_of(removals);
    TRY(const bool has_wanted, get_flag(in));
    if (has_wanted) {
        TRY(get_ids(in, report.wanted.emplace()));
    }
    TRY(const bool has_counts, get_flag(in));
    if (has_counts) {
        TRY(get_counts(in, report.counts.emplace()));
    }
    return report;
}

bool is_share_call(BytesView call) {
    return text_of(call).starts_with(kShareCall);
}

Bytes share_request() {
    return copy_of(bytes_of(kShareRequest));
}

bool is_share_request(BytesView call) {
    return text_of(call) == kShareRequest;
}

}  // namespace penumbra::member
