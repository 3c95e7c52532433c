#pragma once

#include <string>
#include <string_view>

#include "control/model/migration.h"

namespace penumbra::control {

/// The JSON of a migration's SyncRecord. An empty text is the default value.
///
/// The member `proof` has the doubts, widened to a bounded number of ranges. The other members say the same for all
/// rows together. Earlier releases read only those, and drop `proof` when they write the note.
std::string encode_sync(const Migration& migration);
/// Sets `migration.sync`. The phase and the records of the jobs must be set, because older notes depend on them.
Status decode_sync(std::string_view text, Migration& migration);

}  // namespace penumbra::control
