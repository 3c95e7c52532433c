#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/log.h"
#include "cluster/connection.h"
#include "fleet/codec.h"
#include "fleet/message.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "runtime/notifier.h"

namespace penumbra::member {

/// Takes messages to the other proxies of a fleet: to where their clients connect, in an OPTIONS that is marked as
/// forwarded (proxy::ProxyContext::on_message hears it there). Control shard.
///
/// A message may be lost, and one that waited for a second is: the next one says more.
///
/// Each message and call begins with: the secret · u32 sender · i64 its clock · u8 fleet::kProtocol
class Links {
  public:
    /// `secret`: by which the receiver knows that the sender is of the fleet. `tls`: null: in clear. `clock`: the wall
    /// clock that the others are told, in microseconds.
    Links(fleet::MemberId self, std::string secret, TlsContextPtr tls, std::function<std::int64_t()> clock);

    /// A rebuild of etcd may bring another one.
    void set_secret(const std::string& secret) { secret_ = secret; }
    void set_address(fleet::MemberId member, const Endpoint& address);
    void send(fleet::MemberId to, const fleet::Message& message);
    /// Returns the result when the receiver has carried it out. It has a connection of its own, so it delays no beat.
    /// It waits for other calls to that proxy, and fails with Errc::overloaded if they take seconds.
    Task<Result<std::string>> call(fleet::MemberId to, Bytes payload);
    /// A connection for calls to one proxy, one call at a time.
    class Channel {
      public:
        Channel() = default;
        Channel(const Channel&) = delete;
        ~Channel();
        /// Fails the present call and all later ones.
        void close();

      private:
        friend class Links;
        std::unique_ptr<cluster::Connection> connection_;
        bool is_closed_ = false;
    };
    /// A call that waits for no other one.
    Task<Result<std::string>> call_over(Channel* channel, fleet::MemberId to, Bytes payload);
    Task<void> stop();

    struct Peer {
        std::vector<routing::Side> clusters_down = {};
    };
    /// The proxies that have replied within the last two seconds, and not before `since`.
    std::map<fleet::MemberId, Peer> peers(SteadyTime since = {}) const;

    struct Heard {
        fleet::MemberId from;
        std::int64_t clock;  ///< of the sender when it sent this
        BytesView payload;   ///< a part of the body
    };
    /// What came to this proxy. Errc::conflict: not of this fleet. Errc::unsupported: of another protocol.
    Result<Heard> read(std::string_view body) const;

  private:
    struct Link {
        Endpoint address;
        std::deque<std::pair<SteadyTime, fleet::Message>> waiting;
        std::unique_ptr<cluster::Connection> connection = {};
        fleet::Revision known{0};  ///< it has answered to this record
        bool busy = false;
        bool is_lost = false;
        bool is_calling = false;
        SteadyTime replied_at = {};
        std::optional<Peer> peer = {};  ///< known from the first reply on a connection
        Channel for_calls;
        Notifier call_ended;
    };
    static Task<void> deliver(Links* self, fleet::MemberId to);
    Task<Status> connect(std::unique_ptr<cluster::Connection>* connection, Endpoint address);
    Bytes envelope() const;

    const fleet::MemberId self_;
    std::string secret_;
    const TlsContextPtr tls_;
    const std::function<std::int64_t()> clock_;
    Log log_{"fleet"};
    std::map<fleet::MemberId, Link> links_;
    Gate gate_;
    StopSignal stop_;
};

}  // namespace penumbra::member
