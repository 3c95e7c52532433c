#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "control/record/record_table.h"
#include "proxy/data_plane.h"
#include "runtime/turnstile.h"

namespace penumbra::control {

/// Reads the record of both clusters for one process, and renews that process's heartbeat. It closes the tables that
/// another state routes, and stops a process whose state was replaced. Lives on the control shard.
class RecordWatch {
  public:
    static constexpr Seconds kPollInterval{1};
    static constexpr Seconds kHeartbeatLifetime{5};

    struct Options {
        std::array<cluster::Cluster*, 2> clusters = {};  ///< by Side
        std::string keyspace = {};
        routing::Phase default_phase = routing::Phase::source_only;
        routing::TenantColumns columns;
        Heartbeat self = {};  ///< with `place`, `host` and `addresses`
        bool is_fleet = false;
        bool is_forced = false;
        proxy::DataPlane* data_plane = nullptr;  ///< null for a worker, which has no heartbeat
        /// The stored identity, while no RecordKeeper runs. Nothing if a leader is about to choose it.
        std::function<std::optional<StateIdentity>()> stored = {};
    };
    /// What one cluster has.
    struct View {
        RecordIndex index = {};
        std::uint64_t reads = 0;  ///< that have succeeded
        bool is_current = false;  ///< the last read has succeeded
        bool is_missing = false;  ///< the cluster lacks the table
        std::string read_problem = {}, write_problem = {};
    };
    struct Newest {
        RecordHead head;
        routing::Side side = routing::Side::source;
    };

    explicit RecordWatch(Options options);

    /// Reads the record. Call it before the first routes are built.
    Task<void> start();
    Task<void> stop();
    /// `publish` is awaited when the closed tables have changed.
    void on_closures(std::function<Task<void>()> publish) { publish_ = std::move(publish); }
    /// The workflow's identity, or null when it ends. Only a workflow creates the table.
    void follow(const StateIdentity* own);

    void add_closures(routing::Closures& closures);
    /// Why a table of the scope is closed, or an empty text.
    std::string closure_of(const routing::Scope& scope);
    /// The states whose moved tables are closed here, and belong to the scope.
    std::set<std::string> owners_of(const routing::Scope& scope);

    /// The stopped states that shadow an open table of the scope, and whether each has moved rows of other tables.
    std::map<std::string, bool> shadowers_of(const routing::Scope& scope);

    /// Not empty: this process sends nothing to the clusters any more.
    const std::string& stopped() const { return stopped_; }
    void stop_routing(std::string why);
    /// True once if `--force` has kept a replaced state from stopping.
    bool take_override() { return std::exchange(is_overridden_, false); }

    /// Reads both clusters now. With `may_create`, it first creates a missing table.
    Task<void> refresh(bool may_create = false);
    /// The last heartbeats of the processes that have the same source and another state.
    std::vector<Heartbeat> peers() const;
    /// Those of the chosen peers that are alive: each renews its heartbeat `renewals` times from now on. A killed one
    /// costs the rest of kHeartbeatLifetime.
    Task<std::vector<Heartbeat>> await_peers(std::function<bool(const Heartbeat&)> is_chosen,
                                             std::uint64_t renewals = 1);
    bool is_running(const std::string& state) const;
    /// Whether a stopped state of this source claims no table that the source still has.
    bool is_obsolete(const std::string& state) const;
    std::optional<Newest> newest(const std::string& state) const;
    bool has_same_source(const SourceMark& mark, routing::Side read_on) const;
    SourceMark source_mark(routing::Side written_on) const;

    const View& view(routing::Side side) const { return at(side).view; }
    RecordTable& table(routing::Side side) { return at(side).table; }
    bool shares_address(const Heartbeat& peer) const;
    /// Why a cluster that is up cannot keep the record, with the remedy. Empty if it can, or if it is down.
    std::string problem(routing::Side side) const;
    /// A sentence for each reason why this process does not serve a table, or cannot keep the record.
    std::vector<std::string> problems();
    /// Notified after each read.
    const Notifier& changed() const { return changed_; }

  private:
    struct Site {
        RecordTable table;
        View view = {};
        Turnstile reading = {}, creating = {};
        std::uint64_t requests = 0;         ///< that clients had sent at the last renewal
        std::set<std::string> served = {};  ///< `served_` at the last renewal
        SteadyTime next_creation{};
        std::optional<SteadyTime> failing_since = std::nullopt;
    };
    struct Claim {
        std::pair<std::int64_t, std::uint64_t> version;
        TableClaims tables;
    };

    Site& at(routing::Side side) { return side == routing::Side::source ? source_ : target_; }
    const Site& at(routing::Side side) const { return side == routing::Side::source ? source_ : target_; }
    std::optional<StateIdentity> identity() const { return own_ != nullptr ? *own_ : options_.stored(); }
    Task<void> poll(routing::Side side);
    Task<Unit> visit(routing::Side side, bool may_create);
    Task<void> read(routing::Side side);
    Task<Status> read_index(routing::Side side);
    Task<void> create(routing::Side side);
    Task<void> renew(routing::Side side);
    Task<Status> mark_bypasses(routing::Side side, std::uint64_t requests);
    /// Deletes the heartbeat that a killed process of this state has left at this place.
    Task<void> replace_predecessor(routing::Side side);
    std::string why_stopped() const;
    void close_tables();
    const std::vector<routing::ClosedTable>& closed_tables();

    Options options_;
    Site source_, target_;
    const StateIdentity* own_ = nullptr;
    std::function<Task<void>()> publish_;
    std::map<std::string, Claim> claims_;  ///< by state
    cql::SchemaPtr schema_;                ///< of the source, from which the next four come
    std::vector<routing::ClosedTable> closed_;
    std::vector<std::pair<const cql::Table*, std::string>>
        owners_;                    ///< in the order of `closed_`; empty: only shadowed
    std::set<std::string> served_;  ///< the stopped states whose shadowed tables are open
    std::vector<routing::ClosedTable> published_;
    std::string stopped_;
    bool is_started_ = false;
    bool is_overridden_ = false;
    Notifier changed_;
    Log log_{"control"};
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::control
