#include <ostream>
#include <sstream>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

Exit drop_at_risk(Session& session) {
    const auto& command = session.command();
    const Request request{Method::post, "/v1/at-risk/drop",
                          command.all ? json::object{{"all", true}} : json::object{{"migration", command.name}}};
    if (command.dry_run) return preview(session, request);
    REPLY_OR_EXIT(const auto reply, session.ask(request));
    const auto failovers = list(reply.document, "failovers").size();
    session.print(reply, counted(count(reply.document, "done"), "write") +
                             (failovers > 0 ? " and " + counted(failovers, "unsafe failover") : "") +
                             " dropped from the at-risk list\n");
    return Exit::done;
}

/// The key is never cut, because the operator needs it to find the row.
std::string at_risk_lines(const json::value& entry) {
    const auto key = text(entry, "key");
    // A batch has a line for each statement.
    std::string cql;
    if (const auto* script = find(entry, "cql"); script && script->is_string()) {
        std::istringstream lines(std::string(script->get_string()));
        for (std::string line; std::getline(lines, line);) cql += "        " + printable(line) + "\n";
    }
    return fmt::format("{:>6}  {}  {}  {}  {}\n        on the {}: {}\n{}", count(entry, "entry"), text(entry, "at"),
                       text(entry, "migration"), text(entry, "table"), key == "-" ? "all rows" : key,
                       text(entry, "cluster"), text(entry, "reason"), cql);
}

}  // namespace

Exit run_at_risk(Session& session) {
    const auto& command = session.command();
    auto& out = session.out();
    if (command.verb == Verb::at_risk_drop) return drop_at_risk(session);
    const auto filter = command.name.empty() ? "" : "&migration=" + http::encode_segment(command.name);
    json::array all;
    json::array failovers;
    std::uint64_t listed = 0;
    std::uint64_t after = 0;
    for (bool more = true; more;) {
        REPLY_OR_EXIT(const auto reply,
                      session.ask({Method::get, fmt::format("/v1/at-risk?after={}{}", after, filter)}));
        const auto before = after;
        for (const auto& entry : list(reply.document, "at_risk")) {
            after = count(entry, "entry");
            ++listed;
            if (command.format == Format::json) {
                all.push_back(entry);
            } else {
                out << at_risk_lines(entry);
            }
        }
        more = after > before;
        failovers = list(reply.document, "failovers");
    }
    if (command.format == Format::json) {
        out << json::object{{"at_risk", std::move(all)}, {"failovers", std::move(failovers)}} << '\n';
        return Exit::done;
    }
    if (listed > 0) out << fmt::format("\n{} may be missing or inexact.\n", counted(listed, "write"));
    for (const auto& one : failovers) {
        out << fmt::format("{}: the failover at {} may have lost writes: {}\n", text(one, "migration"), text(one, "at"),
                           text(one, "why"));
    }
    if (listed > 0 || !failovers.empty()) {
        out << fmt::format("Next: check {}, then `penumbra at-risk drop {}`\n",
                           listed > 0 ? "these rows" : "what the applications lack",
                           command.name.empty() ? "--all" : printable(command.name));
    } else if (!command.is_brief) {
        out << "The at-risk list is empty. A failover adds the writes that it cannot apply exactly.\n";
    }
    return Exit::done;
}

}  // namespace penumbra::cli
