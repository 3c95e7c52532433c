// What is owed, and what was set aside: src/admin/openapi.json.

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/expectation_json.h"
#include "admin/documents/json.h"
#include "admin/documents/listing.h"
#include "admin/handlers/api.h"
#include "base/plural.h"

namespace penumbra::admin {

namespace json = boost::json;
using routing::Side;

namespace {

constexpr std::size_t kListed = 1000;

json::object owed_json(const journal::Owed& owed, std::int64_t now) {
    return {{"owed", owed.entries},
            {"set_aside", owed.set_aside},
            {"oldest_owed_seconds", seconds_since(owed.oldest_appended_at, now)}};
}

void add(journal::Owed& sum, const journal::Owed& more) {
    sum.entries += more.entries;
    sum.set_aside += more.set_aside;
    if (more.oldest_appended_at != 0 &&
        (sum.oldest_appended_at == 0 || more.oldest_appended_at < sum.oldest_appended_at))
        sum.oldest_appended_at = more.oldest_appended_at;
}

json::object to_json(const sync::ReplayCounts& counts, std::uint64_t waiting) {
    json::object out{
        {"paused", counts.paused},      {"settled", counts.acknowledged}, {"statements", counts.statements},
        {"resyncs", counts.resyncs},    {"rows_read", counts.rows_read},  {"retries", counts.retries},
        {"set_aside", counts.rejected}, {"at_once", counts.at_once},      {"per_second", counts.per_second}};
    if (waiting == 0) {
        out["seconds_left"] = 0;
    } else if (counts.per_second > 0 && !counts.paused) {
        out["seconds_left"] = static_cast<double>(waiting) / counts.per_second;
    } else {
        out["seconds_left"] = nullptr;
    }
    return out;
}

json::object to_json(const control::SetAsideView& view) {
    const auto& entry = view.entry;
    json::object out;
    out["entry"] = entry.entry.id.value();
    out["migration"] = text_or_null(view.migration);
    out["cluster"] = routing::to_string(entry.entry.stream == 1 ? Side::target : Side::source);
    out["written_at"] = control::to_iso(entry.entry.appended_at);
    out["set_aside_at"] = control::to_iso(entry.set_aside_at);
    out["reason"] = entry.reason;
    if (!view.picture) {
        out["kind"] = "unreadable";
        out["error"] = view.unreadable;
        return out;
    }
    const auto& picture = *view.picture;
    out["kind"] = picture.resync ? "resync" : "statement";
    out["where"] = picture.where();
    json::array places;
    for (const auto& place : picture.places)
        places.push_back(
            json::object{{"table", fmt::format("{}.{}", place.order.keyspace, place.order.table)}, {"key", place.key}});
    out["places"] = std::move(places);
    if (picture.timestamp) out["timestamp"] = *picture.timestamp;
    json::array statements;
    for (const auto& statement : picture.statements) {
        json::array values;
        for (const auto& value : statement.values)
            values.push_back(json::object{{"name", value.name}, {"value", value.text}});
        json::object one{{"text", statement.text}, {"values", std::move(values)}};
        if (!statement.cql.empty()) one["cql"] = statement.cql;
        statements.push_back(std::move(one));
    }
    out["statements"] = std::move(statements);
    out["cql"] = picture.script();
    return out;
}

json::object to_json(const control::SetAsideReport& report) {
    json::array failed;
    for (const auto& [entry, why] : report.failed) failed.push_back(json::object{{"entry", entry}, {"error", why}});
    return {{"done", json::array(report.done.begin(), report.done.end())},
            {"failed", std::move(failed)},
            {"pending", json::array(report.pending.begin(), report.pending.end())},
            {"left", report.left}};
}

struct ParsedOrder {
    control::SetAsideOrder order;
    std::optional<std::string> confirm;
    bool all = false;
    control::Expectation expectation;
};

Result<ParsedOrder> parse_order(const std::optional<std::string>& migration, std::string_view text) {
    TRY(auto body, Body::parse(text));
    ParsedOrder parsed;
    parsed.order.migration = migration;
    TRY(parsed.order.entries, body.numbers("entries"));
    TRY(parsed.order.reason, body.text_or_empty("reason"));
    TRY(parsed.confirm, body.text("confirm"));
    TRY(parsed.all, body.boolean("all"));
    TRY(parsed.expectation, parse_expectation(body));
    TRY(parsed.order.dry_run, body.boolean("dry_run"));
    TRY(body.finish());
    return parsed;
}

/// What is dropped is lost, so it is said twice, and "all" is said where all is meant.
Status check_drop(const ParsedOrder& parsed) {
    const auto wanted = parsed.order.migration.value_or("all migrations");
    if (parsed.order.entries.empty() && !parsed.all)
        return fail(Errc::invalid_argument, "list the writes to drop in \"entries\", or set \"all\": true");
    if (parsed.confirm != wanted && !parsed.order.dry_run)
        return fail(
            Errc::invalid_argument,
            fmt::format("dropped writes never reach the cluster; to confirm, set \"confirm\" to \"{}\"", wanted));
    return ok();
}

}  // namespace

Task<Result<http::Response>> Api::journal(Call) {
    const auto& surroundings = coordinator_.surroundings();
    const auto now = Shard::here().clock().wall_micros();
    const auto total = surroundings.owed.total();
    auto out = owed_json(total, now);
    out["bytes"] = surroundings.owed.bytes();
    if (const auto covers = coordinator_.state_watch().covers_seconds()) out["covers_seconds"] = *covers;
    if (options_.journal_quota > 0) out["quota_bytes"] = options_.journal_quota;
    if (options_.journal_most_entries > 0) out["most_entries"] = options_.journal_most_entries;
    json::array clusters, migrations;
    for (const auto side : {Side::source, Side::target}) {
        auto sum = surroundings.owed.of(side, routing::kDefaultScope);
        for (const auto& migration : coordinator_.list()) {
            const auto owed = surroundings.owed.of(side, migration.id);
            add(sum, owed);
            if (owed.entries == 0) continue;
            json::object one{{"migration", migration.name},
                             {"phase", routing::to_string(migration.phase)},
                             {"cluster", routing::to_string(side)}};
            for (auto& member : owed_json(owed, now)) one.insert(member);
            migrations.push_back(std::move(one));
        }
        auto cluster = owed_json(sum, now);
        cluster["cluster"] = routing::to_string(side);
        if (options_.replay)
            cluster["replay"] = to_json(options_.replay(side), sum.entries - std::min(sum.entries, sum.set_aside));
        clusters.push_back(std::move(cluster));
    }
    out["clusters"] = std::move(clusters);
    out["migrations"] = std::move(migrations);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::list_set_aside(Call call) {
    const auto migration = call.migration();
    CO_TRY(const auto listing, Listing::parse(call.query, {}, "", UnknownParameter::ignored));
    AWAIT_VALUE(const auto views, options_.set_aside->list(migration, kListed));
    json::array all;
    for (const auto& view : views) all.push_back(to_json(view));
    auto out = listing.page("set_aside", std::move(all));
    // Of which `all` is only the beginning.
    out["total"] = coordinator_.surroundings().owed.total().set_aside;
    if (migration) {
        CO_TRY(const auto found, coordinator_.find(*migration));
        out["total"] = coordinator_.owed(found).set_aside;
    }
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::order_set_aside(Call call, SetAsideAction action) {
    CO_TRY(auto parsed, parse_order(call.migration(), call.body));
    parsed.order.by = call.by;
    if (action == &control::SetAside::drop) {
        CO_TRY(check_drop(parsed));
    }
    if (parsed.expectation) {
        if (!call.migration()) co_return fail(Errc::invalid_argument, "\"expect\" requires the path of one migration");
        CO_TRY(const auto found, coordinator_.find(call.name()));
        const control::Situation present{.phase = found.phase, .writes = coordinator_.owed(found).set_aside};
        CO_TRY(control::check_expectation(parsed.expectation, found.name, present));
    }
    AWAIT_VALUE(const auto report, (options_.set_aside->*action)(parsed.order));
    if (!parsed.order.dry_run && !report.failed.empty())
        co_return http::error_response(Error(Errc::conflict, report.shortfall()),
                                       "`penumbra rejected list` shows why each write is rejected", 0, to_json(report));
    if (!parsed.order.dry_run) co_return http::json_response(to_json(report), report.pending.empty() ? 200 : 202);
    const auto* participle = action == &control::SetAside::retry    ? "retried"
                             : action == &control::SetAside::resync ? "resynced"
                                                                    : "dropped";
    auto summary = fmt::format("{} would be {}", plural(report.done.size(), "rejected write"), participle);
    if (!report.failed.empty()) summary = fmt::format("there is no entry {}", report.failed.front().entry);
    co_return http::json_response(preview_json(to_json(report), report.failed.empty(), summary));
}

}  // namespace penumbra::admin
