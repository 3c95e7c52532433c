#pragma once

#include <cstdint>

#include "base/bytes.h"
#include "base/log.h"
#include "member/membership.h"
#include "proxy/stats/usage.h"
#include "runtime/gate.h"

namespace penumbra::member {

/// Sends the users and statement shapes of a follower's clients to the leader, whose gates judge them. A new leader
/// gets all that the follower still has. Control shard.
class UsageSender {
  public:
    UsageSender(Membership& membership, proxy::Usage& usage) : membership_(membership), usage_(usage) {}

    void start() { gate_.spawn(run()); }
    Task<void> stop();

  private:
    Task<void> run();
    Task<Status> send();

    Membership& membership_;
    proxy::Usage& usage_;
    fleet::Term term_{0};
    std::uint64_t sent_version_ = 0;  ///< to the leader of `term_`
    Log log_{"fleet"};
    Gate gate_;
    StopSignal stop_;
};

/// The call must begin with kUsageCall.
Status receive_usage(BytesView call, proxy::Usage& usage);

}  // namespace penumbra::member
