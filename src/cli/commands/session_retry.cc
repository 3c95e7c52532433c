// How `run`, `copy`, `verify` and `job watch` outlast a restart or a change of leader.
#include <ostream>
#include <thread>

#include <fmt/format.h>

#include "cli/commands/session.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace {

/// A new leader resumes a copy. It marks a verify as failed, with this text.
bool was_cut_off(const boost::json::value& job) {
    return text(job, "kind") == "verify" && text(job, "state") == "failed" &&
           text(job, "error").starts_with("cut off by");
}

}  // namespace

bool is_outage(const Result<Reply>& reply) {
    if (!reply) return reply.error().code != Errc::malformed;
    const auto& document = reply.value().document;
    const auto code = text(document, "error/code");
    return (reply.value().status == 503 || code == "closed" || code == "shutting_down") && !has_closed_gate(document);
}

bool Session::waits_out(const Result<Reply>& reply, std::optional<SteadyTime>& until) {
    has_answered_ |= reply.has_value();
    // An address that has never answered is more likely wrong than down.
    if (!has_answered_ || !is_outage(reply)) return false;
    const auto now = Clock::system().now();
    if (!until) {
        until = now + around_.patience;
        err_ << fmt::format("penumbra: {}; trying again for {} s\n",
                            reply ? text(reply.value().document, "error/message") : printable(reply.error().what),
                            std::chrono::ceil<Seconds>(around_.patience).count());
    }
    if (now >= *until) return false;
    std::this_thread::sleep_for(around_.poll_interval * 4);  // the server cannot announce its return
    return true;
}

Result<Reply> Session::send_patiently(const Request& request) {
    std::optional<SteadyTime> until;
    for (;;) {
        auto reply = client_.send(request);
        if (!waits_out(reply, until)) return reply;
    }
}

std::variant<Reply, Exit> Session::start_job(std::string_view kind) {
    auto body = pace_of(command_);
    if (kind == "verify") body["repair"] = command_.repair;
    if (kind == "verify" && command_.discard_newer) body["discard_newer"] = true;
    if (command_.restart) body["restart"] = true;
    if (command_.sample_percent < 100) body["sample_percent"] = command_.sample_percent;
    const Request request{Method::post, fmt::format("/v1/migrations/{}/{}", path_segment(command_.name), kind), body};
    // A migration runs one job at a time, so a repeated request gets 409 and joins the job.
    auto reply = command_.discard_newer ? client_.send(request) : send_patiently(request);
    if (!reply) return unreachable(reply.error(), request.method);
    if (reply.value().status == 409) {
        if (auto running = join_running(kind)) return std::move(*running);
    }
    if (reply.value().refused()) return refused(reply.value());
    return std::move(reply).value();
}

std::variant<Reply, Exit> Session::watch_to_the_end(Reply reply) {
    for (;;) {
        auto watched = watch(std::move(reply));
        const auto* job = std::get_if<Reply>(&watched);
        // A lost journal leaves newer values that the operator has not seen. Discarding them needs a new command.
        if (!job || !was_cut_off(job->document) || command_.discard_newer) return watched;
        err_ << fmt::format("penumbra: a restart or a change of leader ended job {}\n", count(job->document, "id"));
        command_.restart = false;
        // `job watch` changes nothing: it only follows a verify that the server or another command has started.
        auto next = command_.verb == Verb::job_watch ? join_running("verify") : std::optional(start_job("verify"));
        if (!next) return watched;
        if (const auto* end = std::get_if<Exit>(&*next)) return *end;
        reply = std::get<Reply>(std::move(*next));
    }
}

}  // namespace penumbra::cli
