#include "cli/render/verify_report.h"

#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

using HtmlRows = std::vector<std::vector<std::string>>;

json::value member_or_null(const json::value& document, std::string_view at) {
    const auto* value = find(document, at);
    return value ? *value : json::value();
}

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

std::string joined_texts(const json::value& document, std::string_view at, std::string_view if_empty) {
    std::string out;
    for (const auto& one : list(document, at)) out += (out.empty() ? "" : ", ") + text(one, "");
    return out.empty() ? std::string(if_empty) : out;
}

HtmlRows summary_rows(const json::value& report) {
    const auto number = [&](std::string_view at) { return grouped(count(report, at)); };
    const auto cluster = [&](const std::string& side) {
        return fmt::format("{}; {} rows and keys read, {} bytes", text(report, "clusters/" + side + "/name"),
                           number("read/" + side + "/rows"), number("read/" + side + "/bytes"));
    };
    return {{"Verdict", text(report, "verdict")},
            {"Job", fmt::format("{}, {}", text(report, "job"), text(report, "state"))},
            {"Error", text(report, "error")},
            {"Time", fmt::format("{} to {}", text(report, "started_at"), text(report, "finished_at"))},
            {"Build", "penumbra " + text(report, "build")},
            {"Phase", text(report, "scope/phase")},
            {"Tenants", joined_texts(report, "scope/tenants", "all")},
            {"Tables", joined_texts(report, "scope/tables/allow", "all")},
            {"Excluded tables", joined_texts(report, "scope/tables/deny", "none")},
            {"Partitions compared", text(report, "sample_percent") + " %"},
            {"Source", cluster("source")},
            {"Target", cluster("target")},
            {"Rows", number("result/rows")},
            {"Differences", number("result/differences")},
            {"Repaired", number("result/repaired")},
            {"Unreadable", number("result/unread")}};
}

}  // namespace

json::object verify_report(const json::value& job, const json::value& migration, const json::value& status) {
    json::object report{{"verdict", verdict_of(job)},
                        {"job", member_or_null(job, "id")},
                        {"build", member_or_null(status, "version")},
                        {"read", member_or_null(job, "progress/read")}};
    for (const auto* name :
         {"migration", "state", "error", "repair", "started_at", "finished_at", "sample_percent", "result", "tables"})
        report[name] = member_or_null(job, name);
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
    if (const auto* by_kind = find(report, "result/by_kind"); by_kind && by_kind->is_object()) {
        for (const auto& kind : by_kind->get_object())
            kinds.push_back({printable(kind.key()), grouped(count(kind.value(), ""))});
    }
    HtmlRows tables{{"Table", "Rows", "Of these before an interruption", "Differences", "Repaired", "Token ranges"}};
    for (const auto& table : list(report, "tables")) {
        tables.push_back({text(table, "table"), grouped(count(table, "rows")), grouped(count(table, "rows_resumed")),
                          grouped(count(table, "differences")), grouped(count(table, "repaired")),
                          joined_texts(table, "ranges", "none")});
    }
    HtmlRows samples{{"Table", "Key", "Column", "Kind", "Source", "Target"}};
    for (const auto& sample : list(report, "result/samples")) {
        auto& row = samples.emplace_back();
        for (const auto* name : {"table", "key", "column", "kind", "source", "target"})
            row.push_back(text(sample, name));
    }
    return fmt::format(R"(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Verify of {0}</title>
<style>
:root {{ color-scheme: light dark; font: 15px/1.4 system-ui, sans-serif; }}
body {{ margin: 2rem; }}
table {{ border-collapse: collapse; }}
th, td {{ border-bottom: 1px solid #8884; padding: .3rem 1.5rem .3rem 0; text-align: left; overflow-wrap: anywhere; }}
</style>
<h1>Verify of {0}</h1>
{1}{2}{3}{4}</html>
)",
                       escape_html(text(report, "migration")), html_section("Summary", summary_rows(report)),
                       html_section("Differences by kind", kinds), html_section("Tables", tables),
                       html_section("First differences", samples));
}

}  // namespace penumbra::cli
