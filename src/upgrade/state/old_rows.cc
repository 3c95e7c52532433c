#include "upgrade/state/old_rows.h"

namespace penumbra::upgrade {

bool is_obsolete_row(std::string_view key) { return key == "notes/jobs_indexed"; }

}  // namespace penumbra::upgrade
