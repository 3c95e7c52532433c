#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/clock.h"

namespace penumbra::fleet::simulation {

constexpr int kProxies = 3;
constexpr int kStoreNode = 0;  // proxies are 1, 2, 3
// Parts, not members: a fault strikes the member that has the part at that moment.
constexpr int kLeader = -1;
constexpr int kFollower = -2;
constexpr int kOtherFollower = -3;

/// A small generator whose numbers are the same everywhere.
class Random {
  public:
    explicit Random(std::uint64_t seed) : state_(seed) {}
    std::uint64_t next();
    /// 0 … bound - 1.
    int below(int bound) { return static_cast<int>(next() % static_cast<std::uint64_t>(bound)); }
    bool one_in(int n) { return below(n) == 0; }
    Nanos between(Nanos low, Nanos high);

  private:
    std::uint64_t state_;
};

enum class FaultKind : std::uint8_t {
    pause,             ///< the process of `node` stands still
    pause_in_request,  ///< the same, as soon as it has planned a request and not yet sent it
    crash_in_request,  ///< it dies once it has sent a request, which arrives later
    crash,             ///< it dies, and comes back after `lasts`
    lose_disk,         ///< the same, with an empty journal
    cut,               ///< nothing goes from `node` to `other`, and comes late or never
    store_away,
    store_full,
    resign,         ///< the leader ends its term without a successor
    cluster_away,   ///< `node` 0: the source; 1: the target
    hand_over,      ///< the leader hands over to `node`
    mute_on_entry,  ///< once the store enters a member, no other member hears the store, nor that member the leader
};
struct Fault {
    FaultKind kind;
    Nanos at;
    Nanos lasts;
    int node = 0;
    int other = 0;
};
std::string to_string(const Fault& fault);

/// Things that go wrong together.
enum class Incident : std::uint8_t {
    stopped,
    stopped_for_long,  ///< longer than clients wait before they go on
    stopped_in_request,
    crashed,
    crashed_in_request,
    one_way,        ///< one link works in one direction
    late_requests,  ///< what a follower sends to the leader arrives when its clients have gone on
    cut_off,        ///< one proxy reaches no other, nor the store
    split,          ///< the leader and a follower reach each other alone, for a long time
    store_away,
    store_mute,  ///< the store hears a proxy, and the proxy does not hear the store
    cluster_away,
    handed_over,
    late_offer,        ///< the offer to the successor arrives when the leader has gone on
    late_take_over,    ///< the store takes the write of a candidate when the leader has come back
    entered_unawares,  ///< the leader does not hear that the store has entered a member
    removed_unheard,   ///< a removed member reaches the store, and the leader does not
    forgotten_terms,   ///< an old leader comes back and reaches only a member that has restarted
    store_full,
    resigned,
    minority,      ///< the leader has removed both followers, and then loses the store
    disks_lost,    ///< all of them
    missed_beats,  ///< the leader dies in a request that its followers have not heard of
    journal_left,  ///< the leader dies while the target is away
};
constexpr int kIncidents = static_cast<int>(Incident::journal_left) + 1;

/// What happens to a fleet. The same schedule always gives the same run.
struct Schedule {
    std::uint64_t seed = 0;
    Nanos lasts{};
    std::vector<Fault> faults = {};
    bool calm = false;  ///< no message and no request is slow by itself

    static Schedule random(std::uint64_t seed);
    static Schedule with(Incident incident, std::uint64_t seed);
};

}  // namespace penumbra::fleet::simulation
