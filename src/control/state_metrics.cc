#include "control/state_metrics.h"

#include <algorithm>

namespace penumbra::control {

using routing::Side;

namespace {

void collect_jobs(const Migrations& migrations, metrics::MetricWriter& out) {
    const auto count = [&](std::string_view kind, std::string_view state, auto is_so) {
        const auto found = std::ranges::count_if(migrations, [&](const auto& one) { return is_so(one.second); });
        out.gauge("penumbra_jobs", "Migrations whose last copy or verify is running, has failed or was stopped.",
                  static_cast<double>(found), {{"kind", kind}, {"state", state}});
    };
    count("copy", "running", [](const Migration& one) { return one.copy.state == CopyState::running; });
    count("copy", "failed", [](const Migration& one) { return one.copy.state == CopyState::failed; });
    count("verify", "running", [](const Migration& one) { return one.verify.state == VerifyState::running; });
    count("verify", "failed", [](const Migration& one) { return one.verify.state == VerifyState::failed; });
}

double age_of(WallMicros at, WallMicros now) {
    return at == 0 ? 0.0 : static_cast<double>(now - at) / 1e6;
}

}  // namespace

void collect_migrations(const Book& book, const OwedWrites& pending, metrics::MetricWriter& out) {
    out.gauge("penumbra_epoch", "Increases with every change of phase or scope.",
              static_cast<double>(book.epoch.value()));
    const auto now = Shard::here().clock().wall_micros();
    for (const auto& [id, migration] : book.all()) {
        for (const auto phase : routing::kPhases) {
            out.gauge("penumbra_migration_phase", "1 for the phase that the migration is in.",
                      migration.phase == phase ? 1 : 0,
                      {{"migration", migration.name}, {"phase", routing::to_string(phase)}});
        }
        for (const auto side : {Side::source, Side::target}) {
            const auto owed = pending.of(side, id);
            const std::string_view cluster = routing::to_string(side);
            out.gauge("penumbra_migration_owed", "Pending writes in the journal for the cluster.",
                      static_cast<double>(owed.entries), {{"migration", migration.name}, {"cluster", cluster}});
            out.gauge(
                "penumbra_migration_oldest_owed_seconds",
                "Age of the oldest pending write for the cluster. Only the journal's disk holds such writes for it.",
                age_of(owed.oldest_appended_at, now), {{"migration", migration.name}, {"cluster", cluster}});
            out.gauge("penumbra_migration_set_aside", "Writes that the cluster rejected. They wait for an operator.",
                      static_cast<double>(owed.set_aside), {{"migration", migration.name}, {"cluster", cluster}});
        }
    }
    collect_jobs(book.all(), out);
}

void collect_journal(const OwedWrites& pending, std::uint64_t quota, const storage::DiskRoom::Look& disk,
                     std::optional<double> covers_seconds, metrics::MetricWriter& out) {
    const auto now = Shard::here().clock().wall_micros();
    const auto total = pending.total();
    out.gauge("penumbra_journal_owed", "Pending writes: shadow writes that are not acknowledged yet.",
              static_cast<double>(total.entries));
    out.gauge("penumbra_journal_set_aside", "Writes that a cluster rejected.", static_cast<double>(total.set_aside));
    out.gauge("penumbra_journal_oldest_owed_seconds", "Age of the oldest pending write.",
              age_of(total.oldest_appended_at, now));
    out.gauge("penumbra_journal_bytes", "Size of the journal on disk.", static_cast<double>(pending.bytes()));
    if (quota > 0)
        out.gauge("penumbra_journal_quota_bytes",
                  "Journal size above which token ranges are resynced instead of replaying single writes.",
                  static_cast<double>(quota));
    if (covers_seconds)
        out.gauge("penumbra_journal_covers_seconds",
                  "Length of a shadow outage that the journal has room for, at the write rate of the last minute.",
                  *covers_seconds);
    out.gauge("penumbra_state_disk_free_bytes", "Free space on the disk of the state directory.",
              static_cast<double>(disk.free));
    out.gauge("penumbra_state_disk_low",
              "1 while the disk of the state directory is nearly full. Pending writes then become token range resyncs.",
              disk.low ? 1 : 0);
}

}  // namespace penumbra::control
