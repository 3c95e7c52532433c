#include "cli/commands/dispatch.h"

#include <utility>

#include "cli/commands/at_risk.h"
#include "cli/commands/change_many.h"
#include "cli/commands/cleanup.h"
#include "cli/commands/cluster.h"
#include "cli/commands/debug_bundle.h"
#include "cli/commands/discover.h"
#include "cli/commands/dry_run.h"
#include "cli/commands/failover.h"
#include "cli/commands/job_verbs.h"
#include "cli/commands/rehearse.h"
#include "cli/commands/roles.h"
#include "cli/commands/rollout.h"
#include "cli/commands/run_verb.h"
#include "cli/commands/single_request.h"
#include "cli/commands/top_verb.h"
#include "cli/commands/undo.h"

namespace penumbra::cli {

Exit run_command(Session& session) {
    if (const auto end = session.take_tenants_file()) return *end;
    const auto& command = session.command();
    const auto& around = session.around();
    auto& out = session.out();
    auto& err = session.err();
    const Ask send = [&session](const Request& request) { return session.ask(request); };
    if (command.dry_run && needs_preview(command.verb)) return preview(command, send, out);
    if (changes_many(command.verb) && command.name.empty()) {
        auto unattended = around;
        unattended.input = nullptr;
        const auto change_one = [&](Command one, std::ostream& output) {
            Session own(std::move(one), session.client().address(), unattended, output, err);
            return run_command(own);
        };
        return change_many(command, send, change_one, around, out, err);
    }
    if (is_job_order(command.verb)) return run_job_order(session);
    if (command.verb == Verb::run) return run_rollout(session);
    if (is_rollout_verb(command.verb)) return run_rollout_verb(command, send, out);
    if (command.verb == Verb::rehearse) return run_rehearsal(session);
    if (command.verb == Verb::top) return run_top(session);
    if (command.verb == Verb::copy || command.verb == Verb::verify) return run_copy_or_verify(session);
    if (command.verb == Verb::cleanup) return run_cleanup(session);
    if (command.verb == Verb::tenant_discover) return run_discover(session);
    if (is_undo(command.verb)) return run_undo(command, send, out);
    if (command.verb == Verb::failover) return run_failover(command, send, around.terminal, out);
    if (is_roles_verb(command.verb)) return run_roles(command, send, out);
    if (is_at_risk(command.verb)) return run_at_risk(command, send, out);
    if (is_cluster_verb(command.verb)) return run_cluster(command, send, around, out, err);
    if (command.verb == Verb::debug_bundle) return run_debug_bundle(session);
    return run_single_request(session);
}

}  // namespace penumbra::cli
