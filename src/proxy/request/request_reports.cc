#include "proxy/request/request_reports.h"

#include <bit>
#include <cmath>
#include <functional>
#include <utility>

#include <fmt/format.h>

#include "base/capacities.h"
#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/client/login_checks.h"
#include "proxy/client/usage_report.h"
#include "proxy/plan/server_rules.h"
#include "proxy/plan/without_literals.h"
#include "proxy/request/demands.h"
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

void report_part(ShardServices& shard, const ClientRequest& request, const Piece& piece, const PlanPart& part) {
    auto& usage = *shard.context().usage;
    const auto& client = request.client->identity();
    const auto* schema = shard.router()->schema().get();
    const auto now = Shard::here().now();
    const auto whole = cql::parse(piece.cql());
    report_usage(usage, &client, whole, part, schema, now);
    const auto* table = schema ? schema->table(part.keyspace, part.table) : nullptr;
    if (!table) return;
    const UsedTable used(part.keyspace, table->is_view ? table->base : table->name);
    for (const auto& [measure, amount] : demands_of(request, piece, whole, part))
        usage.add_demand({used, client.user(), measure, amount, now});
}

void report_shapes(ShardServices& shard, const ClientRequest& request) {
    auto& stats = shard.stats();
    const auto variant = request.client->identity().id() ^ demand_class(request);
    const auto now = Shard::here().now();
    const auto sampled = stats.tenant_traffic.sample(now);
    for (const auto& piece : request.pieces) {
        if (piece.plan->system_shape != 0) [[unlikely]]
            report_system_read(shard, request, piece);
        for (const auto& part : piece.plan->parts) {
            if (sampled > 0) [[unlikely]]
                report_tenant(stats.tenant_traffic, *shard.router(), part, piece.values, sampled, now);
            if (stats.usage_filter.is_due(part.shape ^ variant, now)) [[unlikely]]
                report_part(shard, request, piece, part);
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
void report_observation(ShardServices& shard, const sync::Observation& observation) {
    auto& observed = shard.stats().observed;
    const auto now = Shard::here().clock().wall_micros();
    if (observed.size() > capacities().observations_per_kind) observed.clear();
    auto& reported = observed[observation];
    if (now - reported < sync::Observations::kResolution) return;
    reported = now;
    shard.context().observations->add(observation, now);
}

/// The age of a timestamp in seconds, rounded up to a power of two. 0 if a wrong clock explains it.
std::int64_t late_age(std::int64_t timestamp, ElementChange change, std::int64_t now) {
    constexpr std::int64_t kUnit = 1000, kApart = 100, kSecond = 1'000'000;
    timestamp = std::max<std::int64_t>(timestamp, 0);
    for (int unit = 0; unit < 2 && change == ElementChange::beside_cells && timestamp < now / kApart; ++unit)
        timestamp *= kUnit;
    if (change == ElementChange::none || now - timestamp <= sync::TimestampFloors::kMostSkew) return 0;
    return static_cast<std::int64_t>(std::bit_ceil(static_cast<std::uint64_t>((now - timestamp) / kSecond + 1)));
}

void report_timestamps(ShardServices& shard, const ClientRequest& request) {
    for (const auto& piece : request.pieces) {
        const auto& plan = *piece.plan;
        const auto timestamp = oldest_timestamp(plan, piece.values, request.parameters.timestamp);
        if (!timestamp) continue;
        // A request that has timed out must not look like one of a slow clock.
        const auto now = arrival_micros(request, shard);
        shard.context().floors->see(*timestamp, now);
        // A USING TIMESTAMP that is ahead does not show in the oldest one.
        if (const auto own = oldest_timestamp(plan, piece.values, std::nullopt)) shard.context().floors->see(*own, now);
        if (*timestamp >= now - sync::TimestampFloors::kMostSkew) [[likely]]
            continue;
        const auto report = [&](sync::Observation::Kind kind, Plan::NotedAge& noted, const auto& change_of) {
            if (now - noted.at >= sync::Observations::kLateWriteResolution) noted.age = 0;
            const auto noted_age = noted.age;
            for (const auto& part : plan.parts) {
                const auto age = late_age(*timestamp, change_of(part), now);
                if (age <= noted_age) continue;
                noted = {now, age};
                shard.context().observations->add({kind, part.keyspace, part.table, std::to_string(age)}, now);
            }
        };
        report(sync::Observation::Kind::late_write, plan.late_write, std::mem_fn(&PlanPart::element_change));
        report(sync::Observation::Kind::old_write, plan.old_write,
               [](const PlanPart& part) { return part.is_delete ? ElementChange::none : ElementChange::alone; });
    }
}

}  // namespace

void report_system_read(ShardServices& shard, const ClientRequest& request, const Piece& piece) {
    const auto now = Shard::here().now();
    const auto& plan = *piece.plan;
    const auto& client = request.client->identity();
    if (!shard.stats().usage_filter.is_due(plan.system_shape ^ client.id(), now)) return;
    auto& usage = *shard.context().usage;
    for (const auto side : routing::kSides) {
        if (!plan.login_limit || !borrows_login(shard, client, side)) continue;
        usage.add_incident({Incident::Kind::refused, side, plan.system_shape, kSystemTables, cql::shape(piece.cql()),
                            "a client without a login runs as Penumbra's user there, and " + plan.login_limit->why,
                            now});
    }
    if (usage.see_statement(kSystemTables, plan.system_shape, now)) return;
    const auto text = without_literals(piece.cql());
    const std::string_view keyspace = piece.prepared ? piece.prepared->text->keyspace : request.keyspace;
    usage.add_statement(plan.system_shape,
                        {kSystemTables, keyspace.empty() ? text : cql::qualify(cql::parse(text), keyspace)}, now);
}

void report_conditions(const ClientRequest& request, ConditionUse& use) {
    for (const auto& piece : request.pieces) {
        if (!piece.plan->is_conditional || std::exchange(piece.plan->condition_noted, true)) continue;
        for (const auto& part : piece.plan->parts) use.note(part.keyspace, part.table);
    }
}

void report_client_clock(ShardServices& shard, const ClientRequest& request) {
    // A driver may hold a request for a while after it has given it a timestamp.
    constexpr std::int64_t kAhead = Micros(Seconds(1)).count(), kBehind = Micros(Seconds(2)).count();
    constexpr std::uint64_t kNamedClients = 8;
    const auto timestamp = *request.parameters.timestamp;
    const auto arrival = arrival_micros(request, shard);
    if (timestamp > arrival + ClientClocks::kTolerance) shard.context().client_clocks->note_ahead(timestamp);
    if ((timestamp <= arrival + kAhead && timestamp >= arrival - kBehind) || request.client->is_forwarding()) return;
    const auto now = Shard::here().now();
    if (!request.client->is_clock_report_due(now)) return;
    const auto& user = request.client->identity().user();
    const auto client = request.client->peer().host() + (user.empty() ? "" : " (user " + user + ")");
    const auto seconds = (static_cast<double>(timestamp) - static_cast<double>(arrival)) / 1e6;
    const auto skew = fmt::format("{:.1f} s {}", std::abs(seconds), seconds > 0 ? "ahead" : "behind");
    const auto key = std::hash<std::string>()(client + (seconds > 0 ? "+" : "-"));
    if (!shard.stats().usage_filter.is_due(key, now)) return;
    shard.throttled_log().client_clock(client, skew);
    // A wrong clock of this proxy would make every client look wrong, so the record takes only a few.
    shard.context().usage->add_incident({Incident::Kind::clock,
                                         routing::Side::target,
                                         (key % kNamedClients) * 2 + (seconds > 0 ? 1 : 0),
                                         {},
                                         client,
                                         skew,
                                         now});
}

std::int64_t arrival_micros(const ClientRequest& request, const ShardServices& shard) {
    const auto& clock = Shard::here().clock();
    const auto age = clock.now() - request.arrived_at(shard.options().request_timeout);
    return clock.wall_micros() - std::chrono::duration_cast<Micros>(age).count();
}

void report_executed(ShardServices& shard, const ClientRequest& request) {
    if (!request.is_prepare()) {
        if (request.traits.has_unparsed_piece) [[unlikely]]
            report_unparsed(shard, request);
        report_shapes(shard, request);
        if (request.is_write()) report_timestamps(shard, request);
        if (request.traits.binds_json) [[unlikely]]
            report_json_statics(shard, request);
    }
    for_each_observation(request, [&shard](const sync::Observation& one) { report_observation(shard, one); });
}

void report_failed(ShardServices& shard, const ClientRequest& request, const cql::FrameView* error) {
    const auto code =
        error != nullptr ? cql::peek_error_code(*error) : Result<cql::ErrorCode>(cql::ErrorCode::server_error);
    if (request.is_prepare() || !code || code.value() >= cql::ErrorCode::syntax_error) return;
    const auto now = Shard::here().now();
    for (const auto& piece : request.pieces) {
        for (const auto& part : piece.plan->parts) {
            // The key differs from that of a success, which records more.
            if (!shard.stats().usage_filter.is_due(~part.shape, now)) continue;
            report_usage(*shard.context().usage, nullptr, cql::parse(piece.cql()), part, shard.router()->schema().get(),
                         now);
        }
    }
}

bool has_ttl(const TtlObservation& statement, const cql::ValuesView& values) {
    if (!statement.ttl) return true;
    const auto seconds = statement.ttl->in(values);
    return seconds && std::ranges::any_of(*seconds, [](auto byte) { return byte != 0; });
}

}  // namespace penumbra::proxy
