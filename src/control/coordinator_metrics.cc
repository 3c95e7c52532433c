#include <algorithm>

#include "control/coordinator.h"

namespace penumbra::control {

using routing::Side;

namespace {

void collect_jobs(const Migrations& migrations, metrics::MetricWriter& out) {
    const auto count = [&](std::string_view kind, std::string_view state, auto is_so) {
        const auto found = std::ranges::count_if(migrations, [&](const auto& one) { return is_so(one.second); });
        out.gauge("penumbra_jobs", "Migrations whose last copy or verify is running, or failed or was stopped.",
                  static_cast<double>(found), {{"kind", kind}, {"state", state}});
    };
    count("copy", "running", [](const Migration& one) { return one.copy.state == CopyState::running; });
    count("copy", "failed", [](const Migration& one) { return one.copy.state == CopyState::failed; });
    count("verify", "running", [](const Migration& one) { return one.verify.state == VerifyState::running; });
    count("verify", "failed", [](const Migration& one) { return one.verify.state == VerifyState::failed; });
}

}  // namespace

Task<void> Coordinator::collect(metrics::MetricWriter* out) {
    const auto traffic = co_await surroundings_.data_plane.traffic();
    out->gauge("penumbra_epoch", "Grows with every change of phase or scope.",
               static_cast<double>(book_.epoch.value()));
    const auto now = Shard::here().clock().wall_micros();
    const auto age = [now](std::int64_t at) { return at == 0 ? 0.0 : static_cast<double>(now - at) / 1e6; };
    for (const auto& [id, migration] : book_.all()) {
        for (const auto phase : routing::kPhases) {
            out->gauge("penumbra_migration_phase", "1 for the phase that the migration is in.",
                       migration.phase == phase ? 1 : 0,
                       {{"migration", migration.name}, {"phase", routing::to_string(phase)}});
        }
        for (const auto side : {Side::source, Side::target}) {
            const auto owed = surroundings_.owed.of(side, id);
            const std::string_view cluster = routing::to_string(side);
            out->gauge("penumbra_migration_owed", "Shadow writes that the journal holds for the cluster.",
                       static_cast<double>(owed.entries), {{"migration", migration.name}, {"cluster", cluster}});
            out->gauge("penumbra_migration_oldest_owed_seconds",
                       "Age of the oldest of these: what a loss of the journal's disk would cost, in time.",
                       age(owed.oldest_appended_at), {{"migration", migration.name}, {"cluster", cluster}});
            out->gauge("penumbra_migration_set_aside", "Of these: refused for good, waiting for an operator.",
                       static_cast<double>(owed.set_aside), {{"migration", migration.name}, {"cluster", cluster}});
        }
    }
    collect_jobs(book_.all(), *out);
    health_.collect(*out);
    failover_.collect(*out);
    const auto total = surroundings_.owed.total();
    out->gauge("penumbra_journal_owed", "Shadow writes that are not acknowledged yet.",
               static_cast<double>(total.entries));
    out->gauge("penumbra_journal_set_aside", "Writes that a cluster rejected.", static_cast<double>(total.set_aside));
    out->gauge("penumbra_journal_oldest_owed_seconds", "Age of the oldest pending write.",
               age(total.oldest_appended_at));
    out->gauge("penumbra_journal_bytes", "Size of the journal on disk.",
               static_cast<double>(surroundings_.owed.bytes()));
    if (options_.journal_quota > 0)
        out->gauge("penumbra_journal_quota_bytes", "Size past which ranges of tables are resynced instead of writes.",
                   static_cast<double>(options_.journal_quota));
    out->gauge("penumbra_state_disk_free_bytes", "Room on the disk of the state directory.",
               static_cast<double>(disk_.free));
    out->gauge("penumbra_state_disk_low",
               "1 while that disk is nearly full, and pending writes become ranges of tables.", disk_.low ? 1 : 0);
    constexpr std::string_view kChanges = "Changes of phase that were asked for, by how they ended.";
    out->counter("penumbra_phase_changes_total", kChanges, changes_done_.value(), {{"outcome", "done"}});
    out->counter("penumbra_phase_changes_total", kChanges, changes_refused_.value(), {{"outcome", "refused"}});
    out->counter("penumbra_phase_changes_total", kChanges, changes_failed_.value(), {{"outcome", "failed"}});
    out->histogram("penumbra_phase_change_wait_seconds",
                   "How long requests of a scope were held for a change of its phase.", waits_.snapshot());
    out->gauge("penumbra_client_connections", "Client connections open now.", static_cast<double>(traffic.connections));
    out->counter("penumbra_client_connections_total", "Client connections accepted.", traffic.connections_total);
    out->counter("penumbra_requests_total", "Requests of clients.", traffic.requests);
    out->counter("penumbra_request_errors_total", "ERROR answers given to clients.", traffic.errors);
    out->counter("penumbra_requests_overloaded_total",
                 "Requests that were refused, and answers that were not kept, for want of memory.", traffic.overloaded);
    out->gauge("penumbra_memory_used_bytes", "What requests and answers hold of the memory budget.",
               static_cast<double>(traffic.memory_used));
    out->counter("penumbra_requests_held_total",
                 "Requests that waited for a change of phase, or for rows of their partition.", traffic.held);
    out->gauge("penumbra_longest_hold_seconds", "The longest that a request was held.",
               static_cast<double>(traffic.longest_hold_nanos) / 1e9);
    out->counter("penumbra_requests_held_for_rows_total",
                 "Of the requests held: those that waited because rows of their partition were being made equal.",
                 traffic.held_for_places);
    out->gauge("penumbra_longest_hold_for_rows_seconds", "The longest that a request was held for that.",
               static_cast<double>(traffic.longest_place_hold_nanos) / 1e9);
    out->counter("penumbra_shadow_writes_total", "Writes sent to a shadow.", traffic.shadow_writes);
    out->counter("penumbra_shadow_failures_total", "Of these: not acknowledged, so pending.", traffic.shadow_failures);
    constexpr std::string_view kStrange =
        "Requests that the primary took although our parser does not understand them to their end.";
    out->counter("penumbra_not_understood_total", kStrange, traffic.reads_not_understood, {{"taken_for", "read"}});
    out->counter("penumbra_not_understood_total", kStrange, traffic.writes_not_understood, {{"taken_for", "write"}});
    out->counter("penumbra_shadow_not_sent_total", "Writes pending at once, for the shadow was not answering.",
                 traffic.shadow_not_sent);
    out->counter("penumbra_shadow_given_up_total",
                 "Writes pending before the shadow's time was over, for memory was short.", traffic.shadow_given_up);
    out->gauge("penumbra_shadow_circuits_open", "Shards that hold writes back from a shadow that does not answer.",
               static_cast<double>(traffic.circuits_open));
    for (const auto* view : {&surroundings_.source, &surroundings_.target}) {
        const auto status = view->status();
        const auto name = view == &surroundings_.source ? "source" : "target";
        out->gauge("penumbra_cluster_nodes", "Nodes that the cluster has.", static_cast<double>(status.nodes),
                   {{"cluster", name}});
        out->gauge("penumbra_cluster_nodes_up", "Of these: connected.", static_cast<double>(status.nodes_up),
                   {{"cluster", name}});
    }
}

}  // namespace penumbra::control
