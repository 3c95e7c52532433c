#include "sim/round/busy_clients.h"

#include <utility>

#include <fmt/format.h>

#include "sim/os/simulation.h"

namespace penumbra::sim::rounds {

namespace {

/// Longer than a hold may last, and shorter than a request.
constexpr Millis kReport{3500};
/// One client for each second of it starts a report, so one is always running. A hold makes no client miss its turn.
constexpr Seconds kReportPeriod{7};
/// After the first resync of a write that timed out, and before its follow-up.
constexpr Millis kAppliedLate{3500};

}  // namespace

BusyClients::BusyClients(World& world) : world_(world) {
    const auto append = [](int value) {
        return fmt::format("UPDATE shop.{} SET events = events + [{}] WHERE tenant_id = ? AND id = {{}}", kBusyTable,
                           value);
    };
    if (world.features.has(Feature::slow_reads)) {
        for (const auto side : routing::kSides) world.site(side).cluster().delay_reads_with(" AS report ", kReport);
        const auto report =
            fmt::format("SELECT id AS report FROM shop.{} WHERE tenant_id = ? AND id = {{}}", kBusyTable);
        for (Seconds turn(0); turn < kReportPeriod; ++turn) start("slow reads sent", report, kReportPeriod, turn);
    }
    if (world.features.has(Feature::steady_timeouts)) {
        for (const auto side : routing::kSides) {
            world.site(side).cluster().time_out_writes_with("[-7]", std::nullopt);
            world.site(side).cluster().time_out_writes_with("[-8]", kAppliedLate);
        }
        start("writes sent to time out", append(-7), Seconds(1));
        start("writes sent to arrive late", append(-8), Seconds(4), Millis(500));
    }
    if (world.features.has(Feature::steady_appends)) start("steady appends sent", append(1), Millis(150));
}

BusyClients::~BusyClients() {
    is_stopped_ = true;
    for (auto& thread : threads_) thread.join();
}

void BusyClients::start(const std::string& figure, const std::string& statement, Nanos period, Nanos delay) {
    const auto& tables = world_.application.tables;
    for (const auto& tenant : tables.tenants()) {
        threads_.emplace_back([=, this, key = tables.literal_of(tenant)] {
            Client client(world_.deployment.contact_points(), world_.application.login_of(kWriter));
            for (int sent = 0, restarts = 0; !is_stopped_; ++sent) {
                std::this_thread::sleep_for(period - (elapsed() + period - delay) % period);
                if (std::exchange(restarts, world_.client_restarts) != world_.client_restarts) client.disconnect();
                const auto result = client.execute({fmt::format(fmt::runtime(statement), sent % 40), {key}});
                world_.history.count(figure);
                if (!result) std::this_thread::sleep_for(Millis(500));
            }
        });
    }
}

}  // namespace penumbra::sim::rounds
