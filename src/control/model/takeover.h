#pragma once

#include <compare>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "control/model/migration.h"

/// What would break if a migration's shadow became its primary now. Pure.
namespace penumbra::control {

struct Health;

/// A closed gate that concerns the shadow's readiness.
struct Obstacle {
    std::string gate;
    std::string detail;
    auto operator<=>(const Obstacle&) const = default;
};

/// One assessment. Migrations with the same result share it.
struct Takeover {
    routing::Phase phase = routing::Phase::shadow_async;  ///< of the migration when it was assessed, as `is_copied`
    bool is_copied = false;
    std::vector<Obstacle> obstacles = {};
    std::vector<std::string> notes = {};  ///< differences that close no gate, and checks that could not be repeated

    bool is_ready() const { return obstacles.empty(); }
    /// "schemas_agree, users_ready"
    std::string gates() const;
    /// Each gate with its detail. It may name a row's key, so it must not be logged.
    std::string details() const;
    /// The same for one gate. Empty if it is open.
    std::string detail_of(std::string_view gate) const;
    auto operator<=>(const Takeover&) const = default;
};
using TakeoverPtr = std::shared_ptr<const Takeover>;

/// What counts for a shadowed migration whose last assessment is `last`, which may be null. The result is not null.
TakeoverPtr takeover_of(const Migration& migration, const TakeoverPtr& last);
/// Whether `last` is null, or from before a change of the phase or the end of the copy.
bool is_outdated(const TakeoverPtr& last, const Migration& migration);

/// The best first.
enum class FailoverVerdict : std::uint8_t { safe, pending, at_risk, unknown, not_copied, already };
std::string_view to_string(FailoverVerdict verdict);
Result<FailoverVerdict> parse_failover_verdict(std::string_view text);
constexpr bool requires_force(FailoverVerdict verdict) {
    return verdict == FailoverVerdict::at_risk || verdict == FailoverVerdict::unknown;
}

/// What a failover would do now.
struct FailoverOutlook {
    FailoverVerdict verdict = FailoverVerdict::safe;
    std::string detail;
    WallMicros since = 0;  ///< of the present value of is_ready(); set by HealthMonitor

    bool is_ready() const { return verdict <= FailoverVerdict::pending; }
};
/// `to` must be up.
FailoverOutlook failover_outlook(const Health& health, const Takeover& takeover, routing::Side to);

/// The settings failover.after and failover.accept-reordering.
struct FailoverPolicy {
    Nanos after{0};  ///< 0 is never
    bool accepts_reordering = false;
};

/// Why the loss of the primary would not make the migration fail over automatically. Empty if it would.
std::string why_not_armed(const Migration& migration, const Health& health, bool is_shadow_up,
                          const FailoverPolicy& policy);

}  // namespace penumbra::control
