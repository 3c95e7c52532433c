#pragma once

#include <string>
#include <string_view>

#include "control/model/migration.h"

namespace penumbra::control {

/// The JSON of a migration's SyncRecord, with its doubts widened to a bounded number of ranges. An empty text is the
/// default value.
std::string encode_sync(const Migration& migration);
/// Sets `migration.sync`. The phase must be set, because a shadow without a note is in doubt.
Status decode_sync(std::string_view text, Migration& migration);

}  // namespace penumbra::control
