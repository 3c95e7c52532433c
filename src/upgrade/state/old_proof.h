#pragma once

#include <string_view>

#include "control/model/migration.h"

namespace penumbra::upgrade {

/// Sets `migration.sync` from the sync note of any release, which may be empty. It may also outdate the verify. The
/// phase and the records of the copy and verify must be set. Only a verify that the state has recorded counts as proof.
Status read_old_proof(std::string_view note, bool is_copy_outdated, control::Migration& migration);

}  // namespace penumbra::upgrade
