#include "control/model/expectation.h"

#include <fmt/format.h>

#include "base/plural.h"

namespace penumbra::control {

namespace {

/// Empty if nothing has changed for the worse.
std::string change_for_the_worse(const Situation& shown, const Situation& present) {
    if (shown.phase && present.phase && shown.phase != present.phase) {
        return fmt::format("it was in {}, and is now in {}", routing::to_string(*shown.phase),
                           routing::to_string(*present.phase));
    }
    // `safe` and `pending` alternate under load, and neither loses a write.
    if (shown.verdict && present.verdict && present.verdict > shown.verdict && requires_force(*present.verdict))
        return fmt::format("its verdict was {}, and is now {}", to_string(*shown.verdict), to_string(*present.verdict));
    if (shown.closed_gates && present.closed_gates) {
        for (const auto& gate : *present.closed_gates) {
            if (!shown.closed_gates->contains(gate)) return "another gate has closed: " + gate;
        }
    }
    if (shown.writes && present.writes > shown.writes)
        return fmt::format("it had {} to drop, and now has {}", plural(*shown.writes, "write"), *present.writes);
    return {};
}

}  // namespace

Status check_expectation(const Expectation& expectation, const std::string& migration, const Situation& present) {
    if (!expectation) return ok();
    const auto shown = expectation->find(migration);
    const auto change = shown == expectation->end() ? "it was not shown" : change_for_the_worse(shown->second, present);
    if (change.empty()) return ok();
    return fail(Errc::conflict,
                fmt::format("the confirmation does not hold for {}: {}. Look again, and repeat the command", migration,
                            change));
}

}  // namespace penumbra::control
