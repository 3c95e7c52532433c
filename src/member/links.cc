#include "member/links.h"

#include <utility>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "fleet/codec.h"
#include "member/fleet_store.h"
#include "proxy/forward/leader_link.h"
#include "proxy/forward/standing.h"

namespace penumbra::member {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kTimeout = 1s;  ///< of a connection and of an answer: what is older says nothing any more
constexpr std::size_t kMostWaiting = 16;
constexpr auto kVersion = cql::ProtocolVersion::v3;  ///< that every proxy speaks, whatever --newest-protocol says
constexpr Nanos kPause = 100ms;                      ///< after a failure

Bytes frame_of(BytesView body, const proxy::ForwardMark& mark) {
    cql::RequestHead head;
    head.version = kVersion;
    Bytes frame;
    cql::encode_options(frame, head);
    frame.insert(frame.end(), body.begin(), body.end());
    store_be(frame.data() + cql::kLengthAt, static_cast<std::uint32_t>(body.size()));
    proxy::add_mark(frame, 0, mark);
    return frame;
}

struct Reply {
    Links::Peer peer;
    std::string error;
    std::string result;
};

Result<Reply> decode_reply(const Result<Bytes>& bytes) {
    if (!bytes) return fail(bytes.error());
    TRY(const auto frame, cql::view_frame(bytes.value(), cql::Direction::response));
    if (frame.header.opcode != cql::Opcode::supported)
        return fail(Errc::unavailable, "the other proxy refused the message");
    TRY(const auto options, cql::decode_supported(frame));
    Reply reply;
    for (const auto& [name, values] : options) {
        for (const auto value : values) {
            if (name == proxy::kClustersDownOption)
                reply.peer.clusters_down.push_back(value == to_string(routing::Side::source) ? routing::Side::source
                                                                                             : routing::Side::target);
            if (name == proxy::kFleetResultOption) reply.result += value;
            if (name == proxy::kFleetReplyOption) reply.error = value;
        }
    }
    return reply;
}

}  // namespace

Links::Links(fleet::MemberId self, std::string secret, TlsContextPtr tls, std::function<std::int64_t()> clock)
    : self_(self), secret_(std::move(secret)), tls_(std::move(tls)), clock_(std::move(clock)) {}

void Links::set_address(fleet::MemberId member, const Endpoint& address) {
    links_[member].address = address;
}

Bytes Links::envelope() const {
    Bytes body(secret_.begin(), secret_.end());
    Writer out(body);
    out.u32(self_.value());
    out.i64(clock_());
    out.u8(fleet::kProtocol);
    return body;
}

Result<Links::Heard> Links::read(std::string_view body) const {
    // The comparison takes equally long for each wrong secret, so its time reveals no letter.
    if (body.size() < secret_.size() || CRYPTO_memcmp(body.data(), secret_.data(), secret_.size()) != 0)
        return fail(Errc::conflict, "received a message from a sender outside this fleet");
    Reader in(bytes_of(body.substr(secret_.size())));
    TRY(const auto from, in.u32());
    TRY(const auto clock, in.i64());
    TRY(const auto protocol, in.u8());
    if (protocol != fleet::kProtocol)
        return fail(Errc::unsupported, fmt::format("the proxy {:08x} does not use fleet protocol {}. {}", from,
                                                   fleet::kProtocol, kUpgradeStep));
    return Heard{fleet::MemberId(from), clock, in.rest()};
}

void Links::send(fleet::MemberId to, const fleet::Message& message) {
    const auto found = links_.find(to);
    if (found == links_.end() || gate_.is_closed()) return;
    auto& link = found->second;
    if (link.waiting.size() >= kMostWaiting) link.waiting.pop_front();
    link.waiting.emplace_back(Shard::here().clock().now(), message);
    if (!std::exchange(link.busy, true)) gate_.spawn(deliver(this, to));
}

Task<void> Links::deliver(Links* self, fleet::MemberId to) {
    auto& link = self->links_.at(to);  // links are never taken out of the map
    for (;;) {
        const auto now = Shard::here().clock().now();
        while (!link.waiting.empty() && link.waiting.front().first + kTimeout <= now) link.waiting.pop_front();
        if (link.waiting.empty() || self->stop_.requested()) break;
        const auto by = Deadline::in(Shard::here().clock(), kTimeout);
        if (!link.connection || !link.connection->is_open()) {
            link.known = fleet::Revision(0);  // it may be another process by now
            link.peer.reset();
            const auto greeted = co_await self->connect(&link.connection, link.address);
            if (greeted) {
                if (std::exchange(link.is_lost, false))
                    self->log_.info("another proxy is reachable again", {kv("proxy", link.address)});
            } else {
                if (!std::exchange(link.is_lost, true))
                    self->log_.warn("another proxy of the fleet is unreachable",
                                    {kv("proxy", link.address), kv("error", greeted.error().what)});
                co_await sleep(kPause, &self->stop_);
            }
            continue;  // what waited may be too old by now
        }
        const auto message = std::move(link.waiting.front().second);
        link.waiting.pop_front();
        auto body = self->envelope();
        fleet::encode(message, link.known, body);
        auto frame = frame_of(body, {});
        const auto answered = co_await link.connection->call(std::move(frame), by);
        if (const auto reply = decode_reply(answered)) {
            link.known = std::max(link.known, message.stored.revision);
            link.replied_at = Shard::here().now();
            link.peer = reply.value().peer;
        } else {
            link.connection->close(reply.error());
        }
    }
    link.busy = false;
}

Task<Status> Links::connect(std::unique_ptr<cluster::Connection>* connection, Endpoint address) {
    if (*connection && (*connection)->is_open()) co_return ok();
    if (*connection) Shard::here().dispose(std::move(*connection));
    cluster::ConnectionOptions options;
    options.tls = tls_;
    options.version = kVersion;
    AWAIT_VALUE(*connection,
                cluster::Connection::greet(address, std::move(options), Deadline::in(Shard::here().clock(), kTimeout)));
    co_return ok();
}

Task<Result<std::string>> Links::call(fleet::MemberId to, Bytes payload) {
    const auto hold = gate_.try_hold();
    if (!hold || !peers().contains(to)) co_return fail(Errc::unavailable, "the other proxy is unreachable");
    auto& link = links_.at(to);
    const auto is_free = [&link] { return !link.is_calling; };
    co_await link.call_ended.wait_until(Deadline::in(Shard::here().clock(), 4s), is_free, &stop_);
    if (std::exchange(link.is_calling, true)) co_return fail(Errc::overloaded, "another call is in progress");
    auto done = co_await call_over(&link.for_calls, to, std::move(payload));
    link.is_calling = false;
    link.call_ended.notify();
    co_return done;
}

Links::Channel::~Channel() {
    close();
    if (connection_) Shard::here().dispose(std::move(connection_));
}

void Links::Channel::close() {
    is_closed_ = true;
    if (connection_) connection_->close({Errc::shutting_down, "closed by this proxy"});
}

Task<Result<std::string>> Links::call_over(Channel* channel, fleet::MemberId to, Bytes payload) {
    constexpr Nanos kCallTimeout = 4s;
    auto& connection = channel->connection_;
    AWAIT_OK(connect(&connection, links_.at(to).address));
    if (channel->is_closed_) co_return fail(Errc::shutting_down, "closed by this proxy");
    auto body = envelope();
    body.insert(body.end(), payload.begin(), payload.end());
    auto frame = frame_of(body, proxy::kCallMark);
    const auto answered =
        co_await connection->call(std::move(frame), Deadline::in(Shard::here().clock(), kCallTimeout));
    auto decoded = decode_reply(answered);
    if (!decoded) connection->close(decoded.error());
    CO_TRY(auto reply, std::move(decoded));
    if (!reply.error.empty()) co_return fail(Errc::unavailable, reply.error);
    co_return std::move(reply.result);
}

Task<void> Links::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    for (auto& [member, link] : links_) {
        for (auto* connection : {&link.connection, &link.for_calls.connection_}) {
            if (!*connection) continue;
            (*connection)->close({Errc::shutting_down, "closed by this proxy"});
            Shard::here().dispose(std::move(*connection));
        }
    }
}

std::map<fleet::MemberId, Links::Peer> Links::peers(SteadyTime since) const {
    std::map<fleet::MemberId, Peer> found;
    for (const auto& [member, link] : links_) {
        if (link.peer && link.replied_at >= since && Shard::here().now() < link.replied_at + 2 * kTimeout)
            found.emplace(member, *link.peer);
    }
    return found;
}

}  // namespace penumbra::member
