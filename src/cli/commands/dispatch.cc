#include "cli/commands/dispatch.h"

#include <algorithm>

#include "cli/commands/for_each.h"
#include "cli/commands/verb_table.h"

namespace penumbra::cli {

Exit run_command(Session& session) {
    if (const auto end = session.take_tenants_file()) return *end;
    const auto& row = *std::ranges::find(verb_table(), session.command().verb, &VerbRow::verb);
    return session.command().runs_for_each ? run_for_each(session, row) : row.run(session);
}

}  // namespace penumbra::cli
