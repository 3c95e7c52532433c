#include <algorithm>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

Request roles_request(const Command& command) {
    if (command.verb == Verb::roles_diff)
        return {Method::get, command.cluster.empty() ? "/v1/roles/diff" : "/v1/roles/diff?to=" + command.cluster};
    Request request{Method::post,
                    "/v1/roles/copy",
                    {{"dry_run", command.dry_run}, {"overwrite_passwords", command.overwrite_passwords}}};
    if (!command.cluster.empty()) request.body["to"] = command.cluster;
    if (const auto& roles = command.adopted_roles; !roles.empty())
        request.body["adopt"] = boost::json::array(roles.begin(), roles.end());
    return request;
}

bool is_refused_step(const boost::json::value& step) {
    return text(step, "error") != "-";
}

std::string roles_text(const Command& command, const boost::json::value& report) {
    const auto& steps = list(report, "steps");
    const auto to = text(report, "to");
    std::string out;
    for (const auto& step : steps) {
        if (command.is_brief && !is_refused_step(step)) continue;
        out += text(step, "statement") + ";\n";
        if (is_refused_step(step)) out += fmt::format("  refused: {}\n", text(step, "error"));
    }
    for (const auto& one : list(report, "manual")) out += fmt::format("By hand on the {}: {}\n", to, text(one, ""));
    for (const auto& one : list(report, "notes")) out += fmt::format("Note: {}\n", text(one, ""));
    if (steps.empty()) return out + fmt::format("There is nothing to copy to the {}.\n", to);
    if (truth(report, "dry_run"))
        return out +
               fmt::format("`penumbra roles copy` would run {} on the {}.\n", counted(steps.size(), "statement"), to);
    const auto refused = static_cast<std::size_t>(std::ranges::count_if(steps, is_refused_step));
    return out + fmt::format("The {} accepted {} of {}.\n", to, grouped(steps.size() - refused),
                             counted(steps.size(), command.is_brief ? "role statement" : "statement"));
}

}  // namespace

Exit run_roles(Session& session) {
    const auto& command = session.command();
    REPLY_OR_EXIT(const auto reply, session.ask_for_report(roles_request(command), "steps"));
    const auto& report = reply.document;
    session.print(reply, roles_text(command, report));
    const auto& steps = list(report, "steps");
    const bool differ = command.verb == Verb::roles_diff ? !steps.empty() : std::ranges::any_of(steps, is_refused_step);
    return differ || !list(report, "manual").empty() ? Exit::refused : Exit::done;
}

}  // namespace penumbra::cli
