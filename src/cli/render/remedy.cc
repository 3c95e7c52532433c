#include "cli/render/remedy.h"

#include <fmt/format.h>

#include "cli/render/standing.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// Empty unless the refused move changes the primary, to a cluster that `detail` does not report as unreachable.
std::string failover_remedy(const boost::json::value& refusal, std::string_view migration, std::string_view detail) {
    const auto from = text(refusal, "from");
    const auto to = text(refusal, "to");
    if (primary_of(from) == primary_of(to) || detail.starts_with(primary_of(to))) return {};
    return fmt::format(
        "If the {} is lost: penumbra failover {} --to {}\n"
        "Your command with --force --reason TEXT fails over too.\n",
        primary_of(from), migration, primary_of(to));
}

}  // namespace

std::string remedy_of(const boost::json::value& refusal, const Command& command) {
    const auto named = text(refusal, "name");
    const auto name = named == "-" ? printable(command.name) : named;
    std::string steps;
    std::string failover;
    for (const auto& gate : list(refusal, "gates")) {
        if (truth(gate, "passed")) continue;
        if (text(gate, "gate") == "clusters_reachable" && !find(gate, "measured"))
            failover = failover_remedy(refusal, name, text(gate, "detail"));
        const auto step = text(gate, "remedy");
        // Two gates may ask for the same.
        if (step != "-" && steps.find(step + "\n") == std::string::npos) steps += fmt::format("  {}\n", step);
    }
    if (!steps.empty()) return "To open the closed gates:\n" + steps + failover;
    if (!failover.empty()) return failover;

    const auto code = text(refusal, "error/code");
    if (find(refusal, "fleet")) return "`penumbra fleet` shows the proxies and etcd, also without a leader.\n";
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
