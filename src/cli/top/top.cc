#include "cli/top/top.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "cli/render/fleet.h"
#include "cli/render/health.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

ENUM_NAMES(TopView::Sort, urgency, name, phase, pending, copy);

namespace {

using Lines = std::vector<TopLine>;

/// `text` in exactly `width` places.
std::string left(std::string_view text, std::size_t width) {
    auto out = cut(text, width);
    return out + std::string(width - std::min(width, display_width(out)), ' ');
}
std::string right(std::string_view text, std::size_t width) {
    const auto out = cut(text, width);
    return std::string(width - std::min(width, display_width(out)), ' ') + out;
}

void add_lines(Lines& lines, std::string_view text, Tone tone = Tone::plain) {
    while (!text.empty()) {
        const auto end = std::min(text.find('\n'), text.size());
        lines.push_back({std::string(text.substr(0, end)), tone});
        text.remove_prefix(std::min(text.size(), end + 1));
    }
}

/// Breaks `text` between words. The third line has the rest.
void add_wrapped(Lines& lines, std::string_view text, std::size_t width, Tone tone) {
    for (int breaks = 0; breaks < 2 && display_width(text) > width; ++breaks) {
        const auto space = text.rfind(' ', width);
        if (space == std::string_view::npos) break;
        lines.push_back({std::string(text.substr(0, space)), tone});
        text.remove_prefix(space + 1);
    }
    lines.push_back({std::string(text), tone});
}

TopLine headline(const TopData& data) {
    if (!data.trouble.empty()) {
        return {fmt::format("NO RESPONSE for {}, retrying: {}", duration(data.silent_for), data.trouble),
                Tone::trouble};
    }
    auto line = fmt::format("Penumbra {} at {}, up {}", build_of(data.status), data.address,
                            duration(number(data.status, "uptime_seconds")));
    if (data.silence_ended) {
        line += fmt::format("; reachable again after {}", duration(*data.silence_ended));
    } else {
        line += fmt::format(", {}", counted(count(data.status, "clients/connections"), "client"));
        if (data.requests_per_second) line += fmt::format(", {:.0f} requests/s", *data.requests_per_second);
    }
    return {line, Tone::title};
}

std::string latency(const json::value& cluster, std::string_view which) {
    const auto at = fmt::format("latency/{}_ms", which);
    return has_number(cluster, at) ? fmt::format("{:.1f} ms", number(cluster, at)) : "-";
}

/// Both clusters, their latency side by side.
Lines clusters(const TopData& data, std::size_t width) {
    Lines lines{{fmt::format("{:<8}{:>8}{:>12}{:>12}  {}", "CLUSTER", "UP", "P50", "P99", "SERVER"), Tone::faint}};
    for (const auto* side : {"source", "target"}) {
        const auto* cluster = find(data.status, fmt::format("clusters/{}", side));
        if (!cluster) continue;
        if (is_retired(*cluster)) {
            lines.push_back({fmt::format("{:<8}{:>8}", side, "retired"), Tone::faint});
            continue;
        }
        const auto nodes = count(*cluster, "nodes"), up = count(*cluster, "nodes_up");
        const auto& down = list(*cluster, "down");
        const auto start = fmt::format("{:<8}{:>8}", side, fmt::format("{}/{}", up, nodes));
        if (up == 0) {
            const auto why = down.empty() ? "" : ": " + text(down.front(), "why");
            add_wrapped(lines, fmt::format("{}  DOWN{}", start, why), width, Tone::trouble);
            continue;
        }
        auto server = server_of(*cluster);
        for (const auto& one : down) server += fmt::format("; {}: {}", text(one, "node"), text(one, "why"));
        lines.push_back(
            {fmt::format("{}{:>12}{:>12}  {}", start, latency(*cluster, "p50"), latency(*cluster, "p99"), server)});
    }
    return lines;
}

TopLine pending(const TopData& data) {
    const auto writes = count(data.status, "journal/owed");
    const auto rejected = count(data.status, "journal/set_aside");
    auto line = writes == 0 ? std::string("no pending writes")
                            : fmt::format("pending {}, the oldest for {}", counted(writes, "write"),
                                          duration(number(data.status, "journal/oldest_owed_seconds")));
    const auto unknown = unknown_pending(data.status);
    if (unknown) line = "pending " + *unknown;
    if (rejected > 0) line += fmt::format("; {} rejected", grouped(rejected));
    return {line, unknown || rejected > 0 ? Tone::trouble : writes > 0 ? Tone::busy : Tone::plain};
}

/// How many tenants are in each phase, and how much of them is copied.
Lines phases(const TopData& data) {
    std::string names = left("", 8), tenants = left("tenants", 8), copies = left("copied", 8);
    for (const auto phase : kPhases) {
        std::size_t migrations = 0, named = 0;
        bool all = false;
        double share = 0;
        for (const auto& one : list(data.migrations, "migrations")) {
            if (text(one, "phase") != phase) continue;
            const auto its = list(one, "tenants").size();
            ++migrations;
            named += its;
            all |= its == 0;
            share += copied_share(one);
        }
        const auto width = phase.size() + 2;
        names += right(phase, width);
        tenants += right(all ? "all" : migrations ? grouped(named) : "-", width);
        copies += right(
            migrations ? fmt::format("{} %", static_cast<int>(100 * share / static_cast<double>(migrations))) : "-",
            width);
    }
    return {{names, Tone::faint}, {tenants}, {copies}};
}

Tone tone_of(Severity severity) {
    switch (severity) {
        // Red is for tenants without a database.
        case Severity::down:
            return Tone::trouble;
        case Severity::trouble:
            return Tone::busy;
        case Severity::busy:
        case Severity::ok:
            return Tone::plain;
        case Severity::done:
            return Tone::faint;
    }
    return Tone::plain;
}

/// "2 h" since the last comparison that found both equal; what else there is to say of it otherwise.
std::string verified(const json::value& migration, std::int64_t now) {
    const auto state = text(migration, "verify/state");
    if (state == "running") return "runs";
    if (state == "differences") return "differ";
    if (state != "clean") return state == "none" ? "-" : state;
    const auto when = seconds_of(text(migration, "verify/finished_at"));
    return when ? short_age(static_cast<double>(now - *when)) : "-";
}

/// The lines of a list that fit, such that the chosen one is among them.
std::size_t first_shown(std::size_t chosen, std::size_t all, std::size_t room) {
    if (all <= room) return 0;
    return std::min(chosen - std::min(chosen, room / 2), all - room);
}

Lines migrations(const TopData& data, const TopView& view, std::size_t width, std::size_t room) {
    constexpr std::size_t kBesides = 14 + 7 + 8 + 9 + 8 + 2;  // phase, copy, verified, pending, RPO, a gap
    // A narrow terminal has these columns on the page of one migration.
    constexpr std::size_t kWide = 120;
    const auto rows = view.rows(data);
    std::size_t longest = 9;
    for (const auto* one : rows) longest = std::max(longest, display_width(text(*one, "name")));
    const auto name_width = std::min(longest, std::max<std::size_t>(12, (width - std::min(width, kBesides)) / 3)) + 1;
    // The sentence of an outage matters more than the columns before it.
    std::size_t outage = 0;
    for (const auto* one : rows) {
        const auto summary = summary_of(*one);
        if (severity_of(*one) == Severity::down || summary.starts_with("no shadow"))
            outage = std::max(outage, display_width(summary));
    }
    constexpr std::size_t kWideColumns = 10 + 8 + 8 + 2;
    const bool is_wide = width >= kWide && name_width + kBesides + kWideColumns + outage <= width;
    const bool has_jobs = outage == 0 || name_width + kBesides + outage <= width;
    const auto if_wide = [&](std::string_view sync, std::string_view at_risk, std::string_view errors) {
        return is_wide ? left(sync, 10) + right(at_risk, 8) + right(errors, 8) + "  " : "";
    };
    const auto line = [&](std::string_view name, std::string_view phase, std::string_view copy, std::string_view verify,
                          std::string_view writes, std::string_view rpo, std::string_view why) {
        return left(name, name_width) + left(phase, 14) + (has_jobs ? right(copy, 7) + right(verify, 8) : "") +
               right(writes, 9) + right(rpo, 8) + "  " + std::string(why);
    };
    Lines lines{
        {line("MIGRATION", "PHASE", "COPY", "VERIFY", "PENDING", "RPO", if_wide("SYNC", "AT RISK", "ERRORS") + "WHY"),
         Tone::faint}};
    if (rows.empty()) {
        lines.push_back({view.filter().empty() ? "No migrations yet: penumbra migration create NAME --tenant T"
                                               : "No migration has '" + printable(view.filter()) + "'"});
        return lines;
    }
    const auto chosen = view.selected(rows);
    const auto first = first_shown(chosen, rows.size(), room);
    for (auto i = first; i < std::min(rows.size(), first + room); ++i) {
        const auto& one = *rows[i];
        const auto writes = count(one, "owed");
        const auto highlight = severity_of(one) == Severity::down ? Tone::chosen_down : Tone::chosen;
        lines.push_back({line(cut_middle(text(one, "name"), name_width - 1), text(one, "phase"), copied(one),
                              verified(one, data.now), grouped(writes), rpo_of(one),
                              if_wide(sync_of(one), at_risk_of(one), client_errors_of(one)) + summary_or_next(one)),
                         i == chosen ? highlight : tone_of(severity_of(one))});
    }
    return lines;
}

/// What the narrow table has no room for, of the chosen row.
TopLine footnote(const TopData& data, const TopView& view, std::size_t width) {
    const auto rows = view.rows(data);
    if (rows.empty()) return {""};
    const auto at = view.selected(rows);
    const auto& one = *rows[at];
    auto next = next_advice(one);
    if (const auto other = other_way(one); !other.empty()) next += "; or: " + other;
    const auto summary = summary_of(one);
    auto line =
        fmt::format("{}/{} {}: {}{}", at + 1, rows.size(), cut_middle(text(one, "name"), 20),
                    summary + (summary.empty() || next.empty() ? "" : "; "), next.empty() ? "" : "next: " + next);
    // The row has the summary, and half a command is of no use.
    if (display_width(line) > width && !next.empty()) line = "next: " + next;
    return {line, tone_of(severity_of(one))};
}

TopLine keys(const TopView& view) {
    const auto filter = printable(view.filter());
    if (view.is_typing()) return {fmt::format("filter: {}_   Enter keeps it, Esc clears it", filter), Tone::title};
    if (view.page() != TopView::Page::migrations) return {"q quit  Esc back  up/down scroll", Tone::title};
    return {fmt::format("q quit  Enter open  s sort: {}  / filter{}  Tab jobs", enum_name(view.sort()),
                        filter.empty() ? "" : ": " + filter),
            Tone::title};
}

Lines page_of_one(const TopData& data, const TopView& view, const Glyphs& glyphs) {
    Lines lines;
    const auto rows = view.rows(data);
    if (rows.empty()) return {{"This migration no longer exists."}};
    const auto& one = *rows[view.selected(rows)];
    lines.push_back({fmt::format("{}: {}", text(one, "name"), summary_or_next(one)), tone_of(severity_of(one))});
    add_lines(lines, render_migration(one, glyphs));
    return lines;
}

Lines scrolled(Lines lines, std::size_t by, std::size_t room) {
    by = std::min(by, lines.size() - std::min(lines.size(), room));
    lines.erase(lines.begin(), lines.begin() + static_cast<std::ptrdiff_t>(by));
    return lines;
}

}  // namespace

std::vector<TopLine> render_top(const TopData& data, const TopView& view, std::size_t width, std::size_t height,
                                const Glyphs& glyphs) {
    // The least important goes first where the terminal is low: phases, then clusters.
    constexpr std::size_t kFewestRows = 4;
    Lines lines{headline(data)};
    const std::size_t below = view.page() == TopView::Page::migrations ? 2 : 1;
    const auto fits = [&](std::size_t more) { return lines.size() + more + 1 + kFewestRows + below <= height; };
    const auto add = [&](Lines more) {
        if (fits(more.size())) lines.insert(lines.end(), more.begin(), more.end());
    };
    for (auto& alarm : alarms_of(data.status)) add({TopLine{std::move(alarm), Tone::trouble}});
    for (auto& line : serving_of(data.status)) add({TopLine{std::move(line), Tone::title}});
    add(clusters(data, width));
    add({pending(data)});
    if (view.page() == TopView::Page::migrations) add(phases(data));
    if (fits(1)) lines.push_back({""});
    const auto room = height - std::min(height, lines.size() + below);

    Lines page;
    switch (view.page()) {
        case TopView::Page::migrations:
            page = migrations(data, view, width, room - std::min<std::size_t>(room, 1));
            break;
        case TopView::Page::jobs:
            add_lines(page, render_jobs(data.jobs));
            page = scrolled(std::move(page), view.scroll(), room);
            break;
        case TopView::Page::one:
            page = scrolled(page_of_one(data, view, glyphs), view.scroll(), room);
            break;
    }
    page.resize(room);
    lines.insert(lines.end(), page.begin(), page.end());
    if (below == 2) lines.push_back(footnote(data, view, width));
    lines.push_back(keys(view));
    if (lines.size() > height) lines.resize(height);
    for (auto& line : lines) line.text = width == 0 ? "" : cut(line.text, width);
    return lines;
}

}  // namespace penumbra::cli
