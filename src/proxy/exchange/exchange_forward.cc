#include <algorithm>
#include <optional>
#include <utility>
#include <variant>

#include <fmt/format.h>

#include "cql/protocol/response_peeks.h"
#include "fleet/rules.h"
#include "proxy/exchange/exchange.h"
#include "proxy/proxy_shard.h"

// A request that another proxy serves: the leader of the fleet.
namespace penumbra::proxy {

using cluster::Applied;

namespace {
constexpr std::string_view kNotTheLeader = "this proxy is not the leader of the fleet";
}  // namespace

/// The client's own frame goes to the leader: the ids of prepared statements and the tags of paging states mean the
/// same at every proxy. A write goes with a timestamp, so that it is one and the same write under any leader.
class Exchange::Forward final : public cluster::Request {
  public:
    explicit Forward(Exchange& exchange) : exchange_(exchange) {}

    void send();
    void write_to(Bytes& out, std::int16_t stream) override;
    void on_reply(const cql::FrameView& frame) override;
    void on_failed(const Error& error, Applied applied) override;
    void on_new_leader();
    /// No leader took it, and there is no more time for one.
    void give_up(std::string_view why);

    bool is_active() const { return active_; }
    /// The request is planned anew and may be served here now, or it has been answered.
    void leave() {
        cancel();
        preparing_.reset();
        active_ = false;
    }

  private:
    void submit();
    bool prepare_unknown(const cql::FrameView& frame);
    void prepared(const cql::FrameView& frame);
    bool may_repeat() const;
    void wait();
    void end(const Error& error, Applied applied);
    void answer(const cql::FrameView& frame);
    void finish();

    Exchange& exchange_;
    std::uint64_t request_ = ~std::uint64_t{0};  ///< serial of the one that the rest is about
    PreparedPtr preparing_;                      ///< not null while a PREPARE is on its way
    std::size_t prepared_ = 0;
    std::optional<SteadyTime> patience_until_;
    bool active_ = false;
    bool is_unsure_ = false;  ///< a leader that was lost may have served it
};

Exchange::Exchange(ProxyShard& shard) : shard_(shard) {}
Exchange::~Exchange() = default;

void Exchange::refuse_as_member(std::string_view why) {
    ++shard_.counters().errors;
    note_answered();
    // Drivers ask the next proxy then. OVERLOADED would go to the application.
    client_->reply_error(stream_, cql::ErrorCode::is_bootstrapping,
                         fmt::format("{}; the request was not executed", why));
    finish();
}

bool Exchange::takes_forwarded() {
    client_->note_forwarding();
    const auto mark = take_mark(frame_);
    view_ = cql::view_frame(frame_, cql::Direction::request).value();
    const auto& part = shard_.fleet();
    if (mark && part && part->leads && part->standing->accepts(*mark)) return true;
    refuse_as_member(kNotTheLeader);
    return false;
}

bool Exchange::is_elsewhere() {
    // Prepared ids are the same everywhere, and the clusters are asked for them from here.
    if (opcode_ == cql::Opcode::prepare) return false;
    const auto& part = *shard_.fleet();
    needs_lease_ = false;  // it may have waited at a gate under other routes
    const auto standing = part.standing->load();
    const auto now = lease_clock();
    if (!standing.is_awake(now)) {
        refuse_as_member("this proxy was paused for several seconds");
        return true;
    }
    if (fleet::holds(fleet::Rule::scope_stands_still, !part.is_for_leader(phase_, scopes_))) {
        // There is no way back from target_only, so a proxy that is cut off still knows all there is to know.
        if (phase_ == routing::Phase::target_only || standing.is_member(now)) return false;
        refuse_as_member("this proxy is cut off from its fleet");
        return true;
    }
    if (part.leads && standing.leads(now)) {
        needs_lease_ = kind_ != Plan::Kind::write || !routing::is_shadowed(phase_) || shard_.may_write(scopes_);
        if (needs_lease_) return false;
        // It waits for its announcement in the queue of the requests that have no leader.
    } else if (client_->is_forwarding()) {
        refuse_as_member(kNotTheLeader);
        return true;
    }
    if (kind_ == Plan::Kind::write && !parameters_.timestamp && !timestamp_) timestamp_ = shard_.next_timestamp();
    if (!forward_) forward_ = std::make_unique<Forward>(*this);
    forward_->send();
    return true;
}

bool Exchange::prepare_on_leader() {
    if (!shard_.fleet() || shard_.fleet()->leads || client_->is_forwarding() || !request_hook_.is_linked() ||
        !shard_.leader().pool())
        return false;
    if (!forward_) forward_ = std::make_unique<Forward>(*this);
    forward_->send();
    return true;
}

bool Exchange::lost_lease() const {
    return !shard_.fleet()->standing->leads();
}

bool Exchange::is_too_old() const {
    const auto age = Shard::here().now() - (request_due_ - shard_.options().request_timeout);
    return kind_ == Plan::Kind::write && !fleet::holds(fleet::Rule::request_is_young, age < fleet::kRequestLife);
}

void Exchange::plan_again() {
    forward_->leave();
    start();
}

void Exchange::on_no_leader() {
    forward_->give_up("the fleet has no leader, or the leader is unreachable");
}

void Exchange::on_new_leader() {
    if (forward_ && forward_->is_active()) forward_->on_new_leader();
}

bool Exchange::forward_deadline() {
    if (!forward_ || !forward_->is_active()) return false;
    forward_->give_up("the leader proxy did not respond in time");
    return true;
}

void Exchange::Forward::send() {
    if (std::exchange(request_, exchange_.serial()) != exchange_.serial()) {
        prepared_ = 0;
        patience_until_.reset();
        is_unsure_ = false;
    }
    active_ = true;
    submit();
}

void Exchange::Forward::submit() {
    auto* pool = exchange_.shard_.leader().pool();
    if (!pool) return wait();
    std::string_view keyspace;
    if (preparing_) {
        keyspace = preparing_->text->keyspace;
    } else if (exchange_.needs_keyspace_) {
        keyspace = exchange_.session_keyspace_;
    }
    cluster::Pool::Placement to;
    to.group = exchange_.client_->leader_group(*pool, keyspace);
    if (const auto submitted = pool->submit(*this, to); !submitted) on_failed(submitted.error(), Applied::no);
}

void Exchange::Forward::write_to(Bytes& out, std::int16_t stream) {
    if (preparing_) {
        cql::RequestHead head;
        head.version = exchange_.version_;
        head.stream = stream;
        cql::encode_prepare(out, head, preparing_->text->text());
        return;
    }
    auto& edit = exchange_.shard_.edit();
    edit.reset(exchange_.view_);
    edit.set_stream(stream);
    // The leader may have been told other columns than this client. (In v5 the id of the metadata says which.)
    if (exchange_.opcode_ == cql::Opcode::execute && exchange_.version_ < cql::ProtocolVersion::v5)
        edit.ask_for_metadata(exchange_.parameters_);
    if (exchange_.timestamp_) edit.add_timestamp(exchange_.parameters_, *exchange_.timestamp_);
    const auto at = out.size();
    edit.append_to(out);
    add_mark(out, at, exchange_.shard_.fleet()->standing->mark());
}

void Exchange::Forward::on_reply(const cql::FrameView& frame) {
    if (preparing_) return prepared(frame);
    if (frame.header.opcode == cql::Opcode::error) {
        const auto code = cql::peek_error_code(frame);
        // It does not lead any more, or its cluster's node has just begun: nothing was done.
        if (code && code.value() == cql::ErrorCode::is_bootstrapping) return wait();
        if (cql::is_unprepared(frame) && prepare_unknown(frame)) return;
    }
    answer(frame);
}

bool Exchange::Forward::prepare_unknown(const cql::FrameView& frame) {
    const auto error = cql::decode_error(frame);
    const auto* unprepared = error ? std::get_if<cql::Unprepared>(&error.value().detail) : nullptr;
    if (!unprepared || prepared_++ > exchange_.pieces_.size()) return false;
    const auto known = std::ranges::find_if(exchange_.pieces_, [&](const Piece& piece) {
        return piece.prepared && equal(piece.prepared->text->id, unprepared->id);
    });
    if (known == exchange_.pieces_.end()) return false;
    preparing_ = known->prepared;
    submit();
    return true;
}

void Exchange::Forward::prepared(const cql::FrameView& frame) {
    const auto statement = std::exchange(preparing_, nullptr);
    if (frame.header.opcode != cql::Opcode::error) return submit();
    const auto code = cql::peek_error_code(frame);
    if (code && code.value() == cql::ErrorCode::is_bootstrapping) return wait();
    // The client prepares it again and hears why it cannot be.
    exchange_.note_answered();
    exchange_.answer_unprepared(*statement->text);
    finish();
}

bool Exchange::Forward::may_repeat() const {
    if (exchange_.kind_ == Plan::Kind::read) return true;
    // At its timestamp it is the same write. Counters and lists would count twice; conditions, now() and what we do not
    // understand may do something else the second time.
    return exchange_.kind_ == Plan::Kind::write && exchange_.mirroring_ == Mirroring::exact &&
           !exchange_.has_strange_piece_ && !exchange_.binds_json_;
}

void Exchange::Forward::on_failed(const Error& error, Applied applied) {
    const bool nothing_done = applied == Applied::no || preparing_;
    preparing_.reset();
    if (nothing_done) {
        // What the leader said of the very connection (its login, its keyspace) holds for this client, too.
        const bool is_refusal =
            error.code == Errc::server && static_cast<cql::ErrorCode>(error.detail) != cql::ErrorCode::is_bootstrapping;
        if (is_refusal || error.code == Errc::overloaded) return end(error, Applied::no);
        return wait();
    }
    if (!may_repeat()) return end(error, Applied::unknown);
    is_unsure_ = true;
    wait();
}

void Exchange::Forward::on_new_leader() {
    // What may not be repeated still has the answer of the one before, who may have handed over in peace.
    if (!is_pending() || !(preparing_ || may_repeat())) return;
    cancel();
    is_unsure_ |= !preparing_;
    preparing_.reset();
    wait();
}

void Exchange::Forward::wait() {
    const auto now = Shard::here().now();
    if (!patience_until_) patience_until_ = now + kLeaderPatience;
    exchange_.shard_.leader().wait(exchange_, *patience_until_);
}

void Exchange::Forward::give_up(std::string_view why) {
    const bool was_sent = is_pending() && !preparing_;
    if (was_sent || is_unsure_) return end(Error(Errc::timeout, std::string(why)), Applied::unknown);
    leave();
    exchange_.refuse_as_member(why);
}

void Exchange::Forward::end(const Error& error, Applied applied) {
    exchange_.answer_failure(error, is_unsure_ ? Applied::unknown : applied);
    finish();
}

void Exchange::Forward::answer(const cql::FrameView& frame) {
    exchange_.note_answered();
    exchange_.shard_.served().forwarded();
    if (frame.header.opcode == cql::Opcode::error) {
        ++exchange_.shard_.counters().errors;
    } else if (exchange_.opcode_ == cql::Opcode::prepare) {
        if (const auto result = cql::decode_prepared(frame)) exchange_.remember_prepared(result.value());
    }
    exchange_.client_->reply(exchange_.stream_, frame, std::nullopt);
    finish();
}

void Exchange::Forward::finish() {
    leave();
    exchange_.finish();
}

}  // namespace penumbra::proxy
