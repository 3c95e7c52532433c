#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "app/settings/settings.h"
#include "cli/environment/surroundings.h"

namespace penumbra::app {

enum class Restart : std::uint8_t {
    rolling,
    all,  ///< all proxies stop before one starts, so the fleet protocol may change
};

/// `penumbra config check --replaces`: fails if a restart with `settings` would end the service of the running proxies.
/// `admins` are their admin addresses, and the first one belongs to the proxy that stays if the fleet shrinks.
/// Returns false if no proxy responds, so that there is no service to end. Blocks, and changes nothing.
Result<bool> check_replacement(const Settings& settings, const std::vector<std::string>& admins, Restart restart,
                               const cli::Surroundings& around);

}  // namespace penumbra::app
