#pragma once

#include "proxy/mirror/pending_entries.h"
#include "proxy/mirror/shadow_write.h"
#include "proxy/request/forwarder.h"
#include "proxy/request/response_writer.h"

namespace penumbra::proxy {

/// Runs the merge rule for one write to two clusters. It asks next_step() and has the step carried out by the shadow's
/// side, the journal or the response writer. A read touches none of its memory.
class MirroredWrite final : PendingEntries::Listener {
  public:
    class Coordinator : public ShadowWrite::Owner {
      public:
        /// The intents are on disk, so the write may be sent.
        virtual void send_legs() = 0;
        /// The write was refused before it was sent.
        virtual void finish() = 0;
        /// Forwards the write. on_leader_end() follows, possibly within this call.
        virtual void ask_leader(bool may_be_applied) = 0;

      protected:
        ~Coordinator() = default;
    };

    MirroredWrite(ShardServices& shard, ClientRequest& request, const Leg& primary, ResponseWriter& response,
                  Coordinator& coordinator);

    ShadowWrite& shadow() { return shadow_; }
    bool is_on_shadow() const { return shadow_.leg().is_ok(); }

    /// For the whole of a split write, which a cluster may get before its parts begin. end() is required then.
    void record_whole() { record_.begin(shard_, request_); }
    bool is_recorded() const { return record_.has_begun(); }
    /// Returns false if the write has to wait for its intents. The coordinator continues it then.
    bool begin();
    /// Whether on_primary_end() copies the response. It need not if both clusters have the write.
    bool keeps_response() const { return !is_on_both(); }
    /// Takes the primary's response, or the reason why there is none.
    void on_primary_end(const cql::FrameView* frame, const Error* error);
    /// The same for a part of a split request that the primary got with the whole request.
    void on_primary_adopted();
    /// Carries out steps until the write has to wait. Returns true if it is complete.
    bool run();

    /// These are for a write under a Share. The client has its response when the leader has ended.
    bool has_asked_leader() const { return at_leader_ != AtLeader::not_asked; }
    void on_leader_end(AtLeader how) { at_leader_ = how; }
    /// This proxy has become the leader, so the write goes on as any of its own.
    void take_over();
    SteadyTime shared_at() const { return shared_at_; }

    /// Answers a write that is still waiting for its intents. Returns false for any other.
    bool time_out_intents();
    /// Answers a write whose primary has ended, if the client must not wait any longer. The write goes on.
    void time_out();
    /// Lets the journal stand in for the shadow, if the write waits for nothing else.
    void shed_shadow();

    /// Call it before the other parts of the request are reset.
    void end();
    void reset();

  private:
    void on_intents_end(const Error* failure) override;
    void on_append_end() override;
    void on_follow_ups_end() override { coordinator_.advance(); }

    bool is_on_both() const { return primary_.is_ok() && shadow_.leg().is_ok(); }
    /// Each cluster counts a TTL from the moment at which it applies the write, which may be seconds apart.
    bool may_expire_apart() const;
    std::uint8_t written_sides() const;
    MergeStep ask_merge_rule() const;
    WriteOutcome outcome() const;
    bool is_refused_for_good() const;
    /// Returns false if no step follows now.
    bool carry_out(MergeStep step);
    void make_pending(PendingForm form);
    void ask_leader();
    /// Returns true if the write is complete.
    bool end_after_leader();
    /// Whether the leader's attempt leaves something of this proxy's own attempt uncovered.
    bool needs_follow_up() const;

    ShardServices& shard_;
    ClientRequest& request_;
    const Leg& primary_;
    ResponseWriter& response_;
    Coordinator& coordinator_;
    ShadowWrite shadow_;
    PendingEntries pending_;
    WriteRecord record_;
    AtLeader at_leader_ = AtLeader::not_asked;
    SteadyTime shared_at_;
    Error primary_error_;  ///< why the primary has no response
};

}  // namespace penumbra::proxy
