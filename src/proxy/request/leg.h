#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "cluster/pool.h"
#include "proxy/request/client_request.h"
#include "proxy/request/direct_effect.h"
#include "proxy/request/merge_rule.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

/// The memory that the handling of a response touches. With thousands of requests in flight it has left the caches.
struct Footprint {
    const void* begin = nullptr;
    std::uint16_t bytes = 0;           ///< for every request
    std::uint16_t mirrored_bytes = 0;  ///< for a mirrored write
};

/// A request on its way to one cluster. The leg prepares the statements that the cluster lacks, and tries another node
/// when that is safe. It reports one outcome to its listener, possibly from within send().
///
/// A repeatable request may be at two nodes at once. The first success ends the leg. A failure ends it only when no
/// other attempt is in flight, and a write counts as refused only if no attempt can have applied it.
class Leg final : public cluster::Request {
  public:
    /// A call has either the cluster's response or an error. Both are valid only during the call.
    class Listener {
      public:
        virtual void on_primary_end(const cql::FrameView* frame, const Error* error) = 0;
        virtual void on_shadow_end(const cql::FrameView* frame, const Error* error) = 0;

      protected:
        ~Listener() = default;
    };

    Leg(ShardServices& shard, const ClientRequest& request, Role role, Listener& listener)
        : shard_(shard), request_(request), listener_(listener), role_(role) {}
    /// Each response prefetches these lines, so that their misses overlap.
    void set_footprint(const Footprint& footprint) { footprint_ = footprint; }

    void send(routing::Side to);
    /// Sends a request that has waited for `speculate-after` to a second node, if is_repeatable() allows it. That
    /// takes from the SpeculationBudget, unless the first node has stalled. Call it again while the request waits.
    void on_slow();
    /// The leg sends `effect` in place of the request. The effect must stay alive until reset().
    void substitute(const DirectEffect* effect) { state_.effect = effect; }
    /// Stops waiting for the response, and does not call the listener. The outcome is unknown.
    void abandon();
    /// Takes a result that came about without this leg, and does not call the listener.
    void adopt(const LegResult& result);
    void reset() {
        cancel();
        if (state_.other) [[unlikely]]
            drop_other();
        state_ = {};
    }

    routing::Side side() const { return side_; }
    LegOutcome outcome() const { return state_.outcome; }
    LegResult result() const {
        return {side_, state_.outcome, state_.ended_there, state_.acceptance, sent_at_, state_.open_attempts};
    }
    const OpenAttempts& open_attempts() const { return state_.open_attempts; }
    bool is_in_flight() const { return state_.outcome == LegOutcome::pending; }
    bool is_ok() const { return state_.outcome == LegOutcome::ok; }
    /// For a leg that has failed.
    cluster::Applied applied() const {
        return state_.outcome == LegOutcome::unknown ? cluster::Applied::unknown : cluster::Applied::no;
    }
    /// Whether the cluster refused the statement itself, and would refuse it again.
    bool is_text_refused() const { return state_.is_text_refused; }
    /// The statement that the client has to prepare again, or null.
    const PreparedPtr& stale_statement() const { return state_.stale; }
    /// The time of the first attempt.
    SteadyTime sent_at() const { return sent_at_; }

  private:
    /// Waits for one attempt while the leg itself waits for the other. The two swap, so that the leg gets each event.
    class OtherAttempt final : public cluster::Request {
      public:
        explicit OtherAttempt(Leg& leg) : leg_(leg) {}

      private:
        void write_to(Bytes& /*out*/, std::int16_t /*stream*/) override {}
        void on_reply(const cql::FrameView& frame) override;
        void on_failed(const Error& error, cluster::Applied applied) override;

        Leg& leg_;
    };
    /// What the failed attempts of a write may have done. Each value includes those before it.
    enum class Doubt : std::uint8_t { none, applied, under_way };

    struct State {
        LegOutcome outcome = LegOutcome::unused;
        bool ended_there = false;  ///< see LegResult
        bool is_text_refused = false;
        std::optional<sync::Acceptance> acceptance;
        std::uint8_t repeats = 0;
        bool is_later_attempt = false;  ///< the one that the leg itself waits for
        bool is_unrepeatable = false;   ///< saves asking is_repeatable() again
        Doubt doubt = Doubt::none;
        int retries = 0;
        std::unique_ptr<OtherAttempt> other;  ///< it may have no attempt in flight
        PreparedPtr preparing;                ///< not null while a PREPARE is in flight
        PreparedPtr stale;
        OpenAttempts open_attempts;
        const DirectEffect* effect = nullptr;
    };

    void write_to(Bytes& out, std::int16_t stream) override;
    void on_reply(const cql::FrameView& frame) override;
    void on_failed(const Error& error, cluster::Applied applied) override;

    void prefetch() const;
    /// Sends the next PREPARE that the cluster requires, or else the request. A null `node` leaves the choice to the
    /// pool.
    void send_next(const Endpoint* node);
    void submit(const Endpoint* node);
    cluster::Pool::Placement placement() const;
    /// Sends the request to another node, and keeps the leg's own attempt. Returns false if it may not.
    bool repeat(cluster::Pool::First first);
    bool has_other_in_flight() const { return state_.other && state_.other->is_pending(); }
    void turn_to_other();
    void drop_other();
    const OpenAttempts& count_open_attempt();
    void on_error(const cql::FrameView& frame);
    void on_prepared(const cql::FrameView& frame);
    void on_prepare_error(const PreparedPtr& statement, const cql::FrameView& frame);
    void end(LegOutcome how, const cql::FrameView* frame, const Error* error);
    /// The same after repeat(). It may go on waiting instead.
    void end_attempt(LegOutcome how, const cql::FrameView* frame, const Error* error);
    void report(LegOutcome how, const cql::FrameView* frame, const Error* error);
    void note_failure(LegOutcome how);
    void end_stale(const PreparedPtr& statement, std::string why);
    void record_time() const;

    Footprint footprint_;
    ShardServices& shard_;
    const ClientRequest& request_;
    Listener& listener_;
    State state_;
    SteadyTime sent_at_;
    const Role role_;
    routing::Side side_ = routing::Side::source;
};

}  // namespace penumbra::proxy
