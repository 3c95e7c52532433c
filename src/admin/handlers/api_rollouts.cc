#include <array>
#include <cmath>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/expectation_json.h"
#include "admin/documents/json.h"
#include "admin/documents/problem.h"
#include "admin/handlers/api.h"
#include "control/store/rows.h"
#include "http/problem.h"

namespace penumbra::admin {

namespace {

using control::Rollout;

Result<std::uint64_t> bounded_number(Body& body, std::string_view name, std::uint64_t usual, std::uint64_t least,
                                     std::uint64_t most) {
    TRY(const auto number, body.number(name));
    if (number && (*number < least || *number > most))
        return fail(Errc::invalid_argument, fmt::format("\"{}\" must be a number from {} to {}", name, least, most));
    return number.value_or(usual);
}

Result<Millis> duration_member(Body& body, std::string_view name) {
    constexpr std::uint64_t kYear = 366ULL * 24 * 3'600'000;
    TRY(const auto millis, bounded_number(body, name, 0, 0, kYear));
    return Millis(millis);
}

Result<control::Rollouts::Request> parse_rollout(const http::Request& asked, control::Expectation& expectation) {
    TRY(auto body, Body::parse(asked.body));
    control::Rollouts::Request request;
    request.by = asked.by;
    auto& spec = request.spec;
    TRY(request.migrations, body.texts("migrations"));
    TRY(request.would_create, body.texts("would_create"));
    if (request.migrations.empty() && request.would_create.empty())
        return fail(Errc::invalid_argument, "\"migrations\" is missing or empty");
    TRY(const auto until, body.text("until"));
    TRY(spec.goal, routing::parse_phase(until.value_or("target_primary")));
    spec.keeps_standbys = !until;
    if (!routing::is_shadowed(spec.goal))
        return fail(Errc::invalid_argument, "\"until\" must be shadow_async, shadow_sync or target_primary");
    TRY(spec.wave_size, bounded_number(body, "wave", spec.wave_size, 1, 50));
    TRY(spec.copy_batch, bounded_number(body, "copy_batch", 0, 0, 1000));
    TRY(spec.soak, duration_member(body, "soak_ms"));
    TRY(spec.timeout, duration_member(body, "timeout_ms"));
    TRY(spec.max_p99, duration_member(body, "max_p99_ms"));
    TRY(const auto allowed_errors, body.number("allowed_errors"));
    spec.allowed_errors = allowed_errors.value_or(0);
    TRY(const auto windows, body.texts("windows"));
    for (const auto& text : windows) {
        TRY(const auto window, control::TimeWindow::parse(text));
        spec.windows.push_back(window);
    }
    TRY(spec.waits, body.boolean("wait"));
    TRY(spec.repairs, body.boolean("repair"));
    TRY(spec.discards_newer, body.boolean("discard_newer"));
    TRY(spec.is_preloaded, body.boolean("preloaded"));
    TRY(spec.allows_empty, body.boolean("allow_empty"));
    spec.repairs |= spec.discards_newer || spec.is_preloaded;
    TRY(spec.rows_per_second, body.number("rows_per_second"));
    TRY(spec.parallelism, body.number("parallelism"));
    if (spec.parallelism.value_or(0) > 64) return fail(Errc::invalid_argument, "\"parallelism\" must be at most 64");
    TRY(request.dry_run, body.boolean("dry_run"));
    if (!request.would_create.empty() && !request.dry_run)
        return fail(Errc::invalid_argument, "\"would_create\" requires \"dry_run\"");
    TRY(request.new_tenants, body.texts("new_tenants"));
    TRY(request.estimates, body.boolean("estimate"));
    if (request.estimates && !request.dry_run) return fail(Errc::invalid_argument, "\"estimate\" requires \"dry_run\"");
    TRY(expectation, parse_expectation(body));
    TRY(body.finish());
    return request;
}

boost::json::object member_json(const control::WaveMember& member) {
    const bool has_failed = member.state == control::MemberState::failed;
    boost::json::object out{{"name", member.name},
                            {"state", control::to_string(member.state)},
                            {"why", text_or_null(member.why)},
                            {"code", has_failed ? boost::json::value(to_string(member.code)) : nullptr},
                            {"job", member.job ? boost::json::value(member.job->value()) : nullptr},
                            {"refusal", nullptr}};
    if (member.refusal) {
        // The document that the refused switch itself would have answered with.
        const auto& report = *member.refusal;
        boost::json::parse_options options;
        options.allow_invalid_utf8 = true;
        out["refusal"] = boost::json::parse(
            http::error_response(*report.refusal, remedy_of(report), 0, to_json(report)).body, {}, options);
    }
    return out;
}

boost::json::object rollout_json(const Rollout& rollout) {
    boost::json::array members;
    for (const auto& member : rollout.members) members.push_back(member_json(member));
    std::size_t total = 0;
    std::size_t done = 0;
    for (std::size_t i = 0; i < rollout.plan.waves.size(); ++i) {
        const auto& wave = rollout.plan.waves[i];
        if (wave.prepares) continue;
        total += wave.names.size();
        if (i < rollout.wave) done += wave.names.size();
    }
    return {{"id", rollout.id},
            {"state", control::to_string(rollout.state)},
            {"summary", rollout.summary()},
            {"until", routing::to_string(rollout.spec.goal)},
            {"soak_ms", rollout.spec.soak.count()},
            {"by", text_or_null(rollout.by)},
            {"created_at", control::to_iso(rollout.created_at)},
            {"there_before", rollout.plan.there_before},
            {"waves_total", rollout.plan.waves.size()},
            {"waves_done", rollout.wave},
            {"migrations_total", total},
            {"migrations_done", done},
            {"stage", control::to_string(rollout.stage)},
            {"stage_began_at", control::to_iso(rollout.stage_began_at)},
            {"trouble", text_or_null(rollout.trouble)},
            {"members", std::move(members)}};
}

boost::json::object with_plan(const Rollout& rollout) {
    auto out = rollout_json(rollout);
    auto& waves = out["waves"].emplace_array();
    for (const auto& wave : rollout.plan.waves) {
        waves.push_back(boost::json::object{{"migrations", boost::json::array(wave.names.begin(), wave.names.end())},
                                            {"prepares", wave.prepares}});
    }
    return out;
}

boost::json::object with_events(const Rollout& rollout, std::uint64_t after) {
    constexpr std::array<std::string_view, 5> kKinds{"wave", "change", "job", "waiting", "soak"};
    auto out = rollout_json(rollout);
    auto& events = out["events"].emplace_array();
    for (const auto& event : rollout.events) {
        if (event.number <= after) continue;
        boost::json::object one{{"number", event.number},
                                {"kind", kKinds.at(static_cast<std::size_t>(event.kind))},
                                {"summary", event.text}};
        if (event.change) one["change"] = to_json(*event.change);
        if (event.job) one["job"] = to_json(*event.job);
        events.push_back(std::move(one));
    }
    return out;
}

boost::json::object estimate_json(const control::Estimate& estimate) {
    const bool is_unknown = estimate.tables == 0 && !estimate.unknown.empty();
    const auto if_known = [is_unknown](auto number) {
        return is_unknown ? boost::json::value() : boost::json::value(number);
    };
    boost::json::array passes;
    for (const auto kind : estimate.passes) passes.emplace_back(control::to_string(kind));
    return {{"passes", std::move(passes)},
            {"tables", estimate.tables},
            {"rows", if_known(std::llround(estimate.rows))},
            {"bytes", if_known(std::llround(estimate.bytes))},
            {"hours", if_known(estimate.seconds / 3600)},
            {"rows_per_second", estimate.rows_per_second},
            {"rate_assumed", estimate.is_rate_assumed},
            {"unknown", boost::json::value_from(estimate.unknown)}};
}

Result<std::uint64_t> rollout_id(const http::Request& request) {
    if (const auto id = control::parse_number(request.path[2])) return *id;
    return fail(Errc::not_found, "a rollout id must be a number");
}

}  // namespace

boost::json::array Api::rollouts_json(std::size_t ended) const {
    boost::json::array all;
    for (const auto& rollout : options_.rollouts->list()) {
        if (!rollout->is_active() && ended == 0) continue;
        if (!rollout->is_active()) --ended;
        all.push_back(rollout_json(*rollout));
    }
    return all;
}

Task<Result<http::Response>> Api::list_rollouts(Call) const {
    co_return http::json_response(boost::json::object{{"rollouts", rollouts_json(control::Rollouts::kKeptEnded)}});
}

Task<Result<http::Response>> Api::show_rollout(Call call) const {
    CO_TRY(const auto id, rollout_id(call));
    CO_TRY(const auto rollout, options_.rollouts->find(id));
    std::optional<std::uint64_t> after;
    for (const auto& [name, value] : call.query) {
        after = control::parse_number(value);
        if (name != "after" || !after)
            co_return fail(Errc::invalid_argument, "the only parameter is `after`, the number of an event");
    }
    auto out = after ? with_events(*rollout, *after) : with_plan(*rollout);
    const auto active = rollout->check_active();
    out["order_refused"] = text_or_null(active ? std::string() : active.error().what);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::create_rollout(Call call) {
    control::Expectation expectation;
    CO_TRY(auto asked, parse_rollout(call, expectation));
    control::Situations situations;
    for (const auto& name : asked.migrations) {
        const auto found = coordinator_.find(name);
        if (!found) continue;  // Rollouts::create() refuses it.
        situations[found->name].phase = found->phase;
        CO_TRY(control::check_expectation(expectation, found->name, situations[found->name]));
    }
    const bool dry_run = asked.dry_run;
    if (asked.spec.is_preloaded && !dry_run) {
        // The operator says that the target's rows came from the source.
        std::vector<control::Migration> migrations;
        for (const auto& name : asked.migrations) {
            CO_TRY(auto migration, coordinator_.find(name));
            migrations.push_back(std::move(migration));
        }
        auto& ownership = coordinator_.ownership();
        AWAIT_OK(ownership.claim(ownership.alike_tables_of(migrations)));
    }
    AWAIT_VALUE(const auto created, options_.rollouts->create(std::move(asked)));
    auto out = with_plan(*created.rollout);
    out["joined"] = created.is_joined;
    if (dry_run) out["expect"] = expectation_json(situations);
    if (created.estimate) out["estimate"] = estimate_json(*created.estimate);
    out["dry_run"] = dry_run;
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::order_rollout(Call call, control::Rollouts::Order order) {
    CO_TRY(const auto id, rollout_id(call));
    AWAIT_VALUE(const auto rollout, options_.rollouts->order(id, order, call.by));
    co_return http::json_response(rollout_json(*rollout));
}

}  // namespace penumbra::admin
