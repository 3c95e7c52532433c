#pragma once

#include <cstddef>

#include <boost/intrusive/list.hpp>

#include "runtime/shard.h"

namespace penumbra::proxy {

/// Limits the requests that a shard begins in one turn of its loop. Further clients wait in order for a later turn.
///
/// A saturated shard would otherwise read every client before it sends one request. Thousands of exchanges would then
/// be open, and each would have left the processor's cache before its response. With the limit, a few hundred are
/// reused, and the backlog waits as plain bytes.
///
/// The limit is on the rate of the loop, and not on the requests in flight. A slow cluster therefore delays no client.
class Intake final : Deferred {
  public:
    /// Enough to share the system calls of a turn. The exchanges of three turns fit into a cache of 1 MiB.
    static constexpr std::size_t kRequestsPerTurn = 128;

    class Client : public boost::intrusive::list_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
      public:
        /// The client may begin all of its requests. Returns about how many those are.
        virtual std::size_t on_turn() = 0;

      protected:
        ~Client() = default;
    };

    Intake() = default;
    Intake(const Intake&) = delete;
    ~Intake();

    /// Whether a client that has not waited may begin its requests now.
    bool is_open() const;
    void count(std::size_t requests);
    /// on_turn() follows, unless the client is destroyed first.
    void wait(Client& client);

  private:
    void run_deferred() override;

    std::size_t begun_ = 0;
    boost::intrusive::list<Client, boost::intrusive::constant_time_size<false>> waiting_;
};

}  // namespace penumbra::proxy
