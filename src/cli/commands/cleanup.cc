#include <ostream>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/commands/job_follower.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

std::string render_cleanup_plan(const Command& command, const boost::json::value& plan) {
    Table tables({{"TABLE"}, {"ROWS (ESTIMATED)", Align::right}});
    for (const auto& one : list(plan, "tables")) {
        tables.add({text(one, "table"), has_number(one, "rows") ? grouped(count(one, "rows")) : "unknown"});
    }
    auto out = fmt::format("A cleanup of {} deletes its rows from {} on the {}.\n", text(plan, "migration"),
                           counted(list(plan, "tables").size(), "table"), text(plan, "cluster"));
    if (!tables.empty() && !command.is_brief) out += tables.str("  ");
    for (const auto& one : list(plan, "kept"))
        out += fmt::format("{} is kept: {}\n", text(one, "table"), text(one, "why"));
    for (const auto& one : list(plan, "views")) {
        out += fmt::format("The view {} gets a tombstone for each row{}.\n", text(one, "view"),
                           truth(one, "shared") ? ", in partitions that other tenants share" : "");
    }
    for (const auto& one : list(plan, "obstacles"))
        out += fmt::format("It requires --force: {}.\n", text(boost::json::object{{"why", one}}, "why"));
    return out;
}

}  // namespace

Exit run_cleanup(Session& session) {
    const auto& command = session.command();
    Request request{Method::post, migration_path(command.name) + "/cleanup", pace_of(command)};
    if (command.delete_counters) request.body["delete_counters"] = true;
    if (command.force) request.body["force"] = true;
    if (!command.reason.empty()) request.body["reason"] = command.reason;
    auto looking = request;
    looking.body["dry_run"] = true;
    REPLY_OR_EXIT(const auto plan, session.ask(looking));
    // The question for several migrations has shown an earlier plan.
    if (command.dry_run || session.expectation().is_null()) session.expect(member_or_null(plan.document, "expect"));
    if (command.dry_run) {
        session.print(plan,
                      render_cleanup_plan(command, plan.document) + (command.is_brief ? "" : "Nothing was changed.\n"));
        return Exit::done;
    }

    const auto name = text(plan.document, "migration");
    if (!command.is_brief) session.err() << render_cleanup_plan(command, plan.document);
    auto typed = command.confirm;
    if (typed.empty() && session.is_attended()) {
        typed = session.prompt(
            fmt::format("The rows are deleted permanently. Type the migration's name ({}) to continue: ", name));
    }
    if (typed != name) {
        return session.refuse("invalid_argument", "the cleanup is not confirmed; nothing was changed",
                              fmt::format("Type the migration's name on a terminal, or give --confirm {}.", name));
    }
    request.body["confirm"] = typed;
    return JobFollower(session).start_and_follow(session.as_shown(request), "cleanup");
}

}  // namespace penumbra::cli
