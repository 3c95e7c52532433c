#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "cluster/cluster.h"
#include "routing/phase.h"
#include "runtime/notifier.h"

namespace penumbra::proxy {

struct ProxyContext;

/// The unanswered copies of writes that were sent to two nodes, on all shards.
///
/// The cluster has the same mutation at the same timestamp already, and every later deletion, repair or cleanup leaves
/// a newer cell or a tombstone. So a late copy changes only an expiry, unless it meets a TRUNCATE or another schema.
/// Those wait here. Any thread.
class AbandonedWrites {
  public:
    /// Returns the id for close().
    std::uint64_t open(routing::Side side);
    void close(routing::Side side, std::uint64_t id);
    /// A connection to the node has ended with a copy in flight. A frozen node still finds it in its socket.
    void lose(routing::Side side, const Endpoint& node);

    /// Waits for the responses to the copies that are open now. Returns false at the deadline.
    Task<bool> await_responses(routing::Side side, Deadline by);
    /// The same, and each node with a lost copy must then respond to a later request. After true, none can be applied.
    Task<bool> await_all(routing::Side side, cluster::Cluster* cluster, Deadline by);

  private:
    struct OfCluster {
        std::set<std::uint64_t> open;
        std::map<Endpoint, SteadyTime> lost;  ///< the time of the last loss
    };
    OfCluster& of(routing::Side side) { return clusters_[static_cast<std::size_t>(side)]; }

    Notifier closed_;
    std::atomic<std::uint64_t> last_id_{0};
    std::mutex mutex_;  // guards the rest
    std::array<OfCluster, 2> clusters_;
};

/// AbandonedWrites::await_all() on every proxy of the fleet.
Task<bool> await_abandoned_writes(const ProxyContext* context, routing::Side side, Deadline by);

/// Receives the responses to one shard's abandoned copies.
class AbandonedCopies {
  public:
    explicit AbandonedCopies(AbandonedWrites& all) : all_(all) {}
    /// Takes over the attempt that `write` has in flight. Its response decrements `open`, if that is set.
    void adopt(routing::Side side, cluster::Request& write, std::shared_ptr<int> open = nullptr);

  private:
    class Copy final : public cluster::Request {
      public:
        Copy(AbandonedCopies& owner, routing::Side side) : owner_(owner), side_(side), id_(owner.all_.open(side)) {}
        ~Copy() override { owner_.all_.close(side_, id_); }

        std::list<Copy>::iterator place;
        std::shared_ptr<int> open;

      private:
        void write_to(Bytes& /*out*/, std::int16_t /*stream*/) override {}
        void on_reply(const cql::FrameView& frame) override;
        void on_failed(const Error& error, cluster::Applied applied) override;

        AbandonedCopies& owner_;
        const routing::Side side_;
        const std::uint64_t id_;
    };

    AbandonedWrites& all_;
    std::list<Copy> copies_;
};

}  // namespace penumbra::proxy
