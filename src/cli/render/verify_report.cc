#include "cli/render/verify_report.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "cli/render/fleet.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

using HtmlRows = std::vector<std::vector<std::string>>;

std::string_view verdict_of(const json::value& job) {
    if (count(job, "result/differences") > count(job, "result/repaired")) return "different";
    if (text(job, "state") != "done" || count(job, "result/unread") + count(job, "result/uncertain") > 0)
        return "incomplete";
    return find(job, "sample_percent") && count(job, "sample_percent") < 100 ? "sample_equal" : "equal";
}

std::string escape_html(std::string_view plain) {
    std::string out;
    for (const char c : plain) {
        out += std::string_view("&<>\"'").find(c) == std::string_view::npos ? std::string(1, c)
                                                                            : fmt::format("&#{};", int{c});
    }
    return out;
}

/// The first row is the head.
std::string html_section(std::string_view title, const HtmlRows& rows) {
    if (rows.size() == 1) return {};
    auto out = fmt::format("<h2>{}</h2>\n<table>\n", title);
    for (const auto& row : rows) {
        out += "<tr>";
        for (const auto& cell : row)
            out += fmt::format("<{0}>{1}</{0}>", &row == rows.data() ? "th" : "td", escape_html(cell));
        out += "</tr>\n";
    }
    return out + "</table>\n";
}

struct Finding {
    std::string_view title;
    std::string sentence;
};

Finding finding_of(const json::value& report) {
    const auto verdict = text(report, "verdict");
    const auto rows = counted(count(report, "result/rows"), "row");
    const auto found = count(report, "result/differences");
    const auto repaired = count(report, "result/repaired");
    const auto repairs = repaired > 0 ? fmt::format(" The verify repaired {}.", counted(repaired, "difference")) : "";
    if (verdict == "equal")
        return {"The clusters are equal", fmt::format("Penumbra compared {}, cell by cell.{}", rows, repairs)};
    if (verdict == "sample_equal") {
        return {"The sample is equal",
                fmt::format("Penumbra compared {} in {} % of the partitions. This proves nothing about the others.{}",
                            rows, text(report, "sample_percent"), repairs)};
    }
    if (verdict == "different")
        return {"The clusters differ",
                fmt::format("Penumbra compared {} and found {}.{}", rows, counted(found, "difference"), repairs)};
    return {"The comparison is incomplete",
            fmt::format("Penumbra compared {}, but could not compare all. This proves nothing.{}", rows, repairs)};
}

/// How much of the token ring the table's ranges cover. A range is "(START,END]".
std::string coverage_of(const json::value& table) {
    constexpr long double kRing = 18446744073709551615.0L;
    long double tokens = 0;
    for (const auto& range : list(table, "ranges")) {
        const auto bounds = text(range, "");
        const auto comma = bounds.find(',');
        std::int64_t start = 0, end = 0;
        if (comma == std::string::npos || std::from_chars(&bounds[1], &bounds[comma], start).ec != std::errc() ||
            std::from_chars(&bounds[comma + 1], bounds.data() + bounds.size(), end).ec != std::errc())
            return "unknown";
        tokens += static_cast<long double>(end) - static_cast<long double>(start);
    }
    // A part must not round to the whole.
    return tokens >= kRing ? "all" : fmt::format("{:.1f} %", std::min(99.9, static_cast<double>(100 * tokens / kRing)));
}

HtmlRows summary_rows(const json::value& report) {
    const auto number = [&](std::string_view at) { return grouped(count(report, at)); };
    const auto cluster = [&](const std::string& side) {
        return fmt::format("{}; {} rows and keys read, {} bytes", text(report, "clusters/" + side + "/name"),
                           number("read/" + side + "/rows"), number("read/" + side + "/bytes"));
    };
    HtmlRows rows{{"Migration", text(report, "migration")},
                  {"Verdict", text(report, "verdict")},
                  {"Job", fmt::format("{}, {}", text(report, "job"), text(report, "state"))},
                  {"Time", fmt::format("{} to {}", text(report, "started_at"), text(report, "finished_at"))},
                  {"Build", "penumbra " + build_of(json::object{{"version", member_or_null(report, "build")},
                                                                {"commit", member_or_null(report, "commit")}})},
                  {"Phase", text(report, "scope/phase")},
                  {"Tenants", joined_values(report, "scope/tenants", "all")},
                  {"Tables", joined_texts(report, "scope/tables/allow", "all")},
                  {"Excluded tables", joined_texts(report, "scope/tables/deny", "none")},
                  {"Partitions compared", text(report, "sample_percent") + " %"},
                  {"Source", cluster("source")},
                  {"Target", cluster("target")},
                  {"Rows", number("result/rows")},
                  {"Differences", number("result/differences")},
                  {"Repaired", number("result/repaired")},
                  {"Unreadable", number("result/unread")}};
    if (const auto builds = builds_in(report); !builds.empty()) rows.push_back({"Proxies", builds});
    if (const auto error = text(report, "error"); error != "-") rows.push_back({"Error", error});
    return rows;
}

}  // namespace

json::object verify_report(const json::value& job, const json::value& migration, const json::value& status) {
    json::object report{{"verdict", verdict_of(job)},
                        {"job", member_or_null(job, "id")},
                        {"build", member_or_null(status, "version")},
                        {"commit", member_or_null(status, "commit")},
                        {"read", member_or_null(job, "progress/read")}};
    for (const auto* name :
         {"migration", "state", "error", "repair", "started_at", "finished_at", "sample_percent", "result", "tables"})
        report[name] = member_or_null(job, name);
    auto& proxies = report["proxies"].emplace_array();
    for (const auto& proxy : list(status, "fleet/proxies")) {
        auto& shown = proxies.emplace_back(json::object()).get_object();
        for (const auto* name : {"address", "version", "commit"}) shown[name] = member_or_null(proxy, name);
    }
    auto& scope = report["scope"].emplace_object();
    for (const auto* name : {"tenants", "tables", "phase"}) scope[name] = member_or_null(migration, name);
    scope["tenant_column"] = member_or_null(status, "tenant_column");
    auto& clusters = report["clusters"].emplace_object();
    for (const std::string side : {"source", "target"}) {
        auto& cluster = clusters[side].emplace_object();
        for (const auto* name : {"name", "release_version", "scylla_version"})
            cluster[name] = member_or_null(status, "clusters/" + side + "/" + name);
    }
    return report;
}

std::string verify_report_page(const json::value& report) {
    HtmlRows kinds{{"Kind", "Differences"}};
    if (const auto* by_kind = find_object(report, "result/by_kind")) {
        for (const auto& kind : by_kind->get_object())
            kinds.push_back({printable(kind.key()), grouped(count(kind.value(), ""))});
    }
    HtmlRows tables{
        {"Table", "Rows", "Of these before an interruption", "Differences", "Repaired", "Token ring covered"}};
    for (const auto& table : list(report, "tables")) {
        tables.push_back({text(table, "table"), grouped(count(table, "rows")), grouped(count(table, "rows_resumed")),
                          grouped(count(table, "differences")), grouped(count(table, "repaired")), coverage_of(table)});
    }
    HtmlRows samples{{"Table", "Key", "Column", "Kind", "Source", "Target"}};
    for (const auto& sample : list(report, "result/samples")) {
        auto& row = samples.emplace_back();
        for (const auto* name : {"table", "key", "column", "kind"}) row.push_back(text(sample, name));
        for (const auto* name : {"source", "target"}) row.push_back(readable_cell(text(sample, name)));
    }
    const auto finding = finding_of(report);
    return fmt::format(R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Verify of {0}</title>
<style>
:root {{ color-scheme: light dark; font: 15px/1.45 system-ui, sans-serif; }}
body {{ max-width: 80rem; margin: 2rem auto; padding: 0 1rem; }}
h1 {{ margin-bottom: 1rem; }}
h2 {{ margin: 1.8rem 0 .4rem; font-size: 1.15rem; }}
.verdict {{ --colour: #b57600; border-left: .4rem solid var(--colour); background: #8881; padding: .8rem 1.1rem; }}
.verdict b {{ display: block; font-size: 1.35rem; }}
.equal {{ --colour: #1d8a52; }}
.different {{ --colour: #d0342c; }}
table {{ border-collapse: collapse; width: 100%; }}
tr {{ break-inside: avoid; }}
th, td {{ border-bottom: 1px solid #8884; padding: .3rem 1.2rem .3rem 0; text-align: left; vertical-align: top; }}
td {{ overflow-wrap: anywhere; min-width: 6.5rem; }}
td:nth-child(-n+2) {{ min-width: 11rem; }}
td:nth-child(n+5) {{ min-width: 14rem; }}
</style>
<h1>Verify of {0}</h1>
<p class="verdict {1}"><b>{2}</b>{3}</p>
{4}{5}{6}{7}<h2>Method</h2>
<p>Penumbra read the rows from both clusters while applications ran. It compared values, expiry times within five seconds,
and write timestamps where both clusters show them. It read each mismatched row again before it counted a difference. The
JSON file beside this page has the exact token ranges.</p>
</html>
)",
                       escape_html(text(report, "migration")), escape_html(text(report, "verdict")), finding.title,
                       escape_html(finding.sentence), html_section("First differences", samples),
                       html_section("Differences by kind", kinds), html_section("Tables", tables),
                       html_section("Summary", summary_rows(report)));
}

}  // namespace penumbra::cli
