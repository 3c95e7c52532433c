#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "proxy/mirror/mirrored_write.h"
#include "proxy/request/client_request.h"
#include "proxy/request/forwarder.h"
#include "proxy/request/gate_passage.h"
#include "proxy/request/leg.h"
#include "proxy/request/response_writer.h"

namespace penumbra::proxy {

class ExchangePool;
struct SplitRequest;

/// Takes one client request through its stages. The parts do the work, and report back through their listeners.
///
///     decode → plan → route ┬→ hand_over()
///                           ├→ Forwarder ────────────────────────────────┐
///                           └→ GatePassage ┬→ split request ─────────────┤
///                                          ├→ primary Leg ───────────────┼→ ResponseWriter → finish
///                                          └→ primary Leg, MirroredWrite ┘
///
/// A request that waits for the schema, a clock, a leader, its turn or a fence is planned and routed again afterwards.
/// Every request gets exactly one response. A mirrored write may outlive its response.
///
/// Exchanges belong to the ExchangePool of their shard, which reuses them with their buffers.
class Exchange final : MirroredWrite::Coordinator, ScopeGate::Waiter, Forwarder::Listener {
  public:
    /// What the pool has counted for this exchange.
    struct Account {
        std::size_t memory = 0;      ///< taken from the shard's budget for the request
        std::size_t idle_bytes = 0;  ///< of its buffers, when the last request ended
        std::uint32_t index = 0;     ///< among the pool's exchanges
    };

    Exchange(ShardServices& shard, ExchangePool& pool);
    Exchange(const Exchange&) = delete;

    /// Copies a QUERY, EXECUTE, BATCH or PREPARE frame and starts. The request may end within this call.
    void begin(ClientPtr client, const cql::FrameView& frame);
    /// The same for a part of a split request. The response goes to `part`.
    void begin(ClientPtr client, SubrequestPtr part);
    /// Plans, routes and sends. It is called again after each wait.
    void start() override;
    /// Starts again after the reload that an unknown table has caused.
    void on_schema_reload(bool has_succeeded);

    void on_request_deadline() override;
    void on_shadow_deadline() override;
    /// The fleet has another leader.
    void on_new_leader();
    /// Stops waiting for that cluster, and drops its late response. Returns true if the client gets a timeout for it.
    bool abandon(routing::Side side);
    /// For a write in flight while `next` becomes the primary. Returns true once the change need not wait for it: the
    /// write has ended, or `next` has applied it.
    bool hand_over_to(routing::Side next, SlowWrites slow);
    /// See ClientRequest::Flags::outlives_lease.
    void outlive_lease() { request_.flags.outlives_lease = true; }
    /// Takes a read out of its gates, and runs it again once they are open.
    void restart_read();
    /// For a request under a Share, after its renewal. A read that the Share has not covered throughout runs again. A
    /// write is added to `open`, and goes to the leader if it is slow and its scope is withheld.
    void review_share(bool has_lapsed, std::vector<SharedWrite>& open);

    /// Only exchanges enter a gate as its waiters.
    static Exchange& of(ScopeGate::Waiter& waiter) { return static_cast<Exchange&>(waiter); }
    static const Exchange& of(const ScopeGate::Waiter& waiter) { return static_cast<const Exchange&>(waiter); }
    bool is_on_shadow() const { return write_.is_on_shadow(); }
    bool is_answered() const { return response_.is_answered(); }
    bool is_split() const { return flags_.is_split; }
    bool may_read_from(routing::Side side) const {
        return request_.is_read() && (flags_.is_split || primary_.side() == side);
    }

    bool is_free() const { return !flags_.is_active; }
    bool may_write_to(const sync::Place& place) const override;
    const ClientRequest& request() const { return request_; }
    const GatePassage& gates() const { return gates_; }
    Account& account() { return account_; }
    /// The capacity that it keeps for the next request.
    std::size_t buffer_bytes() const { return request_.frame.capacity() + response_.kept().capacity(); }
    void free_buffers();

  private:
    struct Flags {
        bool is_active = false;
        bool is_advancing = false;  ///< a caller further up the stack will see what has changed
        bool is_split = false;      ///< run_split() owns the request
        bool waits_for_schema = false;
        bool waits_for_disk = false;  ///< its tables are not announced yet
        bool waits_for_clock = false;  ///< `clock_timer_` is set
        bool has_refreshed_schema = false;
        bool is_schema_current = false;  ///< that reload has succeeded
        bool asked_both = false;         ///< the other cluster was asked for a trace or a PREPARE
        bool is_handed_over = false;     ///< the cluster of the shadow leg has it, and may be the primary by now
    };

    // The steps that return a bool return false if the request does not go on now. It may have ended.
    bool check_decoded(const std::optional<DecodeFailure>& failure);
    bool admit_unknown_table();
    bool route(Phases& phases);
    bool await_clock();
    bool serve_here(const Phases& phases);
    bool check_login(const Phases& phases);
    bool screen();
    bool evaluate_volatiles();
    void start_subrequest();
    void forward(bool may_be_applied = false);
    void ask_leader(bool may_be_applied) override { forward(may_be_applied); }
    void on_leader_end(AtLeader how) override;
    /// For a write under a Share that has waited for a leader.
    void ask_leader_again();
    void split();
    static Task<void> run_split(Exchange* self);
    void assign_timestamp();
    void dispatch();
    void send_legs() override;

    void on_primary_end(const cql::FrameView* frame, const Error* error) override;
    void on_shadow_end(const cql::FrameView* frame, const Error* error) override;
    void on_grace_end() override;
    void on_slow_request() override;
    void on_memory_shortage() override { write_.shed_shadow(); }
    /// These two ask the other cluster. They return false if it was asked already, or cannot help.
    bool retry_trace(const cql::FrameView* frame);
    bool retry_prepare();
    /// The same for a read under a Share, and the leader.
    bool retry_shared_read(const cql::FrameView* frame);
    /// Runs the merge rule, and ends a request that is complete.
    void advance() override;
    /// Ends a request that was sent nowhere.
    void refuse(cql::ErrorCode code, std::string_view why);
    void refuse_for_clock();
    void finish() override;

    // With thousands of requests in flight, each line that a request touches is a cache miss. What every request uses
    // comes first, up to ClientRequest::query.
    ShardServices& shard_;
    ExchangePool& pool_;
    Flags flags_;
    Account account_;
    GatePassage gates_;
    Leg primary_;
    ResponseWriter response_;
    ClientRequest request_;

    MirroredWrite write_;
    TimerId clock_timer_ = 0;
    SplitRequest* split_ = nullptr;         ///< valid while Flags::is_split
    std::unique_ptr<Forwarder> forwarder_;  ///< created at its first use
};

}  // namespace penumbra::proxy
