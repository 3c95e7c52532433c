#pragma once

#include <string>

#include "base/result.h"
#include "control/model/adjustment.h"
#include "control/store/rows.h"

/// Each Adjustment is a note of its own.
namespace penumbra::control {

RowChange adjustment_change(const Adjustment& adjustment);
RowChange adjustment_removal(const Adjustment& adjustment);
Result<Adjustments> adjustments_in(const Rows& rows);

}  // namespace penumbra::control
