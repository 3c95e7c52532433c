#include "cli/commands/phase_stepper.h"

#include <algorithm>
#include <ostream>
#include <thread>

#include <fmt/format.h>

#include "cli/render/standing.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

/// The server replays pending writes, and compares rows again whose write may still come.
bool opens_by_itself(const json::value& change) {
    const auto& gates = list(change, "gates");
    const auto* closed = std::ranges::find_if(gates, [](const auto& gate) { return !truth(gate, "passed"); });
    return closed != gates.end() &&
           (text(*closed, "gate") == "journal_drained" || text(*closed, "gate") == "no_job_running");
}

}  // namespace

Result<Reply> PhaseStepper::change_phase(const Request& request) {
    const auto begun = Clock::system().now();
    auto reply = session_.client().send(request);
    // The verify of a large migration outlasts the request that started it.
    std::optional<SteadyTime> give_up_at;
    while (reply && has_number(reply.value().document, "comparison")) {
        const auto comparison = count(reply.value().document, "comparison");
        TRY(auto job, session_.client().send({Method::get, fmt::format("/v1/jobs/{}", comparison)}));
        if (job.refused()) break;
        const auto watched = jobs_.watch(std::move(job));
        const auto* ended = std::get_if<Reply>(&watched);
        if (!ended) break;
        auto repeated = request;
        repeated.body["comparison"] = comparison;
        // An operator who stops the verify does not want the change.
        if (text(ended->document, "state") == "cancelled") repeated.body["force"] = false;
        reply = session_.client().send(repeated);
        // After a change of leader the reply names another verify. The same one means that something else is in the
        // way.
        if (!reply || count(reply.value().document, "comparison") != comparison) continue;
        const auto& refusal = reply.value().document;
        if (!give_up_at)
            give_up_at = Clock::system().now() + std::min<Nanos>(session_.around().gate_patience, Seconds(30));
        if ((has_closed_gate(refusal) && !opens_by_itself(refusal)) || Clock::system().now() >= *give_up_at) break;
        std::this_thread::sleep_for(session_.around().poll_interval * 4);
    }
    if (reply && !reply.value().refused()) {
        const auto& document = reply.value().document;
        changes_.push_back({text(document, "from"), text(document, "to"), begun, Clock::system().now()});
    }
    return reply;
}

Result<Reply> PhaseStepper::change_phase_patiently(const Request& request) {
    const auto& around = session_.around();
    const auto limit = 10 * around.gate_patience;
    const auto began = Clock::system().now();
    for (std::string told;;) {
        auto reply = change_phase(request);
        const auto waited = Clock::system().now() - began;
        if (!reply || !reply->refused() || !find(reply->document, "awaits") || waited >= limit ||
            jobs_.is_interrupted())
            return reply;
        const auto awaited = text(reply->document, "awaits");
        for (const auto& gate : list(reply->document, "gates")) {
            if (text(gate, "gate") != awaited || std::exchange(told, awaited) == awaited) continue;
            session_.err() << fmt::format("penumbra: waiting: {}: {}; trying again for {} s\n", awaited,
                                          text(gate, "detail"), std::chrono::ceil<Seconds>(limit - waited).count());
        }
        // Each attempt costs the slow cluster some requests, so the pauses double.
        std::this_thread::sleep_for(
            std::min<Nanos>(std::max<Nanos>(waited, around.poll_interval * 4), around.gate_patience / 2));
    }
}

std::optional<Exit> PhaseStepper::step_to(std::string_view phase, const std::string& reason) {
    Request request{
        Method::post, fmt::format("/v1/migrations/{}/switch", http::encode_segment(command_.name)), {{"to", phase}}};
    if (!reason.empty()) request.body["reason"] = reason;
    const auto patient_until = Clock::system().now() + session_.around().gate_patience;
    for (;;) {
        auto moved = change_phase_patiently(request);
        if (!moved) return session_.unreachable(moved.error(), request.method);
        auto& reply = moved.value();
        if (!reply.refused()) {
            reply.document.as_object().erase("gates");  // all were open
            session_.tell(render_change(reply.document, false, session_.glyphs()));
            return std::nullopt;
        }
        if (!opens_by_itself(reply.document) || Clock::system().now() >= patient_until) return session_.refused(reply);
        std::this_thread::sleep_for(session_.around().poll_interval * 4);
    }
}

Exit PhaseStepper::go_forward() {
    for (const auto& [job, phase] :
         {std::pair("", "shadow_async"), {"copy", "shadow_sync"}, {"verify", "target_primary"}}) {
        if (jobs_.is_interrupted()) return Exit::refused;
        if (const auto end = *job != '\0' ? do_job(job) : std::nullopt) return *end;
        if (const auto end = step_to(phase, "")) return *end;
    }
    return Exit::done;
}

std::optional<Exit> PhaseStepper::go_back(const std::string& why) {
    for (;;) {
        REPLY_OR_EXIT(auto asked, session_.ask({Method::get, migration_path(command_.name)}));
        const auto& migration = asked.document;
        const auto place = place_of(text(migration, "phase"));
        // No gate is open while a job runs.
        if (const auto job = job_under_way(migration)) {
            auto stopped = session_.ask({Method::post, fmt::format("/v1/jobs/{}/stop", count(job->document, "id"))});
            if (const auto* end = std::get_if<Exit>(&stopped)) return *end;
        } else if (place == 0) {
            return std::nullopt;
        } else if (const auto end = step_to(kPhases.at(static_cast<std::size_t>(place - 1)), why)) {
            return end;
        }
    }
}

std::optional<Exit> PhaseStepper::do_job(std::string_view kind) {
    REPLY_OR_EXIT(auto begun, jobs_.start(kind));
    REPLY_OR_EXIT(auto job, jobs_.watch_to_the_end(std::move(begun)));
    const bool differ = differences_left(job.document) > 0;
    if (text(job.document, "state") != "done" || (kind == "verify" && differ)) return jobs_.ended(job);
    session_.tell(render_job(job.document));
    return std::nullopt;
}

}  // namespace penumbra::cli
