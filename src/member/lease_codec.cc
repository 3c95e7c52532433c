#include "member/lease_codec.h"

#include "fleet/wire.h"
#include "member/calls.h"

namespace penumbra::member {

namespace {

using fleet::Is;

/// The members that travel. A structured binding stops compiling when its struct gains one.
struct LeaseLayout : fleet::WireLayout {
    static constexpr bool kIsWide = true;

    static void fields(fleet::WireWriter<LeaseLayout>& out, const routing::TablePattern& pattern) {
        out(pattern.text());
    }
    static void fields(fleet::WireReader<LeaseLayout>& in, routing::TablePattern& pattern) {
        std::string text;
        in(text);
        pattern = in.checked(routing::TablePattern::parse(text));
    }
    static void fields(auto& wire, Is<routing::Scope> auto& scope) {
        auto& [tenants, allow, deny, splits_partitions, except, is_rest, cleaned, cleaned_at] = scope;
        wire(tenants, allow, deny, splits_partitions, except, is_rest, cleaned, cleaned_at);
    }
    static void fields(auto& wire, Is<sync::TokenRange> auto& range) { wire(range.start, range.end); }
    static void fields(auto& wire, Is<sync::PartitionKey> auto& key) { wire(key.token, key.key); }
    static void fields(auto& wire, Is<sync::RowKey> auto& key) {
        wire(key.token, key.partition, key.is_static, key.clustering);
    }
    static void fields(auto& wire, Is<sync::TtlRule> auto& rule) { wire(rule.tables, rule.kind, rule.seconds); }
    static void fields(auto& wire, Is<sync::ReadCounts> auto& read) { wire(read.rows, read.bytes, read.link_bytes); }
    static void fields(auto& wire, Is<sync::Pacer::Recorded> auto& recorded) { wire(recorded.took, recorded.requests); }
    /// A member reports no difference.
    static void fields(auto& wire, Is<sync::Report> auto& report) {
        wire(report.rows, report.cells, report.statements, report.collections_without_times, report.expired,
             report.future_cells, report.retries, report.foreign_bytes, report.filters_refused, report.read_time);
    }
    static void fields(auto& wire, Is<sync::Lessor::Result> auto& result) {
        auto& [state, report, left, page_rows] = result;
        wire(state, report, left, page_rows);
    }
    /// A member finds out by itself that a replica is away.
    static void fields(auto& wire, Is<sync::EveryReplica> auto& every) {
        wire(every.side, every.is_required, every.are_three);
    }
    static void fields(auto& wire, Is<sync::LeasedJob> auto& job) {
        auto& [id, reads, scope_id, scope, tenant_columns, primary, unknown_timestamp, probes_ttls, replicas] = job;
        wire(id, reads, scope_id, scope, tenant_columns, primary, unknown_timestamp, probes_ttls, replicas);
    }
    static void fields(auto& wire, Is<sync::LeasedSplit> auto& split) {
        auto& [job, keyspace, table, digest, range, partitions, last_rows, method, rule, has_ttl, writes, page] = split;
        wire(job, keyspace, table, digest, range, partitions, last_rows, method, rule, has_ttl, writes, page);
    }
    static void fields(auto& wire, Is<sync::LeaseOrder::Lease> auto& lease) {
        auto& [id, split, is_revoked, is_paused, rows_per_second, bytes_per_second] = lease;
        wire(id, split, is_revoked, is_paused, rows_per_second, bytes_per_second);
    }
    static void fields(auto& wire, Is<sync::LeaseOrder> auto& order) {
        auto& [lessor, round, echo, valid_for, new_jobs, jobs, leases] = order;
        wire(lessor, round, echo, valid_for, new_jobs, jobs, leases);
    }
    static void fields(auto& wire, Is<sync::LeaseReport::Observed> auto& observed) { wire(observed.kind, observed.at); }
    static void fields(auto& wire, Is<sync::LeaseReport::Lease> auto& lease) {
        auto& [id, settled_round, rows, read, last, observed, result] = lease;
        wire(id, settled_round, rows, read, last, observed, result);
    }
    static void fields(auto& wire, Is<sync::LeaseReport> auto& report) {
        auto& [is_ready, requests, leases] = report;
        wire(is_ready, requests, leases);
    }
};

template <class Message>
Result<Message> decode_wire(BytesView bytes) {
    Reader in(bytes);
    fleet::WireReader<LeaseLayout> wire(in);  // NOLINT(misc-const-correctness): reading changes it
    Message message;
    wire(message);
    if (!wire.status() || !in.done())
        return fail(Errc::malformed, "another proxy sent an invalid message about leases");
    return message;
}

}  // namespace

Bytes encode_lease_order(const sync::LeaseOrder& order) {
    auto call = copy_of(bytes_of(kLeaseCall));
    fleet::WireWriter<LeaseLayout> wire(call);
    wire(order);
    return call;
}

Result<sync::LeaseOrder> decode_lease_order(BytesView call) {
    return decode_wire<sync::LeaseOrder>(call.subspan(kLeaseCall.size()));
}

std::string encode_lease_report(const sync::LeaseReport& report) {
    Bytes bytes;
    fleet::WireWriter<LeaseLayout> wire(bytes);
    wire(report);
    return to_hex(bytes);
}

Result<sync::LeaseReport> decode_lease_report(std::string_view text) {
    TRY(const auto bytes, from_hex(text));
    return decode_wire<sync::LeaseReport>(bytes);
}

}  // namespace penumbra::member
