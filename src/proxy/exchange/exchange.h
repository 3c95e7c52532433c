#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include <boost/container/small_vector.hpp>
#include <boost/intrusive/list.hpp>

#include "base/clock.h"
#include "cluster/pool.h"
#include "cql/protocol/frame.h"
#include "cql/protocol/frame_edit.h"
#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "cql/protocol/write_error.h"
#include "proxy/client/client_connection.h"
#include "proxy/plan/plan.h"
#include "proxy/plan/prepared.h"
#include "proxy/request/direct_effect.h"
#include "proxy/request/merge_rule.h"
#include "proxy/request/owed_entries.h"
#include "proxy/request/subrequest.h"
#include "proxy/shadow_reads/read_comparison.h"
#include "proxy/shard/scope_gate.h"
#include "sync/pending/effect.h"
#include "sync/pending/owed_write.h"

namespace penumbra::proxy {

class ConditionalWrite;
class ProxyShard;
struct EffectShare;
struct RequestEncoder;

/// One client request in flight on one or two clusters: owns its deadline and the one answer.
///
///     begin ─→ [held by a fence] ─→ primary leg ──────────────┐
///                               └─→ shadow leg, [journal] ────┴─→ answer ─→ what is left to settle ─→ finish
///
/// It carries out the merge rule (next_step() in merge_rule.h). Of a write of unknown fate that may come late its rows
/// are resynced once more when nothing can.
///
/// Exchanges belong to their ProxyShard, which reuses them with their buffers.
class Exchange {
  public:
    explicit Exchange(ProxyShard& shard);
    ~Exchange();
    Exchange(const Exchange&) = delete;

    /// One statement of the request: all of it, or a child of a BATCH.
    struct Piece {
        PlanPtr plan;
        cql::ValuesView values;  ///< views of our own copy of the frame
        PreparedPtr prepared;    ///< null for text
        PreparedPtr asked;       ///< what the client named, where another one is executed for it; else null
        bool evaluated = false;  ///< its text is ours, and never comes back

        const PreparedText& named_by_client() const { return *(asked ? asked : prepared)->text; }
        std::string_view text;  ///< in our copy of the frame; empty for prepared ones
    };
    /// What a request of that size may take at once: our copy, one for each cluster's connection, the journal's.
    static constexpr std::size_t cost_of(std::size_t frame_bytes) { return kOverhead + 4 * frame_bytes; }
    /// Takes a copy of a QUERY, EXECUTE, BATCH or PREPARE frame and starts. A frame that makes no sense, or an id that
    /// nobody prepared, is answered at once.
    void begin(ClientPtr client, const cql::FrameView& frame);
    /// Starts a part of a split request. Its response goes to `part`.
    void begin(ClientPtr client, SubrequestPtr part);
    /// Routes and sends; called again when a fence or a schema load that it waited for is over.
    void start();
    /// The same after a wait for a leader.
    void plan_again();
    /// It has waited for a leader for as long as it may.
    void on_no_leader();
    /// Another proxy leads the fleet than the one that it may be at.
    void on_new_leader();

    /// The request's deadline, or the shadow's, has come.
    void on_request_deadline();
    void on_shadow_deadline();
    /// A failover: stops waiting for that cluster. Its late answer is dropped.
    void abandon(routing::Side lost);
    /// Where only the shadow is waited for, whom the journal can stand in for: not any longer, for its memory is
    /// needed. False: something else is waited for, too.
    bool give_up_shadow();
    /// The write has waited for the shadow as long as ShadowGrace allows.
    void on_grace_end();
    /// Whether it writes to one of these partitions, as far as can be told before it has run.
    bool may_write_to(const sync::Place& place) const;
    std::uint64_t serial() const { return serial_; }
    bool is_free() const { return !active_; }

  private:
    static constexpr std::size_t kOverhead = 512;  ///< stream ids, short answers, places in lists

    /// Of ProxyShard's lists of what is due.
    using DueHook = boost::intrusive::list_member_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>>;

    using Outcome = LegOutcome;

    /// The request on its way to one of the two clusters.
    class Leg final : public cluster::Request {
      public:
        Leg(Exchange& exchange, bool is_primary) : exchange_(exchange), is_primary_(is_primary) {}
        void write_to(Bytes& out, std::int16_t stream) override;
        void on_reply(const cql::FrameView& frame) override;
        void on_failed(const Error& error, cluster::Applied applied) override;

        void send(routing::Side to);
        /// Waits no longer for its answer.
        void give_up();
        void reset() {
            cancel();
            outcome = Outcome::unused;
            ended_there = false;
            preparing_.reset();
            sent_again_ = 0;
        }
        Role role() const { return is_primary_ ? Role::primary : Role::shadow; }
        bool is_pending_outcome() const { return outcome == Outcome::pending; }
        SteadyTime sent_at() const { return sent_at_; }

        Outcome outcome = Outcome::unused;
        bool ended_there = false;  ///< of unknown outcome, but the cluster does not go on with it
        routing::Side side = routing::Side::source;

      private:
        bool prepare_missing(const Endpoint* node);
        void prepared(const cql::FrameView& frame);
        void submit(const Endpoint* node);
        void end(Outcome how, const cql::FrameView* frame, const Error* error);
        void record_time() const;
        void end_unprepared(const PreparedPtr& statement, std::string why);

        Exchange& exchange_;
        bool is_primary_;
        PreparedPtr preparing_;  ///< not null while a PREPARE is on its way
        int sent_again_ = 0;
        SteadyTime sent_at_{};  ///< the first time
    };

    /// The request on its way to the leader of the fleet.
    class Forward;
    /// Of a request that another proxy has forwarded: false when this one is not the leader, and has refused it.
    bool takes_forwarded();
    /// Where there is a fleet: true when the leader serves it or is waited for, or when it was refused.
    bool is_elsewhere();
    void refuse_as_member(std::string_view why);
    /// Another proxy may lead by now, and what came of the request is not known.
    bool lost_lease() const;
    /// A paused process reads a cluster's answer before it sees the deadline. The write may have arrived too late.
    bool is_too_old() const;
    /// A follower reconnects to a cluster later than its leader, and may not reach it at all. False on a leader.
    bool prepare_on_leader();
    /// True when it was the leader that did not answer in time.
    bool forward_deadline();

    /// False when it has been answered already.
    bool decode();
    /// A statement that is not forwarded but run by the connection (USE, system.local, schema): true when it was.
    bool hand_over();
    bool add_prepared(BytesView id, const cql::ValuesView& values);
    void add_text(std::string_view text, const cql::ValuesView& values);
    void plan_pieces();
    /// Starts again with a fresh schema: an unknown table may have been created a moment ago, and belong to a
    /// migration.
    void refresh_schema();
    void note_usage();
    /// Whether the rows of the request go to different clusters: see proxy/split.
    bool needs_split(const Phases& phases) const;
    static Task<void> run_split(Exchange* self);
    /// Refuses a request for closed rows, or starts a schema_read(). Returns false if the request goes its usual way.
    bool screen();
    bool has_cursor() const { return parameters_.paging_state && !parameters_.paging_state->bytes().empty(); }
    void start_subrequest();
    /// Sends the request under phase_.
    void dispatch();
    /// Takes the outcome of Subrequest::sent in place of a leg.
    void adopt(const LegResult& sent);
    /// These reply to the client, or to the split request.
    void reply(const cql::FrameView& frame, routing::Side side);
    void reply_error(cql::ErrorCode code, std::string_view message, cql::ErrorDetail detail = {});
    void reply_unprepared(BytesView id);
    void reply_to_split(Bytes frame);
    /// What would differ on two clusters (now(), uuid()) becomes values, in our copy of the frame.
    /// False: the request has been answered.
    bool evaluate_volatiles();
    /// exchange_servers.cc. Whether the clusters may make different times of bound JSON, or only one writes its
    /// statics.
    bool json_differs() const;
    void note_json_statics() const;
    /// Answers a write that its clusters cannot execute as the application expects.
    bool refuse_unsafe();
    void route_estimates();
    /// Whether sync::WriteAudit has seen the clusters store different rows for one of its statements.
    bool is_known_to_differ() const;
    /// Offers a write that both clusters have acknowledged to the audit.
    void sample_write() const;
    void note_conditions() const;
    void find_token();
    bool pass_gates();
    /// False while another conditional write has the partition. It waits outside the gates, so no fence waits for it.
    bool take_turn();
    void decide_on_row_copy();
    void copy_row();
    /// Whether the client waits for the shadow, and the shadow would compute the same from the write's effect.
    bool may_send_effect() const;
    /// Sets direct_effect_, unless a statement has no effect that can be sent.
    void make_direct_effect();
    std::int64_t effect_timestamp() const;
    bool has_unrepeatable_values() const;
    void begin_list_write();
    /// Whether equal lists follow from both clusters taking the write.
    bool overwrites_lists_only() const;
    void count_failure();
    /// True when the primary would execute the write without its condition, unlike the cluster the client came from:
    /// the client was told that it was not executed.
    bool refuse_lost_condition();
    /// Answers a write that the tombstones of a cleanup would hide on the target.
    bool refuse_write_below_cleanup();
    /// Answers a read of a CDC log that would miss changes. See cdc_read_refusal().
    bool refuse_cdc_read();
    /// At which the operator wants it there; else the client's own.
    std::optional<cql::Consistency> level_on(Role role) const;
    RequestEncoder encoder() const;
    void write_request(Bytes& out, std::int16_t stream, routing::Side side, Role role);
    /// Where the rows of its (first) statement are on that cluster; null where no table is known.
    cluster::TableRoute* place_on(routing::Side side);
    /// Either cluster can answer a PREPARE, and the failure detector takes seconds to report a silent one. Returns
    /// false if the other cluster was asked already, or cannot be.
    bool prepare_on_other_cluster();
    void primary_ended(const cql::FrameView* frame, const Error* error);
    /// exchange_reads.cc. A read that the client has its answer to, which the other cluster may be asked as well.
    void offer_read(const cql::FrameView* answer);
    std::optional<NotCompared> why_not_compared(const Piece& piece, const cql::Statement& statement,
                                                bool one_partition) const;
    /// A trace that is not on the cluster that was asked is looked for on the other one: true when it was.
    bool looks_for_trace(const cql::FrameView* frame);
    void trace_ended(const cql::FrameView* frame, const Error* error);
    void shadow_ended(const cql::FrameView* frame, const Error* error);
    void end_waiting_for_shadow(const Error& why);
    void send_legs();
    void send_to_shadow();
    /// Does what the merge rule says, until something is waited for or the request has ended.
    void advance();
    MergeState merge_state() const;
    /// False: nothing follows now.
    bool carry_out(MergeStep step);
    /// Puts the statement, or the order to resync its rows, into the journal.
    /// The form in which a write is owed that the primary took.
    enum class Owed : std::uint8_t {
        statement,  ///< may be sent again
        for_both,   ///< the same, to the primary as well
        lists,      ///< may be sent again without what it adds to lists
        rows,       ///< orders to resync its rows
    };
    Owed owed_as() const;
    bool adds_to_lists() const;
    /// Whether the write has a timestamp from before the shadowing, so that it may meet other tombstones on each
    /// cluster.
    bool is_backdated() const;
    /// Whether USING TIMESTAMP is in the future. No resync could take it back from the shadow without hiding later
    /// writes.
    bool is_postdated() const;
    /// Whether the primary refused the statement itself, as for a guardrail or a missing permission.
    bool is_refused_for_good() const;
    void owe(Owed what);
    /// What its error means for this request on that cluster.
    cql::WriteError meaning_of(cql::ErrorCode code, routing::Side side) const;
    bool is_of_one_partition() const;
    /// The primary did not say what became of it, and goes on with it: sent again at its timestamp it only makes sure.
    bool may_be_made_sure() const;
    /// Whether the rows may still change after the resync that they are owed.
    bool may_come_late() const;
    void expect_late_writes() const;
    /// The journal lacks some of what this write requires, so a crash puts its scopes in doubt.
    void keep_write_open() const;
    /// The primary took what the shadow refuses for what it says.
    void note_refused_text() const;
    /// With which read a resync must begin: what was written may be no more than accepted by Paxos, or on one replica.
    std::optional<cql::Consistency> first_read() const;
    /// One order to resync, in the shard's scratch.
    struct OwedOrder {
        std::size_t at;
        std::size_t size;
    };
    using OwedOrders = boost::container::small_vector<OwedOrder, 4>;
    /// One for each row that the statements touch.
    /// `order_of` gets the index of the order for each part.
    void encode_orders(OwedOrders& orders, std::vector<std::size_t>* order_of = nullptr) const;
    /// Of a write that the primary took.
    sync::Effect effect() const;
    /// As encode_orders(), each with the writes of its rows.
    void encode_orders_with_effects(EffectShare share, OwedOrders& orders) const;
    /// Behind what is there. `row`: its clustering columns, or none.
    void encode_order(const Piece& piece, const PlanPart& part, const ClusteringKey& row,
                      std::optional<cql::Consistency> first_read) const;
    /// Appends to the shard's scratch what an applied conditional write did and a resync cannot read: see
    /// KeyOnlyInsert and CollectionEffect.
    void encode_hidden_parts(OwedOrders& effects) const;
    void note_key_only_ends() const;
    /// Of so many rows the partitions are owed.
    bool owes_single_rows() const;
    bool touches_rows() const;
    bool is_conditional() const;
    Scopes owing_scopes() const;
    /// In the shard's scratch.
    BytesView owed_statement(Owed what);
    void append(routing::ScopeId scope, BytesView payload);
    /// The journal has no room for what is owed: the slices of the ring that it touches are resynced instead.
    void owe_ranges();
    void owing_ended(const Status& how);
    void settle_or_release();
    void report_strange_pieces();
    /// True: the intent is on its way to the disk, and send_legs() follows.
    bool append_intents();
    void intents_ended();
    /// The operator wants the client to hear that the shadow has not got it.
    bool is_strict() const;

    /// The client has its answer, or gets it from the caller now.
    void note_answered();
    void answer_with(const cql::FrameView& frame);
    void answer_kept();
    /// For a primary that gave no answer of its own.
    void answer_failure(const Error& error, cluster::Applied applied);
    void answer_prepared(const cql::FrameView& frame);
    /// Makes the text of this PREPARE known to all shards.
    PreparedPtr remember_prepared(const cql::PreparedResult& result);
    /// Rows that say that their columns changed (v5): true when they were the answer.
    bool answer_new_columns(const cql::FrameView& frame);
    void answer_unprepared(const PreparedText& text);
    /// Of the cluster that answers PREPARE: who will execute it, as far as that does not depend on values.
    routing::Phase preparing_phase(const Plan& plan) const;
    /// "SIMPLE", "BATCH", ..: how the servers' errors name the write.
    std::string_view write_type() const;
    void finish();
    void leave_gates();
    void count_hold();

    // With a few thousand requests in flight each line of memory touched is a cache miss: what every request uses comes
    // first and in few lines, what only some use behind it.
    ProxyShard& shard_;
    ClientPtr client_;
    std::uint64_t serial_ = 0;  ///< grows with each reuse: who remembers an exchange does not meet a new request
    DueHook request_hook_;
    DueHook shadow_hook_;
    SteadyTime request_due_;
    SteadyTime shadow_due_;
    std::int16_t stream_ = 0;
    cql::ProtocolVersion version_ = cql::ProtocolVersion::v4;
    cql::Opcode opcode_ = cql::Opcode::query;
    Plan::Kind kind_ = Plan::Kind::read;
    Mirroring mirroring_ = Mirroring::exact;
    routing::Phase phase_ = routing::Phase::source_only;
    bool active_ = false;
    bool mirrored_ = false;
    bool answered_ = false;
    bool advancing_ = false;
    bool needs_keyspace_ = false;
    bool has_strange_piece_ = false;   ///< that our parser does not understand
    bool repeats_names_ = false;       ///< some statement of it names a marker twice
    bool binds_json_ = false;          ///< some statement of it has JSON that may hold a timestamp or a static
    bool has_json_condition_ = false;  ///< some statement of it is an INSERT JSON with a condition
    bool has_observations_ = false;
    bool needs_screening_ = false;
    bool is_split_ = false;             ///< run_split() owns the request
    bool asked_both_ = false;           ///< a read that the first cluster had nothing for
    bool refreshed_ = false;            ///< the schema was loaded anew for an unknown table
    bool shadow_refused_text_ = false;  ///< invalid there: sending it again would be refused again
    bool shadow_forbids_ = false;       ///< the client's own user lacks a permission there
    bool nothing_changed_ = false;      ///< a condition that did not hold
    bool waiting_for_schema_ = false;
    bool is_held_ = false;       ///< or was, at some fence, since it came
    bool needs_lease_ = false;   ///< only the leader of the fleet may serve it
    bool is_awaited_ = false;    ///< ProxyShard::hold() wants to hear of its end
    bool meets_repair_ = false;  ///< it passed a hold that had expired
    ScopeGate* waiting_at_ = nullptr;
    SubrequestPtr subrequest_;  ///< null for a request of the client
    boost::container::small_vector<std::pair<ScopeGate*, ScopeGate::Turn>, 2> entered_;
    Leg primary_{*this, true};
    boost::container::small_vector<Piece, 1> pieces_;
    Bytes frame_;             ///< the request as the client sent it
    std::size_t memory_ = 0;  ///< taken of the shard's budget
    cql::FrameView view_;
    // What decoding it said; of an earlier request where this one's opcode has no such part.
    cql::ExecutedView executed_;
    cql::ParametersView parameters_;
    cql::RequestPrefix prefix_;
    std::optional<std::int64_t> timestamp_;
    std::optional<cql::Token> token_;         ///< of the partition that its (first) statement is about
    std::optional<routing::Side> page_side_;  ///< whose paging state the request carries
    Scopes scopes_;
    std::string session_keyspace_;  ///< the connection's, or the request's own

    std::string_view query_;  ///< QUERY, PREPARE: in frame_
    cql::BatchType batch_type_ = cql::BatchType::logged;
    cql::BatchChildren children_;
    SteadyTime held_since_;
    bool held_for_place_ = false;
    Leg shadow_{*this, false};
    std::string shadow_refusal_;  ///< what the shadow said of a text that it refuses
    PreparedPtr unprepared_;      ///< what the client has to prepare again, when that is the answer
    Bytes reply_;                 ///< the primary's answer, while the shadow or the journal is waited for
    std::size_t idle_bytes_ = 0;  ///< of its buffers, as counted when it ended last
    Error failure_;               ///< or why there is none

    DueHook grace_hook_;
    std::optional<SteadyTime> grace_began_at_;  ///< when the primary responded before the shadow, in shadow_async
    std::optional<SteadyTime> grace_ended_at_;
    /// Lists keep the order of arrival, which may differ: the rows are compared even if both clusters have the write.
    bool compares_lists_ = false;

    bool copies_row_ = false;
    bool overlaps_list_write_ = false;
    boost::container::small_vector<cql::Token, 1> list_partitions_;  ///< that ListWrites has for this request
    std::unique_ptr<DirectEffect> direct_effect_;  ///< what the shadow leg sends in place of the request
    std::shared_ptr<ConditionalWrite> conditional_;
    OwedEntries owed_;
    std::size_t intents_under_way_ = 0;
    Error intent_error_;
    std::unique_ptr<Forward> forward_;  ///< made when first needed; in a process without a fleet never

    friend class ProxyShard;
};

}  // namespace penumbra::proxy
