#include "control/readiness/time_zones.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/clients.h"
#include "control/model/unmeasured.h"
#include "cql/protocol/error_message.h"
#include "cql/types/scalars.h"
#include "runtime/async.h"

namespace penumbra::control {

namespace {

/// Two zones can agree today, and differ in another season or in the years of older rows. America and Europe change
/// their clocks on opposite sides of the days in March and November.
constexpr std::array kZoneYears{2030, 2024, 2018, 2012, 2005, 1995};
constexpr std::array kZoneDays{std::chrono::January / 15, std::chrono::July / 15, std::chrono::March / 20,
                               std::chrono::November / 1};
constexpr std::size_t kZoneCount = kZoneYears.size() * kZoneDays.size();

std::chrono::year_month_day zone_day(std::size_t index) {
    return std::chrono::year(kZoneYears.at(index / kZoneDays.size())) / kZoneDays.at(index % kZoneDays.size());
}

/// No zone changes its clocks at noon.
std::string noon_text(std::size_t index) {
    const auto day = zone_day(index);
    return fmt::format("'{}-{:02}-{:02} 12:00:00'", static_cast<int>(day.year()), static_cast<unsigned>(day.month()),
                       static_cast<unsigned>(day.day()));
}

std::string noon_term(std::size_t index) {
    return fmt::format("toUnixTimestamp((timestamp){})", noon_text(index));
}

std::int64_t offset_at_noon(std::size_t index, std::int64_t millis) {
    const auto noon = std::chrono::sys_days(zone_day(index)) + std::chrono::hours(12);
    return Seconds(noon.time_since_epoch()).count() - millis / 1000;
}

/// Cassandra 3.0 and ScyllaDB take a literal only in WHERE. They show its value in the error of a
/// conversion that cannot succeed. Each day takes a request, so one year is enough to confirm a `known` zone.
Task<Result<TimeZone>> read_zone_from_errors(cluster::Session* session, Endpoint node, TimeZone known, Deadline by) {
    constexpr std::string_view kBefore = "value 0x";
    std::vector<Task<Result<cql::Rows>>> reads;
    const auto days = known.size() == kZoneCount ? kZoneDays.size() : kZoneCount;
    reads.reserve(days);
    for (std::size_t index = 0; index < days; ++index) {
        auto select =
            fmt::format("SELECT key FROM system.local WHERE key = blobAsText(intAsBlob(blobAsInt(bigintAsBlob({}))))",
                        noon_term(index));
        reads.push_back(cluster::read_on_node(session, node, std::move(select), by));
    }
    const auto answers = co_await when_all(std::move(reads));
    TimeZone zone;
    for (const auto& rows : answers) {
        if (rows) co_return fail(Errc::unsupported, "the server does not show how it reads a time");
        const std::string_view message = rows.error().what;
        const auto at = message.find(kBefore);
        if (at == std::string_view::npos) co_return fail(rows.error());
        const auto digits = message.substr(at + kBefore.size());
        std::int64_t millis = 0;
        if (std::from_chars(digits.data(), digits.data() + digits.size(), millis, 16).ec != std::errc())
            co_return fail(rows.error());
        zone.push_back(offset_at_noon(zone.size(), millis));
    }
    co_return std::ranges::mismatch(zone, known).in1 == zone.end() ? known : zone;
}

Task<Result<TimeZone>> read_zone(cluster::Session* session, Endpoint node, TimeZone known, Deadline by) {
    std::vector<std::string> terms(kZoneCount);
    for (std::size_t index = 0; index < terms.size(); ++index) terms[index] = noon_term(index);
    auto select = fmt::format("SELECT {} FROM system.local WHERE key = 'local'", fmt::join(terms, ", "));
    auto read = co_await cluster::read_on_node(session, node, std::move(select), by);
    if (!read &&
        (has_code(read.error(), cql::ErrorCode::syntax_error) || has_code(read.error(), cql::ErrorCode::invalid) ||
         has_code(read.error(), cql::ErrorCode::server_error)))
        co_return co_await read_zone_from_errors(session, node, std::move(known), by);
    CO_TRY(const auto rows, std::move(read));
    if (rows.empty() || rows.columns().size() != terms.size())
        co_return fail(Errc::malformed, "system.local gave an unexpected result");
    TimeZone zone;
    for (std::size_t index = 0; index < terms.size(); ++index) {
        CO_TRY(const auto millis, cql::decode_bigint(rows[0][index].bytes()));
        zone.push_back(offset_at_noon(index, millis));
    }
    co_return zone;
}

std::string offset_text(std::int64_t seconds) {
    const auto minutes = std::abs(seconds) / 60;
    return fmt::format("UTC{}{:02}:{:02}", seconds < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

/// Names a node of `side` whose zone no node of the other cluster has. Empty if there is none.
std::string lone_zone(routing::Side side, const TimeZones& own, const TimeZones& others) {
    for (const auto& [node, zone] : own) {
        const auto agrees = [&zone](const auto& other) {
            const auto [here, there] = std::ranges::mismatch(zone, other.second);
            return here == zone.end() || there == other.second.end();
        };
        if (others.empty() || std::ranges::any_of(others, agrees)) continue;
        const auto& [other_node, other_zone] = *others.begin();
        const auto [here, there] = std::ranges::mismatch(zone, other_zone);
        return fmt::format(
            "the clusters are in different time zones: node {} of the {} reads {} as {}, and node {} of "
            "the {} as {}",
            node, routing::to_string(side), noon_text(static_cast<std::size_t>(here - zone.begin())),
            offset_text(*here), other_node, routing::to_string(routing::other(side)), offset_text(*there));
    }
    return {};
}

}  // namespace

Task<Result<TimeZones>> read_time_zones(cluster::Session* session, TimeZones known, Deadline by) {
    Error last{Errc::unavailable, "no node is known"};
    const auto nodes = session->all_nodes();
    std::vector<Task<Result<TimeZone>>> reads;
    reads.reserve(nodes.size());
    for (const auto& node : nodes) {
        const auto earlier = known.find(to_string(node));
        reads.push_back(read_zone(session, node, earlier == known.end() ? TimeZone() : earlier->second, by));
    }
    const auto answers = co_await when_all(std::move(reads));
    TimeZones zones;
    for (std::size_t i = 0; i < answers.size(); ++i) {
        auto node = to_string(nodes[i]);
        if (answers[i]) {
            zones.emplace(std::move(node), *answers[i]);
        } else {
            zones.insert(known.extract(node));
            last = answers[i].error();
        }
    }
    if (zones.empty()) co_return fail(std::move(last));
    co_return zones;
}

GateResult time_zones_gate(const Result<TimeZones>& source, const Result<TimeZones>& target) {
    if (!source) return {MoveGate::statements_ready, false, without_answer("the source's time zone", source.error())};
    if (!target) return {MoveGate::statements_ready, false, without_answer("the target's time zone", target.error())};
    auto problem = lone_zone(routing::Side::target, *target, *source);
    if (problem.empty()) problem = lone_zone(routing::Side::source, *source, *target);
    if (problem.empty()) return {MoveGate::statements_ready, true, {}};
    return {MoveGate::statements_ready, false,
            problem +
                ". A date or time without a zone would find and write other rows. Restart the nodes in one time "
                "zone: -Duser.timezone for Cassandra, TZ for ScyllaDB. If the applications bind each time or give it a "
                "zone, add KEYSPACE.*=time-zone to the setting accept-schema-loss",
            Remedy::in_detail};
}

}  // namespace penumbra::control
