#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

std::string rollouts_table(const boost::json::value& document) {
    Table table({{"ID", Align::right}, {"STARTED"}, {"BY"}, {"UNTIL"}, {"STATE"}, {"SUMMARY"}});
    for (const auto& one : list(document, "rollouts")) {
        table.add({text(one, "id"), text(one, "created_at"), text(one, "by"), text(one, "until"), text(one, "state"),
                   text(one, "summary")});
    }
    return table.empty() ? "There is no rollout yet: penumbra run NAME\n" : table.str();
}

std::string rollout_text(const boost::json::value& rollout) {
    Table table({{"MIGRATION"}, {"STATE"}, {"WHY"}});
    for (const auto& one : list(rollout, "members"))
        table.add({text(one, "name"), text(one, "state"), text(one, "why")});
    return fmt::format("rollout {} to {}: {}\n{}", text(rollout, "id"), text(rollout, "until"),
                       text(rollout, "summary"), table.empty() ? "" : table.str("  "));
}

}  // namespace

Exit run_rollout_verb(Session& session) {
    const auto& command = session.command();
    const bool is_order = command.verb != Verb::rollout_list && command.verb != Verb::rollout_show;
    Request request{Method::get, "/v1/rollouts"};
    if (command.verb != Verb::rollout_list) request.path += "/" + http::encode_segment(command.name);
    if (is_order && !command.dry_run) request = {Method::post, fmt::format("{}/{}", request.path, command.action)};
    REPLY_OR_EXIT(const auto reply, session.ask(request));
    const auto& document = reply.document;
    if (command.dry_run && command.format != Format::json)
        return preview_from(session, document, "order_refused",
                            fmt::format("The {} would be accepted", command.action));
    session.print(reply, command.verb == Verb::rollout_list ? rollouts_table(document) : rollout_text(document));
    return command.dry_run && text(document, "order_refused") != "-" ? Exit::refused : Exit::done;
}

}  // namespace penumbra::cli
