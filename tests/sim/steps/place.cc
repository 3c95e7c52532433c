#include "sim/steps/place.h"

#include <algorithm>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "schema/role_statement.h"

namespace penumbra::sim::rounds {

Place run_directly(World& world, Place place, const std::string& statement) {
    world.history.note(fmt::format("directly on {}: {}",
                                   place == Place::both     ? "both clusters"
                                   : place == Place::source ? "the source alone"
                                                            : "the target alone",
                                   statement));
    std::vector<routing::Side> accepted;
    for (const auto side : routing::kSides) {
        if (place != Place::both && place != place_of(side)) continue;
        // A cluster that lacks the statement's role or table has nothing to change.
        if (const auto refusal = world.site(side).try_execute(statement))
            world.history.note(fmt::format("    the {} refuses: {}", to_string(side), *refusal));
        else
            accepted.push_back(side);
    }
    if (const auto role = schema::RoleStatement::parse(statement); !role.password.empty()) {
        const auto accepts = [&](auto side) {
            return world.site(side).cluster().accepts_login(role.role, role.password);
        };
        if (place == Place::both || std::ranges::all_of(routing::kSides, accepts))
            world.share_hash({role.role, role.password});
    }
    return accepted.size() == 1 ? place_of(accepted.front()) : place;
}

Place administer(World& world, Place place, const std::string& statement) {
    world.older_files = {};  // Older roles or options would be another fault.
    const bool is_healthy_before = is_healthy(world);
    if (place == Place::proxy && world.session.send_ddl(statement) != Outcome::applied) place = Place::both;
    const auto reached = place == Place::proxy ? place : run_directly(world, place, statement);
    // Remedies run in order, so an earlier one must not undo this statement.
    const bool is_everywhere = place == Place::both || (place == Place::proxy && is_healthy_before);
    if (!is_everywhere || !world.remedies.empty())
        world.remedies.emplace_back([&world, statement] { run_directly(world, Place::both, statement); });
    return reached;
}

void await_notice() {
    std::this_thread::sleep_for(Seconds(61));
}

}  // namespace penumbra::sim::rounds
