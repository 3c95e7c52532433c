#include "admin/documents/problem.h"

#include <algorithm>

#include <fmt/format.h>

#include "control/model/unmeasured.h"

namespace penumbra::admin {

using control::MoveGate;

std::string remedy_of(const control::GateResult& closed, const control::ChangeReport& change) {
    const auto& migration = change.migration;
    // Roles go to the target unless the operator says otherwise. That would bring back what the target has revoked.
    const auto* const to = routing::primary_of(change.to) == routing::Side::source ? " --to source" : "";
    if (control::is_unmeasured(closed))
        return "try again when the cluster answers in time; `penumbra run` and `penumbra reverse` wait for that";
    switch (closed.remedy) {
        case control::Remedy::in_detail:
            return {};
        case control::Remedy::await_job:
            return fmt::format("penumbra job watch {}", migration);
        case control::Remedy::copy:
            return fmt::format("penumbra copy {}", migration);
        case control::Remedy::repair:
            return fmt::format("penumbra verify {} --repair", migration);
        case control::Remedy::remove_cause:
            return fmt::format("remove what has stopped the repair, then run `penumbra verify {} --repair`", migration);
        case control::Remedy::discard_newer:
            return fmt::format("penumbra verify {} --discard-newer", migration);
        case control::Remedy::fail_over_to_source:
            return fmt::format("penumbra failover {} --to source", migration);
        case control::Remedy::fail_over_to_target:
            return fmt::format("penumbra failover {} --to target", migration);
        case control::Remedy::decide_rights:
            return fmt::format(
                "revoke the new rights, or set accept-new-rights; `penumbra roles diff{}` shows the differences", to);
        case control::Remedy::await_window:
            return "wait until usage-window has passed, or lower that setting";
        case control::Remedy::usual:
            break;
    }
    switch (closed.gate) {
        case MoveGate::clusters_reachable:
        case MoveGate::target_reachable:
            return "`penumbra status` shows which nodes are down";
        case MoveGate::schemas_agree:
            return "`penumbra schema diff` shows the differences, and `penumbra schema copy` creates what is missing";
        case MoveGate::clocks_agree:
            return "synchronise the clocks of the clusters and of this machine (chrony, NTP)";
        case MoveGate::copied:
            return fmt::format("penumbra copy {}", migration);
        case MoveGate::in_step:
        case MoveGate::verified:
        case MoveGate::source_compared:
            return fmt::format("penumbra verify {}", migration);
        case MoveGate::journal_drained:
            return "wait until the pending writes are replayed; `penumbra journal status` shows the progress";
        case MoveGate::nothing_set_aside:
            return fmt::format("`penumbra rejected list {}` shows the rejected writes", migration);
        case MoveGate::no_job_running:
            return fmt::format("penumbra job watch {}", migration);
        case MoveGate::tombstones_kept:
            return "raise gc_grace_seconds on the target";
        case MoveGate::ttls_known:
            // Each cause has its own remedy, and the detail names it.
            return "do what the gate ttls_known says";
        case MoveGate::other_clients:
            return "disconnect these clients, or add those that write no shadowed row to the setting expected-clients";
        case MoveGate::reads_mergeable:
            return "restrict these reads to one tenant, or set unmergeable-reads";
        case MoveGate::users_ready:
            return fmt::format(
                "`penumbra roles diff{0}` shows the differences, and `penumbra roles copy{0}` adds what is missing",
                to);
        case MoveGate::statements_ready:
            return "change these statements in the application";
        case MoveGate::indexes_built:
            return "wait until every node has built them; `penumbra run --wait` does";
        case MoveGate::record:
            return "do what the gate record says";
        case MoveGate::lifetimes_over:
            return "wait until the copied rows have expired, or give their longest TTL in the setting collection-ttl";
    }
    return {};
}

std::string_view remedy_of(Errc code, const std::vector<std::string>& path) {
    const std::string_view kind = path.size() < 3 ? std::string_view() : std::string_view(path[1]);
    if (code == Errc::not_found) {
        if (kind == "migrations") return "`penumbra migration list` shows all migrations";
        if (kind == "tenants") return "`penumbra tenant list` shows the tenants that belong to a migration";
        if (kind == "jobs") return "`penumbra jobs` shows the last job of each migration";
    }
    if (code == Errc::conflict && kind == "migrations")
        return "`penumbra migration show NAME` shows its phase, its job and the next step";
    return {};
}

std::string remedy_of(const control::ChangeReport& report) {
    const auto* closed = control::deciding_gate(report.gates);
    if (closed != nullptr && closed->gate == MoveGate::clusters_reachable && !control::is_unmeasured(*closed) &&
        routing::primary_of(report.from) != routing::primary_of(report.to) &&
        !closed->detail.starts_with(routing::to_string(routing::primary_of(report.to))))
        return fmt::format("{}. If the primary is lost: `penumbra failover {} --to {}`", remedy_of(*closed, report),
                           report.migration, routing::to_string(routing::primary_of(report.to)));
    return closed == nullptr ? std::string() : remedy_of(*closed, report);
}

}  // namespace penumbra::admin
