// What `penumbra schema` prints.
#include <algorithm>

#include <fmt/format.h>

#include "cli/render/render.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

std::string lines(const json::array& texts, std::string_view indent) {
    std::string out;
    for (const auto& one : texts) out += fmt::format("{}{}\n", indent, text(one, ""));
    return out;
}

/// What stands below the statement of a change.
std::string details(const json::value& change) {
    std::string out;
    const auto error = text_or_empty(change, "error");
    if (!error.empty()) out += fmt::format("    error: {}\n", error);
    if (text(change, "outcome") == "same") return out;
    for (const auto& sent : list(change, "sent")) out += fmt::format("    sent: {}\n", text(sent, ""));
    for (const auto& one : list(change, "changes"))
        out += fmt::format("    {}: {}\n", text(one, "what"), text(one, "why"));
    return out;
}

std::string not_carried(const json::value& document) {
    const auto& all = list(document, "not_carried");
    return all.empty() ? std::string()
                       : fmt::format("Not carried to the {}:\n{}", text(document, "to"), lines(all, "  "));
}

bool is_missing(const json::value& change) {
    const auto outcome = text(change, "outcome");
    return outcome == "refused" || outcome == "failed" || outcome == "unknown" || outcome == "owed";
}

}  // namespace

std::string render_schema_report(const json::value& document) {
    const auto& changes = list(document, "schema_changes");
    if (changes.empty()) return "No schema change has passed through Penumbra since the server started.\n";
    std::string out;
    for (const auto& one : changes) {
        const auto outcome = text(one, "outcome");
        out += fmt::format("{}  {} on the {}\n  {}\n{}", text(one, "at"), outcome == "owed" ? "pending" : outcome,
                           text(one, "cluster"), text(one, "statement"), details(one));
    }
    const auto total = count(document, "total");
    if (total > changes.size()) out += fmt::format("{} before these\n", counted(total - changes.size(), "change"));
    return out;
}

std::string render_schema_diff(const json::value& document) {
    const auto& differences = list(document, "differences");
    const auto& surplus = list(document, "surplus");
    std::string out;
    if (differences.empty()) {
        out = fmt::format("The {} has {} that the {} has.\n", text(document, "to"),
                          list(document, "not_carried").empty() ? "all" : "all tables, indexes and views",
                          text(document, "from"));
    } else {
        out = fmt::format(
            "The {} differs from the {}:\n{}`penumbra schema copy --dry-run` shows the statements that fix it.\n",
            text(document, "to"), text(document, "from"), lines(differences, "  "));
    }
    if (!surplus.empty()) out += fmt::format("Only on the {}:\n{}", text(document, "to"), lines(surplus, "  "));
    if (!surplus.empty() && text(document, "to") == "target") {
        out +=
            "Penumbra does not serve a table that was created directly on the target. If it is yours and the target "
            "is the primary, run `penumbra schema copy --table KEYSPACE.TABLE`. While the source is the primary, save "
            "its rows, drop it there, and create it through the proxy.\n";
    }
    return out + not_carried(document);
}

std::string render_schema_copy(const json::value& document, Steps shown) {
    const auto& steps = list(document, "steps");
    const auto& left = list(document, "left");
    const bool dry_run = truth(document, "dry_run");
    std::string out;
    if (steps.empty()) out = fmt::format("Nothing to create on the {}.\n", text(document, "to"));
    for (const auto& step : steps) {
        const bool missing = is_missing(step);
        if (!missing && shown == Steps::refused) continue;
        out += fmt::format("{}  {}\n{}",
                           missing                              ? "refused     "
                           : text(step, "outcome") == "nothing" ? "skipped     "
                           : dry_run                            ? "would create"
                                                                : "created     ",
                           text(step, "statement"), details(step));
    }
    if (shown == Steps::refused && !steps.empty()) {
        const auto refused = static_cast<std::size_t>(std::ranges::count_if(steps, is_missing));
        out += fmt::format("The {} {} {} of {}.\n", text(document, "to"), dry_run ? "would get" : "accepted",
                           grouped(steps.size() - refused), counted(steps.size(), "schema statement"));
    }
    out += not_carried(document);
    if (find(document, "nodes_agree") && !truth(document, "nodes_agree"))
        out += "Not every node has the schema yet. A node that is down gets it when it returns.\n";
    if (!left.empty()) out += fmt::format("To do by hand:\n{}", lines(left, "  "));
    return out;
}

bool has_missing_change(const json::value& schema_report) {
    return std::ranges::any_of(list(schema_report, "schema_changes"), is_missing);
}

bool has_schema_difference(const json::value& document) {
    return !list(document, "differences").empty() || !list(document, "left").empty() ||
           std::ranges::any_of(list(document, "steps"), is_missing);
}

}  // namespace penumbra::cli
