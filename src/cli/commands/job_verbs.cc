#include <ostream>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/commands/handlers.h"
#include "cli/commands/job_follower.h"
#include "cli/commands/report_files.h"
#include "cli/render/progress.h"
#include "cli/render/verify_report.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// What became of it, and what it can be told next.
std::string after_order(const json::value& job, Verb verb) {
    const auto name = text(job, "migration");
    const auto kind = text(job, "kind");
    if (text(job, "state") != "running") {
        if (text(job, "state") != "cancelled") return render_job(job);
        return fmt::format("{}: {} stopped; `penumbra {} {}` resumes it\n", name, kind, kind, name);
    }
    if (truth(job, "paused"))
        return fmt::format("{}: {} paused; `penumbra job resume {}` resumes it\n", name, kind, name);
    std::string pace;
    const auto bound = [&](std::string_view at, std::string_view unit) {
        if (!has_number(job, at)) return;
        pace += count(job, at) == 0 ? fmt::format(", with no limit on {}", unit)
                                    : fmt::format(", at most {} {}", grouped(count(job, at)), unit);
    };
    if (verb == Verb::job_pace) {
        bound("pace/rows_per_second", "rows per second");
        bound("pace/parallelism", "token ranges at once");
    }
    return fmt::format("{}: {} continues{}\n", name, kind, pace);
}

}  // namespace

Exit run_copy_or_verify(Session& session) {
    const auto& command = session.command();
    JobFollower follower(session);
    const bool has_report = !command.report_file.empty();
    const auto unwritable = [&session](const Error& error) {
        return session.refuse("io", error.what, "Choose another --report.");
    };
    if (const auto checked = has_report ? check_report_path(command.report_file) : ok(); !checked)
        return unwritable(checked.error());
    if (command.dry_run) return follower.preview_start(command.action);
    REPLY_OR_EXIT(auto started, follower.start(command.action));
    if (!has_report) return follower.follow(std::move(started));

    REPLY_OR_EXIT(const auto job, follower.watch_to_the_end(std::move(started)));
    REPLY_OR_EXIT(const auto migration, session.ask({Method::get, migration_path(command.name)}));
    REPLY_OR_EXIT(const auto status, session.ask({Method::get, "/v1/status"}));
    const auto report = verify_report(job.document, migration.document, status.document);
    const auto written = write_report_files(command.report_file, report, verify_report_page(report), session.err());
    if (!written) return unwritable(written.error());
    if (command.report_file != "-") return follower.ended(job);
    Session beside_report(command, session.client().address(), session.around(), session.err(), session.err());
    return JobFollower(beside_report).ended(job);
}

Exit run_job_order(Session& session) {
    const auto& command = session.command();
    JobFollower follower(session);
    REPLY_OR_EXIT(auto asked, session.ask({Method::get, migration_path(command.name)}));
    const auto migration = std::move(asked).document;
    const auto name = text(migration, "name");
    const auto* job = find_object(migration, "job");
    if (!job) {
        if (command.verb != Verb::job_watch) {
            const auto why = fmt::format("no copy or verify of {} is running", name);
            return command.dry_run ? tell_preview(session, false, why)
                                   : session.refuse("conflict", why, "`penumbra jobs` shows how the last ones ended.");
        }
        REPLY_OR_EXIT(auto jobs, session.ask({Method::get, "/v1/jobs"}));
        for (const auto& one : list(jobs.document, "jobs")) {
            if (text(one, "migration") == name) return follower.follow(as_reply(one));
        }
        return session.refuse("not_found", fmt::format("{} has not been copied or verified yet", name),
                              fmt::format("`penumbra migration show {}` names the next step.", name));
    }
    if (command.verb == Verb::job_watch) return follower.follow(as_reply(*job));
    if (command.dry_run) {
        const auto* change = command.verb == Verb::job_pause    ? "be paused"
                             : command.verb == Verb::job_resume ? "be resumed"
                             : command.verb == Verb::job_stop   ? "be stopped"
                                                                : "get the new pace";
        return tell_preview(
            session, true,
            fmt::format("the {} of {} (job {}) would {}", text(*job, "kind"), name, count(*job, "id"), change));
    }
    REPLY_OR_EXIT(auto reply,
                  session.ask({Method::post, fmt::format("/v1/jobs/{}/{}", count(*job, "id"), command.action),
                               command.verb == Verb::job_pace ? pace_of(command) : json::object()}));
    session.print(reply, after_order(reply.document, command.verb));
    return Exit::done;
}

std::string render_jobs(const json::value& document) {
    const auto& jobs = list(document, "jobs");
    if (jobs.empty()) return "Nothing was copied or verified yet: penumbra copy NAME\n";
    Table table({{"JOB", Align::right},
                 {"MIGRATION"},
                 {"KIND"},
                 {"STATE"},
                 {"DONE", Align::right},
                 {"ROWS", Align::right},
                 {"LEFT", Align::right},
                 {"WHY"}});
    for (const auto& job : jobs) {
        const bool runs = text(job, "state") == "running";
        const bool has_estimate = runs && has_number(job, "progress/seconds_left");
        const auto why =
            runs ? text(job, "progress/waits") : text(job, find_object(job, "error") ? "error/message" : "error");
        table.add({text(job, "id"), text(job, "migration"), text(job, "kind"),
                   truth(job, "paused") ? "paused" : text(job, "state"), runs ? job_percent(job) : "-",
                   grouped(count(job, "progress/rows")),
                   has_estimate ? duration(number(job, "progress/seconds_left")) : "-", why == "-" ? "" : why});
    }
    return table.str();
}

}  // namespace penumbra::cli
