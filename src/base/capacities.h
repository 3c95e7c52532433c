#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string_view>
#include <utility>
#include <vector>

namespace penumbra {

/// The sizes at which Penumbra evicts, spills or changes its method. They are no settings. Tests choose small values,
/// so that a short run passes each of them.
struct Capacities {
    /// The default of a capacity that only lowers a value which a setting or the load determines.
    static constexpr std::size_t kUnbounded = std::numeric_limits<std::size_t>::max();

    /// Statement shapes that the gates keep. A text counts once more for each 512 bytes, so one count takes at most
    /// 1 KiB. Past it the oldest ones are tried on both clusters, and the harmless ones are dropped. At least 1.
    std::size_t statement_shapes = 32'768;
    /// Further shapes, which wait for that check or have failed it. Past it the table with the most shapes
    /// loses them all, and gets a proxy::UsageGap.
    std::size_t unchecked_statements = 98'304;
    /// Statement shapes that the shadow refused or executed differently, at most 2.3 KiB each. Past it the table gets a
    /// gap.
    std::size_t incidents = 4096;
    /// Pairs of a user and a password, about 0.5 KiB each. Past it all tables get a gap.
    std::size_t users = 32'768;
    /// Combinations of user, table and permission, about 200 bytes each and 50 in the state. Past it the table gets a
    /// gap. It holds 5,000 users that read and write 25 tables each, or 64 users of 2,000 tables.
    std::size_t user_permissions = 262'144;
    /// Combinations of user, table and guardrail. Past it the table gets a gap.
    std::size_t guardrail_demands = 262'144;
    /// Pairs of shape and user that a shard reports only once in 20 s, about 16 bytes each. It reports each use of the
    /// others, which costs a lock.
    std::size_t reported_uses = 200'000;
    /// Bytes of each of the 64 notes that store the entries above. The table of an entry that does not fit has a gap
    /// after a restart.
    std::size_t stored_usage_bytes = 384 << 10;
    /// Observations of one kind that name a statement or a migration, about 200 bytes and the statement each. Past it
    /// they name only the table. At least 1. 5,000 migrations of 2,000 shared tables would need 1 GB of state for a
    /// kind, so further pairs cost one entry for each table and one for each migration: see Capacity::observed_pairs.
    std::size_t observations_per_kind = 8192;
    /// Combinations of statement shape, migration and primary that the write sampler of a shard tracks, about 64 bytes
    /// each. At least 1.
    std::size_t sampled_write_keys = 131'072;
    /// Rejected writes of a migration that is still sampled. Each question of the sampler reads them.
    std::size_t sampled_rejections = 256;
    /// Statement shapes that a shard of a follower knows the leader to have seen. Past it the shard forgets them all.
    std::size_t shown_statements = 32'768;
    /// Open writes in one report of a follower. Past it the leader waits for the younger ones whatever their rows.
    std::size_t reported_writes = 8192;
    /// Dropped users that wait until each shard has closed their connections.
    std::size_t dropped_users = 16'384;

    /// Pending entries of a cluster that the replay has in memory. Younger ones are only on disk. At least 1.
    std::size_t pending_window = 16'384;
    /// The same for its follow-ups, of which one scope gets half. A switch waits while its scope has some on disk.
    std::size_t follow_ups = 32'768;
    /// Finished resyncs that are remembered while their scope has younger entries on disk. At least 1.
    std::size_t remembered_resyncs = 65'536;
    /// Entries that cannot leave memory: those in flight, the rejected ones, ranges and logged batches. Past it token
    /// ranges stand for writes. Below this bound `memory-budget` decides, whose default allows 262,144 for each shard.
    /// At least 1.
    std::size_t pending_entries = kUnbounded;
    /// Bytes of a journal segment. A quarter of `journal.quota` also bounds it. At least 512.
    std::uint64_t journal_segment_bytes = 64 << 20;
    /// Expiries of key-only rows, such as locks, that are kept while token ranges stand for writes. At least 1.
    std::size_t row_marker_expiries = 50'000;
    /// Keys of copied rows that may have a hidden TTL. Past it their tables are scanned. At least 1.
    std::size_t key_only_rows = 250'000;
    /// Rows that a write may leave without cells, about 250 bytes each. Past it their tables are scanned.
    std::size_t cell_removals = 100'000;
    /// Bytes of the undo log. Below this bound `undo.quota` decides, which is at least 1 MiB. The empty log has about
    /// 32 KiB and optional entries get half of the bytes, so at least 73,728.
    std::size_t undo_bytes = kUnbounded;
    /// Logins that are kept for writes which the primary did not confirm. The oldest write loses its login. At least 1.
    std::size_t senders = 100'000;
    /// Coverage records of a cluster. Past it one record replaces those that are older than the pending writes.
    std::size_t coverage_records = 65'536;
    /// Pending writes of a partition that a resync reads for the timestamps of list elements. At least 1.
    std::size_t list_writes = 4096;
    /// Stray timestamps of each cluster that a switch adds to the state. The older ones count for all partitions.
    std::size_t recorded_strays = 256;
    /// Token ranges of a doubt in memory, 16 bytes each. A minute of 50,000 writes a second fits.
    std::size_t doubt_ranges = std::size_t{4} << 20U;
    /// Token ranges of a doubt in the state, about 80 bytes each. Each table needs one, or all rows are in doubt.
    std::size_t stored_doubt_ranges = 4096;
    /// The same for a migration of named tenants, of which thousands share the tables. Each of 5,000 gets 300 writes in
    /// the 30 s that a power loss can harm.
    std::size_t stored_tenant_doubt_ranges = 512;

    /// Pools past `max-pools`, of each shard and cluster. Each has one connection, so together they cost about as much
    /// as 256 pools on 30 nodes.
    std::size_t narrow_pools = 8192;
    /// Statements that background work has prepared, of each shard and cluster. A table needs about ten.
    std::size_t background_statements = 32'768;

    /// Rows in one request for a token range of Cassandra, if they can be large. A scan reads the rest of a partition
    /// that fills a request alone. At least 1.
    std::size_t scan_rows_per_partition = 64;
    /// Partition keys that a scan must have listed before it may read token ranges for a large share. At least 1.
    std::size_t scan_sample_keys = 32;
};

/// Any thread.
const Capacities& capacities();
/// Only for tests. Call it while no server runs, since nothing synchronizes it with the readers.
void set_capacities(const Capacities& values);

/// The capacities past which Penumbra evicts, spills, slows down or refuses. The names are the label `capacity` of
/// `penumbra_capacity_exceeded_total`.
enum class Capacity : std::uint8_t {
    statement_shapes,
    unchecked_statements,
    incidents,
    users,
    user_permissions,
    reported_uses,
    stored_usage_bytes,
    observations_per_kind,
    sampled_write_keys,
    guardrail_demands,
    sampled_rejections,
    observed_pairs,  ///< the part of Capacities::observations_per_kind that names a table and a migration
    shown_statements,
    reported_writes,
    dropped_users,

    pending_window,
    follow_ups,
    remembered_resyncs,
    pending_entries,
    row_marker_expiries,
    key_only_rows,
    cell_removals,
    undo_bytes,
    undo_expiries,
    journal_bytes,
    journal_queue,
    senders,
    coverage_records,
    list_writes,
    listed_partitions,
    recorded_strays,
    recent_writes,
    stored_doubt_ranges,
    doubt_ranges,
    timestamp_slots,
    emptied_tables,

    pools,
    narrow_pools,
    queued_requests,
    client_requests,
    prepared_statements,
    cached_texts,
    background_statements,
};

/// Counts one item that did not fit. Any thread. It is one atomic increment.
void count_exceeded(Capacity capacity);
/// The count of each capacity since the process started. Any thread.
std::vector<std::pair<std::string_view, std::uint64_t>> exceeded_counts();

}  // namespace penumbra
