#pragma once

#include <string_view>

#include "control/coordinator.h"
#include "http/problem.h"

/// The remedies that error responses of the admin API name.
namespace penumbra::admin {

/// For a request that was refused: where to look, by the kind of thing that its path names. Empty: no such place.
std::string_view remedy_of(Errc code, const std::vector<std::string>& path);
/// What opens a closed gate of this change.
std::string remedy_of(const control::GateResult& closed, const control::ChangeReport& change);
/// For a change of phase: the command that opens its first closed gate. Empty where no gate is closed.
std::string remedy_of(const control::ChangeReport& report);

}  // namespace penumbra::admin
