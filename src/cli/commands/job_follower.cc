#include "cli/commands/job_follower.h"

#include <algorithm>
#include <ostream>
#include <thread>

#include <fmt/format.h>

#include "cli/commands/dry_run.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// A new leader resumes a copy. It marks a verify as failed, with this text.
bool was_cut_off(const boost::json::value& job) {
    return text(job, "kind") == "verify" && text(job, "state") == "failed" &&
           text(job, "error").starts_with("cut off by");
}

}  // namespace

Reply as_reply(const json::value& document) {
    return {200, json::serialize(document), document};
}

std::optional<Reply> job_under_way(const json::value& migration) {
    const auto* job = find_object(migration, "job");
    return job ? std::optional(as_reply(*job)) : std::nullopt;
}

json::object pace_of(const Command& command) {
    json::object body;
    if (command.rate) body["rows_per_second"] = *command.rate;
    if (command.parallelism) body["parallelism"] = *command.parallelism;
    return body;
}

Request JobFollower::request_for(std::string_view kind) const {
    auto body = pace_of(command_);
    if (kind == "verify") body["repair"] = command_.repair;
    if (kind == "verify" && command_.discard_newer) body["discard_newer"] = true;
    if (command_.in_doubt) body["in_doubt"] = true;
    if (restarts_) body["restart"] = true;
    if (command_.sample_percent < 100) body["sample_percent"] = command_.sample_percent;
    return {Method::post, fmt::format("/v1/migrations/{}/{}", http::encode_segment(command_.name), kind), body};
}

std::variant<Reply, Exit> JobFollower::start(std::string_view kind) {
    return start_or_join(request_for(kind), kind);
}

Exit JobFollower::preview_start(std::string_view kind) {
    auto request = request_for(kind);
    request.body["dry_run"] = true;
    const auto reply = session_.client().send(request);
    const auto job = reply && reply.value().status == 409 ? joinable(kind) : std::nullopt;
    if (!job) return tell_preview(session_, reply);
    return tell_preview(session_, true, fmt::format("a {} of {} is already running", kind, text(*job, "migration")));
}

Exit JobFollower::start_and_follow(const Request& request, std::string_view kind) {
    REPLY_OR_EXIT(auto started, start_or_join(request, kind));
    return follow(std::move(started));
}

std::variant<Reply, Exit> JobFollower::start_or_join(const Request& request, std::string_view kind) {
    // A migration runs one job at a time, so a repeated request gets 409 and joins the job.
    auto reply = command_.discard_newer ? session_.client().send(request) : session_.send_patiently(request);
    if (reply && reply.value().status == 409) {
        if (auto running = join_running(kind)) return std::move(*running);
    }
    return session_.accept(std::move(reply), request.method);
}

std::variant<Reply, Exit> JobFollower::watch_to_the_end(Reply reply) {
    for (;;) {
        auto watched = watch(std::move(reply));
        const auto* job = std::get_if<Reply>(&watched);
        // A lost journal leaves newer values that the operator has not seen. Discarding them needs a new command.
        if (!job || !was_cut_off(job->document) || command_.discard_newer) return watched;
        session_.err() << fmt::format("penumbra: a restart or a change of leader ended job {}\n",
                                      count(job->document, "id"));
        restarts_ = false;
        // `job watch` changes nothing: it only follows a verify that the server or another command has started.
        auto next = command_.verb == Verb::job_watch ? join_running("verify") : std::optional(start("verify"));
        if (!next) return watched;
        if (const auto* end = std::get_if<Exit>(&*next)) return *end;
        reply = std::get<Reply>(std::move(*next));
    }
}

std::optional<json::value> JobFollower::joinable(std::string_view kind) {
    const auto look = session_.client().send({Method::get, migration_path(command_.name)});
    if (!look || look.value().refused()) return std::nullopt;  // the refusal itself is told
    const auto* job = find_object(look.value().document, "job");
    if (!job || text(*job, "kind") != kind) return std::nullopt;
    // One that only looks would leave the differences that were to be repaired.
    if (command_.discard_newer || (command_.repair && !truth(*job, "repair"))) return std::nullopt;
    const auto sample = find(*job, "sample_percent") ? count(*job, "sample_percent") : 100;
    if (command_.verb != Verb::job_watch && (restarts_ || sample < command_.sample_percent)) return std::nullopt;
    return std::optional<json::value>(std::in_place, *job);
}

std::optional<std::variant<Reply, Exit>> JobFollower::join_running(std::string_view kind) {
    const auto job = joinable(kind);
    if (!job) return std::nullopt;
    session_.err() << fmt::format("penumbra: {} {} is already running as job {}\n", text(*job, "kind"),
                                  text(*job, "migration"), count(*job, "id"));
    if (auto pace = pace_of(command_); !pace.empty()) {
        return session_.ask({Method::post, fmt::format("/v1/jobs/{}/pace", count(*job, "id")), std::move(pace)});
    }
    return as_reply(*job);
}

Exit JobFollower::follow(Reply reply) {
    if (!has_number(reply.document, "id"))
        return session_.unreachable({Errc::malformed, "the response has no job id"}, Method::post);
    const auto job_id = count(reply.document, "id");
    if (command_.detach) {
        const auto& job = reply.document;
        session_.print(reply, fmt::format("{}: {} runs as job {}; `penumbra migration show {}` shows its progress\n",
                                          text(job, "migration"), text(job, "kind"), job_id, text(job, "migration")));
        return Exit::done;
    }
    REPLY_OR_EXIT(auto watched, watch_to_the_end(std::move(reply)));
    return ended(watched);
}

std::variant<Reply, Exit> JobFollower::watch(Reply reply) {
    const auto job_id = count(reply.document, "id");
    const auto& clock = Clock::system();
    ProgressDisplay display(session_.err(), session_.around(), clock.now());
    auto away_until = clock.now() + session_.around().patience;
    bool away = false;
    Nanos pause = Millis(20);
    while (text(reply.document, "state") == "running") {
        if (!away) display.show(reply.document, clock.now());
        std::this_thread::sleep_for(pause);
        pause = std::min(pause * 3 / 2, session_.around().poll_interval);
        if (is_interrupted()) return Exit::refused;
        auto look = session_.client().send({Method::get, fmt::format("/v1/jobs/{}", job_id)});
        const bool answered = look.has_value() && !is_outage(look);
        if (!answered) {
            if (!look && clock.now() >= away_until) return lost(job_id, display, look.error());
            if (look && clock.now() >= away_until) return session_.refused(look.value());
            if (!away)
                display.note(fmt::format("penumbra: {} is not reachable; retrying for {} s",
                                         to_string(session_.client().address()),
                                         std::chrono::ceil<Seconds>(session_.around().patience).count()));
            away = true;
            continue;
        }
        away = false;
        away_until = clock.now() + session_.around().patience;
        if (look.value().refused()) {
            display.clear();
            return session_.refused(look.value());
        }
        reply = std::move(look).value();
    }
    display.clear();
    return reply;
}

Exit JobFollower::ended(const Reply& reply) {
    const auto& job = reply.document;
    session_.print(reply, render_job(job));
    const auto state = text(job, "state");
    if (state != "done") {
        const auto why = text(job, find_object(job, "error") ? "error/message" : "error");
        session_.err() << fmt::format("penumbra: the {} of {} {}{}\n", text(job, "kind"), text(job, "migration"),
                                      state == "cancelled" ? "was cancelled" : "failed", why == "-" ? "" : ": " + why);
        return Exit::refused;
    }
    if (count(job, "result/unread") > 0) return Exit::refused;
    if (text(job, "kind") != "verify" && count(job, "result/rejected") > 0) return Exit::refused;
    return text(job, "kind") == "verify" && differences_left(job) > 0 ? Exit::refused : Exit::done;
}

Exit JobFollower::lost(std::uint64_t job, ProgressDisplay& display, const Error& error) {
    display.clear();
    session_.err() << fmt::format(
        "penumbra: lost contact with job {}, which may still run; check later with `penumbra migration show {}`\n", job,
        printable(command_.name));
    return session_.unreachable(error, Method::get);
}

}  // namespace penumbra::cli
