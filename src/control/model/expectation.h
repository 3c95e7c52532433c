#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "base/result.h"
#include "control/model/takeover.h"

/// A confirmation holds only for what the operator was shown. Pure.
namespace penumbra::control {

/// What a command would meet in one migration. A member without a value is not compared.
struct Situation {
    std::optional<routing::Phase> phase = std::nullopt;
    std::optional<FailoverVerdict> verdict = std::nullopt;
    std::optional<std::set<std::string>> closed_gates = std::nullopt;
    std::optional<std::uint64_t> writes = std::nullopt;  ///< that the command drops
};
/// By the name of the migration.
using Situations = std::map<std::string, Situation>;
/// A command without a value has no condition.
using Expectation = std::optional<Situations>;

/// Errc::conflict if the migration was not shown, is in another phase, or is worse off than it was shown.
Status check_expectation(const Expectation& expectation, const std::string& migration, const Situation& present);

}  // namespace penumbra::control
