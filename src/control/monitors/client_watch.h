#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/log.h"
#include "control/model/data_gates.h"
#include "control/model/surroundings.h"
#include "control/store/book.h"

namespace penumbra::control {

/// Reads the clusters' lists of clients, and tells each shadowed migration about those that are not in
/// `expected-clients`. It misses a client that comes and goes between two reads. Lives on the control shard.
class ClientWatch {
  public:
    /// Ends the migration's job if Penumbra has started it by itself.
    using StopOwnJob = std::function<Task<void>(routing::ScopeId)>;

    /// `expected` is the setting. Call see_setting() when it has changed.
    ClientWatch(Book& book, ClusterView& source, ClusterView& target, const std::vector<std::string>& expected,
                StopOwnJob stop_own_job)
        : book_(book), sides_{{{&source}, {&target}}}, expected_(expected), stop_own_job_(std::move(stop_own_job)) {}

    /// Reads the lists every two seconds while a migration is shadowed.
    Task<void> run(StopSignal* stop);
    void see_setting() const { setting_changed_.notify(); }

    /// The lists as of `max_age` ago or later. The Book has their clients when it returns.
    Task<ClientsOfClusters> read(Nanos max_age, Nanos timeout);
    /// Asks the clusters that are up, unless every client is expected. Call it before a decision that relies on the
    /// proof. An error means that a list lacks more than single nodes.
    Task<Status> check(Nanos timeout);

  private:
    struct Watched {
        ClusterView* cluster;
        std::optional<SteadyTime> incomplete_since = std::nullopt;  ///< the lists have had any gap
        std::optional<SteadyTime> blind_since = std::nullopt;       ///< they have lacked more than single nodes
        bool has_listed = false;                                    ///< every data centre once, to this process
        std::size_t listed = 0;                                ///< connections in the last list, with Penumbra's own
        ClientNames noted = {};                                ///< the connected clients that the Book was last told of
        std::optional<std::uint64_t> noted_at = std::nullopt;  ///< the version of Book::changed() after that

        void forget_gaps() { incomplete_since = blind_since = std::nullopt; }
    };

    Watched& of(routing::Side side) { return sides_[static_cast<std::size_t>(side)]; }
    bool expects_everyone() const;
    Task<cluster::OtherClients> read_side(routing::Side side, Nanos max_age, Nanos timeout);
    Task<Status> check_side(routing::Side side, Nanos timeout);
    void note(routing::Side side, const cluster::OtherClients& answer);
    /// Takes the clients that are expected now out of the migrations.
    Task<void> forget_expected();

    Book& book_;
    std::array<Watched, 2> sides_;
    const std::vector<std::string>& expected_;
    const StopOwnJob stop_own_job_;
    Notifier setting_changed_;
    Log log_{"control"};
};

}  // namespace penumbra::control
