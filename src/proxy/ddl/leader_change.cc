#include "proxy/ddl/leader_change.h"

#include <utility>

#include <fmt/format.h>

#include "proxy/client/backend_reply.h"
#include "proxy/shard/shard_services.h"

namespace penumbra::proxy {

using namespace std::chrono_literals;

namespace {

/// Between two attempts at a leader that is unreachable or does not serve yet.
constexpr Nanos kAskLeaderAgain = 20ms;

/// Gets its mark when it is sent. It may first wait for a login that lasts longer than the leader accepts a mark.
struct MarkedCall final : cluster::Request {
    MarkedCall(const ShardServices& services, Bytes frame) : shard(services), call(std::move(frame)) {}

    void write_to(Bytes& out, std::int16_t stream) override {
        const auto at = out.size();
        call.write_to(out, stream);
        add_mark(out, at, shard.fleet()->standing->mark());
    }
    void on_reply(const cql::FrameView& frame) override { call.on_reply(frame); }
    void on_failed(const Error& error, cluster::Applied applied) override { call.on_failed(error, applied); }

    const ShardServices& shard;
    cluster::CallRequest call;
};

Task<cluster::CallRequest::Outcome> ask_once(ShardServices* shard, ClientPtr client, std::string keyspace, Bytes frame,
                                             Deadline by) {
    using Outcome = cluster::CallRequest::Outcome;
    auto* pool = shard->leader().pool();
    if (!pool) co_return Outcome{fail(Errc::unavailable, "no leader is known"), cluster::Applied::no};
    MarkedCall request(*shard, std::move(frame));
    cluster::Pool::Placement to;
    to.group = client->leader_group(*pool, keyspace);
    auto sent = pool->submit(request, to);
    if (!sent) co_return Outcome{fail(std::move(sent.error())), cluster::Applied::no};
    const auto outcome = request.call.outcome();
    const auto timer = Shard::here().call_at(by.at, [outcome] {
        outcome.set({fail(Errc::timeout, "the leader proxy did not respond in time"), cluster::Applied::unknown});
    });
    auto result = co_await outcome;
    Shard::here().cancel(timer);
    co_return result;
}

}  // namespace

Task<void> ask_leader_to_change(ShardServices* shard, ClientPtr client, std::int16_t stream, Plan::Kind kind,
                                std::string text, std::string keyspace, cluster::Traced traced) {
    const auto& options = shard->options();
    // The leader waits for its turn, then for one cluster after the other.
    const auto by = Deadline::in(Shard::here().clock(), options.request_timeout + 2 * options.schema_timeout);
    const auto patience = Deadline::in(Shard::here().clock(), kLeaderPatience);
    for (;;) {
        const auto version = shard->fleet_changed().version();
        auto frame = cluster::text_request(client->version(), text, traced);
        auto asked = co_await ask_once(shard, client, keyspace, std::move(frame), by);
        const bool refused = !asked.frame && asked.frame.error().code == Errc::server;
        const bool nothing_done = asked.frame ? refusal_code(asked.frame) == cql::ErrorCode::is_bootstrapping
                                              : asked.applied == cluster::Applied::no;
        if (nothing_done && !refused && !patience.passed(Shard::here().now())) {
            const auto soon = Deadline::in(Shard::here().clock(), kAskLeaderAgain);
            const auto until = shard->leader().pool() != nullptr ? soon : patience;
            co_await shard->fleet_changed().wait(version, until);
            continue;
        }
        if (nothing_done && !refused) {
            client->reply_error(
                stream, cql::ErrorCode::is_bootstrapping,
                fmt::format("the fleet has no leader, or the leader is unreachable; the statement was not executed. "
                            "Last attempt: {}",
                            cluster::error_text(asked.frame)));
            co_return;
        }
        // As where we lead: the client's next statement may be about the new table.
        if (kind == Plan::Kind::schema_change && cluster::is_result(asked.frame)) {
            auto seen = co_await shard->see_schema();
            if (!seen) shard->log().warn("cannot load the schema after a change", {kv("error", seen.error().what)});
        }
        reply_outcome(*client, stream, asked.frame, std::nullopt);
        co_return;
    }
}

}  // namespace penumbra::proxy
