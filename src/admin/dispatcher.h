#pragma once

#include <set>

#include "admin/relay.h"
#include "admin/server.h"
#include "runtime/async.h"

namespace penumbra::admin {

/// Takes a request to the workflow: the attached Api, or the leader's. Lives on the control shard.
class Dispatcher {
  public:
    Dispatcher(Shard& control, const AdminOptions& options) : control_(control), options_(options) {}
    Dispatcher(const Dispatcher&) = delete;

    /// `tls`: of our own listener, or null.
    void start(const TlsContextPtr& tls);
    /// Ends the waits. The owner awaits each dispatch() before it destroys this object.
    void close();

    void attach(Api& api);
    Task<void> detach();
    /// Null while none is attached. Valid until the caller suspends.
    const Api* api() const { return api_; }
    /// Makes all waiting requests look for the leader again.
    void wake();

    Task<http::Response> dispatch(http::Request request);

  private:
    // An error of these two means that the request may be sent again.
    Task<Result<http::Response>> ask_api(http::Request request, Identity caller);
    Task<Result<http::Response>> ask_leader(http::Request request, std::string leader);
    /// Fails as Relay does, and with Errc::closed when it stops waiting for a former leader.
    Task<Result<http::Response>> relay(http::Request request, std::string leader, Endpoint at);
    /// Until `until`, wake() or the signal.
    Task<void> wait(SteadyTime until, StopSignal* signal);
    http::Response no_leader(const std::string& last_error) const;

    Shard& control_;
    const AdminOptions& options_;
    Api* api_ = nullptr;
    Gate api_users_;  ///< never closed: no request enters while `api_` is null
    std::set<StopSignal*> waiting_;
    bool is_closed_ = false;
    bool speaks_tls_ = false;
    std::optional<Relay> relay_;
};

/// The answer of a proxy that is stopping. Other proxies send the request again when they get it.
http::Response stopping_response();

}  // namespace penumbra::admin
