#include "cli/render/standing.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "cli/render/progress.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// Removes `word` and a number from the end of `text`, and returns that time as a date.
std::string take_time(std::string_view& text, std::string_view word, std::int64_t per_second) {
    constexpr std::int64_t kYear10000 = 253'402'300'800;
    const auto at = text.rfind(word);
    if (at == std::string_view::npos) return {};
    std::int64_t ticks = 0;
    const auto* end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data() + at + word.size(), end, ticks);
    // A client may use any number as a timestamp.
    if (parsed.ec != std::errc() || parsed.ptr != end || ticks < 0 || ticks / per_second >= kYear10000) return {};
    text = text.substr(0, at);
    return fmt::format("{}{:%Y-%m-%d %H:%M:%S}{} UTC", word, fmt::gmtime(static_cast<std::time_t>(ticks / per_second)),
                       per_second > 1 ? fmt::format(".{:06}", ticks % per_second) : "");
}

}  // namespace

std::string readable_cell(std::string_view cell, std::size_t width) {
    const auto expires = take_time(cell, " expires ", 1);
    const auto written = take_time(cell, " written ", 1'000'000);
    return (width == 0 || written.empty() ? cut(cell, width) : cut_middle(cell, width)) + written + expires;
}

std::ptrdiff_t place_of(std::string_view phase) {
    return std::ranges::find(kPhases, phase) - kPhases.begin();
}

std::string_view primary_of(std::string_view phase) {
    return phase.starts_with("target") ? "target" : "source";
}

double copied_share(const json::value& migration) {
    // A verify has proven a target that was loaded another way.
    if (text(migration, "copy/state") == "none" && text(migration, "verify/state") == "clean") return 1;
    if (text(migration, "copy/state") == "done" || text(migration, "phase") == "target_only") return 1;
    const auto* job = find_object(migration, "job");
    return job && text(*job, "kind") == "copy" ? job_share(*job) : 0;
}

std::string copied(const json::value& migration) {
    const auto state = text(migration, "copy/state");
    if (state == "failed") return "failed";
    if (state == "none" && copied_share(migration) < 1) return "-";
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
