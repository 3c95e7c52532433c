#include <algorithm>
#include <optional>
#include <ostream>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

bool lacks_force(const Command& command, const boost::json::value& report) {
    return !command.force && !list(report, "obstacles").empty();
}

Request cluster_request(const Command& command) {
    Request request{Method::post,
                    fmt::format("/v1/clusters/{}/{}", command.cluster, command.action),
                    {{"dry_run", command.dry_run}}};
    if (command.force) request.body["force"] = true;
    if (!command.reason.empty()) request.body["reason"] = command.reason;
    return request;
}

std::string cluster_report(const Command& command, const boost::json::value& report) {
    constexpr std::size_t kNamesShown = 20;
    const auto& migrations = list(report, "migrations");
    auto out = fmt::format("The {} {} {}", command.cluster, truth(report, "dry_run") ? "would be" : "is",
                           command.verb == Verb::cluster_adopt ? "adopted" : "retired");
    if (!migrations.empty()) out += ". This affects " + counted(migrations.size(), "migration");
    for (std::size_t i = 0; i < std::min(migrations.size(), kNamesShown); ++i)
        out += (i == 0 ? ": " : ", ") + text(migrations[i], "");
    if (migrations.size() > kNamesShown) out += fmt::format(" and {} more", grouped(migrations.size() - kNamesShown));
    out += ".\n";
    for (const auto& note : list(report, "notes")) out += fmt::format("Note: {}\n", text(note, ""));
    for (const auto& one : list(report, "obstacles"))
        out += fmt::format("{}: {}\n", truth(report, "dry_run") ? "It requires --force" : "Passed by force",
                           text(one, ""));
    return out;
}

/// Returns an exit status if the command must not go on.
std::optional<Exit> confirm_cluster(Session& session) {
    const auto& command = session.command();
    auto request = cluster_request(command);
    request.body["dry_run"] = true;
    REPLY_OR_EXIT(const auto reply, session.ask(request));
    session.err() << cluster_report(command, reply.document);
    if (lacks_force(command, reply.document))
        return session.refuse("conflict", "a gate is closed; nothing was changed",
                              "To accept that, add --force --reason TEXT.");
    session.expect(member_or_null(reply.document, "expect"));
    session.err() << (command.verb == Verb::cluster_adopt
                          ? "Penumbra writes the schema and the rows to this cluster."
                          : "Penumbra stops writing to this cluster and drops its pending writes.");
    return session.confirm(fmt::format("\nType '{}' to continue: ", command.cluster), command.cluster);
}

}  // namespace

Exit run_cluster(Session& session) {
    const auto& command = session.command();
    if (!command.dry_run && session.is_attended()) {
        if (const auto end = confirm_cluster(session)) return *end;
    }
    REPLY_OR_EXIT(const auto reply, session.ask(session.as_shown(cluster_request(command))));
    const bool is_refused = command.dry_run && lacks_force(command, reply.document);
    const auto* next = is_refused        ? "Nothing was changed. Without --force --reason TEXT it would be refused.\n"
                       : command.dry_run ? "Nothing was changed. Next: the same command without --dry-run\n"
                                         : "Next: penumbra status\n";
    session.print(reply, cluster_report(command, reply.document) + next);
    return is_refused ? Exit::refused : Exit::done;
}

}  // namespace penumbra::cli
