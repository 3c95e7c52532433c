#include "member/protocol_check.h"

#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <unistd.h>

#include "base/log.h"
#include "member/fleet_store.h"
#include "runtime/stream.h"

namespace penumbra::member {

namespace {

struct ProtocolSurvey {
    bool is_ours = false;         ///< the fleet has this protocol
    fleet::Stored stored;         ///< the fleet's record
    std::vector<Address> others;  ///< the proxies of other protocols that are present
};

Error other_protocol(std::string_view who, std::string_view theirs, std::string_view ours) {
    return {Errc::conflict, fmt::format("{} runs Penumbra {}, and this is {} with another fleet protocol. {}", who,
                                        theirs, ours, kUpgradeStep)};
}

Error other_protocol(const Address& proxy, std::string_view ours) {
    return other_protocol(fmt::format("the proxy {}", to_string(proxy.cql)), proxy.version, ours);
}

/// Fails for a fleet of a later protocol, also if it has stopped, because there is no downgrade.
Result<ProtocolSurvey> survey_protocols(FleetStore& store, const std::string& version) {
    TRY(store.look_up());
    TRY(const auto release, store.release());
    if (release.protocol > fleet::kProtocol) return fail(other_protocol("the fleet", release.version, version));
    TRY(auto stored, store.read());
    TRY(const auto addresses, store.addresses());
    ProtocolSurvey survey{release.protocol == fleet::kProtocol, std::move(stored), {}};
    for (const auto& [id, address] : addresses) {
        // A worker serves no client, and gets no lease from a leader of another protocol.
        if (address.is_present && !address.is_worker && address.protocol != fleet::kProtocol)
            survey.others.push_back(address);
    }
    return survey;
}

/// A proxy stays present for kPresenceTtl after its end. This tells an orderly stop of the whole fleet sooner: the last
/// leader has resigned after the proxy's start, and the proxy's port is closed.
Task<bool> has_stopped_in_order(Address proxy, fleet::Stored stored) {
    if (stored.record->leader != fleet::kNobody || proxy.present_since > stored.revision) co_return false;
    const auto connected = co_await connect(proxy.cql, Deadline::in(Shard::here().clock(), fleet::kBeat));
    if (connected) ::close(connected.value());
    co_return !connected && connected.error().detail == ECONNREFUSED;
}

Task<std::optional<Address>> first_running(ProtocolSurvey survey) {
    for (const auto& proxy : survey.others) {
        if (!co_await has_stopped_in_order(proxy, survey.stored)) co_return proxy;
    }
    co_return std::nullopt;
}

}  // namespace

Status check_protocol(const etcd::Options& etcd, const std::string& version, std::size_t tolerated) {
    FleetStore store(etcd);
    TRY(const auto survey, survey_protocols(store, version));
    if (survey.others.size() > tolerated) return fail(other_protocol(survey.others.front(), version));
    return ok();
}

Task<Status> enter_protocol(etcd::Options etcd, std::string version, bool is_worker, Deadline by, StopSignal* stop) {
    constexpr Nanos kLookAgain = Millis(100);
    FleetStore store(std::move(etcd));
    Worker worker("fleet-protocol");
    for (bool has_warned = false;;) {
        AWAIT_VALUE(const auto survey, worker.run([&] { return survey_protocols(store, version); }));
        const auto running = co_await first_running(survey);
        if (!running && (survey.is_ours || is_worker)) co_return ok();
        if (!running) {
            // A proxy announces itself before it reads this key. So it is refused, or the next survey finds it.
            AWAIT_OK(worker.run([&] { return store.set_release({version}); }));
            continue;
        }
        const auto refusal = other_protocol(*running, version);
        if (by.passed(Shard::here().clock().now())) co_return fail(refusal);
        if (!std::exchange(has_warned, true))
            Log("fleet").warn("waiting for the proxies of another protocol to stop", {kv("error", refusal.what)});
        co_await sleep(kLookAgain, stop);  // the etcd client has no watch
        if (stop->requested()) co_return fail(Errc::cancelled, "stopped before this proxy has joined the fleet");
    }
}

}  // namespace penumbra::member
