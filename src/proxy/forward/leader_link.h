#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/clock.h"
#include "cluster/pool.h"
#include "proxy/forward/standing.h"
#include "proxy/forward/written_scopes.h"
#include "routing/phase.h"
#include "routing/scope.h"
#include "runtime/endpoint.h"

namespace penumbra::proxy {

/// What a proxy of a fleet has to know besides the routes.
struct FleetPart {
    bool leads = false;                   ///< by the record; whether it has the lease now is for `standing` to say
    std::optional<Endpoint> leader = {};  ///< the other one's CQL address; none while none is known to lead
    /// Scopes that the leader alone serves, whatever this proxy's routes say: they move, or are about to. Sorted.
    std::vector<routing::ScopeId> forwarded = {};
    std::shared_ptr<const Standing> standing = {};
    std::uint64_t term = 0;
    /// Asks for Proxy::allow_writes(). Any shard.
    std::function<void(routing::ScopeId)> announce = {};

    /// `phase` is where all scopes of the request meet: in a shadowed one, if they are in different ones.
    bool is_for_leader(routing::Phase phase, std::span<const routing::ScopeId> scopes) const;
    bool is_same(const FleetPart& other) const {
        return leads == other.leads && term == other.term && leader == other.leader && forwarded == other.forwarded;
    }
};

/// A forwarded request says so: a flag in its frame's header that CQL has no use for, and a ForwardMark behind its
/// body. The proxy that gets it serves it or refuses it, but does not forward it: two proxies that take each other for
/// the leader would else pass it to and fro. An application that sends such a thing gains nothing but to be refused.
inline constexpr std::uint8_t kForwardedFlag = 0x80;
/// The frame is what `out` has from `at` on.
void add_mark(Bytes& out, std::size_t at, const ForwardMark& mark);
/// The frame is then as the client sent it. Nothing: it is no forwarded one.
std::optional<ForwardMark> take_mark(Bytes& frame);

/// A request that was sent to no leader waits this long for one. Its driver then asks the next proxy.
constexpr Nanos kLeaderPatience = std::chrono::milliseconds(1500);

/// One shard's way to the proxy that leads the fleet. The leader is a cluster of one node to us and speaks CQL to us as
/// to any client, so logins, keyspaces, protocol versions, compression and TLS need nothing of their own.
/// Requests for the leader wait here while none is known or reached.
class LeaderLink {
  public:
    /// A request that waits for a leader.
    class Waiter {
      public:
        /// Changes when the request ends. The link then forgets the waiter.
        virtual std::uint64_t serial() const = 0;
        /// The request is routed again, and may wait again.
        virtual void retry() = 0;
        virtual void on_no_leader() = 0;

      protected:
        ~Waiter() = default;
    };

    explicit LeaderLink(cluster::PoolOptions options);

    /// Whom to ask from now on; nobody while none is known. True: another one than before.
    bool lead_by(const std::optional<Endpoint>& leader);
    /// Null while no leader is known.
    cluster::Pool* pool() { return known_ ? &pool_ : nullptr; }

    /// The waiter gets retry() soon, or on_no_leader() from `until` on.
    void wait(Waiter& waiter, SteadyTime until);
    bool has_waiting() const { return !waiting_.empty(); }
    /// Starts those that wait, as many as the leader takes, and ends those whose time is over.
    void look_again(SteadyTime now);

    Task<void> stop() { return pool_.stop(); }

  private:
    struct Waiting {
        Waiter* waiter;
        std::uint64_t serial;
        SteadyTime until;
    };
    cluster::Pool pool_;
    std::optional<Endpoint> leader_;  ///< the last one known
    bool known_ = false;
    std::vector<Waiting> waiting_;
};

}  // namespace penumbra::proxy
