#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "sync/scan/lessor.h"

/// What the leader and a member tell each other about leased splits. README.md has the protocol.
namespace penumbra::sync {

/// What all splits of a job share. A member gets it once.
struct LeasedJob {
    std::uint64_t id = 0;
    Reads reads = Reads::primary;  ///< a copy reads the primary, and a verify both clusters
    routing::ScopeId scope_id;
    routing::Scope scope;
    std::string tenant_columns;  ///< routing::TenantColumns::text()
    routing::Side primary = routing::Side::source;
    std::int64_t unknown_timestamp = 0;
    bool probes_ttls = false;
    std::optional<EveryReplica> every_replica = std::nullopt;
};

struct LeasedSplit {
    std::uint64_t job = 0;
    std::string keyspace;
    std::string table;
    Bytes digest;  ///< see digest_of()
    TokenRange range;
    std::vector<PartitionKey> partitions;
    std::vector<RowKey> last_rows;
    ReadMethod method = ReadMethod::full;
    std::optional<TtlRule> ttl_rule;
    bool has_collection_ttl = false;  ///< the leader has the observation of that name
    std::uint64_t writes_in_flight = 0;
    std::int32_t page_rows = 0;
};

/// A member whose schema gives another digest would copy other columns than the leader.
Bytes digest_of(const TableShape& shape);

/// The whole truth about one member's leases. The member ends every lease that is not listed.
struct LeaseOrder {
    struct Lease {
        std::uint64_t id = 0;
        std::optional<LeasedSplit> split;  ///< only in the first order that lists the lease
        bool is_revoked = false;
        bool is_paused = false;
        std::uint64_t rows_per_second = 0;  ///< 0 is no limit
        std::uint64_t bytes_per_second = 0;
    };

    std::uint64_t lessor = 0;  ///< random, for one workflow of one leader
    std::uint64_t round = 0;
    /// The member may write for `valid_for`, from the time at which it answered the order of `echo`.
    std::uint64_t echo = 0;
    Nanos valid_for{0};
    std::vector<LeasedJob> new_jobs;
    std::vector<std::uint64_t> jobs;  ///< the member forgets the others
    std::vector<Lease> leases;
};

struct LeaseReport {
    struct Observed {
        Observation::Kind kind = Observation::Kind::key_only_rows;
        std::int64_t at = 0;
    };
    struct Lease {
        std::uint64_t id = 0;
        /// Every page that began before the order of this round has ended.
        std::uint64_t settled_round = 0;
        std::uint64_t rows = 0;
        ReadCounts read;
        std::optional<RowKey> last;  ///< all rows up to this one are handled
        std::vector<Observed> observed;
        std::optional<Lessor::Result> result;  ///< set when the member has no request of the split in flight
    };

    bool is_ready = false;                      ///< the member reaches both clusters
    std::array<Pacer::Recorded, 2> requests{};  ///< by Side, since the last report
    std::vector<Lease> leases;
};

}  // namespace penumbra::sync
