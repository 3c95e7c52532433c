#include "routing/phase.h"

#include <fmt/format.h>

#include "base/enum_names.h"

namespace penumbra::routing {

std::string_view to_string(Side side) {
    return side == Side::source ? "source" : "target";
}

ENUM_NAMES(Phase, source_only, shadow_async, shadow_sync, target_primary, target_only);
std::string_view to_string(Phase phase) {
    return enum_name(phase);
}

Result<Phase> parse_phase(std::string_view name) {
    if (const auto phase = parse_enum<Phase>(name)) return *phase;
    return fail(Errc::invalid_argument, fmt::format("'{}' is not a phase. The phases are source_only, shadow_async, "
                                                    "shadow_sync, target_primary and target_only",
                                                    name));
}

std::optional<Phase> next(Phase phase) {
    if (phase == Phase::target_only) return std::nullopt;
    return static_cast<Phase>(static_cast<std::uint8_t>(phase) + 1);
}

}  // namespace penumbra::routing
