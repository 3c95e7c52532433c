#include <ostream>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/commands/report_files.h"
#include "cli/commands/single_request.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

Status save_auditors_report(Session& session) {
    const auto& command = session.command();
    TRY(const auto reply, session.client().send({Method::get, migration_path(command.name) + "/report"}));
    if (reply.refused()) return fail(Errc::unavailable, text(reply.document, "error/message"));
    return write_report_files(command.report_file, reply.document, render_report_page(reply.document), session.err());
}

}  // namespace

Exit run_complete(Session& session) {
    const auto& command = session.command();
    if (command.report_file.empty()) return run_phase_change(session);
    if (const auto checked = check_report_path(command.report_file); !checked)
        return session.refuse("io", checked.error().what, "Nothing was changed. Choose another --report.");
    Session change(command, session.client().address(), session.around(),
                   command.report_file == "-" ? session.err() : session.out(), session.err());
    if (const auto end = run_phase_change(change); end != Exit::done || command.dry_run) return end;
    // The exit status says whether the migration is complete. The server keeps the report.
    if (const auto saved = save_auditors_report(session); !saved) {
        session.err() << fmt::format(
            "penumbra: warning: {0} is complete, but the report was not saved: {1}. `penumbra report {0}` prints it\n",
            printable(command.name), saved.error().what);
    }
    return Exit::done;
}

}  // namespace penumbra::cli
