#include "control/rollout/rollout.h"

#include <algorithm>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "base/enum_names.h"
#include "control/store/row_json.h"

namespace penumbra::control {

ENUM_NAMES(RolloutState, running, paused, done, stopped, cancelled);
ENUM_NAMES(WaveStage, moving, soaking, reversing);
ENUM_NAMES(MemberState, moving, returning, arrived, failed);

namespace {

template <class Enum>
Result<Enum> enum_column(const boost::json::object& row, std::string_view column) {
    if (const auto value = parse_enum<Enum>(text_column(row, column))) return *value;
    return fail(Errc::corrupt, fmt::format("unknown {}", column));
}

std::optional<std::uint64_t> optional_count(const boost::json::object& row, std::string_view column) {
    return row.at(column).is_null() ? std::nullopt : std::optional(count_column(row, column));
}

Result<Rollout> plan_from(const boost::json::object& row) {
    Rollout rollout;
    rollout.id = count_column(row, "id");
    rollout.by = text_column(row, "by");
    rollout.created_at = row.at("created_at").as_int64();
    rollout.selection = count_column(row, "selection");
    auto& spec = rollout.spec;
    TRY(spec.goal, routing::parse_phase(text_column(row, "goal")));
    spec.soak = Millis(row.at("soak_ms").as_int64());
    spec.timeout = Millis(row.at("timeout_ms").as_int64());
    spec.max_p99 = Millis(row.at("max_p99_ms").as_int64());
    spec.allowed_errors = count_column(row, "allowed_errors");
    spec.waits = row.at("waits").as_bool();
    spec.repairs = row.at("repairs").as_bool();
    spec.is_preloaded = row.at("preloaded").as_bool();
    spec.allows_empty = row.at("allows_empty").as_bool();
    spec.keeps_standbys = row.at("keeps_standbys").as_bool();
    spec.rows_per_second = optional_count(row, "rows_per_second");
    spec.parallelism = optional_count(row, "parallelism");
    for (const auto& text : row.at("windows").as_array()) {
        TRY(const auto window, TimeWindow::parse(text.as_string()));
        spec.windows.push_back(window);
    }
    rollout.plan.there_before = count_column(row, "there_before");
    for (const auto& wave : row.at("waves").as_array()) {
        rollout.plan.waves.push_back(
            {boost::json::value_to<std::vector<std::string>>(wave.at("names")), wave.at("prepares").as_bool()});
    }
    return rollout;
}

Status add_progress(const boost::json::object& row, Rollout& rollout) {
    TRY(rollout.state, enum_column<RolloutState>(row, "state"));
    TRY(rollout.stage, enum_column<WaveStage>(row, "stage"));
    rollout.wave = count_column(row, "wave");
    rollout.stage_began_at = row.at("stage_began_at").as_int64();
    rollout.trouble = text_column(row, "trouble");
    rollout.is_notified = row.at("is_notified").as_bool();
    for (const auto& value : row.at("members").as_array()) {
        const auto& one = value.as_object();
        auto& member = rollout.members.emplace_back();
        member.name = text_column(one, "name");
        TRY(member.state, enum_column<MemberState>(one, "state"));
        TRY(member.back_to, routing::parse_phase(text_column(one, "back_to")));
        TRY(member.reached, routing::parse_phase(text_column(one, "reached")));
        member.had_refusals = one.at("had_refusals").as_bool();
        member.why = text_column(one, "why");
    }
    const auto waves = rollout.plan.waves.size();
    if (rollout.wave > waves || (rollout.wave == waves && rollout.state != RolloutState::done))
        return fail(Errc::corrupt, "its wave is not in the plan");
    return ok();
}

}  // namespace

std::string_view to_string(RolloutState state) {
    return enum_name(state);
}

std::string_view to_string(WaveStage stage) {
    return enum_name(stage);
}

std::string_view to_string(MemberState state) {
    return enum_name(state);
}

Status Rollout::check_active() const {
    if (is_active()) return ok();
    return fail(Errc::conflict, fmt::format("rollout {} has ended: {}", id, summary()));
}

void Rollout::add(RolloutEvent event) {
    constexpr std::size_t kKept = 500;
    const auto now = static_cast<std::uint64_t>(Shard::here().clock().wall_micros());
    event.number = events.empty() ? now : std::max(now, events.back().number + 1);
    events.push_back(std::move(event));
    if (events.size() > kKept) events.pop_front();
}

std::string Rollout::summary() const {
    if (state == RolloutState::done) {
        return fmt::format("all migrations are in {}{}", routing::to_string(spec.goal),
                           spec.keeps_standbys ? ", except standbys, which keep their primary" : "");
    }
    const auto place = fmt::format("wave {} of {}", wave + 1, plan.waves.size());
    if (state == RolloutState::running) return fmt::format("{} is {}", place, to_string(stage));
    auto text = fmt::format("{} in {}", to_string(state), place);
    if (!trouble.empty()) text += ": " + trouble;
    // A refused way back matters more than a finished one.
    auto failed = std::ranges::find_if(members, [](const WaveMember& one) { return one.refusal.has_value(); });
    if (failed == members.end()) failed = std::ranges::find(members, MemberState::failed, &WaveMember::state);
    if (failed != members.end()) text += (trouble.empty() ? ": " : "; ") + failed->why;
    return text;
}

std::string encode_plan(const Rollout& rollout) {
    const auto& spec = rollout.spec;
    boost::json::array windows;
    for (const auto& window : spec.windows) windows.emplace_back(window.text());
    boost::json::array waves;
    for (const auto& wave : rollout.plan.waves) {
        waves.push_back(boost::json::object{{"names", boost::json::array(wave.names.begin(), wave.names.end())},
                                            {"prepares", wave.prepares}});
    }
    return boost::json::serialize(
        boost::json::object{{"id", rollout.id},
                            {"by", rollout.by},
                            {"created_at", rollout.created_at},
                            {"selection", rollout.selection},
                            {"goal", routing::to_string(spec.goal)},
                            {"soak_ms", spec.soak.count()},
                            {"timeout_ms", spec.timeout.count()},
                            {"max_p99_ms", spec.max_p99.count()},
                            {"allowed_errors", spec.allowed_errors},
                            {"waits", spec.waits},
                            {"repairs", spec.repairs},
                            {"preloaded", spec.is_preloaded},
                            {"allows_empty", spec.allows_empty},
                            {"keeps_standbys", spec.keeps_standbys},
                            {"rows_per_second", boost::json::value_from(spec.rows_per_second)},
                            {"parallelism", boost::json::value_from(spec.parallelism)},
                            {"windows", std::move(windows)},
                            {"there_before", rollout.plan.there_before},
                            {"waves", std::move(waves)}});
}

std::string encode_progress(const Rollout& rollout) {
    boost::json::array members;
    for (const auto& member : rollout.members) {
        members.push_back(boost::json::object{{"name", member.name},
                                              {"state", to_string(member.state)},
                                              {"back_to", routing::to_string(member.back_to)},
                                              {"reached", routing::to_string(member.reached)},
                                              {"had_refusals", member.had_refusals},
                                              {"why", member.why}});
    }
    return boost::json::serialize(boost::json::object{{"state", to_string(rollout.state)},
                                                      {"wave", rollout.wave},
                                                      {"stage", to_string(rollout.stage)},
                                                      {"stage_began_at", rollout.stage_began_at},
                                                      {"trouble", rollout.trouble},
                                                      {"is_notified", rollout.is_notified},
                                                      {"members", std::move(members)}});
}

Result<Rollout> decode_rollout(std::string_view plan, std::string_view progress) {
    TRY(auto rollout, decode_row<Rollout>("of a rollout's plan", plan, plan_from));
    const auto add = [&](const boost::json::object& row) { return add_progress(row, rollout); };
    TRY(decode_row<void>(fmt::format("of rollout {}", rollout.id), progress, add));
    return rollout;
}

}  // namespace penumbra::control
