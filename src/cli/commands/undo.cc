#include <ostream>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

Exit change_undo_log(Session& session) {
    const auto& command = session.command();
    auto& out = session.out();
    const bool restores = command.verb == Verb::undo_restore;
    Request request{
        Method::post, fmt::format("{}/undo/{}", migration_path(command.name), command.action), {{"all", command.all}}};
    if (!command.all) request.body["entries"] = boost::json::array(command.entries.begin(), command.entries.end());
    if (command.dry_run) return preview(session, request);
    std::uint64_t done = 0, kept = 0;
    for (bool more = true; more;) {
        REPLY_OR_EXIT(const auto reply, session.ask(request));
        const auto& outcome = reply.document;
        done += count(outcome, "done");
        kept += count(outcome, "kept");
        const auto next = count(outcome, "next");
        if (next != 0) request.body["after"] = next;
        more = next != 0 || truth(outcome, "has_more");
    }
    const auto end = kept > 0 ? Exit::refused : Exit::done;
    if (command.format == Format::json) {
        boost::json::object total{{"done", done}};
        if (restores) total["kept"] = kept;
        out << total << '\n';
        return end;
    }
    if (command.is_brief && done + kept == 0) return Exit::done;
    out << counted(done, "value") << (restores ? " restored\n" : " dropped\n");
    if (kept > 0) {
        out << counted(kept, "value") << " kept in the undo log\n"
            << "A value is kept if a later write or deletion hides it, or if its column is gone.\n"
            << "A value of a failed write, or a counter that could lose updates, requires --entry.\n"
            << "So does the removal of a row or value that the shadow may only have missed.\n"
            << "See `penumbra undo list " << command.name << "`.\n";
    }
    return end;
}

std::string undo_line(const boost::json::value& entry, Verb verb) {
    constexpr std::size_t kValueWidth = 200;
    if (verb == Verb::undo_list)
        return fmt::format("{:>6}  {}  {}  {}\n", count(entry, "entry"), text(entry, "saved_at"),
                           text(entry, "cluster"), cut(text(entry, "value"), kValueWidth));
    // The statement is data for cqlsh, so its control characters stay.
    const auto* cql = find(entry, "cql");
    return cql && cql->is_string() && !cql->get_string().empty() ? std::string(cql->get_string()) + ";\n" : "";
}

}  // namespace

Exit run_undo(Session& session) {
    const auto& command = session.command();
    auto& out = session.out();
    if (command.verb == Verb::undo_restore || command.verb == Verb::undo_drop) return change_undo_log(session);
    boost::json::array all;
    std::uint64_t after = 0;
    for (bool more = true; more;) {
        REPLY_OR_EXIT(const auto reply,
                      session.ask({Method::get, fmt::format("{}/undo?after={}", migration_path(command.name), after)}));
        const auto before = after;
        for (const auto& entry : list(reply.document, "entries")) {
            after = count(entry, "entry");
            if (command.format == Format::json) {
                all.push_back(entry);
            } else {
                out << undo_line(entry, command.verb);
            }
        }
        more = after > before;
    }
    if (command.format == Format::json) {
        out << boost::json::object{{"entries", std::move(all)}} << '\n';
    } else if (after == 0 && command.verb == Verb::undo_list && !command.is_brief) {
        out << "The undo log has no values of this migration.\n";
    }
    return Exit::done;
}

}  // namespace penumbra::cli
