// The report of a complete migration, for an auditor.
#include <fmt/format.h>

#include "base/html.h"
#include "cli/render/render.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr const char* kNotRecorded = "not recorded";

std::string when_and_who(const json::value& entry) {
    const auto by = text_or_empty(entry, "by");
    return text(entry, "at") + (by.empty() ? "" : " by " + by);
}

std::string report_summary(const json::value& report) {
    const auto* completion = find_object(report, "completion");
    Table table({{""}, {""}});
    table.add({"verdict", text(report, "verdict") == "equal"
                              ? "equal: both clusters were compared cell by cell just before the completion"
                              : "UNPROVEN: no verify is known to have found the clusters equal at the completion"});
    table.add({"completed", completion ? when_and_who(*completion) : kNotRecorded});
    table.add({"build", find(report, "build") ? "penumbra " + text(report, "build") : kNotRecorded});
    for (const auto* side : {"source", "target"}) {
        const auto* cluster = find_object(report, side);
        table.add({side, cluster ? text(*cluster, "name") + ", " + server_of(*cluster) : kNotRecorded});
    }
    table.add({"tenants", joined_values(report, "tenants", truth(report, "rest") ? "all the rest" : "all")});
    table.add({"tables", joined_texts(report, "tables", kNotRecorded)});
    table.add({"last verify", fmt::format("{}, {}, {}, from {} to {}", text(report, "verify/state"),
                                          counted(count(report, "verify/rows"), "row"),
                                          counted(count(report, "verify/differences"), "difference"),
                                          text(report, "verify/started_at"), text(report, "verify/finished_at"))});
    return table.str("  ");
}

std::string report_rules(const json::value& report) {
    const auto* rules = find_object(report, "rules");
    if (!rules) return fmt::format("  {}\n", kNotRecorded);
    std::string out;
    for (const auto& rule : rules->get_object())
        out += fmt::format("  {}: {}\n", printable(rule.key()), text(rule.value(), ""));
    return out;
}

/// Each entry with its reason and the gates that were closed.
std::string report_decisions(const json::array& entries) {
    std::string out;
    for (const auto& entry : entries) {
        const auto reason = text_or_empty(entry, "reason");
        out += fmt::format("  {}: {}{} ({}){}\n", when_and_who(entry), text(entry, "command"),
                           truth(entry, "forced") ? " --force" : "", text(entry, "outcome"),
                           reason.empty() ? "" : ": " + reason);
        for (const auto& gate : list(entry, "gates")) {
            if (!truth(gate, "passed")) out += fmt::format("    {}: {}\n", text(gate, "gate"), text(gate, "detail"));
        }
    }
    return out;
}

}  // namespace

std::string render_report(const json::value& report, const Glyphs& glyphs) {
    auto out = fmt::format("The move of {}\n{}", text(report, "migration"), report_summary(report));
    if (!truth(report, "log_is_whole"))
        out += "\nThe audit log lacks entries of this migration, so the lists below may be incomplete.\n";
    const auto add = [&out](const char* title, const std::string& lines) {
        out += fmt::format("\n{}\n{}", title, lines.empty() ? "  none\n" : lines);
    };
    add("Rules at the completion", report_rules(report));
    add("Changes of rules", report_decisions(list(report, "rule_changes")));
    add("Overrides", report_decisions(list(report, "overrides")));
    add("Gates of the completion", render_gates(member_or_null(report, "completion"), glyphs));
    add("History", render_audit(json::object{{"audit", list(report, "history")}}, glyphs));
    return out;
}

std::string render_report_page(const json::value& report) {
    return fmt::format(
        "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<title>The move of {}</title>\n"
        "<pre style=\"white-space: pre-wrap\">{}</pre>\n</html>\n",
        penumbra::escape_html(text(report, "migration")),
        penumbra::escape_html(render_report(report, Glyphs::of(true))));
}

}  // namespace penumbra::cli
