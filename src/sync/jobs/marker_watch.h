#pragma once

#include <functional>
#include <map>
#include <string>
#include <tuple>

#include "base/log.h"
#include "cluster/session.h"
#include "runtime/async.h"
#include "runtime/gate.h"
#include "sync/locks/live_traffic.h"
#include "sync/locks/transit.h"
#include "sync/reconcile/work.h"
#include "sync/replay/replayer.h"

namespace penumbra::sync {

using WatchedScopes = std::map<routing::ScopeId, ReplayScope>;

struct MarkerWatchOptions {
    /// Those whose ReplayScope::source_known_until is set are watched.
    std::function<WatchedScopes()> scopes;
    /// As WorkOptions::oldest_owed, of the source.
    std::function<std::int64_t(routing::ScopeId)> oldest_owed;
    /// Told of each table that rows of the target were ended in. May be empty.
    std::function<void(routing::ScopeId, const std::string& table)> ended;
    Nanos pause = Seconds(1);  ///< between two looks at a table, at least
    /// A table with more rows is read by a lane of its own, so that a small one with locks does not wait for it.
    std::uint64_t small = 10'000;
    std::uint64_t rows_per_second = 5'000;  ///< of the large ones
};

/// Goes on ending rows of the target with those of the source (RowMarkers) for as long as the source is kept in step
/// and clients read the target. Compares the tables of these scopes in turn, without an end. Lives on a background
/// shard.
class MarkerWatch {
  public:
    MarkerWatch(cluster::Session& source, cluster::Session& target, LiveTraffic& traffic, Transit& transit,
                MarkerWatchOptions options);
    MarkerWatch(const MarkerWatch&) = delete;

    void start();
    Task<void> stop();

  private:
    enum class Lane : std::uint8_t { small, large };
    using Place = std::tuple<routing::ScopeId, std::string, std::string>;  ///< scope, keyspace, table
    struct Turn {
        SteadyTime due{};
        Nanos pause{0};  ///< longer each time that rows were left: they are tried again
        Lane lane = Lane::small;
        bool under_way = false;
    };

    static Task<void> loop(MarkerWatch* self, Lane lane);
    /// The table of this lane that waits for longest; null: none is due.
    const Place* next(Lane lane, const WatchedScopes& scopes);
    Task<void> look(Lane lane, Place place, ReplayScope scope);
    /// Gives the lane that the table belongs to.
    Task<Result<Lane>> compare(Work* work, Lane lane, bool first, std::string keyspace, std::string name);
    void tell_of_failure(const std::string& table, const Error& why);

    cluster::Session &source_, &target_;
    LiveTraffic& traffic_;
    Transit& transit_;
    MarkerWatchOptions options_;
    Log log_{"sync"};
    LogLimit failures_{Seconds(60)};
    Gate gate_;
    StopSignal stop_;
    std::map<Place, Turn> turns_;
};

}  // namespace penumbra::sync
