#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "admin/handlers/api.h"
#include "admin/routes/guard.h"
#include "control/model/fleet_status.h"
#include "http/server.h"
#include "runtime/shard.h"

namespace penumbra::admin {

/// What a proxy can answer without the workflow. The pointers are required, and stay valid until stop() has returned.
struct AdminOptions {
    /// The callbacks run on the control shard, from listen() until stop() has returned.
    struct Fleet {
        /// The leader's admin address, with https:// if it uses TLS. Empty if no proxy leads or this one does.
        std::function<std::string()> leader;
        /// Whether a cluster that answers applications has a node up. Called only while no Api is attached.
        std::function<bool()> is_ready;
        std::function<control::FleetStatus()> status;
        Nanos leader_wait = Seconds(8);
    };

    Guard guard;
    std::string version;
    std::string commit;  ///< empty if the build does not know it
    Endpoint listen;  ///< where clients connect
    const metrics::Collectors* collectors = nullptr;
    proxy::DataPlane* data_plane = nullptr;
    std::array<const control::ClusterView*, 2> clusters = {};  ///< source, target
    std::optional<Fleet> fleet;                                ///< empty for a single process
};

/// The admin listener, for the life of the process. Lives on the control shard.
///
/// It answers probes, /metrics, the dashboard's files and GET /v1/fleet itself. Other requests go to the attached Api,
/// or else to the leader. They wait for a leader if there is none. A request that changes something is sent again only
/// if it was certainly not carried out.
class AdminServer {
  public:
    AdminServer(Shard& control, AdminOptions options);
    /// After stop(), if listen() succeeded.
    ~AdminServer();
    AdminServer(const AdminServer&) = delete;

    /// Returns the bound address. Port 0 takes a free one.
    Result<Endpoint> listen(const Endpoint& at, http::ServerOptions options = {});
    /// Before or after listen(). Any earlier detach() must have returned.
    void attach(Api& api);
    /// Returns when no request uses the Api any more. Does nothing if none is attached.
    Task<void> detach();
    /// Holds from the next request on. An event stream repeats its request each second.
    void set_access(Access access);
    /// Call this when the value of Fleet::leader has changed, also to or from empty. Extra calls are harmless.
    void leader_changed();
    /// Requests in the Api get their answers, and waiting or later ones get 503. Then the listener closes.
    Task<void> stop();

  private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace penumbra::admin
