#pragma once

#include <optional>
#include <string_view>

#include "proxy/request/client_request.h"
#include "proxy/request/response_writer.h"

namespace penumbra::proxy {

inline constexpr std::string_view kNotTheLeader = "this proxy is not the leader of the fleet";

/// Which proxy of a fleet serves a request.
struct FleetRoute {
    enum class To : std::uint8_t {
        here,
        here_with_lease,  ///< the response is valid only while this proxy leads
        here_with_share,  ///< see Share
        leader,
        next_proxy,  ///< the driver has to ask another one
    };
    To to = To::here;
    std::string_view why = {};  ///< for `next_proxy`
};
/// Requires a fleet. On the leader, the first write to a scope requests its announcement: see WrittenScopes.
/// A write needs its timestamp.
FleetRoute route_in_fleet(ShardServices& shard, const ClientRequest& request, const Phases& phases);

/// Removes the mark from a request that another proxy has forwarded. Returns false if this proxy must not serve it.
bool accept_forwarded(const ShardServices& shard, ClientRequest& request);

/// Whether a PREPARE that no cluster has answered may go to the leader. A follower reconnects to a cluster later than
/// its leader, and may not reach it at all.
bool may_prepare_on_leader(ShardServices& shard, const ClientRequest& request);

/// What has become of a forwarded request.
enum class AtLeader : std::uint8_t { not_asked, asked, applied, failed, unanswered };

/// A request on its way to the leader of the fleet. The leader gets the client's own frame, because prepared ids and
/// paging states mean the same at every proxy. A write carries its timestamp, so it is the same write under any leader.
class Forwarder final : public cluster::Request, public LeaderLink::Waiter {
  public:
    class Listener {
      public:
        /// The request has waited for a leader, and has to be routed again.
        virtual void start() = 0;
        /// The client has its response.
        virtual void on_leader_end(AtLeader how) = 0;

      protected:
        ~Listener() = default;
    };

    Forwarder(ShardServices& shard, const ClientRequest& request, ResponseWriter& response, Listener& listener)
        : shard_(shard), request_(request), response_(response), listener_(listener) {}

    /// May be called again for the same request after Listener::start(). After a write that `may_be_applied`, the
    /// client gets a timeout in place of a refusal.
    void send(bool may_be_applied = false);
    /// True while the request is at the leader or waits for one.
    bool is_active() const { return state_.is_active; }
    bool may_be_applied() const { return state_.may_be_applied; }
    void on_new_leader();
    /// Answers the request, because its time is over.
    void give_up(std::string_view why);

  private:
    struct State {
        std::optional<std::uint64_t> serial;  ///< of the request that this state belongs to
        PreparedPtr preparing = {};           ///< not null while a PREPARE is in flight
        std::size_t prepares = 0;
        std::optional<SteadyTime> waits_until = {};
        bool is_active = false;
        bool may_be_applied = false;  ///< this proxy or a lost leader may have executed the request
    };

    void write_to(Bytes& out, std::int16_t stream) override;
    void on_reply(const cql::FrameView& frame) override;
    void on_failed(const Error& error, cluster::Applied applied) override;
    std::uint64_t serial() const override { return request_.serial; }
    void retry() override;
    void on_no_leader() override;

    void submit();
    /// Prepares the statement that an UNPREPARED names. Returns false if the client has to get the error.
    bool prepare_missing(const cql::FrameView& frame);
    bool may_repeat() const;
    void wait();
    void deactivate();
    void end_with(const Error& error, cluster::Applied applied);
    void end(AtLeader how = AtLeader::unanswered);

    ShardServices& shard_;
    const ClientRequest& request_;
    ResponseWriter& response_;
    Listener& listener_;
    State state_;
};

}  // namespace penumbra::proxy
