#include "proxy/forward/leader_link.h"

#include <algorithm>
#include <utility>

#include "cql/protocol/frame.h"

namespace penumbra::proxy {

using namespace std::chrono_literals;

namespace {

// A leader that is lost is replaced within two seconds, and clients wait: attempts are cheap beside that.
constexpr Nanos kConnectTimeout = 500ms;
constexpr Nanos kReconnectAfter = 10ms;
constexpr Nanos kReconnectAtMost = 100ms;
/// So many that come straight back say that the others would, too.
constexpr int kVainTries = 8;

constexpr std::uint32_t kMarkSize = 16;

cluster::PoolOptions for_leader(cluster::PoolOptions options) {
    options.cluster = "leader proxy's";
    options.connect_timeout = std::min(options.connect_timeout, kConnectTimeout);
    options.reconnect_after = kReconnectAfter;
    options.reconnect_at_most = kReconnectAtMost;
    return options;
}

}  // namespace

bool FleetPart::is_for_leader(routing::Phase phase, std::span<const routing::ScopeId> scopes) const {
    if (routing::is_shadowed(phase)) return true;
    // Every member serves a complete migration, once its own routes know that it is complete.
    return !forwarded.empty() && std::ranges::any_of(scopes, [this, phase](auto scope) {
        const bool is_complete = phase == routing::Phase::target_only && scope != routing::kDefaultScope;
        return !is_complete && std::ranges::binary_search(forwarded, scope);
    });
}

void add_mark(Bytes& out, std::size_t at, const ForwardMark& mark) {
    Byte* header = out.data() + at;
    header[cql::kFlagsAt] |= kForwardedFlag;
    store_be(header + cql::kLengthAt, load_be<std::uint32_t>(header + cql::kLengthAt) + kMarkSize);
    out.resize(out.size() + kMarkSize);
    store_be(out.data() + out.size() - kMarkSize, mark.term);
    store_be(out.data() + out.size() - kMarkSize / 2, mark.round);
}

std::optional<ForwardMark> take_mark(Bytes& frame) {
    if ((frame[cql::kFlagsAt] & kForwardedFlag) == 0 || frame.size() < cql::kHeaderSize + kMarkSize)
        return std::nullopt;
    const ForwardMark mark{load_be<std::uint64_t>(frame.data() + frame.size() - kMarkSize),
                           load_be<std::uint64_t>(frame.data() + frame.size() - kMarkSize / 2)};
    frame.resize(frame.size() - kMarkSize);
    frame[cql::kFlagsAt] &= static_cast<Byte>(~kForwardedFlag);
    store_be(frame.data() + cql::kLengthAt, load_be<std::uint32_t>(frame.data() + cql::kLengthAt) - kMarkSize);
    return mark;
}

LeaderLink::LeaderLink(cluster::PoolOptions options) : pool_(for_leader(std::move(options))) {}

bool LeaderLink::lead_by(const std::optional<Endpoint>& leader) {
    const bool same = known_ == leader.has_value() && (!leader || leader_ == leader);
    known_ = leader.has_value();
    if (same || !leader) return false;
    // One that leads again is as good as new: what kept us from it before may be over.
    if (leader_ == leader) {
        pool_.node_is(*leader, true);
        return false;
    }
    leader_ = leader;
    auto topology = std::make_shared<cluster::Topology>();
    topology->nodes.emplace_back().endpoint = *leader;
    pool_.set_topology(std::move(topology));
    return true;
}

void LeaderLink::wait(Waiter& waiter, SteadyTime until) {
    waiting_.push_back({&waiter, waiter.serial(), until});
}

void LeaderLink::look_again(SteadyTime now) {
    int in_vain = 0;
    for (const auto& one : std::exchange(waiting_, {})) {
        if (one.waiter->serial() != one.serial) continue;
        if (one.until <= now) {
            one.waiter->on_no_leader();
        } else if (in_vain >= kVainTries) {
            waiting_.push_back(one);
        } else {
            const auto before = waiting_.size();
            one.waiter->retry();
            in_vain = waiting_.size() > before ? in_vain + 1 : 0;
        }
    }
}

}  // namespace penumbra::proxy
