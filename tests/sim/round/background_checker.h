#pragma once

#include <map>
#include <set>
#include <string>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// Judges what background work reads, and what its verifies find. An automatic repair would otherwise hide a bug.
class BackgroundChecker {
  public:
    explicit BackgroundChecker(World& world) : world_(world) {}

    void observe(const Read& read);
    void observe(const Change& change);
    /// Requires a fresh view.
    void check();

  private:
    void check_decoy();
    /// False if Penumbra did not list its jobs, as when etcd fails.
    bool check_jobs();
    void check_differences(std::uint64_t id, const JobView& job);
    void update_explanations(bool has_seen_jobs);
    void note_takeover();
    bool has_guessed_ttl() const;
    void check_scans();

    World& world_;
    std::uint64_t last_job_ = 0;
    std::set<std::uint64_t> running_jobs_;
    /// The newest job when a partition was first seen. Jobs up to it may have read a dropped table of the same name.
    std::map<const Partition*, std::uint64_t> created_at_job_;
    std::set<const Partition*> shadowed_;  ///< at some time, so the target may have their rows
    std::set<const Partition*> copied_;    ///< at the last check that saw the jobs
    Nanos allowed_at_{};                   ///< World::scans_allowed_at at the previous check
    Nanos cold_is_synced_at_{};            ///< Until then a cluster may lose what Penumbra wrote to the cold table.
    Nanos checked_at_{};
    std::uint64_t term_ = 0;  ///< the highest that a check has seen
    bool may_scan_ = true;
    bool is_looking_up_ = false;         ///< The last range that a job read of the cold table was one token.
    std::size_t cold_rows_read_ = 0;     ///< while no scan was allowed
    std::size_t cold_rows_sampled_ = 0;  ///< the same, by samples
    Nanos counted_since_{};
};

}  // namespace penumbra::sim::rounds
