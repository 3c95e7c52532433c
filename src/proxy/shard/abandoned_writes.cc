#include "proxy/shard/abandoned_writes.h"

#include <algorithm>

#include "cluster/clients.h"
#include "proxy/shard/proxy_context.h"

namespace penumbra::proxy {

std::uint64_t AbandonedWrites::open(routing::Side side) {
    const std::lock_guard lock(mutex_);
    return *of(side).open.insert(++last_id_).first;
}

void AbandonedWrites::close(routing::Side side, std::uint64_t id) {
    {
        const std::lock_guard lock(mutex_);
        of(side).open.erase(id);
    }
    closed_.notify();
}

void AbandonedWrites::lose(routing::Side side, const Endpoint& node) {
    const std::lock_guard lock(mutex_);
    of(side).lost[node] = Shard::here().clock().now();
}

Task<bool> AbandonedWrites::await_responses(routing::Side side, Deadline by) {
    const std::uint64_t last = last_id_;
    return closed_.wait_until(by, [this, side, last] {
        const std::lock_guard lock(mutex_);
        return of(side).open.empty() || *of(side).open.begin() > last;
    });
}

Task<bool> AbandonedWrites::await_all(routing::Side side, cluster::Cluster* cluster, Deadline by) {
    // A node that wakes up reads its sockets in any order.
    constexpr Nanos kBacklogTime = Millis(250);
    // A node that this proxy never reaches again must not prevent every TRUNCATE.
    constexpr Nanos kLongestFreeze = Seconds(600);
    const bool are_answered = co_await await_responses(side, by);
    if (!are_answered) co_return false;
    decltype(OfCluster::lost) lost;
    {
        const std::lock_guard lock(mutex_);
        const auto oldest = Shard::here().clock().now() - kLongestFreeze;
        std::erase_if(of(side).lost, [oldest](const auto& entry) { return entry.second < oldest; });
        lost = of(side).lost;
    }
    if (lost.empty()) co_return true;
    const auto topology = cluster->topology();
    const auto session = cluster->session();
    const std::string select = "SELECT key FROM system.local";
    for (const auto& entry : lost) {
        if (topology && std::ranges::count(topology->nodes, entry.first, &cluster::Node::endpoint) == 0) continue;
        const auto answer = co_await cluster::read_on_node(session.get(), entry.first, select, by);
        if (!answer) co_return false;
    }
    co_await sleep(kBacklogTime);
    const std::lock_guard lock(mutex_);
    std::erase_if(of(side).lost, [&lost](const auto& entry) { return std::ranges::count(lost, entry) > 0; });
    co_return true;
}

Task<bool> await_abandoned_writes(const ProxyContext* context, routing::Side side, Deadline by) {
    const bool has_none = co_await context->abandoned_writes->await_all(side, &context->cluster(side), by);
    if (!has_none || !context->await_abandoned_writes) co_return has_none;
    co_return co_await context->await_abandoned_writes(side);
}

void AbandonedCopies::adopt(routing::Side side, cluster::Request& write, std::shared_ptr<int> open) {
    auto& copy = copies_.emplace_front(*this, side);
    copy.open = std::move(open);
    copy.place = copies_.begin();
    copy.swap_attempts(write);
}

void AbandonedCopies::Copy::on_reply(const cql::FrameView& /*frame*/) {
    if (open) --*open;
    owner_.copies_.erase(place);
}

void AbandonedCopies::Copy::on_failed(const Error& /*error*/, cluster::Applied /*applied*/) {
    owner_.all_.lose(side_, node());
    owner_.copies_.erase(place);
}

}  // namespace penumbra::proxy
