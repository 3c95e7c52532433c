#include "fleet/tests/schedule.h"

#include <algorithm>

#include <fmt/format.h>

namespace penumbra::fleet::simulation {

std::uint64_t Random::next() {  // splitmix64
    state_ += 0x9e3779b97f4a7c15;
    auto z = state_;
    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
    z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
    return z ^ (z >> 31);
}

Nanos Random::between(Nanos low, Nanos high) {
    return low + Nanos(static_cast<std::int64_t>(next() % static_cast<std::uint64_t>((high - low).count() + 1)));
}

std::string to_string(const Fault& fault) {
    auto time = fmt::format("{:7.3f} s for {:.3f} s: ", static_cast<double>(fault.at.count()) / 1e9,
                            static_cast<double>(fault.lasts.count()) / 1e9);
    switch (fault.kind) {
        case FaultKind::pause:
            return fmt::format("{}proxy {} is stopped", time, fault.node);
        case FaultKind::pause_in_request:
            return fmt::format("{}proxy {} is stopped when it sends its next request", time, fault.node);
        case FaultKind::crash_in_request:
            return fmt::format("{}proxy {} is dead once it has sent its next request", time, fault.node);
        case FaultKind::crash:
            return fmt::format("{}proxy {} is dead", time, fault.node);
        case FaultKind::lose_disk:
            return fmt::format("{}proxy {} is dead, its disk lost", time, fault.node);
        case FaultKind::cut:
            return fmt::format("{}nothing goes from {} to {} (0 is the store)", time, fault.node, fault.other);
        case FaultKind::store_full:
            return fmt::format("{}the store is full", time);
        case FaultKind::resign:
            return fmt::format("{}the leader resigns", time);
        case FaultKind::store_away:
            return fmt::format("{}the store is away", time);
        case FaultKind::cluster_away:
            return fmt::format("{}the {} is away", time, fault.node == 0 ? "source" : "target");
        case FaultKind::hand_over:
            return fmt::format("{}the leader hands over to {}", time, fault.node);
        case FaultKind::mute_on_entry:
            return fmt::format("{}the store tells only a member that it enters", time);
    }
    return time;
}

namespace {

/// Mostly around the lease's second, sometimes up to a minute and a half.
Nanos some_time(Random& random) {
    switch (random.below(8)) {
        case 0:
            return random.between(Seconds(5), Seconds(90));
        case 1:
            return random.between(Seconds(2), Seconds(20));
        case 2:
            return random.between(Millis(100), Millis(900));
        default:
            return random.between(Millis(800), Millis(3000));
    }
}

class Builder {
  public:
    explicit Builder(std::uint64_t seed)
        : random_(seed), schedule_{seed}, at_(random_.between(Seconds(2), Seconds(20))) {}

    Random& random() { return random_; }

    void add(Incident incident) {
        const auto lasts = some_time(random_);
        const int one = proxy();
        auto end = at_ + lasts;
        const auto fault = [&](FaultKind kind, Nanos after, Nanos for_, int node = 0, int other = 0) {
            schedule_.faults.push_back({kind, at_ + after, for_, node, other});
            end = std::max(end, at_ + after + for_);
        };
        const auto cut = [&](int from, int to, Nanos after, Nanos for_) {
            fault(FaultKind::cut, after, for_, from, to);
        };
        const auto soon = [&](Nanos most) { return random_.between(Nanos(0), most); };
        switch (incident) {
            case Incident::stopped:
                fault(FaultKind::pause, Nanos(0), lasts, one);
                break;
            case Incident::stopped_for_long:
                fault(FaultKind::pause, Nanos(0), random_.between(Seconds(27), Seconds(60)), one);
                break;
            case Incident::stopped_in_request:
                fault(FaultKind::pause_in_request, Nanos(0), lasts, one);
                break;
            case Incident::crashed:
                fault(random_.one_in(4) ? FaultKind::lose_disk : FaultKind::crash, Nanos(0), lasts, one);
                break;
            case Incident::crashed_in_request:
                fault(FaultKind::crash_in_request, Nanos(0), random_.between(Millis(100), Seconds(3)), one);
                break;
            case Incident::late_requests:
                cut(kFollower, kLeader, Nanos(0), random_.between(Seconds(27), Seconds(50)));
                break;
            case Incident::one_way:
                cut(random_.below(kProxies + 1), random_.below(kProxies + 1), Nanos(0), lasts);
                break;
            case Incident::cut_off:
                for (int other = 0; other <= kProxies; ++other) {
                    cut(one, other, Nanos(0), lasts);
                    cut(other, one, Nanos(0), lasts);
                }
                break;
            case Incident::split: {
                const auto longer = random_.between(Seconds(90), Seconds(120));
                for (const int here : {kLeader, kFollower}) {
                    for (const int there : {kStoreNode, kOtherFollower}) {
                        cut(here, there, Nanos(0), longer);
                        cut(there, here, Nanos(0), longer);
                    }
                }
                break;
            }
            case Incident::store_away:
                fault(FaultKind::store_away, Nanos(0), lasts);
                if (random_.one_in(2)) fault(FaultKind::pause, soon(lasts), some_time(random_), one);
                break;
            case Incident::store_mute:
                cut(kStoreNode, one, Nanos(0), lasts);
                if (random_.one_in(2)) cut(one, kStoreNode, soon(Millis(50)), lasts);
                if (random_.one_in(2)) fault(FaultKind::pause, soon(lasts), some_time(random_), proxy());
                break;
            case Incident::cluster_away:
                fault(FaultKind::cluster_away, Nanos(0), lasts, random_.below(2));
                break;
            case Incident::handed_over:
                fault(FaultKind::hand_over, Nanos(0), Nanos(0), one);
                if (random_.one_in(2)) fault(FaultKind::pause, soon(Millis(20)), some_time(random_), proxy());
                break;
            case Incident::late_offer:
                cut(kLeader, kFollower, Nanos(0), Millis(600) + soon(Millis(400)));
                fault(FaultKind::hand_over, Millis(1), Nanos(0), kFollower);
                cut(kLeader, kStoreNode, Millis(3) + soon(Millis(20)), Seconds(4));
                break;
            case Incident::late_take_over:
                // A candidate asks after 1.1 to 1.4 s, and its lease counts from then.
                fault(FaultKind::pause, Nanos(0), Millis(1400) + soon(Millis(300)), kLeader);
                fault(FaultKind::store_away, Nanos(0), Millis(1750) + soon(Millis(450)));
                break;
            case Incident::entered_unawares:
            case Incident::removed_unheard: {
                const auto back = Seconds(6) + soon(Seconds(2));
                for (const int other : {kLeader, kOtherFollower, kStoreNode}) {
                    cut(kFollower, other, Nanos(0), back);
                    cut(other, kFollower, Nanos(0), back);
                }
                if (incident == Incident::entered_unawares) {
                    fault(FaultKind::mute_on_entry, back - Millis(1), Seconds(4));
                } else {
                    cut(kFollower, kLeader, back, Seconds(4));
                    cut(kFollower, kOtherFollower, back, Seconds(4));
                    cut(kStoreNode, kOtherFollower, back, Seconds(4));
                    cut(kStoreNode, kLeader, back, Seconds(4));
                    cut(kLeader, kStoreNode, back, Seconds(4));
                }
                break;
            }
            case Incident::forgotten_terms: {
                const auto part = [&](int left, int right, Nanos after, Nanos for_) {
                    cut(left, right, after, for_);
                    cut(right, left, after, for_);
                };
                // The leader removes one member and is stopped. The other member takes over, and enters the first
                // again.
                for (const int other : {kLeader, kFollower, kStoreNode})
                    part(kOtherFollower, other, Nanos(0), Seconds(6));
                part(kLeader, kStoreNode, Seconds(6), Seconds(10));
                part(kLeader, kOtherFollower, Seconds(6), Seconds(10));
                fault(FaultKind::pause, Seconds(6), Millis(5200), kLeader);
                // That one leads next, when the second leader dies and comes back within reach of the first alone.
                part(kLeader, kStoreNode, Seconds(9), Seconds(7));
                part(kLeader, kFollower, Seconds(9), Seconds(7));
                fault(FaultKind::crash, Seconds(9), Seconds(2), kLeader);
                break;
            }
            case Incident::store_full: {
                const auto longer = lasts + Seconds(4);
                fault(FaultKind::store_full, Nanos(0), longer);
                const auto after = soon(longer);
                cut(kLeader, kFollower, after, longer);
                if (random_.one_in(2)) cut(kLeader, kStoreNode, longer, Seconds(3));
                break;
            }
            case Incident::resigned:
                fault(FaultKind::resign, Nanos(0), Nanos(0), kLeader);
                break;
            case Incident::minority:
                for (const int other : {kFollower, kOtherFollower}) {
                    fault(FaultKind::crash, Nanos(0), Seconds(7), other);
                    cut(other, kLeader, Nanos(0), Seconds(14));
                }
                cut(kLeader, kStoreNode, Seconds(7) + soon(Seconds(2)), Seconds(5));
                break;
            case Incident::disks_lost:
                for (int node = 1; node <= kProxies; ++node) fault(FaultKind::lose_disk, soon(Seconds(1)), lasts, node);
                break;
            case Incident::missed_beats:
                for (const int other : {kFollower, kOtherFollower}) cut(kLeader, other, Nanos(0), Seconds(8));
                fault(FaultKind::crash_in_request, soon(Seconds(3)), Seconds(10), kLeader);
                break;
            case Incident::journal_left:
                fault(FaultKind::cluster_away, Nanos(0), Seconds(3), 1);
                fault(random_.one_in(2) ? FaultKind::crash : FaultKind::pause, Seconds(2) + soon(Millis(990)),
                      random_.between(Seconds(10), Seconds(25)), kLeader);
                break;
        }
        // The next one strikes in the middle of it, or soon after.
        at_ = random_.one_in(2) ? random_.between(at_, end) : end + soon(Seconds(25));
    }

    Schedule end() {
        schedule_.lasts = at_ + random_.between(Seconds(5), Seconds(40));
        return std::move(schedule_);
    }

  private:
    int proxy() { return random_.one_in(3) ? kLeader : 1 + random_.below(kProxies); }

    Random random_;
    Schedule schedule_;
    Nanos at_;
};

}  // namespace

Schedule Schedule::random(std::uint64_t seed) {
    Builder builder(seed);
    for (int more = 1 + builder.random().below(5); more > 0; --more) {
        builder.add(static_cast<Incident>(builder.random().below(kIncidents)));
    }
    return builder.end();
}

Schedule Schedule::with(Incident incident, std::uint64_t seed) {
    Builder builder(seed);
    builder.add(incident);
    return builder.end();
}

}  // namespace penumbra::fleet::simulation
