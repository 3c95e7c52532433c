#include "member/lease_codec.h"

#include <gtest/gtest.h>

#include "member/calls.h"

namespace penumbra::member {
namespace {

sync::LeaseOrder some_order() {
    routing::Scope tenant;
    tenant.tenants = {"acme"};
    tenant.allow = {routing::TablePattern::parse("shop.*").value()};
    tenant.cleaned_at = -5;
    sync::LeaseOrder order{1, 2, 1, Millis(900), {}, {3}, {}};
    order.new_jobs.emplace_back().scope.except = {tenant};
    order.new_jobs.back().every_replica = sync::EveryReplica{.side = routing::Side::target, .is_required = true};
    auto& split = order.leases.emplace_back().split.emplace();
    split.ttl_rule = sync::TtlRule{tenant.allow.front(), sync::TtlRule::Kind::fixed, 60};
    split.range = {cql::Token(-9), cql::Token(9)};
    split.partitions = {{cql::Token(-1), Bytes{0, 255}}};
    return order;
}

TEST(LeaseCodec, AnOrderArrivesWhole) {
    const auto call = encode_lease_order(some_order());
    ASSERT_TRUE(text_of(call).starts_with(kLeaseCall));
    const auto order = decode_lease_order(call).value();
    EXPECT_EQ(order.valid_for, Millis(900));
    EXPECT_TRUE(order.new_jobs.at(0).scope.except.at(0).covers_table("shop", "carts"));
    EXPECT_EQ(order.leases.at(0).split->partitions, some_order().leases[0].split->partitions);
    EXPECT_EQ(order.leases.at(0).split->ttl_rule.value().seconds, 60);
    EXPECT_TRUE(order.new_jobs.at(0).every_replica.value().is_required);
    EXPECT_EQ(encode_lease_order(order), call);
}

TEST(LeaseCodec, ACutOrderIsRefused) {
    const auto call = encode_lease_order(some_order());
    for (auto size = call.size() - 1; size >= kLeaseCall.size(); --size)
        EXPECT_FALSE(decode_lease_order(BytesView(call).first(size))) << size;
}

TEST(LeaseCodec, AReportArrivesWhole) {
    sync::LeaseReport sent;
    auto& lease = sent.leases.emplace_back();
    lease.last = sync::RowKey{cql::Token(4), Bytes{1}, false, {Bytes{}, Bytes{2}}};
    lease.result.emplace().report.rows = 12;
    const auto report = decode_lease_report(encode_lease_report(sent)).value();
    EXPECT_EQ(report.leases.at(0).last, lease.last);
    EXPECT_EQ(report.leases.at(0).result->report.rows, 12U);
}

}  // namespace
}  // namespace penumbra::member
