#include "member/share_call.h"

#include "fleet/wire.h"
#include "member/calls.h"

namespace penumbra::member {

namespace {

struct ShareLayout : fleet::WireLayout {
    static void fields(auto& wire, fleet::Is<proxy::SharedWrite> auto& write) {
        wire(write.scope, write.table, write.token, write.began);
    }
    static void fields(auto& wire, fleet::Is<metrics::HistogramSnapshot> auto& times) {
        wire(times.buckets, times.count, times.sum_nanos, times.max_nanos);
    }
    static void fields(auto& wire, fleet::Is<proxy::ScopeOutcomes> auto& outcomes) {
        wire(outcomes.answers, outcomes.slow, outcomes.failures, outcomes.refusals);
    }
    static void fields(auto& wire, fleet::Is<proxy::FleetCounts> auto& counts) {
        wire(counts.requests, counts.errors, counts.journal_demand, counts.answer_times, counts.outcomes);
    }
    static void fields(auto& wire, fleet::Is<ShareReport> auto& report) {
        wire(report.has_echo, report.use.has_lost_writes, report.routed, report.at, report.omitted_since,
             report.client_lead, report.use.open);
        wire.list(report.use.ended, [&wire](auto& write) { wire(write.scope, write.table, write.token); });
        wire(report.use.cell_removals, report.wanted, report.counts);
    }
};

}  // namespace

Bytes encode(const ShareCall& call) {
    auto bytes = copy_of(bytes_of(kShareCall));
    fleet::WireWriter<ShareLayout> wire(bytes);
    wire(call.term, call.number, call.echo, call.is_granted, call.floor, call.slow_after.value_or(Nanos(-1)),
         call.differing, call.share != nullptr);
    if (call.share) wire(call.share->withheld, call.share->writable);
    return bytes;
}

Result<ShareCall> decode_share_call(BytesView bytes) {
    if (!text_of(bytes).starts_with(kShareCall)) return fail(Errc::malformed, "the leader's call is not about a share");
    Reader in(bytes.subspan(kShareCall.size()));
    fleet::WireReader<ShareLayout> wire(in);
    ShareCall call;
    Nanos slow_after{0};
    bool has_share = false;
    wire(call.term, call.number, call.echo, call.is_granted, call.floor, slow_after, call.differing, has_share);
    if (slow_after >= Nanos(0)) call.slow_after = slow_after;
    if (has_share) {
        const auto share = std::make_shared<proxy::Share>();
        wire(share->withheld, share->writable);
        call.share = share;
    }
    TRY(wire.status());
    return call;
}

std::string encode(const ShareReport& report) {
    Bytes bytes;
    fleet::WireWriter<ShareLayout> wire(bytes);
    wire(report);
    return std::string(text_of(bytes));
}

Result<ShareReport> decode_share_report(BytesView bytes) {
    Reader in(bytes);
    fleet::WireReader<ShareLayout> wire(in);
    ShareReport report;
    wire(report);
    TRY(wire.status());
    return report;
}

}  // namespace penumbra::member
