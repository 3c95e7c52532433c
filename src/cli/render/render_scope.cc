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
    return table.str() + (truth(document, "can_begin") ? "\nA migration can begin.\n"
                                                       : "\nSolve the problems first, then check again.\n");
}

std::string render_draft(const boost::json::value& draft) {
    const bool dry_run = truth(draft, "dry_run");
    const auto& moves = list(draft, "moves");
    const auto tenants = list(draft, "tenants").size();
    auto out = fmt::format("{} {} {} of {}:\n", text(draft, "name"), dry_run ? "would move" : "moves",
                           counted(moves.size(), "table"), tenants ? counted(tenants, "tenant") : "all tenants");
    for (const auto& table : moves) out += fmt::format("  {}\n", text(table, ""));
    const auto& leaves = list(draft, "leaves");
    if (!leaves.empty()) {
        Table table({{""}, {""}});
        for (const auto& one : leaves) table.add({text(one, "table"), text(one, "why")});
        out += fmt::format("{} {} on the source:\n{}", counted(leaves.size(), "table"),
                           leaves.size() == 1 ? "stays" : "stay", table.str("  "));
    }
    return dry_run ? out + "Nothing was changed.\n" : out;
}

std::string render_shared_tables(const boost::json::value& migration) {
    std::string out;
    for (const auto& one : list(migration, "shared_tables"))
        out += fmt::format("{} is not part of this migration: {}\n", text(one, "table"), text(one, "why"));
    return out;
}

}  // namespace penumbra::cli
