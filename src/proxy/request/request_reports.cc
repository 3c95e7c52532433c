#include "proxy/request/request_reports.h"

#include <utility>

#include "base/capacities.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/usage_report.h"
#include "proxy/plan/server_rules.h"
#include "proxy/request/request_rules.h"

namespace penumbra::proxy {

namespace {

/// The shadow may lack a part of such a write, and such a read may have had the wrong route.
void report_unparsed(ShardServices& shard, const ClientRequest& request) {
    for (const auto& piece : request.pieces) {
        if (!piece.plan->not_understood) continue;
        ++(request.is_read() ? shard.counters().reads_not_understood : shard.counters().writes_not_understood);
        shard.throttled_log().unparsed_statement(piece.cql(), request.is_read());
    }
}

void report_shapes(ShardServices& shard, const ClientRequest& request) {
    auto& stats = shard.stats();
    const auto& client = request.client->identity();
    const auto now = Shard::here().now();
    const auto sampled = stats.tenant_traffic.sample(now);
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            if (sampled > 0) [[unlikely]]
                report_tenant(stats.tenant_traffic, *shard.router(), part, piece.values, sampled, now);
            if (!stats.usage_filter.is_due(part.shape ^ client.id(), now)) [[likely]]
                continue;
            report_usage(*shard.context().usage, client, cql::parse(piece.cql()), part, shard.router()->schema().get(),
                         now);
        }
    }
}

void report_json_statics(ShardServices& shard, const ClientRequest& request) {
    const auto [source, target] = ServerKinds::of(shard);
    if (!source || !target || source == target) return;
    const auto now = Shard::here().now();
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            const auto key = Incident::key_of(Incident::Kind::differs, routing::Side::target, part.shape);
            if (!writes_json_statics(part, piece.values) || !shard.stats().usage_filter.is_due(key, now)) continue;
            shard.context().usage->add_incident(
                {Incident::Kind::differs,
                 routing::Side::target,
                 part.shape,
                 {part.keyspace, part.table},
                 cql::shape(piece.cql()),
                 "ScyllaDB ignores static columns in INSERT JSON, and Cassandra sets or clears them",
                 now});
        }
    }
}

/// Takes the lock of the shared set only for what this shard has not reported within the last hour.
void report_observations(ShardServices& shard, const std::vector<sync::Observation>& observations) {
    if (observations.empty()) return;
    auto& observed = shard.stats().observed;
    const auto now = Shard::here().clock().wall_micros();
    for (const auto& observation : observations) {
        if (observed.size() > capacities().observations_per_kind) observed.clear();
        auto& reported = observed[observation];
        if (now - reported < sync::Observations::kResolution) continue;
        reported = now;
        shard.context().observations->add(observation, now);
    }
}

}  // namespace

void report_conditions(const ClientRequest& request, ConditionUse& use) {
    for (const auto& piece : request.pieces) {
        if (!piece.plan->is_conditional || std::exchange(piece.plan->condition_noted, true)) continue;
        for (const auto& part : piece.plan->parts) use.note(part.keyspace, part.table);
    }
}

void report_executed(ShardServices& shard, const ClientRequest& request) {
    if (!request.is_prepare()) {
        if (request.traits.has_unparsed_piece) [[unlikely]]
            report_unparsed(shard, request);
        report_shapes(shard, request);
        if (request.traits.binds_json) [[unlikely]]
            report_json_statics(shard, request);
    }
    if (request.traits.has_observations) [[unlikely]] {
        const auto is_null = [](const cql::BoundValue& bound) { return bound.value.is_null(); };
        for (const auto& piece : request.pieces) {
            report_observations(shard, piece.plan->observations);
            const auto& of_null = piece.plan->observations_of_null;
            if (!of_null.empty() && std::any_of(piece.values.begin(), piece.values.end(), is_null))
                report_observations(shard, of_null);
        }
    }
}

}  // namespace penumbra::proxy
