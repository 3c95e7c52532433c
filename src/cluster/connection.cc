#include "cluster/connection.h"

#include <algorithm>

#include <fmt/format.h>

#include "cluster/table_route.h"
#include "cql/protocol/error_message.h"
#include "cql/protocol/requests.h"

namespace penumbra::cluster {

using namespace std::chrono_literals;

namespace {
/// What is written for a node that takes nothing grows by steps of its queue's, not by doubling.
constexpr std::size_t kRoomOfBlocked = 32 * 1024;
constexpr std::size_t kLargeRequest = 64 * 1024;
constexpr std::size_t kKeptForRenaming = 2u << 20;
/// On the narrowest link that is allowed for: 100 kB a second.
constexpr Nanos kByteTime = Micros(10);
}  // namespace

Connection::Connection(std::unique_ptr<Stream> stream, ConnectionOptions options, Owner* owner)
    : stream_(std::move(stream)),
      node_(stream_->peer()),
      options_(std::move(options)),
      owner_(owner),
      ids_(options_.max_in_flight + 1) {  // one more, for the probe
    last_heard_ = Shard::here().now();
    waiting_since_ = last_heard_;
    if (options_.keyspace_map) renamer_ = std::make_unique<cql::FrameRenamer>(options_.keyspace_map);
    reader_.ask(this);
    stream_->charge(Shard::here().memory());
    stream_->start(*this);
}

Connection::~Connection() {
    close({Errc::shutting_down, "connection destroyed"});
}

bool Connection::send(Request& request) {
    if (!open_) return false;
    if (!can_send()) {
        was_full_ = true;
        if (is_congested()) stream_->tell_when_below(options_.max_unsent / 2);
        return false;
    }
    if (in_flight() == 0) waiting_since_ = Shard::here().now();
    return take_id_and_write(request);
}

bool Connection::take_id_and_write(Request& request) {
    const auto id = ids_.take(request);
    if (!id) return false;
    request.connection_ = this;
    request.stream_ = *id;
    request.node_ = node_;
    if (stream_->blocked()) stream_->make_room(kRoomOfBlocked, Stream::Refusal::never);
    auto& out = stream_->out();
    const auto before = out.size();
    request.write_to(out, *id);
    if (renamer_) renamer_->request(out, before, options_.keyspace);
    if (const auto size = out.size() - before; size > kLargeRequest) [[unlikely]]
        sending_until_ = std::max(sending_until_, Shard::here().now() + kByteTime * static_cast<Nanos::rep>(size));
    stream_->flush_soon();
    return true;
}

void Connection::before_flush(Bytes& out, std::size_t from) {
    const auto frames = out.size() - from;
    writer_.encode(out, from);
    if (options_.meter) options_.meter->sent.count(frames, out.size() - from);
}

std::size_t Connection::on_data(MutableBytes data) {
    last_heard_ = Shard::here().now();
    if (is_suspended_) [[unlikely]] {
        is_suspended_ = false;
        was_full_ = true;
    }
    std::size_t at = 0;
    while (open_) {
        std::size_t dealt = 0;
        const auto scan = reader_.next(BytesView(data).subspan(at), dealt);
        at += dealt;
        if (options_.meter)
            options_.meter->received.count(scan.verdict == cql::FrameVerdict::complete ? scan.frame.whole.size() : 0,
                                           dealt);
        if (scan.verdict == cql::FrameVerdict::incomplete) {
            stream_->expect(scan.total);
            break;
        }
        if (arriving_.bytes() > 0) arriving_.clear();
        if (scan.verdict == cql::FrameVerdict::not_admitted) {
            if (!no_memory_for(scan)) return data.size();
            if (ids_.knows_shed()) answer_shed_requests();
            continue;
        }
        if (scan.verdict != cql::FrameVerdict::complete) {
            // What follows cannot be trusted to be where a frame starts, or whose answer was lost is not known.
            close(cql::frame_error(scan).in(fmt::format("{} sent an invalid CQL frame", to_string(peer()))));
            return data.size();
        }
        if (!(renamer_ ? take_renamed(scan.frame) : take_frame(scan.frame))) return data.size();
        if (ids_.knows_shed()) [[unlikely]]
            answer_shed_requests();
    }
    return open_ ? at : data.size();
}

bool Connection::admit(const cql::FrameHeader&, std::size_t total) {
    // Here, and where it is copied to. The stream counts what arrives in it by itself.
    if (!arriving_.try_add(2 * total)) return false;
    if (!reader_.keeps_pieces()) arriving_.set(total);
    return true;
}

bool Connection::no_memory_for(const cql::FrameScan& scan) {
    const auto& header = scan.frame.header;
    if (header.stream == cql::kEventStream) return true;
    const auto request = ids_.give_back(header.stream);
    if (!request) {
        close({Errc::malformed, fmt::format("{} responded on stream {}, which has no request in flight",
                                            to_string(peer()), header.stream)});
        return false;
    }
    waiting_since_ = last_heard_;
    if (*request) {
        (*request)->connection_ = nullptr;
        (*request)->learns_ = nullptr;
        (*request)->on_failed({Errc::overloaded, fmt::format("not enough memory for a response of {} bytes from {}",
                                                             scan.total, to_string(peer()))},
                              Applied::unknown);
    }
    if (open_) tell_capacity();
    return open_;
}

void Connection::on_drained() {
    if (open_) tell_capacity();
}

void Connection::tell_capacity() {
    if (!was_full_ || !can_send()) return;
    was_full_ = false;
    if (owner_) owner_->on_capacity(*this);
}

bool Connection::take_renamed(const cql::FrameView& frame) {
    // The connections of a shard share one buffer. It is taken out, because a reply may lead here again.
    thread_local Bytes spare;
    auto buffer = std::move(spare);
    const auto renamed = renamer_->response(frame, buffer);
    const bool is_open = !renamed || take_frame(*renamed);
    if (buffer.capacity() <= kKeptForRenaming) spare = std::move(buffer);
    return is_open;
}

bool Connection::take_frame(const cql::FrameView& frame) {
    if (frame.header.stream == cql::kEventStream) {
        if (owner_) owner_->on_event(frame);
        return open_;
    }
    const auto request = ids_.give_back(frame.header.stream);
    if (!request) return take_unrequested(frame);
    if (!*request || *request != probe_.get()) {
        waiting_since_ = last_heard_;
    } else {
        if (options_.link) options_.link->note_answer(node_, last_heard_, last_heard_ - probed_at_);
        if (owner_) owner_->on_stall(false);
    }
    if (*request) {
        (*request)->connection_ = nullptr;
        give(**request, frame);
    }
    if (was_full_ && open_) tell_capacity();
    return open_;
}

bool Connection::take_unrequested(const cql::FrameView& frame) {
    Error why(Errc::malformed, fmt::format("{} responded on stream {}, which has no request in flight",
                                           to_string(peer()), frame.header.stream));
    if (frame.header.stream == 0 && frame.header.opcode == cql::Opcode::error) {
        const auto error = cql::decode_error(frame);
        // Cassandra 4.1.6 to 4.1.11 and 5.0.0 to 5.0.8 send this in place of the response to a request that has waited
        // too long in their queue (CASSANDRA-21508). They have not executed it.
        if (error && error.value().code == cql::ErrorCode::overloaded && ids_.note_shed()) {
            waiting_since_ = last_heard_;
            return true;
        }
        if (error)
            why = {Errc::closed, fmt::format("{} ended the connection: {}", to_string(peer()), error.value().message)};
    }
    close(why);
    return false;
}

/// Each gets the response that a newer node would have sent.
void Connection::answer_shed_requests() {
    for (const auto id : ids_.take_shed()) {
        if (!open_) return;
        Bytes response;
        cql::ResponseHead head;
        head.version = options_.version;
        head.stream = id;
        cql::ErrorMessage error;
        error.code = cql::ErrorCode::overloaded;
        error.message = "Query timed out before it could start";
        cql::encode_error(response, head, error);
        if (const auto frame = cql::view_frame(response, cql::Direction::response)) take_frame(frame.value());
    }
}

void Connection::give(Request& request, const cql::FrameView& frame) {
    if (!tablets_ || !frame.header.has(cql::header_flag::kCustomPayload)) [[likely]] {
        if (request.learns_) request.learns_.reset();
        request.on_reply(frame);
        return;
    }
    const auto route = std::exchange(request.learns_, nullptr);
    // We asked for this payload, not whoever sent the request: it ends here.
    const auto prefix = cql::read_response_prefix(frame);
    if (!prefix) {
        request.on_reply(frame);
        return;
    }
    if (route && owner_) {
        if (const auto hint = read_tablet_hint(prefix.value())) owner_->on_tablet(*route, *hint);
    }
    edit_.reset(frame);
    edit_.set_stream(frame.header.stream);
    edit_.strip_payload(prefix.value());
    edited_.clear();
    edit_.append_to(edited_);
    // Taken out: what on_reply() causes may bring us here again.
    auto plain = std::move(edited_);
    if (const auto view = cql::view_frame(plain, cql::Direction::response)) {
        request.on_reply(view.value());
    } else {
        request.on_reply(frame);
    }
    edited_ = std::move(plain);
}

void Connection::on_closed(const Error& why) {
    close(why);
}

void Connection::close(const Error& why) {
    if (!open_) return;
    open_ = false;
    Shard::here().cancel(silence_timer_);
    Shard::here().cancel(stall_timer_);
    // A write that a broken link has held must not reach the node long after its timeout.
    if (in_flight() > 0) stream_->reset();
    stream_->close();
    // The owner hears first, so that a request that is sent again goes to another node.
    if (auto* owner = std::exchange(owner_, nullptr)) owner->on_connection_lost(*this, why);
    ids_.take_back_all([&why](Request& request) {
        request.connection_ = nullptr;
        request.learns_ = nullptr;
        request.on_failed(why, Applied::unknown);
    });
}

namespace {
/// OPTIONS: keeps an idle connection alive, and finds out whether a silent one still is.
class AliveProbe final : public Request {
  public:
    explicit AliveProbe(cql::ProtocolVersion version) : version_(version) {}
    void write_to(Bytes& out, std::int16_t stream) override {
        cql::encode_options(out, {.version = version_, .stream = stream});
    }
    void on_reply(const cql::FrameView&) override {}
    void on_failed(const Error&, Applied) override {}

  private:
    cql::ProtocolVersion version_;
};
}  // namespace

void Connection::check_silence() {
    const auto now = Shard::here().now();
    const auto due = in_flight();
    const auto reason = [&](std::string_view what, SteadyTime since) {
        return Error(Errc::closed, fmt::format("{} {} for {} s, with {} requests in flight", to_string(peer()), what,
                                               std::chrono::duration_cast<Seconds>(now - since).count(), due));
    };
    // A slow answer is no silence: a schema change may take a minute, and to close would leave open whether it
    // happens. Whoever still answers OPTIONS is alive.
    if (probe_ && probe_->is_pending()) {
        if (const auto silence = now - std::max(last_heard_, probed_at_); silence > options_.dead_after) {
            const auto why = reason("has not responded to requests or heartbeats", last_heard_);
            const bool may_pause = owner_ != nullptr && silence < options_.longest_pause;
            if (stream_->is_retransmitting() || (!may_pause && !is_node_slow())) return close(why);
            if (may_pause) suspend(why);
        }
        if (owner_ && is_silent()) owner_->on_silent(*this);
        if (!open_) return;
    } else if (now - std::max(last_heard_, due > 0 ? waiting_since_ : last_heard_) >
               (due > 0 ? std::min(options_.dead_after / 2, options_.suspect_after) : options_.heartbeat)) {
        send_probe(now);
    }
    // Alive, but what it was asked is lost to it, and the ids with that: they would run out, and nobody would know why.
    if (ids_.orphans() > options_.max_in_flight / 2 && last_heard_ - waiting_since_ > options_.dead_after)
        return close(reason("has responded only to heartbeats", waiting_since_));
    check_silence_soon();
}

void Connection::check_silence_soon() {
    const auto interval = std::min(options_.dead_after / 4, options_.suspect_after / 2);
    silence_timer_ = Shard::here().call_in(interval, [this] { check_silence(); });
}

bool Connection::is_silent() const {
    return probe_ && probe_->is_pending() &&
           Shard::here().now() - std::max({last_heard_, probed_at_, sending_until_}) >= options_.suspect_after &&
           !is_node_slow();
}

bool Connection::is_node_slow() const {
    return options_.link && options_.link->is_slow(node_, Shard::here().now());
}

void Connection::suspend(const Error& why) {
    const auto now = Shard::here().now();
    if (!open_ || is_suspended_ || now - last_heard_ < options_.suspect_after) return;
    if (stream_->is_retransmitting()) return close(why);
    is_suspended_ = true;
    if (!probe_ || !probe_->is_pending()) send_probe(now);
    if (owner_) owner_->on_suspended(why);
    ids_.orphan_all(probe_.get(), [&why](Request& request) {
        request.connection_ = nullptr;
        request.learns_ = nullptr;
        request.on_failed(why, Applied::unknown);
    });
}

bool Connection::check_stall(Nanos patience) {
    const auto now = Shard::here().now();
    if (now - std::max(last_heard_, sending_until_) < patience) return false;
    if (!probe_ || !probe_->is_pending()) {
        send_probe(now);
        // The slow request may have ended elsewhere by then.
        Shard::here().cancel(stall_timer_);
        stall_timer_ = Shard::here().call_in(patience, [this] {
            if (owner_ && probe_->is_pending() && last_heard_ < probed_at_) owner_->on_stall(true);
        });
    }
    if (now - probed_at_ < patience) return false;
    if (owner_) owner_->on_stall(true);
    return true;
}

void Connection::send_probe(SteadyTime now) {
    if (!probe_) probe_ = std::make_unique<AliveProbe>(options_.version);
    if (take_id_and_write(*probe_)) probed_at_ = now;
}

Task<Result<Bytes>> Connection::query(std::string_view text, Deadline by) {
    Bytes request;
    cql::encode_query(request, {.version = options_.version}, text, {});
    return call(std::move(request), by);
}

Task<Result<Bytes>> Connection::call(Bytes frame, Deadline by) {
    CallRequest request(std::move(frame));
    if (!send(request))
        co_return fail(Errc::overloaded,
                       fmt::format("the connection to {} cannot accept more requests", to_string(peer())));
    const auto outcome = request.outcome();
    const auto timer = Shard::here().call_at(by.at, [outcome, peer = peer()] {
        outcome.set(
            {fail(Errc::timeout, fmt::format("{} did not respond in time", to_string(peer))), Applied::unknown});
    });
    auto result = co_await outcome;
    Shard::here().cancel(timer);
    co_return std::move(result.frame);
}

}  // namespace penumbra::cluster
