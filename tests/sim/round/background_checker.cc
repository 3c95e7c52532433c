#include "sim/round/background_checker.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/capacities.h"
#include "sim/os/simulation.h"
#include "sim/steps/step.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

/// Penumbra starts the verify that follows a copy after 10 s.
constexpr Seconds kFollowUp{15};
/// Penumbra doubts the writes of 30 s before the last of its checks, which are 2 s apart.
constexpr Seconds kRecent{35};
/// A takeover that has waited for etcd ends this soon, also if its first candidate withdraws.
constexpr Seconds kTakeover{5};
/// The ranges of a lost worker are pending for 30 s. A new leader doubts their table for 30 s more.
constexpr Seconds kLostLease{65};
/// The verify of one tenant reads more than this.
constexpr std::size_t kMostColdRows = 80;
/// The budget that the manual states for one table: 128 points, each with two keys and a row on four replicas.
constexpr std::size_t kSampleRows = 128 * 6;

/// A sample limits each read. Scans use pages.
bool is_of_sample(const Read& read) {
    return read.statement.starts_with("SELECT DISTINCT") ? read.statement.find(" LIMIT ") != std::string::npos
                                                         : !read.is_range && read.statement.ends_with(" LIMIT 1");
}

}  // namespace

void BackgroundChecker::observe(const Read& read) {
    if (read.keyspace == kForeignKeyspace || read.keyspace == kDecoyKeyspace)
        world_.history.violate({"foreign_data_touched", "Penumbra reads another team's rows: " + read.statement});
    if (read.table != kColdTable) return;
    const bool is_sample = is_of_sample(read);
    // The rest of a wide partition is read by its key, so it counts as the range that found it.
    if (read.is_range && !is_sample) is_looking_up_ = read.is_one_token;
    // After a restart Penumbra looks up the last partitions that it has written, which may be the cold table's.
    const bool is_witness = !is_sample && is_looking_up_ && cold_is_synced_at_ != Nanos::zero();
    if (!may_scan_ && !is_witness) (is_sample ? cold_rows_sampled_ : cold_rows_read_) += read.rows;
}

void BackgroundChecker::observe(const Change& change) {
    if (change.keyspace == kDecoyKeyspace)
        world_.history.violate({"foreign_data_touched", "Penumbra writes to the decoy: " + change.statement});
    if (change.table == kColdTable) cold_is_synced_at_ = elapsed() + kRecent;
}

void BackgroundChecker::check() {
    if (world_.site(Side::source).cluster().catalog().table(kForeignKeyspace, "wages"))
        world_.history.violate({"foreign_data_touched", "Penumbra has created another team's table on the source"});
    check_decoy();
    const bool has_seen_jobs = check_jobs();
    update_explanations(has_seen_jobs);
    note_takeover();
    check_scans();
}

void BackgroundChecker::check_decoy() {
    const auto decoy = world_.decoy();
    if (decoy.tables.empty() && !world_.rebuilt.empty()) return;
    // A power loss or a change of the ring may take rows, as it does in any keyspace.
    const bool may_lose_rows = world_.has_lost_tombstones || world_.features.has(Feature::spare_nodes);
    if (decoy.tables != world_.first_decoy.tables || (decoy.rows != world_.first_decoy.rows && !may_lose_rows))
        world_.history.violate({"foreign_data_touched", "the target's own keyspace shop has changed"});
}

bool BackgroundChecker::check_jobs() {
    const auto listed = JobView::last_id(world_.deployment);
    const auto newest = listed.value_or(last_job_);
    last_job_ = std::min(last_job_, newest);  // A restored state repeats numbers.
    while (last_job_ < newest) running_jobs_.insert(++last_job_);
    for (const auto* partition : world_.application.tables.partitions()) {
        auto& created_at = created_at_job_.try_emplace(partition, newest).first->second;
        created_at = std::min(created_at, newest);
    }
    std::set<std::string> copied_later;
    for (const auto id : std::vector(running_jobs_.rbegin(), running_jobs_.rend())) {
        const auto job = JobView::fetch(world_.deployment, id);
        if (!job || !job->is_running) running_jobs_.erase(id);
        if (job && job->kind == "copy") copied_later.insert(job->migration);
        if (job && job->kind == "verify" && !copied_later.contains(job->migration)) check_differences(id, *job);
    }
    return listed.has_value();
}

void BackgroundChecker::check_differences(std::uint64_t id, const JobView& job) {
    const auto* const migration = world_.view.find(job.migration);
    if (!migration || job.differences.empty()) return;
    world_.history.count("verifies with differences judged");
    for (const auto* partition : world_.partitions_of(job.migration)) {
        if (id <= created_at_job_.at(partition)) continue;
        const bool was_copied = migration->is_copied || copied_.contains(partition);
        if (!was_copied || migration->rejected > 0 || world_.may_differ.contains(partition)) continue;
        for (const auto& [table, key, whole_row, text, is_newer_on_shadow] : job.differences) {
            if (table != partition->table().full_name() || !partition->has_key(key)) continue;
            // A shadow that may have the only copy keeps its copied locks until a verify discards them.
            const bool is_kept_lock = whole_row && is_newer_on_shadow && partition->may_have_expired(*whole_row);
            if (is_kept_lock || (whole_row && partition->was_blurred(*whole_row))) {
                world_.history.count_excuse("hidden_row_marker");
            } else {
                world_.history.report({"unexplained_difference", "a verify found " + text, partition->name()});
            }
        }
    }
}

/// A verify is judged by what was known before it ended. So no explanation ends while a job may be unseen.
void BackgroundChecker::update_explanations(bool has_seen_jobs) {
    const bool is_calm = world_.disturbances.was_calm_since(elapsed());
    if (has_seen_jobs) copied_.clear();
    for (const auto* partition : world_.application.tables.partitions()) {
        const auto* const owner = world_.owner_of(*partition);
        if (!owner || !owner->is_shadowed()) {
            // The target keeps the rows of an earlier attempt. It gets no write, not even one that is applied late.
            if (!shadowed_.contains(partition) && !partition->has_unknown_write()) continue;
            world_.may_differ.insert(partition);
            world_.ever_differed.insert(partition);
            continue;
        }
        shadowed_.insert(partition);
        // A verify cannot know the rows of spilled resyncs, and waits for them only while the replay advances.
        const bool has_spilled = owner->pending > capacities().pending_window;
        if (owner->rejected > 0 || has_spilled) world_.may_differ.insert(partition);
        if (!has_seen_jobs || owner->sync != "in_step") continue;
        copied_.insert(partition);
        if (is_calm && !owner->has_job && owner->pending == 0 && !partition->is_excused &&
            !partition->has_unknown_write())
            world_.may_differ.erase(partition);
    }
}

/// A proxy that has lost contact with etcd cannot rule out that it missed an announcement of the former leader.
void BackgroundChecker::note_takeover() {
    if (world_.view.term <= term_) return;
    term_ = world_.view.term;
    // A new leader knows only the tables, so it dates their last writes to its takeover.
    if (checked_at_ < cold_is_synced_at_) cold_is_synced_at_ = elapsed() + kRecent;
    if (world_.etcd_restarted_at && checked_at_ < *world_.etcd_restarted_at + kTakeover) world_.allow_scans();
    if (world_.worker_lost_at && checked_at_ < *world_.worker_lost_at + kLostLease) world_.allow_scans();
}

/// An element that has expired on only one cluster makes a restarted one look as if it had returned from older files.
bool BackgroundChecker::has_guessed_ttl() const {
    return std::ranges::any_of(world_.application.tables.partitions(), [this](const Partition* partition) {
        const auto* const owner = world_.owner_of(*partition);
        return owner && partition->has_ttl_named_in(owner->unknown_ttls);
    });
}

/// No client writes the cold table. It may be read again after a command, after the loss of a whole disk, or after a
/// fault of a cluster that began soon after its copy.
void BackgroundChecker::check_scans() {
    const auto& migrations = world_.view.migrations;
    const bool scans_always = world_.features.has(Feature::continuous_verify) || world_.features.has_default_watches();
    const auto is_working = [](const MigrationView& migration) {
        return migration.has_job || (migration.is_shadowed() && migration.sync != "in_step");
    };
    // A node that drops the connection of a check counts as silent, so its writes do not count as synced.
    const auto had_fault = [this](routing::Side side) {
        return world_.disturbances.has_fault(to_string(side)) || world_.site(side).was_killed(checked_at_, elapsed());
    };
    const bool has_fault =
        std::ranges::any_of(routing::kSides, had_fault) || world_.connections_dropped_at >= checked_at_;
    // A proxy dates the last writes of its predecessor to its own start.
    const bool was_away = world_.proxy_restarted_at >= checked_at_ ||
                          (world_.has_rebooted_proxy && world_.disturbances.was_proxy_stalled_since(checked_at_));
    const bool is_unsynced = std::exchange(checked_at_, elapsed()) < cold_is_synced_at_;
    if (has_fault && has_guessed_ttl()) world_.allow_scans();
    if (is_unsynced && (has_fault || was_away)) cold_is_synced_at_ = elapsed() + kRecent;
    if (scans_always || is_unsynced || elapsed() < world_.scans_allowed_at + kFollowUp ||
        world_.scans_allowed_at != allowed_at_) {
        may_scan_ = true;
        cold_rows_read_ = cold_rows_sampled_ = 0;
    } else if (!world_.view.has_running_rollout() && std::ranges::none_of(migrations, is_working)) {
        may_scan_ = false;
    }
    allowed_at_ = world_.scans_allowed_at;
    if (may_scan_) counted_since_ = elapsed();
    if (!may_scan_ && world_.features.has(Feature::cold_table)) world_.history.count("steps with scans judged");
    const auto samples = static_cast<std::size_t>((elapsed() - counted_since_) / sample_period(world_.features)) + 1;
    if (cold_rows_read_ <= kMostColdRows && cold_rows_sampled_ <= samples * kSampleRows) return;
    world_.history.report(
        {"needless_scan", fmt::format("Penumbra has read {} and sampled {} rows of shop.{}, which no event touched",
                                      cold_rows_read_, cold_rows_sampled_, kColdTable)});
}

}  // namespace penumbra::sim::rounds
