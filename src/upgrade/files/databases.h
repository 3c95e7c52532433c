#pragma once

#include <filesystem>

#include "base/result.h"

// Each function skips a missing file, continues an interrupted call, and has its result on disk when it returns.
namespace penumbra::upgrade {

/// Brings `schema.db` to format 2.
Status upgrade_schema_ledger(const std::filesystem::path& file);
/// Brings `undo.db` to format 2. The file hardly grows meanwhile.
Status upgrade_undo_log(const std::filesystem::path& file);
/// Removes the role statements from `prepared.db`, also from its free pages, because they may have passwords.
Status wipe_role_statements(const std::filesystem::path& file);

}  // namespace penumbra::upgrade
