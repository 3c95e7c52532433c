#include "sim/round/traffic.h"

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

constexpr int kRequestsPerStep = 12;
/// Requests that wait for a lost cluster would otherwise make each step last minutes.
constexpr Seconds kLongestTraffic{6};

void send_requests(Session* session, Dice dice, int count, Nanos longest_pause) {
    const auto end = elapsed() + kLongestTraffic;
    for (; count > 0 && elapsed() < end; --count) {
        std::this_thread::sleep_for(dice.between(Nanos(0), longest_pause));
        session->send_random(dice);
    }
}

}  // namespace

Traffic::Traffic(World& world) : proxies_(world.deployment.proxies().size()) {
    const auto proxies = world.deployment.contact_points();
    for (std::size_t host = 1; host <= (world.features.has(Feature::concurrent_clients) ? 3 : 1); ++host)
        sessions_.emplace_back(world.application, proxies, kWriter, host);
    if (world.features.has(Feature::logins)) sessions_.emplace_back(world.application, proxies, kReader, 0);
}

void Traffic::start(Dice& dice) {
    // A phase changes in milliseconds, and a job takes a second.
    const Nanos longest_pause = Millis(dice.pick({2, 10, 60, 400}));
    const auto count = sessions_.size() == 1 ? kRequestsPerStep : kRequestsPerStep / 2;
    for (auto& session : sessions_) {
        session.use(dice.below(proxies_));
        threads_.emplace_back(send_requests, &session, Dice(dice.next()), count, longest_pause);
    }
}

void Traffic::finish() {
    for (auto& thread : std::exchange(threads_, {})) thread.join();
}

}  // namespace penumbra::sim::rounds
