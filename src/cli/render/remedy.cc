#include "cli/render/remedy.h"

#include <fmt/format.h>

#include "cli/render/standing.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// Empty unless the refused move changes the primary.
std::string failover_remedy(const boost::json::value& refusal, std::string_view migration) {
    const auto from = text(refusal, "from");
    const auto to = text(refusal, "to");
    if (primary_of(from) == primary_of(to)) return {};
    return fmt::format(
        "If the {} is lost: penumbra failover {} --to {}\n"
        "Your command with --force --reason TEXT fails over too.\n",
        primary_of(from), migration, primary_of(to));
}

}  // namespace

std::string_view job_for(std::string_view gate, std::string_view detail) {
    if (gate == "in_step") return detail.find("penumbra copy") != std::string_view::npos ? "copy" : "verify";
    return gate == "copied" ? "copy" : gate == "verified" ? "verify" : "";
}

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
    if (gate == "in_step") {
        const auto job = job_for(gate, detail);
        const bool repairs = job == "verify" && detail.find("--repair") != std::string_view::npos;
        return fmt::format("penumbra {} {}{}", job, migration, repairs ? " --repair" : "");
    }
    if (gate == "no_job_running") return fmt::format("penumbra job watch {}", migration);
    if (gate == "nothing_set_aside") return fmt::format("penumbra rejected list {}", migration);
    if (gate == "journal_drained") return "penumbra journal status        shows how fast pending writes are replayed";
    if (gate == "schemas_agree") return "penumbra schema diff           then `penumbra schema copy`";
    if (gate == "clusters_reachable" || gate == "target_reachable")
        return "penumbra status                shows which nodes are down";
    if (gate == "clocks_agree") return "synchronise the clocks (chrony, NTP), then try again";
    if (gate == "lifetimes_over") return "wait until the TTL of the last copied row has expired";
    if (gate == "users_ready") return "penumbra roles diff            then `penumbra roles copy`";
    if (gate == "statements_ready") return "change these statements in the application";
    if (gate == "indexes_built") return "wait until every node has built them; `penumbra run --wait` does";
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
    std::string failover;
    for (const auto& gate : list(refusal, "gates")) {
        if (truth(gate, "passed")) continue;
        if (text(gate, "gate") == "clusters_reachable") failover = failover_remedy(refusal, name);
        const auto step = opens(text(gate, "gate"), text(gate, "detail"), name);
        // Two gates may ask for the same.
        if (!step.empty() && steps.find(step + "\n") == std::string::npos) steps += fmt::format("  {}\n", step);
    }
    if (!steps.empty()) return "To open the closed gates:\n" + steps + failover;

    const auto code = text(refusal, "error/code");
    if (find(refusal, "fleet")) return "`penumbra fleet` shows the proxies and etcd, also without a leader.\n";
    if (code == "not_found" && command.verb == Verb::fleet)
        return "This proxy is too old for `penumbra fleet`. Name an upgraded one with --admin.\n";
    if (code == "not_found") {
        return command.verb == Verb::tenant_show ? "`penumbra tenant list` shows the tenants that a migration names.\n"
                                                 : "`penumbra migration list` shows all migrations.\n";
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

}  // namespace penumbra::cli
