// What is asked before a migration begins.
#include <fmt/format.h>

#include "cli/render/render.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

std::string render_check(const boost::json::value& document) {
    Table table({{"CHECK"}, {"VERDICT"}, {"DETAIL"}});
    for (const auto& one : list(document, "checks"))
        table.add({text(one, "check"), text(one, "verdict"), text(one, "detail")});
    return fmt::format("{}\n{}{}.\n", table.str(), text(document, "summary"),
                       truth(document, "can_begin") ? "" : ", then check again");
}

std::string render_draft(const boost::json::value& draft) {
    const bool dry_run = truth(draft, "dry_run");
    const auto& moves = list(draft, "moves");
    const auto tenants = list(draft, "tenants").size();
    auto out = fmt::format("{} {} {} of {}:\n", text(draft, "name"), dry_run ? "would move" : "moves",
                           counted(moves.size(), "table"),
                           tenants                ? counted(tenants, "tenant")
                           : truth(draft, "rest") ? "all other tenants"
                                                  : "all tenants");
    for (const auto& table : moves) out += fmt::format("  {}\n", text(table, ""));
    const auto& leaves = list(draft, "leaves");
    if (!leaves.empty()) {
        Table table({{""}, {""}});
        for (const auto& one : leaves) table.add({text(one, "table"), text(one, "why")});
        out += fmt::format("{} {} on the source:\n{}", counted(leaves.size(), "table"),
                           leaves.size() == 1 ? "stays" : "stay", table.str("  "));
    }
    out += render_unmatched(draft);
    return dry_run ? out + "Nothing was changed.\n" : out;
}

std::string render_purpose(const boost::json::value& migration) {
    const bool dry_run = truth(migration, "dry_run");
    return fmt::format("{} {} a {}{}\n", text(migration, "name"), dry_run ? "would be" : "is",
                       text(migration, "purpose"), dry_run ? ". Nothing was changed." : "");
}

std::string render_unmatched(const boost::json::value& document) {
    std::string out;
    for (const auto& one : list(document, "unmatched_tenants")) {
        const auto* nearest = find(one, "nearest");
        const bool has_nearest = nearest && nearest->is_string();
        // In a large source, a small tenant is often not among the keys that were read.
        if (!truth(one, "certain") && !has_nearest) continue;
        out += fmt::format("Warning: tenant '{}' matches no row {}{}\n", text(one, "tenant"),
                           truth(one, "certain") ? "on the source" : "in the part of the source that was read",
                           has_nearest ? fmt::format("; did you mean '{}'?", text(one, "nearest")) : "");
    }
    return out;
}

std::string render_created(const boost::json::value& migration) {
    std::string out;
    std::uint64_t unnamed = 0;
    for (const auto& one : list(migration, "leaves")) {
        if (!truth(one, "named")) {
            ++unnamed;
        } else {
            out += fmt::format("{} is not part of this migration: {}\n", text(one, "table"), text(one, "why"));
        }
    }
    if (unnamed > 0) out += fmt::format("No table pattern names {}.\n", counted(unnamed, "other table"));
    return out + render_unmatched(migration);
}

}  // namespace penumbra::cli
