// GET /v1/overview and /v1/history: what the dashboard shows.
#include <algorithm>
#include <unordered_set>

#include <boost/json.hpp>

#include "admin/documents/history_json.h"
#include "admin/documents/overview.h"
#include "admin/documents/readiness_json.h"
#include "admin/handlers/api.h"
#include "http/problem.h"

namespace penumbra::admin {

namespace {

void keep_members_of(const control::Rollout& rollout, std::vector<const RatedMigration*>& some) {
    std::unordered_set<std::string_view> members;
    for (const auto& wave : rollout.plan.waves) members.insert(wave.names.begin(), wave.names.end());
    std::erase_if(some, [&](const RatedMigration* one) { return !members.contains(one->migration->name); });
}

/// Whether the last two samples have errors. Those that end soon after an outage or a failover have its errors, and do
/// not count.
bool has_ongoing_errors(const control::History& history, control::WallMicros now) {
    constexpr auto kRecent = Micros(2 * control::History::kStep).count();
    auto since = now - kRecent;
    for (const auto& mark : history.marks()) {
        if (mark.kind != control::History::Mark::Kind::switch_) since = std::max(since, mark.at + kRecent);
    }
    return std::ranges::any_of(history.samples(),
                               [since](const auto& one) { return one.at > since && one.errors > 0; });
}

}  // namespace

std::vector<RatedMigration> Api::rated_migrations() const {
    std::vector<RatedMigration> all;
    all.reserve(coordinator_.book().all().size());
    for (const auto& entry : coordinator_.book().all())
        all.push_back({&entry.second, coordinator_.health().of(entry.second)});
    return all;
}

boost::json::object Api::serving_of(const std::vector<RatedMigration>& all) const {
    const auto& health = coordinator_.health();
    const auto rest = coordinator_.catch_all() ? std::nullopt : std::optional(coordinator_.options().default_phase);
    auto out =
        serving_json(all, rest, {health.state_of(routing::Side::source), health.state_of(routing::Side::target)});
    add_readiness(all, health.failover_policy(), out);
    return out;
}

Task<Result<http::Response>> Api::history(Call call) const {
    CO_TRY(const auto document, history_json(coordinator_.history(), call.query, Shard::here().clock().wall_micros()));
    co_return http::json_response(document);
}

Task<Result<http::Response>> Api::overview(Call call) {
    CO_TRY(const auto asked, OverviewQuery::parse(call.query));
    auto status_object = co_await status_without_migrations();

    const auto all = rated_migrations();
    status_object["serving"] = serving_of(all);
    auto found = asked.select(all);
    if (asked.rollout) {
        CO_TRY(const auto rollout, options_.rollouts->find(*asked.rollout));
        keep_members_of(*rollout, found);
    }

    boost::json::object out;
    const auto errors = status_object.at("requests").at("errors").to_number<std::uint64_t>();
    out["status"] = std::move(status_object);
    out["role"] = to_string(call.role);
    out["rollouts"] = rollouts_json(kEndedRolloutsShown);
    out["counts"] = counts_json(all);
    out["errors"] = errors_json(all, recent_errors_.read(Shard::here().clock().now(), errors));
    out["total"] = found.size();
    const auto now = Shard::here().clock().wall_micros();
    out["errors"].as_object()["ongoing"] = has_ongoing_errors(coordinator_.history(), now);
    auto& page = out["migrations"].emplace_array();
    for (auto at = asked.offset; at < found.size() && page.size() < asked.limit; ++at) {
        const auto& tenants = found[at]->migration->scope.tenants;
        auto one = json_of(*found[at]->migration, now);
        one["tenants"] = boost::json::value_from(asked.sample_of(tenants));
        one["tenants_total"] = tenants.size();
        page.push_back(std::move(one));
    }
    if (asked.wants_names) {
        auto& names = out["names"].emplace_array();
        for (const auto* one : found) names.emplace_back(one->migration->name);
    }
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
