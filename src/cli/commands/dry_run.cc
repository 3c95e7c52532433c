#include "cli/commands/dry_run.h"

#include <algorithm>
#include <ostream>
#include <set>

#include <fmt/format.h>

#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace {

struct Preview {
    bool is_allowed = true;
    std::string sentence;
};
using PreviewOrExit = std::variant<Preview, Exit>;

Preview preview_of_job(const Command& command, const boost::json::value& migration) {
    const auto name = text(migration, "name");
    const auto phase = text(migration, "phase");
    const auto running = text(migration, "job/kind");
    if (is_job_order(command.verb)) {
        if (running == "-") return {false, fmt::format("no copy or verify of {} is running", name)};
        const auto* change = command.verb == Verb::job_pause    ? "be paused"
                             : command.verb == Verb::job_resume ? "be resumed"
                             : command.verb == Verb::job_stop   ? "be stopped"
                                                                : "get the new pace";
        return {true, fmt::format("the {} of {} (job {}) would {}", running, name, count(migration, "job/id"), change)};
    }
    const std::string kind = command.verb == Verb::copy ? "copy" : "verify";
    if (phase == "source_only" || phase == "target_only")
        return {false, fmt::format("{} is in {}, and a {} requires a shadowed phase", name, phase, kind)};
    if (running != "-") return {running == kind, fmt::format("a {} of {} is already running", running, name)};
    const auto* shadow = primary_of(phase) == "source" ? "target" : "source";
    if (command.verb == Verb::copy) return {true, fmt::format("{} would be copied to the {}", name, shadow)};
    return {true, fmt::format("{} would be compared{}", name,
                              command.repair ? fmt::format(", and differences repaired on the {}", shadow) : "")};
}

Preview preview_of_migration(const Command& command, const boost::json::value& migration) {
    if (command.verb != Verb::migration_delete) return preview_of_job(command, migration);
    if (const auto refusal = text(migration, "delete_refused"); refusal != "-") return {false, refusal};
    // An older server does not name its refusal.
    const auto name = text(migration, "name");
    const auto phase = text(migration, "phase");
    if (phase == "source_only") return {true, name + " would be deleted"};
    return {false, fmt::format("{} is in {}; only a migration in source_only can be deleted", name, phase)};
}

/// Of a verb that acts on `command.entries`, or on all `total` entries.
Preview preview_of_entries(const Command& command, const std::set<std::uint64_t>& present, std::uint64_t total,
                           std::string_view noun, std::string_view change) {
    const auto missing = std::ranges::find_if(command.entries, [&](auto entry) { return !present.contains(entry); });
    if (missing != command.entries.end() && present.size() == total)
        return {false, fmt::format("there is no entry {}", *missing)};
    return {true, fmt::format("{} would be {}", counted(command.entries.empty() ? total : command.entries.size(), noun),
                              change)};
}

PreviewOrExit preview_of_rejected(const Command& command, const Ask& ask) {
    const auto reply = ask({Method::get, command.name.empty()
                                             ? "/v1/set-aside"
                                             : fmt::format("/v1/migrations/{}/set-aside", path_segment(command.name))});
    if (const auto* end = std::get_if<Exit>(&reply)) return *end;
    const auto& document = std::get<Reply>(reply).document;
    std::set<std::uint64_t> present;
    for (const auto& one : list(document, "set_aside")) present.insert(count(one, "entry"));
    return preview_of_entries(command, present, count(document, "total"), "rejected write",
                              command.verb == Verb::set_aside_retry    ? "retried"
                              : command.verb == Verb::set_aside_resync ? "resynced"
                                                                       : "dropped");
}

PreviewOrExit preview_of_log(const Command& command, const Ask& ask) {
    const bool is_of_undo = is_undo(command.verb);
    const auto name = path_segment(command.name);
    const auto path = is_of_undo ? fmt::format("/v1/migrations/{}/undo?", name)
                                 : fmt::format("/v1/at-risk?{}", name.empty() ? "" : "migration=" + name + "&");
    std::set<std::uint64_t> present;
    for (bool more = true; more;) {
        const auto reply = ask({Method::get, fmt::format("{}after={}", path, present.empty() ? 0 : *present.rbegin())});
        if (const auto* end = std::get_if<Exit>(&reply)) return *end;
        const auto before = present.size();
        for (const auto& one : list(std::get<Reply>(reply).document, is_of_undo ? "entries" : "at_risk"))
            present.insert(count(one, "entry"));
        more = present.size() > before;
    }
    return preview_of_entries(command, present, present.size(), is_of_undo ? "saved value" : "at-risk write",
                              command.verb == Verb::undo_restore ? "restored" : "dropped");
}

PreviewOrExit preview_of(const Command& command, const Ask& ask) {
    if (is_undo(command.verb) || is_at_risk(command.verb)) return preview_of_log(command, ask);
    if (command.verb == Verb::set_aside_retry || command.verb == Verb::set_aside_resync ||
        command.verb == Verb::set_aside_drop)
        return preview_of_rejected(command, ask);
    if (command.verb == Verb::rehearse) {
        return Preview{true, fmt::format("the keyspace penumbra_rehearsal and its migration would be {}removed",
                                         command.clean ? "" : "created, taken to target_primary and back, and ")};
    }
    const auto reply = ask({Method::get, fmt::format("/v1/migrations/{}", path_segment(command.name))});
    if (const auto* end = std::get_if<Exit>(&reply)) return *end;
    return preview_of_migration(command, std::get<Reply>(reply).document);
}

}  // namespace

bool needs_preview(Verb verb) {
    return is_job_order(verb) || is_undo(verb) || is_at_risk(verb) || verb == Verb::copy || verb == Verb::verify ||
           verb == Verb::migration_delete || verb == Verb::rehearse || verb == Verb::set_aside_retry ||
           verb == Verb::set_aside_resync || verb == Verb::set_aside_drop;
}

Exit preview(const Command& command, const Ask& ask, std::ostream& out) {
    const auto found = preview_of(command, ask);
    if (const auto* end = std::get_if<Exit>(&found)) return *end;
    const auto& [is_allowed, sentence] = std::get<Preview>(found);
    if (command.format == Format::json) {
        out << boost::json::object{{"dry_run", true}, {"allowed", is_allowed}, {"summary", sentence}} << '\n';
    } else {
        out << fmt::format("{}{}. Nothing was changed.\n", is_allowed ? "" : "It would be refused: ", sentence);
    }
    return is_allowed ? Exit::done : Exit::refused;
}

}  // namespace penumbra::cli
