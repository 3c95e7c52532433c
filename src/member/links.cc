#include "member/links.h"

#include <utility>

#include <fmt/format.h>

#include "cql/protocol/requests.h"
#include "cql/protocol/responses.h"
#include "fleet/codec.h"
#include "proxy/forward/leader_link.h"
#include "proxy/forward/standing.h"

namespace penumbra::member {

using namespace std::chrono_literals;

namespace {

constexpr Nanos kTimeout = 1s;  ///< of a connection and of an answer: what is older says nothing any more
constexpr std::size_t kMostWaiting = 16;
constexpr auto kVersion = cql::ProtocolVersion::v3;  ///< that every proxy speaks, whatever --newest-protocol says
constexpr Nanos kPause = 100ms;                      ///< after a failure

Bytes frame_of(BytesView body) {
    cql::RequestHead head;
    head.version = kVersion;
    Bytes frame;
    cql::encode_options(frame, head);
    frame.insert(frame.end(), body.begin(), body.end());
    store_be(frame.data() + cql::kLengthAt, static_cast<std::uint32_t>(body.size()));
    proxy::add_mark(frame, 0, {});
    return frame;
}

/// A proxy of an older version names no cluster, and so counts as one that reaches both.
bool names_as_down(BytesView reply, routing::Side side) {
    const auto frame = cql::view_frame(reply, cql::Direction::response);
    if (!frame) return false;
    const auto options = cql::decode_supported(frame.value());
    if (!options) return false;
    for (const auto& [name, clusters] : options.value()) {
        for (const auto cluster : clusters) {
            if (name == proxy::kClustersDownOption && cluster == routing::to_string(side)) return true;
        }
    }
    return false;
}

/// Takes as long for any wrong one, so that nobody finds it out letter by letter.
bool is_same(std::string_view one, std::string_view other) {
    if (one.size() != other.size()) return false;
    unsigned differ = 0;
    for (std::size_t i = 0; i < one.size(); ++i)
        differ |= static_cast<unsigned>(static_cast<unsigned char>(one[i]) ^ static_cast<unsigned char>(other[i]));
    return differ == 0;
}

}  // namespace

Links::Links(fleet::MemberId self, std::string secret, TlsContextPtr tls, std::function<std::int64_t()> clock)
    : self_(self), secret_(std::move(secret)), tls_(std::move(tls)), clock_(std::move(clock)) {}

void Links::set_address(fleet::MemberId member, const Endpoint& address) {
    links_[member].address = address;
}

Bytes Links::body_of(const fleet::Message& message, const Link& link) const {
    Bytes body(secret_.begin(), secret_.end());
    Writer out(body);
    out.u32(self_.value());
    out.i64(clock_());
    fleet::encode(message, link.known, body);
    return body;
}

Result<Links::Heard> Links::read(std::string_view body) const {
    if (body.size() < secret_.size() || !is_same(body.substr(0, secret_.size()), secret_))
        return fail(Errc::conflict, "a message came that is of no proxy of this fleet");
    Reader in(bytes_of(body.substr(secret_.size())));
    TRY(const auto from, in.u32());
    TRY(const auto clock, in.i64());
    TRY(auto message, fleet::decode(in.rest()));
    return Heard{fleet::MemberId(from), clock, std::move(message)};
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
            if (link.connection) Shard::here().dispose(std::move(link.connection));
            link.known = fleet::Revision(0);  // it may be another process by now
            cluster::ConnectionOptions options;
            options.tls = self->tls_;
            options.version = kVersion;
            auto greeted = co_await cluster::Connection::greet(link.address, std::move(options), by);
            if (greeted) {
                link.connection = std::move(greeted).value();
                if (std::exchange(link.is_lost, false))
                    self->log_.info("another proxy is reached again", {kv("proxy", link.address)});
            } else {
                if (!std::exchange(link.is_lost, true))
                    self->log_.warn("another proxy of the fleet cannot be reached",
                                    {kv("proxy", link.address), kv("error", greeted.error().what)});
                co_await sleep(kPause, &self->stop_);
            }
            continue;  // what waited may be too old by now
        }
        const auto message = std::move(link.waiting.front().second);
        link.waiting.pop_front();
        auto frame = frame_of(self->body_of(message, link));
        auto answered = co_await link.connection->call(std::move(frame), by);
        if (answered) {
            link.known = std::max(link.known, message.stored.revision);
            link.replied_at = Shard::here().now();
            for (const auto side : routing::kSides)
                link.sees_down[static_cast<std::size_t>(side)] = names_as_down(answered.value(), side);
        } else {
            link.connection->close(answered.error());
        }
    }
    link.busy = false;
}

Task<void> Links::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
    for (auto& [member, link] : links_) {
        if (!link.connection) continue;
        link.connection->close({Errc::shutting_down, "closed by us"});
        Shard::here().dispose(std::move(link.connection));
    }
}

Links::Votes Links::votes_on(routing::Side side) const {
    Votes votes;
    for (const auto& [member, link] : links_) {
        if (Shard::here().now() < link.replied_at + 2 * kTimeout)
            ++(link.sees_down[static_cast<std::size_t>(side)] ? votes.down : votes.up);
    }
    return votes;
}

}  // namespace penumbra::member
