// Copies and verifies that run: watched, paused, stopped, and made faster or slower.
#include <ostream>

#include <fmt/format.h>

#include "cli/commands/report_files.h"
#include "cli/commands/session.h"
#include "cli/render/progress.h"
#include "cli/render/verify_report.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

Reply as_reply(const json::value& document) {
    return {200, json::serialize(document), document};
}

const json::value* job_of(const json::value& migration) {
    const auto* job = find(migration, "job");
    return job && job->is_object() ? job : nullptr;
}

std::string_view word(Verb verb) {
    return verb == Verb::job_pause    ? "pause"
           : verb == Verb::job_resume ? "resume"
           : verb == Verb::job_stop   ? "stop"
                                      : "pace";
}

/// What became of it, and what it can be told next.
std::string after_order(const json::value& job, Verb verb) {
    const auto name = text(job, "migration");
    const auto kind = text(job, "kind");
    if (text(job, "state") != "running") {
        if (text(job, "state") != "cancelled") return render_job(job);
        return fmt::format("{}: {} stopped; `penumbra {} {}` goes on where it ended\n", name, kind, kind, name);
    }
    if (truth(job, "paused"))
        return fmt::format("{}: {} paused; `penumbra job resume {}` lets it go on\n", name, kind, name);
    std::string pace;
    const auto bound = [&](std::string_view at, std::string_view unit) {
        const auto* value = find(job, at);
        if (!value || !value->is_number()) return;
        pace += count(job, at) == 0 ? fmt::format(", without a bound on {}", unit)
                                    : fmt::format(", at most {} {}", grouped(count(job, at)), unit);
    };
    if (verb == Verb::job_pace) {
        bound("pace/rows_per_second", "rows a second");
        bound("pace/parallelism", "token ranges at once");
    }
    return fmt::format("{}: {} goes on{}\n", name, kind, pace);
}

}  // namespace

std::optional<Reply> job_under_way(const json::value& migration) {
    const auto* job = job_of(migration);
    return job ? std::optional(as_reply(*job)) : std::nullopt;
}

json::object pace_of(const Command& command) {
    json::object body;
    if (command.rate) body["rows_per_second"] = *command.rate;
    if (command.parallelism) body["parallelism"] = *command.parallelism;
    return body;
}

std::optional<std::variant<Reply, Exit>> Session::join_running(std::string_view kind) {
    const auto look = client_.send({Method::get, fmt::format("/v1/migrations/{}", path_segment(command_.name))});
    if (!look || look.value().refused()) return std::nullopt;  // the refusal itself is told
    const auto* job = job_of(look.value().document);
    if (!job || text(*job, "kind") != kind) return std::nullopt;
    // One that only looks would leave the differences that were to be repaired.
    if (command_.discard_newer || (command_.repair && !truth(*job, "repair"))) return std::nullopt;
    const auto sample = find(*job, "sample_percent") ? count(*job, "sample_percent") : 100;
    if (command_.verb != Verb::job_watch && (command_.restart || sample < command_.sample_percent)) return std::nullopt;
    err_ << fmt::format("penumbra: {} {} runs already, as job {}\n", text(*job, "kind"), text(*job, "migration"),
                        count(*job, "id"));
    if (auto pace = pace_of(command_); !pace.empty()) {
        return ask({Method::post, fmt::format("/v1/jobs/{}/pace", count(*job, "id")), std::move(pace)});
    }
    return as_reply(*job);
}

Exit Session::copy_or_verify() {
    const bool has_report = !command_.report_file.empty();
    const auto unwritable = [this](const Error& error) { return refuse("io", error.what, "Choose another --report."); };
    if (const auto checked = has_report ? check_report_path(command_.report_file) : ok(); !checked)
        return unwritable(checked.error());
    auto started = start_job(command_.verb == Verb::copy ? "copy" : "verify");
    if (const auto* end = std::get_if<Exit>(&started)) return *end;
    if (!has_report) return follow(std::get<Reply>(std::move(started)));

    const auto job = watch_to_the_end(std::get<Reply>(std::move(started)));
    if (const auto* end = std::get_if<Exit>(&job)) return *end;
    const auto migration = ask({Method::get, fmt::format("/v1/migrations/{}", path_segment(command_.name))});
    if (const auto* end = std::get_if<Exit>(&migration)) return *end;
    const auto status = ask({Method::get, "/v1/status"});
    if (const auto* end = std::get_if<Exit>(&status)) return *end;
    const auto report = verify_report(std::get<Reply>(job).document, std::get<Reply>(migration).document,
                                      std::get<Reply>(status).document);
    const auto written = write_report_files(command_.report_file, report, err_);
    return written ? ended(std::get<Reply>(job)) : unwritable(written.error());
}

Exit Session::order_job() {
    auto asked = ask({Method::get, fmt::format("/v1/migrations/{}", path_segment(command_.name))});
    if (const auto* end = std::get_if<Exit>(&asked)) return *end;
    const auto migration = std::get<Reply>(std::move(asked)).document;
    const auto name = text(migration, "name");
    const auto* job = job_of(migration);
    if (!job) {
        if (command_.verb != Verb::job_watch) {
            return refuse("conflict", fmt::format("no copy or verify of {} runs", name),
                          "`penumbra jobs` shows how the last ones ended.");
        }
        auto jobs = ask({Method::get, "/v1/jobs"});
        if (const auto* end = std::get_if<Exit>(&jobs)) return *end;
        for (const auto& one : list(std::get<Reply>(jobs).document, "jobs")) {
            if (text(one, "migration") == name) return follow(as_reply(one));
        }
        return refuse("not_found", fmt::format("{} has not been copied or verified yet", name),
                      fmt::format("`penumbra migration show {}` names the next step.", name));
    }
    if (command_.verb == Verb::job_watch) return follow(as_reply(*job));
    auto told = ask({Method::post, fmt::format("/v1/jobs/{}/{}", count(*job, "id"), word(command_.verb)),
                     command_.verb == Verb::job_pace ? pace_of(command_) : json::object()});
    if (const auto* end = std::get_if<Exit>(&told)) return *end;
    const auto& reply = std::get<Reply>(told);
    print(reply, after_order(reply.document, command_.verb));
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
        const auto* left = find(job, "progress/seconds_left");
        const auto* error = find(job, "error");
        const auto why = runs                          ? text(job, "progress/waits")
                         : error && error->is_object() ? text(*error, "message")
                                                       : text(job, "error");
        table.add({text(job, "id"), text(job, "migration"), text(job, "kind"),
                   truth(job, "paused") ? "paused" : text(job, "state"), runs ? job_percent(job) : "-",
                   grouped(count(job, "progress/rows")),
                   runs && left && left->is_number() ? duration(number(job, "progress/seconds_left")) : "-",
                   why == "-" ? "" : why});
    }
    return table.str();
}

}  // namespace penumbra::cli
