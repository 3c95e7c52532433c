#include <ostream>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

std::string owners_of(const boost::json::value& tenant, std::string_view member) {
    std::string out;
    for (const auto& owner : list(tenant, "owners")) out += (out.empty() ? "" : ", ") + text(owner, member);
    return out;
}

std::string render_discovery(const boost::json::value& found) {
    if (count(found, "tables") == 0)
        return "No table has the tenant column in its partition key. `penumbra check` suggests a column.\n";
    Table table({{"TENANT"},
                 {"TABLES", Align::right},
                 {"ROWS", Align::right},
                 {"SIZE", Align::right},
                 {"REQUESTS/S", Align::right},
                 {"PHASE"},
                 {"MIGRATION"}});
    std::string warnings;
    std::uint64_t unclaimed = 0;
    for (const auto& one : list(found, "tenants")) {
        const std::string bound = truth(one, "lower_bound") ? "> " : "";
        table.add({text(one, "tenant"), grouped(count(one, "tables")), bound + grouped(count(one, "rows")),
                   bound + binary_size(number(one, "bytes")), fmt::format("{:.2f}", number(one, "requests_per_second")),
                   owners_of(one, "phase"), owners_of(one, "migration")});
        if (text(one, "migration") == "-") ++unclaimed;
        if (count(one, "tables") > 0 || text(one, "phase") == "target_only") continue;
        const auto nearest = text(one, "nearest");
        warnings += fmt::format("Warning: tenant '{}' matches no row that was listed{}\n", text(one, "tenant"),
                                nearest == "-" ? "" : fmt::format("; did you mean '{}'?", nearest));
    }
    auto out = table.str() + fmt::format("\n{} in {} of {}; {} in no migration. Sizes are estimates.\n",
                                         counted(list(found, "tenants").size(), "tenant"), count(found, "tables_done"),
                                         counted(count(found, "tables"), "table"), grouped(unclaimed));
    for (const auto& note : list(found, "notes")) out += fmt::format("Note: {}\n", text(note, ""));
    return out + warnings;
}

}  // namespace

Exit run_discover(Session& session) {
    const auto& command = session.command();
    const auto began = Clock::system().now();
    for (bool resumes = false;; resumes = true) {
        const auto path = fmt::format("/v1/source/tenants?resume={}&all_keys={}", resumes, command.all_keys);
        REPLY_OR_EXIT(const auto found, session.ask({Method::get, path}));
        const auto& document = found.document;
        if (truth(document, "done") || (command.timeout && Clock::system().now() - began >= *command.timeout)) {
            session.print(found, render_discovery(document));
            return truth(document, "done") ? Exit::done : Exit::refused;
        }
        session.err() << fmt::format("{} of {} read, {} so far\n", count(document, "tables_done"),
                                     counted(count(document, "tables"), "table"),
                                     counted(list(document, "tenants").size(), "tenant"));
    }
}

}  // namespace penumbra::cli
