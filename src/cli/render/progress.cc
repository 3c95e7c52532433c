#include "cli/render/progress.h"

#include <algorithm>
#include <ostream>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::size_t kWidestBar = 40;
constexpr std::size_t kNarrowestBar = 8;

std::string title(const json::value& job) {
    return fmt::format("{} {}", text(job, "kind"), text(job, "migration"));
}

bool lacks_estimate(const json::value& job) {
    const auto* share = find(job, "progress/share");
    return share && share->is_null();
}

std::string numbers(const json::value& job) {
    const auto total = count(job, "progress/total");
    std::string out = total ? fmt::format("{}/{} ranges", grouped(count(job, "progress/done")), grouped(total))
                            : "listing the tables";
    const auto rows = count(job, "progress/rows");
    const auto expected = count(job, "progress/rows_expected");
    if (expected > 0) {
        out = fmt::format("{} of about {}  {}/s", grouped(rows), counted(expected, "row"),
                          counted(count(job, "progress/rows_per_second"), "row"));
    } else if (total && lacks_estimate(job)) {
        out = fmt::format("{}  {}/s", counted(rows, "row"), counted(count(job, "progress/rows_per_second"), "row"));
    } else if (rows > 0) {
        out += fmt::format("  {}  {}/s", counted(rows, "row"), counted(count(job, "progress/rows_per_second"), "row"));
    }
    if (const auto bytes = number(job, "progress/bytes_per_second"); bytes > 0)
        out += fmt::format("  {:.1f} MiB/s read", bytes / (1 << 20));
    if (has_number(job, "progress/seconds_left"))
        out += fmt::format("  {} left", duration(number(job, "progress/seconds_left")));
    const auto* waits = find(job, "progress/waits");
    if (waits && waits->is_string()) out += "  waits: " + text(job, "progress/waits");
    return out;
}

}  // namespace

double job_share(const json::value& job) {
    if (lacks_estimate(job)) return 0;
    if (find(job, "progress/share")) return std::clamp(number(job, "progress/share"), 0.0, 1.0);
    const auto rows = number(job, "progress/rows_expected");
    if (rows > 0) return std::clamp(number(job, "progress/rows") / rows, 0.0, 1.0);
    const auto total = number(job, "progress/total");
    return total > 0 ? std::clamp(number(job, "progress/done") / total, 0.0, 1.0) : 0.0;
}

std::string job_percent(const json::value& job) {
    return lacks_estimate(job) ? "-" : fmt::format("{:.0f} %", job_share(job) * 100);
}

std::string progress_line(const json::value& job) {
    const auto total = count(job, "progress/total");
    const auto percent = total && !lacks_estimate(job) ? job_percent(job) + "  " : "";
    return fmt::format("{}: {}{}", title(job), percent, numbers(job));
}

std::string progress_bar(const json::value& job, bool utf8, std::size_t width) {
    const auto words = fmt::format("{}  {}", title(job), numbers(job));
    // The last place stays free: some terminals wrap as soon as it is written.
    const auto frame = display_width(words) + 5;
    if (frame + kNarrowestBar > width) return cut(words, std::max<std::size_t>(width, 2) - 1);
    const auto bar = std::min(kWidestBar, width - frame);
    const auto full = static_cast<std::size_t>(job_share(job) * static_cast<double>(bar));
    std::string drawn;
    for (std::size_t i = 0; i < bar; ++i) drawn += utf8 ? (i < full ? "█" : "░") : (i < full ? "#" : ".");
    return fmt::format("{}  [{}]  {}", title(job), drawn, numbers(job));
}

void ProgressDisplay::show(const json::value& job, SteadyTime now) {
    if (now - started_ < around_.quiet_time) return;
    if (around_.terminal.errors_are_terminal) {
        out_ << "\r" << progress_bar(job, around_.terminal.utf8, around_.terminal.width) << "\x1b[K" << std::flush;
        drawn_ = true;
    } else if (now >= next_line_) {
        out_ << progress_line(job) << std::endl;
        next_line_ = now + around_.line_interval;
    }
}

void ProgressDisplay::note(const std::string& sentence) {
    clear();
    out_ << sentence << std::endl;
}

void ProgressDisplay::clear() {
    if (drawn_) out_ << "\r\x1b[K" << std::flush;
    drawn_ = false;
}

}  // namespace penumbra::cli
