#include "proxy/client/client_connection.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/capacities.h"
#include "cql/protocol/requests.h"
#include "cql/protocol/response_peeks.h"
#include "proxy/client/backend_reply.h"
#include "proxy/client/client_version.h"
#include "proxy/client/fleet_message.h"
#include "proxy/client/paging.h"
#include "proxy/client/supported_options.h"
#include "proxy/shard/request_cost.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

namespace {
/// Of answers that are not read: what any client may let wait while memory is short.
constexpr std::size_t kUnsentWhenTight = 4 * 1024;
constexpr std::uint8_t kTlsHandshake = 0x16;  ///< the first byte of a TLS client, RFC 8446 5.1; no version of CQL
}  // namespace

ClientConnection::ClientConnection(ShardServices& shard, Host& host, int fd, const Endpoint& peer)
    : shard_(shard),
      host_(host),
      stream_(std::make_unique<Stream>(fd, peer, shard.context().tls)),
      arriving_(shard.memory()),
      kept_(shard.memory()),
      reader_(cql::Direction::request, shard.options().max_frame_bytes) {
    ++references_;  // its own, while the socket is open
    reader_.ask(this);
    host_.on_opened(*this);
    stream_->charge(shard.memory());
    stream_->start(*this);
}

ClientConnection::~ClientConnection() = default;

void intrusive_ptr_release(ClientConnection* client) {
    if (--client->references_ == 0) Shard::here().dispose(std::unique_ptr<ClientConnection>(client));
}

void ClientConnection::close() {
    if (!is_open()) return;
    stream_->close();
    forget_memory();
    host_.on_closed(*this);
    intrusive_ptr_release(this);
}

void ClientConnection::take_no_more() {
    is_leaving_ = true;
    stream_->pause();
}

void ClientConnection::forget_memory() {
    arriving_.clear();
    kept_.clear();
}

void ClientConnection::on_closed(const Error& why) {
    if (why.code != Errc::closed) shard_.throttled_log().client_turned_away(why);
    forget_memory();
    host_.on_closed(*this);
    intrusive_ptr_release(this);
}

bool ClientConnection::is_behind() const {
    const auto unsent = stream_->unsent();
    return unsent >= shard_.options().max_unsent_per_client ||
           (unsent > kUnsentWhenTight && shard_.memory().is_tight());
}

void ClientConnection::on_drained() {
    read_on_if_ready();
}

void ClientConnection::exchange_ended() {
    --in_flight_;
    if (is_outdated_ && in_flight_ == 0) [[unlikely]] {
        if (is_told_) return stream_->close_after_flush();
        shard_.tasks().spawn(close_when_idle(this));
    }
    if (is_open() && stream_->paused()) read_on_if_ready();
}

void ClientConnection::hold_back_if_busy() {
    // A client that does not read its answers, or asks faster than the clusters answer, waits in its own socket.
    // (Another proxy speaks for many clients: some that wait for a fence must not hold up the others.)
    if ((in_flight_ < shard_.options().max_in_flight_per_client || is_forwarding_) && !is_behind()) return;
    if (!stream_->paused()) count_exceeded(Capacity::client_requests);
    stream_->pause();
    stream_->tell_when_below(stream_->unsent() / 2);
}

void ClientConnection::read_on_if_ready() {
    if (!stream_->paused() || is_leaving_ || waiting_bytes_ > 0) return;
    // The last of its answers, or its own reading, brings us here again.
    if (is_behind()) {
        stream_->tell_when_below(stream_->unsent() / 2);
    } else if (in_flight_ <= shard_.options().max_in_flight_per_client / 2 || is_forwarding_) {
        stream_->resume();
    }
}

bool ClientConnection::admit(const cql::FrameHeader&, std::size_t total) {
    // Where it arrives, and what its exchange will take. The stream counts what arrives in it by itself.
    const auto exchange = request_cost(total);
    if (!arriving_.try_add(total + exchange)) return false;
    if (!reader_.keeps_pieces()) arriving_.set(exchange);
    return true;
}

void ClientConnection::refuse_overload(std::int16_t stream, std::size_t bytes) {
    ++shard_.counters().overloaded;
    ++shard_.counters().errors;
    reply_error(
        stream, cql::ErrorCode::overloaded,
        fmt::format("the proxy does not have enough memory for this request of {} bytes; it was not executed", bytes));
}

std::size_t ClientConnection::on_data(MutableBytes data) {
    hold_back_if_busy();
    // The stream copies what is left to it. That costs less than the cache misses of an early start.
    const bool must_wait = !std::exchange(has_turn_, false) && !shard_.intake().is_open();
    // Waiting bytes count against the budget, and must not take the memory of requests and responses.
    const bool has_room = shard_.memory().used() + data.size() < shard_.memory().limit() / 8;
    if (must_wait && has_room && !stream_->paused() && arriving_.bytes() == 0 && !data.empty()) {
        waiting_bytes_ = data.size();
        stream_->pause();
        shard_.intake().wait(*this);
        return 0;
    }
    const auto before = shard_.counters().requests;
    const auto dealt = read(data);
    if (const auto requests = shard_.counters().requests - before; requests > 0) {
        shard_.intake().count(requests);
        request_bytes_ = std::max<std::size_t>(dealt / requests, 1);
    }
    if (is_open()) kept_.set(arriving_.bytes() > 0 ? 0 : reader_.held());
    return dealt;
}

std::size_t ClientConnection::on_turn() {
    const auto requests = std::exchange(waiting_bytes_, 0) / request_bytes_;
    if (!is_open() || is_leaving_) return 0;
    has_turn_ = true;
    stream_->resume();
    return requests;
}

std::size_t ClientConnection::read(MutableBytes data) {
    std::size_t at = 0;
    while (at < data.size() && is_open() && !stream_->paused()) {
        if (skip_ > 0) {
            const auto passed = std::min(skip_, data.size() - at);
            skip_ -= passed;
            at += passed;
            continue;
        }
        const auto rest = BytesView(data).subspan(at);
        std::size_t dealt = 0;
        const auto scan = reader_.next(rest, dealt);
        at += dealt;
        if (arriving_.bytes() > 0 && scan.verdict != cql::FrameVerdict::incomplete) arriving_.clear();
        switch (scan.verdict) {
            case cql::FrameVerdict::complete:
                if (state_ == State::new_ && !is_spoken(scan.frame.header.version_number(), shard_.newest_version())) {
                    send_version_error(scan.frame.header.version_number());
                    break;
                }
                if (!handle(scan.frame)) return data.size();
                hold_back_if_busy();
                break;
            case cql::FrameVerdict::incomplete:
                stream_->expect(scan.total);
                return at;
            case cql::FrameVerdict::too_long:
                refuse_size(scan.frame.header);
                break;
            case cql::FrameVerdict::not_admitted:
                refuse_overload(scan.frame.header.stream, scan.total);
                break;
            case cql::FrameVerdict::broken_body:
                reply_error(0, cql::ErrorCode::protocol_error, cql::frame_error(scan).what);
                break;
            case cql::FrameVerdict::unsupported_version:
                if (!refuse_version(rest)) return is_open() ? at : data.size();
                break;
            case cql::FrameVerdict::wrong_direction:
            case cql::FrameVerdict::broken_segment:
                // Nothing says where the next one would begin.
                reply_error(0, cql::ErrorCode::protocol_error, cql::frame_error(scan).what);
                stream_->close_after_flush();
                return data.size();
        }
    }
    return at;
}

void ClientConnection::before_flush(Bytes& out, std::size_t from) {
    writer_.encode(out, from);
}

bool ClientConnection::refuse_version(BytesView data) {
    const auto size = size_of_foreign_frame(data);
    if (size && *size == 0) return false;
    if (state_ == State::new_ && data[0] == kTlsHandshake) {
        // The client reports no more than that the other side speaks no TLS; the rest of its handshake is not for us.
        shard_.throttled_log().client_turned_away(
            {Errc::unsupported, fmt::format("{} uses TLS, but --listen does not. Set --listen-tls.cert and "
                                            "--listen-tls.key, or disable TLS in the client",
                                            to_string(stream_->peer()))});
    }
    send_version_error(data[0] & ~cql::kResponseBit);
    if (!size || in_segments_) {
        stream_->close_after_flush();
        return false;
    }
    skip_ = *size;
    return true;
}

void ClientConnection::send_version_error(std::uint8_t asked) {
    if (state_ == State::new_) {
        const auto error = version_error(asked, shard_.newest_version());
        stream_->write(error);
    } else {
        reply_error(0, cql::ErrorCode::protocol_error, version_error_text(asked, shard_.newest_version()));
    }
}

void ClientConnection::refuse_size(const cql::FrameHeader& header) {
    const auto limit = shard_.options().max_frame_bytes;
    reply_error(
        header.stream, cql::ErrorCode::invalid,
        version_ == cql::ProtocolVersion::v5
            ? fmt::format("CQL Message of size {} bytes exceeds allowed maximum of {} bytes", header.length, limit)
            : fmt::format("Request is too big: length {} exceeds maximum allowed length {}.", header.length, limit));
}

bool ClientConnection::handle(const cql::FrameView& frame) {
    const auto stream = frame.header.stream;
    const auto opcode = frame.header.opcode;
    const bool is_of_fleet =
        opcode == cql::Opcode::options && frame.header.has(kForwardedFlag) && shard_.context().on_message;
    if (!is_of_fleet) ++shard_.counters().requests;
    if (state_ == State::new_) {
        version_ = frame.version();
    } else if (frame.version() != version_) {
        const auto asked = static_cast<int>(frame.version());
        const auto agreed = static_cast<int>(version_);
        reply_error(
            stream, cql::ErrorCode::protocol_error,
            fmt::format(
                "Invalid message version. Got {}/v{} but previous messages on this connection had version {}/v{}",
                asked, asked, agreed, agreed));
        return true;
    }
    if (frame.is_compressed()) {  // the reader would have decompressed it
        reply_error(stream, cql::ErrorCode::protocol_error,
                    "the frame is compressed, but no compression was agreed in STARTUP");
        return true;
    }
    if (is_of_fleet) {
        tells_of_fleet_ = true;
        shard_.tasks().spawn(
            answer_fleet_message(&shard_, this, stream, Bytes(frame.whole.begin(), frame.whole.end())));
        return true;
    }
    if (opcode == cql::Opcode::options) {
        respond(stream, [this](Bytes& out, const cql::ResponseHead& head) { encode_supported(shard_, out, head); });
        return true;
    }
    if (opcode == cql::Opcode::startup) {
        handle_startup(frame);
        return true;
    }
    if (opcode == cql::Opcode::auth_response && state_ == State::authenticating) {
        const auto response = cql::decode_auth_response(frame);
        const auto token = response ? response.value().token.bytes() : BytesView();
        state_ = State::judged;
        shard_.tasks().spawn(authenticate(this, stream, Bytes(token.begin(), token.end())));
        return true;
    }
    if (state_ != State::ready) {
        // After a protocol error a driver would try older versions, and hide the message.
        const auto code = state_ == State::fleet_only ? cql::ErrorCode::server_error : cql::ErrorCode::protocol_error;
        reply_error(stream, code, unexpected(opcode));
        return true;
    }
    switch (opcode) {
        case cql::Opcode::register_:
            handle_register(frame);
            return true;
        case cql::Opcode::query:
        case cql::Opcode::execute:
        case cql::Opcode::prepare:
        case cql::Opcode::batch:
            if (is_outdated_) [[unlikely]] {
                review_login(stream);
            } else if (!host_.begin_request(*this, frame)) {
                refuse_overload(stream, frame.whole.size());
            }
            return is_open();
        default:
            reply_error(stream, cql::ErrorCode::protocol_error,
                        fmt::format("Unknown or unexpected opcode {}", static_cast<int>(opcode)));
            return true;
    }
}

cluster::Pool& ClientConnection::pool(routing::Side side) {
    return shard_.pool(side);
}

cluster::Group* ClientConnection::group(routing::Side side, Role role, std::string_view keyspace) {
    return identity_.group(shard_.pool(side), side, role, version_, keyspace);
}

cluster::Group* ClientConnection::leader_group(cluster::Pool& leader, std::string_view keyspace) {
    return identity_.leader_group(
        leader, login_side_, version_, keyspace,
        {local_datacenter(shard_, routing::Side::source), local_datacenter(shard_, routing::Side::target)});
}

void ClientConnection::handle_register(const cql::FrameView& frame) {
    const auto stream = frame.header.stream;
    const auto asked = cql::decode_register(frame);
    if (!asked) {
        reply_error(stream, cql::ErrorCode::protocol_error, asked.error().what);
        return;
    }
    for (const auto event : asked.value().events) {
        if (event != "TOPOLOGY_CHANGE" && event != "STATUS_CHANGE" && event != "SCHEMA_CHANGE") {
            reply_error(stream, cql::ErrorCode::protocol_error, fmt::format("Invalid value '{}' for Type", event));
            return;
        }
        wants_schema_events_ |= event == "SCHEMA_CHANGE";
        wants_status_events_ |= event == "STATUS_CHANGE";
    }
    respond(stream, [](Bytes& out, const cql::ResponseHead& head) { cql::encode_ready(out, head); });
}

void ClientConnection::reply(std::int16_t stream, const cql::FrameView& frame, std::optional<routing::Side> side) {
    if (!is_open()) return;
    // What is small goes out in any case: it is no more than the refusal would be.
    const auto refusal = frame.whole.size() > kSmallAnswer ? Stream::Refusal::allowed : Stream::Refusal::never;
    if (!stream_->make_room(frame.whole.size() + kPagingTagSize, refusal)) {
        ++shard_.counters().overloaded;
        ++shard_.counters().errors;
        reply_error(stream, cql::ErrorCode::overloaded,
                    fmt::format("the proxy does not have enough memory to buffer this response of {} bytes; the client "
                                "has not read {} bytes of earlier responses",
                                frame.whole.size(), stream_->unsent()));
        return;
    }
    if (frame.header.opcode == cql::Opcode::error) [[unlikely]] {
        const auto code = cql::peek_error_code(frame);
        if (code && code.value() == cql::ErrorCode::bad_credentials && state_ == State::ready) {
            const auto error = cql::decode_error(frame);
            return review_login(stream, error ? std::string(error.value().message) : error.error().what);
        }
        shard_.stats().served.error(code ? code.value() : cql::ErrorCode::server_error);
    }
    auto& out = stream_->out();
    const auto at = out.size();
    out.insert(out.end(), frame.whole.begin(), frame.whole.end());
    if (side && (cql::peek_rows_flags(frame) & cql::metadata_flag::kMorePages)) {
        const auto rows = cql::peek_rows(frame);
        if (rows && rows.value().paging_state && rows.value().paging_state->has_value()) {
            const auto tag = paging_tag(*side);
            const auto length_at = at + cql::kHeaderSize + rows.value().paging_state_at;
            const auto length = load_be<std::int32_t>(out.data() + length_at);
            out.insert(out.begin() + static_cast<std::ptrdiff_t>(length_at + 4), tag.begin(), tag.end());
            store_be<std::int32_t>(out.data() + length_at, length + static_cast<std::int32_t>(tag.size()));
            store_be<std::uint32_t>(out.data() + at + cql::kLengthAt,
                                    frame.header.length + static_cast<std::uint32_t>(tag.size()));
        }
    }
    cql::set_stream(MutableBytes(out).subspan(at), stream);
    stream_->flush_soon();
}

void ClientConnection::reply_error(std::int16_t stream, cql::ErrorCode code, std::string_view message,
                                   cql::ErrorDetail detail) {
    if (code == cql::ErrorCode::bad_credentials && state_ == State::ready)
        return review_login(stream, std::string(message));
    send_error(stream, code, message, std::move(detail));
}

void ClientConnection::send_error(std::int16_t stream, cql::ErrorCode code, std::string_view message,
                                  cql::ErrorDetail detail) {
    if (is_open()) shard_.stats().served.error(code);
    cql::ErrorMessage error;
    error.code = code;
    error.message = message;
    error.detail = std::move(detail);
    respond(stream, [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_error(out, head, error); });
}

void ClientConnection::reply_unprepared(std::int16_t stream, BytesView id) {
    // A server's words: there are drivers that show them to the application.
    reply_error(stream, cql::ErrorCode::unprepared,
                fmt::format("Prepared query with ID {} not found (either the query was not prepared on this host "
                            "(maybe the host has been restarted?) or you have prepared too many queries and it has "
                            "been evicted from the internal cache)",
                            to_hex(id)),
                cql::Unprepared{id});
}

void ClientConnection::reply_rows(std::int16_t stream, const cql::RowsView& rows, std::optional<cql::Uuid> tracing_id,
                                  std::span<const std::string> warnings) {
    auto shown = rows;
    for (auto& column : shown.metadata.columns) column.type = cql::as_cassandra_sends(column.type, version_);
    respond(stream, [&](Bytes& out, cql::ResponseHead head) {
        head.tracing_id = tracing_id;
        // v3 has no place for warnings, so no server sent any.
        head.warnings.assign(warnings.begin(), warnings.end());
        cql::encode_rows(out, head, shown);
    });
}

void ClientConnection::push_schema_event(const cql::SchemaChange& change) {
    if (!is_open() || !wants_schema_events_) return;
    auto told = change;
    // v3 has no functions and no aggregates (native_protocol_v4.spec, 10): its servers say that their keyspace changed.
    if (version_ == cql::ProtocolVersion::v3 && (change.target == "FUNCTION" || change.target == "AGGREGATE"))
        told = {"UPDATED", "KEYSPACE", change.keyspace, {}, {}};
    respond(cql::kEventStream, [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_event(out, head, told); });
}

void ClientConnection::push_status_event(const Endpoint& proxy, bool up) {
    if (!is_open() || !wants_status_events_) return;
    const auto address = cql::InetAddress::from_bytes(proxy.address());
    ASSERT(address.has_value());
    const cql::NodeEvent event{"STATUS_CHANGE", up ? "UP" : "DOWN", {address.value(), proxy.port()}};
    respond(cql::kEventStream, [&](Bytes& out, const cql::ResponseHead& head) { cql::encode_event(out, head, event); });
}

}  // namespace penumbra::proxy
