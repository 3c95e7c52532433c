#pragma once

#include <string>

#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

/// Sends a statement that the model does not follow, on a new connection of this user. Returns "ok" or the error.
inline std::string outcome_for(World& world, const std::string& user, const std::string& statement,
                               std::size_t proxy = 0) {
    Client client({world.deployment.contact_points().at(proxy)}, world.application.login_of(user));
    const auto result = client.execute({statement});
    auto outcome = result ? "ok" : result.error().what;
    world.history.note(user + " sends " + statement + " -> " + outcome);
    return outcome;
}

}  // namespace penumbra::sim::rounds
