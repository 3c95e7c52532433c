#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "control/store/rows.h"

namespace penumbra::control {

/// The number of today's format. The rows, state.db, backups and routing-state share it.
inline constexpr std::uint64_t kStateFormat = 3;
/// Formats 1 and 2 had a phase under this key, so their programs refuse every later state.
inline constexpr std::string_view kFormatNote = "notes/default_phase";

/// The change that marks rows as being in today's format.
RowChange format_change();
/// The change that marks rows whose upgrade has begun.
RowChange unfinished_format_change();

/// Errc::unsupported if a later release has that format.
Status check_format(std::uint64_t format);
/// The same for the format of `rows`. Damaged rows pass.
Status check_format(const Rows& rows);
/// False for today's format and for an empty state. Fails as check_format() does.
Result<bool> needs_upgrade(const Rows& rows);

/// Returns the transactions that bring rows of an earlier format to today's.
using StateUpgrade = std::vector<RowChanges> (*)(const Rows& rows);
/// Sets the upgrade for the whole process. Without one, an earlier format is refused.
void set_state_upgrade(StateUpgrade upgrade);
/// Runs that upgrade on rows that need it. Stores nothing.
Result<std::vector<RowChanges>> upgrade_steps(const Rows& rows);
/// Returns the rows in today's format. Stores nothing.
Result<Rows> upgraded(Rows rows);

}  // namespace penumbra::control
