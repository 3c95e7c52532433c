#include "cli/render/standing.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <chrono>
#include <cmath>

#include <fmt/format.h>

#include "cli/render/progress.h"
#include "cli/render/remedy.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::array<std::string_view, 5> kPhases = {"source_only", "shadow_async", "shadow_sync", "target_primary",
                                                     "target_only"};
constexpr std::uint64_t kManyPending = 1000;
constexpr double kLagSeconds = 5;  ///< as the server's log has it

/// The side that gets this migration's writes second; empty where none does.
std::string_view shadow_of(std::string_view phase) {
    if (phase == "shadow_async" || phase == "shadow_sync") return "target";
    return phase == "target_primary" ? "source" : "";
}

std::string about_job(const json::value& job) {
    const auto kind = text(job, "kind");
    if (truth(job, "paused")) return kind + " is paused";
    const auto waits = text(job, "progress/waits");
    if (waits != "-") return fmt::format("{} waits: {}", kind, waits);
    const auto* left = find(job, "progress/seconds_left");
    return left && left->is_number() ? fmt::format("{}, {} left", kind, duration(number(job, "progress/seconds_left")))
                                     : kind + " runs";
}

}  // namespace

std::ptrdiff_t place_of(std::string_view phase) {
    return std::ranges::find(kPhases, phase) - kPhases.begin();
}

std::string_view phase_at(std::ptrdiff_t place) {
    return kPhases.at(static_cast<std::size_t>(place));
}

Standing standing_of(const json::value& migration, const json::value& status) {
    const auto phase = text(migration, "phase");
    const auto pending = count(migration, "owed");
    if (const auto rejected = count(migration, "set_aside"); rejected > 0)
        return {Mood::trouble, fmt::format("{} rejected", counted(rejected, "write"))};
    const auto* job = find(migration, "job");
    if (job && job->is_object()) return {Mood::busy, about_job(*job)};
    for (const auto* kind : {"copy", "verify"}) {
        if (text(migration, fmt::format("{}/state", kind)) != "failed") continue;
        const auto error = text(migration, fmt::format("{}/error", kind));
        return {Mood::trouble, fmt::format("{} failed{}", kind, error == "-" ? "" : ": " + error)};
    }
    if (text(migration, "verify/state") == "differences")
        return {Mood::trouble, counted(count(migration, "verify/differences"), "difference")};
    if (const auto shadow = shadow_of(phase); !shadow.empty() && pending > 0) {
        const auto* cluster = find(status, fmt::format("clusters/{}", shadow));
        if (cluster && count(*cluster, "nodes_up") == 0)
            return {Mood::trouble, fmt::format("the {} does not answer", shadow)};
        if (number(migration, "oldest_owed_seconds") > kLagSeconds)
            return {Mood::busy, fmt::format("the {} is behind", shadow)};
    }
    if (pending > kManyPending) return {Mood::busy, "writes are being replayed"};
    for (const auto* kind : {"copy", "verify"}) {
        const auto why = text(migration, fmt::format("{}/outdated", kind));
        if (why != "-" && phase != "target_only") return {Mood::busy, fmt::format("{} again: {}", kind, why)};
    }
    if (phase == "target_only") return {Mood::done, "moved"};
    const auto next = next_command(migration);
    const auto verb = next.substr(next.find(' ') + 1);
    return {Mood::calm, next.empty() ? "" : "next: " + verb.substr(0, verb.find(' '))};
}

double copied_share(const json::value& migration) {
    if (text(migration, "copy/state") == "done" || text(migration, "phase") == "target_only") return 1;
    const auto* job = find(migration, "job");
    return job && job->is_object() && text(*job, "kind") == "copy" ? job_share(*job) : 0;
}

std::string copied(const json::value& migration) {
    const auto state = text(migration, "copy/state");
    if (state == "failed") return "failed";
    if (state == "none" && text(migration, "phase") != "target_only") return "-";
    // Not 100 before the last row is there.
    return fmt::format("{} %", static_cast<int>(copied_share(migration) * 100));
}

std::optional<std::int64_t> seconds_of(std::string_view iso) {
    const auto part = [&](std::size_t at, std::size_t length) {
        int value = -1;
        if (at + length > iso.size()) return value;
        const auto* end = iso.data() + at + length;
        const auto [stopped, error] = std::from_chars(iso.data() + at, end, value);
        return error == std::errc() && stopped == end ? value : -1;
    };
    const std::chrono::year_month_day day{std::chrono::year(part(0, 4)),
                                          std::chrono::month(static_cast<unsigned>(part(5, 2))),
                                          std::chrono::day(static_cast<unsigned>(part(8, 2)))};
    const int hour = part(11, 2), minute = part(14, 2), second = part(17, 2);
    if (!day.ok() || std::min({hour, minute, second}) < 0) return std::nullopt;
    const auto days = std::chrono::sys_days(day).time_since_epoch().count();
    return ((std::int64_t{days} * 24 + hour) * 60 + minute) * 60 + second;
}

std::string short_age(double seconds) {
    if (seconds < 60) return fmt::format("{:.0f} s", std::max(seconds, 0.0));
    if (seconds < 3600) return fmt::format("{:.0f} min", std::floor(seconds / 60));
    if (seconds < 2 * 86400) return fmt::format("{:.0f} h", std::floor(seconds / 3600));
    return fmt::format("{:.0f} d", std::floor(std::min(seconds / 86400, 1e5)));
}

}  // namespace penumbra::cli
