#pragma once

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "cluster/connection.h"
#include "fleet/message.h"
#include "runtime/async.h"
#include "runtime/gate.h"

namespace penumbra::member {

/// Takes messages to the other proxies of a fleet: to where their clients connect, in an OPTIONS that is marked as
/// forwarded (proxy::ProxyContext::on_message hears it there). Control shard.
///
/// A message may be lost, and one that waited for a second is: the next one says more.
class Links {
  public:
    /// `secret`: by which the receiver knows that the sender is of the fleet. `tls`: null: in clear. `clock`: the wall
    /// clock that the others are told, in microseconds.
    Links(fleet::MemberId self, std::string secret, TlsContextPtr tls, std::function<std::int64_t()> clock);

    void set_address(fleet::MemberId member, const Endpoint& address);
    void send(fleet::MemberId to, const fleet::Message& message);
    Task<void> stop();

    struct Votes {
        std::size_t down = 0;
        std::size_t up = 0;
    };
    /// What the other proxies have said about a cluster within the last two seconds.
    Votes votes_on(routing::Side side) const;

    struct Heard {
        fleet::MemberId from;
        std::int64_t clock;  ///< of the sender when it sent this
        fleet::Message message;
    };
    /// What came to this proxy. Errc::conflict: not of this fleet.
    Result<Heard> read(std::string_view body) const;

  private:
    struct Link {
        Endpoint address;
        std::deque<std::pair<SteadyTime, fleet::Message>> waiting;
        std::unique_ptr<cluster::Connection> connection = {};
        fleet::Revision known{0};  ///< it has answered to this record
        bool busy = false;
        bool is_lost = false;
        SteadyTime replied_at = {};
        std::array<bool, 2> sees_down = {};  ///< by Side
    };
    static Task<void> deliver(Links* self, fleet::MemberId to);
    Bytes body_of(const fleet::Message& message, const Link& link) const;

    const fleet::MemberId self_;
    const std::string secret_;
    const TlsContextPtr tls_;
    const std::function<std::int64_t()> clock_;
    Log log_{"fleet"};
    std::map<fleet::MemberId, Link> links_;
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::member
