#pragma once

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "control/model/others.h"
#include "control/model/workflow.h"
#include "control/record/record_watch.h"
#include "control/store/book.h"

namespace penumbra::control {

/// Writes this state's entry in the record of both clusters, and takes over from the state that it replaces. Lives on
/// the control shard.
class RecordKeeper {
  public:
    struct Dependencies {
        Book& book;
        RecordWatch* watch = nullptr;  ///< null in a test without clusters
        const Others* fleet = nullptr;
        routing::Phase default_phase = routing::Phase::source_only;
        const routing::TenantColumns& columns;
        const std::vector<std::string>& expected_clients;
        std::function<Task<void>()> publish;
        /// Confirms a restored migration in another phase than its backup has.
        std::function<Task<Status>(routing::ScopeId, routing::Phase)> learn;
    };
    enum class Urgency : std::uint8_t {
        planned,   ///< The change fails unless the new primary has recorded it.
        forced,    ///< The clusters that can are told.
        failover,  ///< Only the new primary is told, if it can be.
    };
    /// The entry stays incomplete, and keeps the tables of a change, while one of these exists.
    using Change = std::shared_ptr<void>;

    explicit RecordKeeper(Dependencies with) : with_(std::move(with)) {}

    /// Call it when the Book is loaded, before the first routes. `force_reason` is that of `serve --force`.
    Task<Status> begin(std::string force_reason);
    /// Gives a new state its id. Call it before anything else of that state is stored.
    Task<Status> identify();
    Task<void> run(StopSignal* stop);
    /// Call it when run() has ended.
    Task<void> end();

    /// The gate `record`, if it is closed for this move.
    Task<std::optional<GateResult>> closed_gate(routing::Scope scope, Move move);
    /// Records that these migrations are about to enter the phase. It holds no request.
    Task<Result<Change>> announce(std::vector<routing::ScopeId> ids, routing::Phase to, Urgency urgency);
    /// RecordWatch::problems(), and what this state lacks of the one that it has replaced.
    std::vector<std::string> problems() const;

  private:
    /// What a cluster has of this state.
    struct Written {
        RecordHead head;
        RecordBody body;
        std::uint64_t read_by = 0;  ///< RecordWatch::View::reads from which on the view has `head`
    };
    using Inputs = std::tuple<routing::Epoch, Schemas, std::set<std::string>>;

    StateIdentity& own() const { return with_.book.service.identity; }
    Schemas schemas() const;
    TableRecords tables() const;
    bool can_write(routing::Side side) const;
    void next_serial();
    RecordHead head_for(routing::Side side, bool is_complete) const;
    Task<Status> review();
    Task<Status> check_serials();
    /// A state without its last serials must have the moved phases that the record has.
    Task<Result<std::string>> why_behind(RecordWatch::Newest latest);
    /// A new state without a source replaces the stopped state that the target has recorded, if there is only one.
    Task<Status> replace_only_state();
    void see_bypasses();
    bool match_missing();
    void update_body();
    Task<Status> synchronize();
    Task<Status> load_written(routing::Side side);
    /// Stores a new serial, and writes `body_` under it. Returns a result for each of the sides.
    Task<std::vector<Status>> write_version(std::vector<routing::Side> sides, bool is_complete, bool with_scopes);
    Task<Status> write_to(routing::Side side, RecordHead head, TableClaims claims,
                          std::optional<std::map<std::string, RecordedScope>> scopes);
    Task<Result<RecordBody>> read_body(RecordWatch::Newest entry);
    /// A restored state replaces the one of its backup.
    Task<Status> take_over_backup();
    void adopt_phases(const RecordHead& head, const RecordBody& body);
    /// Takes over the tables of a stopped state with another id. With `closes_rows`, they wait for their phases.
    Task<Status> take_over_from(std::string state, bool closes_rows);
    Task<Status> store_takeover(std::string reason, bool is_forced);
    Task<void> erase_obsolete_entries();

    const Dependencies with_;
    RecordBody body_;
    std::optional<Inputs> inputs_;                   ///< of `body_`
    std::array<std::optional<Written>, 2> written_;  ///< by Side; nothing: unknown
    std::map<routing::ScopeId, routing::Phase> to_learn_;
    std::size_t changes_ = 0;
    /// The state that this one would replace was alive. Its next restart must not hand it the clusters.
    bool has_met_original_ = false;
    std::map<std::string, std::uint64_t> first_counts_;  ///< of the heartbeats that replace_only_state() has seen
    Turnstile taking_over_;
    Notifier change_ended_;
    Log log_{"control"};
    LogLimit failure_limit_{Seconds(60)};
};

}  // namespace penumbra::control
