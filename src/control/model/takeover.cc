#include "control/model/takeover.h"

#include <algorithm>

#include <fmt/format.h>

#include "base/enum_names.h"
#include "base/inject.h"
#include "base/plural.h"
#include "control/model/workflow.h"

namespace penumbra::control {

std::string Takeover::gates() const {
    std::string text;
    for (const auto& one : obstacles) text += (text.empty() ? "" : ", ") + one.gate;
    return text;
}

std::string Takeover::detail_of(std::string_view gate) const {
    const auto found = std::ranges::find(obstacles, gate, &Obstacle::gate);
    return found == obstacles.end() ? std::string() : fmt::format("{}: {}", gate, found->detail);
}

std::string Takeover::details() const {
    std::string text;
    for (const auto& one : obstacles) text += fmt::format("{}{}: {}", text.empty() ? "" : ". ", one.gate, one.detail);
    return text;
}

TakeoverPtr takeover_of(const Migration& migration, const TakeoverPtr& last) {
    static const auto kReady = std::make_shared<const Takeover>();
    static const auto kUnchecked = [] {
        Takeover unchecked;
        unchecked.obstacles.push_back({std::string(to_string(MoveGate::clusters_reachable)),
                                       "the gates have not been checked yet, which requires both clusters"});
        return std::make_shared<const Takeover>(std::move(unchecked));
    }();
    if (INJECT("control.ignore_obstacles")) return kReady;
    if (!last) return kUnchecked;
    // After a planned switch, the shadow has served the applications until a moment ago.
    if (routing::primary_of(last->phase) != routing::primary_of(migration.phase))
        return migration.sync.failed_over_at ? kUnchecked : kReady;
    // The copy finds what some gates judge.
    return !last->is_copied && !migration.sync.is_partial ? kUnchecked : last;
}

bool is_outdated(const TakeoverPtr& last, const Migration& migration) {
    return !last || last->phase != migration.phase || last->is_copied == migration.sync.is_partial;
}

ENUM_NAMES(FailoverVerdict, safe, pending, at_risk, unknown, not_copied, already);
std::string_view to_string(FailoverVerdict verdict) {
    return enum_name(verdict);
}
Result<FailoverVerdict> parse_failover_verdict(std::string_view text) {
    if (const auto verdict = parse_enum<FailoverVerdict>(text)) return *verdict;
    return fail(Errc::invalid_argument, fmt::format("'{}' is not a verdict", text));
}

FailoverOutlook failover_outlook(const Health& health, const Takeover& takeover, routing::Side to) {
    using enum FailoverVerdict;
    const auto survivor = routing::to_string(to);
    if (health.sync == SyncState::none || health.sync == SyncState::not_copied)
        return {not_copied, fmt::format("the {} does not have all its rows, so it stays on the {}", survivor,
                                        routing::to_string(routing::other(to)))};
    const auto unready = fmt::format("the {} is not ready: {}", survivor, takeover.details());
    if (!health.is_whole) {
        return {unknown, fmt::format("the {} may lack writes: {}{}", survivor, health.unknown_reason,
                                     takeover.is_ready() ? "" : ". Also, " + unready)};
    }
    if (!takeover.is_ready()) return {unknown, unready};
    if (health.awaits_roles)
        return {unknown, fmt::format("a role change is pending for the {}; see `penumbra schema report`", survivor)};
    if (health.at_risk > 0) return {at_risk, "some pending writes cannot be applied exactly"};
    if (health.pending > 0) return {pending, "its pending writes are applied before requests resume"};
    return {safe, fmt::format("the {} has every write that Penumbra acknowledged", survivor)};
}

std::string why_not_armed(const Migration& migration, const Health& health, bool is_shadow_up,
                          const FailoverPolicy& policy) {
    const auto shadow = routing::to_string(routing::other(routing::primary_of(migration.phase)));
    if (policy.after == Nanos(0)) return "the setting failover.after is 0s";
    if (!routing::is_shadowed(migration.phase) || !routing::waits_for_shadow(migration.phase))
        return "it requires the phase shadow_sync or target_primary";
    if (migration.sync.failed_over_at && has_standby_target(migration))
        return "it has failed over, and the target is not ready and in step yet";
    if (migration.sync.failed_over_at) return "it has failed over, and no operator has switched it since";
    if (!is_shadow_up) return fmt::format("the {} is not up", shadow);
    if (health.sync == SyncState::not_copied) return fmt::format("the {} does not have all its rows", shadow);
    if (!health.is_whole) return fmt::format("the {} may lack writes: {}", shadow, health.unknown_reason);
    if (!health.is_ready()) return fmt::format("the {} is not ready: {}", shadow, health.takeover->gates());
    if (health.awaits_roles) return fmt::format("a role change is pending for the {}", shadow);
    if (health.at_risk > health.reordered) return plural(health.at_risk - health.reordered, "write") + " at risk";
    if (health.reordered > 0 && !policy.accepts_reordering) {
        return fmt::format("lists may have another order on the {}; the setting failover.accept-reordering allows that",
                           shadow);
    }
    return {};
}

}  // namespace penumbra::control
