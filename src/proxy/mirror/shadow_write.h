#pragma once

#include <memory>
#include <optional>
#include <string>

#include <boost/container/small_vector.hpp>

#include "proxy/mirror/conditional_write.h"
#include "proxy/mirror/write_outcome.h"
#include "proxy/request/leg.h"

namespace penumbra::proxy {

/// The shadow's side of one write. It decides what the shadow gets: the request itself, a DirectEffect, a RowCopy, or
/// nothing. It owns the shadow's leg, deadline and grace, and the write's turn on its partition. Its owner decides
/// when to send, by the merge rule.
class ShadowWrite {
  public:
    /// Leg::Listener::on_shadow_end() must call record_end().
    class Owner : public Leg::Listener, public Deadlines::Listener {
      public:
        /// The write has its turn now, and has to be routed again.
        virtual void start() = 0;
        /// A RowCopy has ended.
        virtual void advance() = 0;

      protected:
        ~Owner() = default;
    };

    ShadowWrite(ShardServices& shard, ClientRequest& request, const Leg& primary, Owner& owner);
    void set_footprint(const Footprint& footprint) { leg_.set_footprint(footprint); }

    /// Returns false while another conditional write has the partition. Call it outside the gates, so that no fence
    /// waits for this write.
    bool take_turn();
    bool is_waiting_for_turn() const { return conditional_ && conditional_->is_waiting(); }
    /// Call it before the write goes to the primary. It may change the request's Mirroring.
    void begin();
    /// Takes the outcome that the shadow gave to the whole of a split request.
    void adopt(const LegResult& sent);
    /// Chooses what the shadow gets of a write that depends on state. `response` is null after a failure.
    void on_primary_end(const cql::FrameView* response);
    void send();
    /// For a switch: sends a list write before the primary has responded. A counter update stays behind, because a
    /// resync could take it back only by a deletion, after which the counter loses its updates.
    void send_ahead();
    /// Whether an idempotent write goes to the shadow only after the primary has applied it.
    bool follows_primary() const { return state_.follows_primary; }
    /// Tells the breaker and the operator how the leg has ended.
    void record_end(const cql::FrameView* frame, const Error* error);

    /// Starts the deadline. A PREPARE uses it to ask the other cluster.
    void arm_deadline() { shard_.deadlines().watch_shadow(deadline_, shard_.options().shadow_timeout); }
    void cancel_deadline() { deadline_.cancel(); }
    void on_deadline();
    void on_slow() { leg_.on_slow(); }
    /// Stops waiting for the leg, and calls the owner.
    void give_up(const Error& why);
    /// Ends a RowCopy without waiting for a cluster. Returns false if none is running.
    bool abort_copy();
    /// Whether a RowCopy still waits for the primary, so that the shadow has got nothing.
    bool is_reading_back() const {
        return conditional_ && conditional_->is_copying() && !conditional_->has_sent_copy();
    }

    /// These three follow ShadowGrace.
    void begin_grace();
    void end_grace() { state_.grace_ended_at = Shard::here().now(); }
    void record_append() const;

    const Leg& leg() const { return leg_; }
    bool may_have_write() const {
        return leg_.outcome() != LegOutcome::unused && leg_.outcome() != LegOutcome::refused;
    }
    bool was_without_effect() const { return state_.changed_nothing; }
    /// Whether the rows are resynced even if both clusters have the write. Lists keep the order of arrival.
    bool compares_lists() const { return state_.compares_lists; }
    /// Whether the operator wants the client to learn that the shadow lacks the write.
    bool is_strict() const;
    /// These two fill in the members about the shadow.
    void describe(MergeState& state) const;
    void describe(WriteOutcome& outcome) const;

    /// Reports a refusal, and lets other writes have the partitions.
    void end();
    void reset();

  private:
    struct State {
        bool follows_primary = false;
        bool compares_lists = false;
        bool copies_row = false;
        bool overlaps_list_write = false;
        bool changed_nothing = false;  ///< its condition did not hold
        bool is_forbidden = false;     ///< the client's own user lacks a permission on the shadow
        bool has_grace = false;        ///< the primary responded before the shadow, in shadow_async
        std::optional<SteadyTime> grace_ended_at;
    };

    LegOutcome outcome() const;
    /// Whether the shadow may get the write now: as the client's own user, or with an acceptance.
    bool is_authorized() const;
    bool deletes_copied_rows() const;
    /// See CatchUpMode::defers_counters_for.
    bool is_deferred(routing::Side shadow) const;
    /// Whether both clusters end up with equal lists if they take the write.
    bool overwrites_lists_only() const;
    void register_list_write();
    void decide_on_row_copy();
    void copy_row();
    /// Whether the client waits for the shadow, and the shadow would compute the same from the write's effect.
    bool may_send_effect() const;
    /// Sets direct_effect_, unless a statement has no effect that can be sent.
    void make_direct_effect();

    ShardServices& shard_;
    ClientRequest& request_;
    const Leg& primary_;
    Owner& owner_;
    State state_;
    Leg leg_;
    Deadlines::Timer deadline_;
    Deadlines::Timer grace_;
    std::shared_ptr<ConditionalWrite> conditional_;
    std::unique_ptr<DirectEffect> direct_effect_;
    boost::container::small_vector<cql::Token, 1> list_partitions_;  ///< registered with ListWrites
    std::string refusal_;                                            ///< the shadow's message
};

}  // namespace penumbra::proxy
