#include "cli/render/remedy.h"

#include <fmt/format.h>

#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

std::string opens(std::string_view gate, std::string_view detail, std::string_view migration) {
    if (gate == "copied") {
        return detail.find("under way") != std::string_view::npos ? fmt::format("penumbra job watch {}", migration)
                                                                  : fmt::format("penumbra copy {}", migration);
    }
    if (gate == "verified") {
        if (detail.find("under way") != std::string_view::npos) return fmt::format("penumbra job watch {}", migration);
        const bool differ = detail.find("differences found") != std::string_view::npos;
        return fmt::format("penumbra verify {}{}", migration, differ ? " --repair" : "");
    }
    if (gate == "no_job_running") return fmt::format("penumbra job watch {}", migration);
    if (gate == "nothing_set_aside") return fmt::format("penumbra rejected list {}", migration);
    if (gate == "journal_drained") return "penumbra journal status        shows how fast pending writes are replayed";
    if (gate == "schemas_agree") return "penumbra schema diff           then `penumbra schema copy`";
    if (gate == "clusters_reachable" || gate == "target_reachable")
        return "penumbra status                shows which nodes are down";
    if (gate == "clocks_agree") return "synchronise the clocks (chrony, NTP), then try again";
    if (gate == "lifetimes_over") return "wait until the last copied row with a lifetime has ended";
    if (gate == "tombstones_kept") return "ALTER TABLE ... WITH gc_grace_seconds = ... on the target";
    if (gate == "ttls_known") return "choose a rule for each table in the setting collection-ttl";
    if (gate == "reads_mergeable") return "restrict these reads to one tenant, or set unmergeable-reads";
    if (gate == "source_compared") return fmt::format("penumbra verify {}", migration);
    return {};
}

std::string remedy_of(const boost::json::value& refusal, const Command& command) {
    const auto named = text(refusal, "name");
    const auto name = named == "-" ? printable(command.name) : named;
    std::string steps;
    for (const auto& gate : list(refusal, "gates")) {
        if (truth(gate, "passed")) continue;
        const auto step = opens(text(gate, "gate"), text(gate, "detail"), name);
        // Two gates may ask for the same.
        if (!step.empty() && steps.find(step + "\n") == std::string::npos) steps += fmt::format("  {}\n", step);
    }
    if (!steps.empty()) return "To open what is closed:\n" + steps;

    const auto code = text(refusal, "error/code");
    if (code == "not_found") {
        return command.verb == Verb::tenant_show ? "`penumbra tenant list` shows the tenants that a migration names.\n"
                                                 : "`penumbra migration list` shows what there is.\n";
    }
    if (code == "already_exists") return fmt::format("`penumbra migration show {}` shows it.\n", name);
    // What is created does not exist yet.
    if (code == "conflict" && !command.name.empty() && command.verb != Verb::migration_create)
        return fmt::format("`penumbra migration show {}` names the next step.\n", name);
    if (code == "unavailable" || code == "overloaded" || code == "shutting_down")
        return "Try again in a moment; `penumbra status` shows what is down.\n";
    if (code == "timeout") return "Try again; `penumbra status` shows whether a cluster is slow or down.\n";
    // Of a request that is wrong in itself the server's sentence names the mistake, and its remedy is for programs.
    const auto remedy = text(refusal, "remedy");
    return remedy == "-" || remedy.empty() || count(refusal, "status") == 400 ? "" : "What to do: " + remedy + "\n";
}

std::string next_command(const json::value& migration) {
    const auto name = text(migration, "name");
    const auto phase = text(migration, "phase");
    const auto next = text(migration, "next");
    if (const auto* job = find(migration, "job"); job && job->is_object())
        return fmt::format("penumbra job {} {}", truth(*job, "paused") ? "resume" : "watch", name);
    if (next == "-") return "";
    const bool shadowed = phase != "source_only";
    if (shadowed && count(migration, "set_aside") > 0) return fmt::format("penumbra rejected list {}", name);
    const auto counts = [&](std::string_view what, std::string_view good) {
        return text(migration, fmt::format("{}/state", what)) == good &&
               text(migration, fmt::format("{}/outdated", what)) == "-";
    };
    if ((phase == "shadow_async" || phase == "shadow_sync") && !counts("copy", "done"))
        return fmt::format("penumbra copy {}", name);
    if ((phase == "shadow_sync" || phase == "target_primary") && !counts("verify", "clean")) {
        const bool differ = text(migration, "verify/state") == "differences";
        return fmt::format("penumbra verify {}{}", name, differ ? " --repair" : "");
    }
    if (next == "target_only") return fmt::format("penumbra complete {}", name);
    return fmt::format("penumbra switch {} --to {}", name, next);
}

std::string next_step(const json::value& migration) {
    constexpr std::string_view kProgram = "penumbra ";
    auto command = next_command(migration);
    if (command.empty()) return "-";
    command.erase(0, kProgram.size());
    const auto name = " " + text(migration, "name");
    if (const auto at = command.find(name); at != std::string::npos) command.erase(at, name.size());
    return command;
}

}  // namespace penumbra::cli
