// One command for a migration's whole way: each step that is due, until a gate stays closed.
#include <ostream>
#include <set>
#include <thread>

#include <fmt/format.h>

#include "cli/commands/session.h"
#include "cli/render/health.h"
#include "cli/render/remedy.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "config/codec.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

struct ClosedGate {
    std::string name;
    std::string detail;
};

std::optional<ClosedGate> first_closed(const json::value& change) {
    for (const auto& gate : list(change, "gates")) {
        if (!truth(gate, "passed")) return ClosedGate{text(gate, "gate"), text(gate, "detail")};
    }
    return std::nullopt;
}

/// A misspelt tenant passes every gate, because both clusters agree that it has no rows.
std::string no_rows_warning(const json::value& migration) {
    const bool is_empty = text(migration, "copy/state") == "done" && text(migration, "copy/rows") == "0" &&
                          count(migration, "verify/rows") == 0;
    if (!is_empty || list(migration, "tenants").empty()) return {};
    return fmt::format("penumbra: warning: the copy found no row of {}. Check the spelling of the tenant '{}'\n",
                       text(migration, "name"), text(list(migration, "tenants").front(), ""));
}

bool lacks_comparison(const json::value& change) {
    return std::ranges::any_of(list(change, "gates"), [](const auto& gate) {
        return text(gate, "gate") == "source_compared" && !truth(gate, "passed");
    });
}

/// The server works on these by itself: it replays what is owed, and compares rows again whose write may still come.
bool opens_by_itself(std::string_view gate) {
    return gate == "journal_drained" || gate == "no_job_running" || gate == "indexes_built";
}

}  // namespace

bool Session::is_late() {
    too_late_ = (give_up_at_ && Clock::system().now() >= *give_up_at_) || (interrupted_ && interrupted_());
    return too_late_;
}

Exit Session::run_one() {
    if (!command_.timeout) return run_until();
    const auto timeout = *command_.timeout;
    auto asked = ask({Method::get, fmt::format("/v1/migrations/{}", path_segment(command_.name))});
    if (const auto* end = std::get_if<Exit>(&asked)) return *end;
    const auto before = text(std::get<Reply>(asked).document, "phase");
    give_up_at_ = Clock::system().now() + timeout;
    const auto end = run_until();
    return too_late_ ? fall_back(before, timeout) : end;
}

Exit Session::fall_back(const std::string& phase, Nanos after) {
    give_up_at_.reset();
    const auto why = fmt::format("not in {} after {}", command_.to, config::print_duration(after));
    if (const auto end = go_back(phase, why, phase == "source_only" ? Back::at_once : Back::by_steps)) return *end;
    const auto name = printable(command_.name);
    return refuse("timeout", fmt::format("{} was {}, and is in {} again", name, why, phase),
                  fmt::format("`penumbra audit {}` shows how far it came.", name));
}

std::optional<Exit> Session::go_back(const std::string& phase, const std::string& why, Back how) {
    const auto path = fmt::format("/v1/migrations/{}", path_segment(command_.name));
    const auto& clock = Clock::system();
    auto patient_until = clock.now() + around_.gate_patience;
    for (;;) {
        auto asked = ask({Method::get, path});
        if (const auto* end = std::get_if<Exit>(&asked)) return *end;
        const auto& migration = std::get<Reply>(asked).document;
        const auto now = text(migration, "phase");
        // No gate is open while one runs.
        if (const auto job = job_under_way(migration)) {
            auto stopped = ask({Method::post, fmt::format("/v1/jobs/{}/stop", count(job->document, "id"))});
            if (const auto* end = std::get_if<Exit>(&stopped)) return *end;
            continue;
        }
        if (place_of(now) <= place_of(phase)) return std::nullopt;
        Request back{Method::post, path + (how == Back::at_once ? "/cancel" : "/switch"), {{"reason", why}}};
        if (how == Back::by_steps) back.body["to"] = std::string(phase_at(place_of(now) - 1));
        auto moved = change_phase(back);
        if (!moved) return unreachable(moved.error(), back.method);
        if (moved.value().refused()) {
            const auto gate = first_closed(moved.value().document);
            if (gate && opens_by_itself(gate->name) && clock.now() < patient_until) {
                std::this_thread::sleep_for(around_.poll_interval);
                continue;
            }
            err_ << fmt::format("penumbra: {} was {}, and cannot go back to {}:\n", text(migration, "name"), why,
                                phase);
            return refused(moved.value());
        }
        patient_until = clock.now() + around_.gate_patience;
        auto step = std::move(moved).value().document;
        step.as_object().erase("gates");
        tell(render_change(step, false, glyphs_));
    }
}

Result<Reply> Session::change_phase(const Request& request) {
    const auto begun = Clock::system().now();
    auto reply = client_.send(request);
    // The verify of a large migration outlasts the request that started it.
    if (reply && reply.value().refused() && lacks_comparison(reply.value().document)) {
        TRY(const auto migration,
            client_.send({Method::get, fmt::format("/v1/migrations/{}", path_segment(command_.name))}));
        auto job = job_under_way(migration.document);
        if (job && std::holds_alternative<Reply>(watch(std::move(*job)))) reply = client_.send(request);
    }
    if (reply && !reply.value().refused()) {
        const auto& document = reply.value().document;
        changes_.push_back({text(document, "from"), text(document, "to"), begun, Clock::system().now()});
    }
    return reply;
}

Exit Session::run_until() {
    const auto path = fmt::format("/v1/migrations/{}", path_segment(command_.name));
    const auto& clock = Clock::system();
    std::set<std::string> tried;  // jobs that ran to open a gate of the next phase
    std::optional<SteadyTime> waits_until;
    std::optional<SteadyTime> outage_until;
    for (;;) {
        if (is_late()) return Exit::refused;
        auto asked = ask({Method::get, path});
        if (const auto* end = std::get_if<Exit>(&asked)) return *end;
        const auto& now = std::get<Reply>(asked);
        const auto& migration = now.document;
        const auto name = text(migration, "name");
        const auto phase = text(migration, "phase");
        if (phase == command_.to) {
            warning_ = no_rows_warning(migration);
            if (!part_of_more_) err_ << warning_;
            const auto step = next_command(migration);
            if (!part_of_more_)
                print(now, fmt::format("{} is in {}{}\n", name, phase, step.empty() ? "" : "; next: " + step));
            return Exit::done;
        }
        if (place_of(phase) > place_of(command_.to)) {
            return refuse("conflict", fmt::format("{} is in {}, which comes after {}", name, phase, command_.to),
                          phase == "target_primary" ? fmt::format("`penumbra reverse {}` takes it back.", name) : "");
        }
        if (auto job = job_under_way(migration)) {
            auto watched = watch(std::move(*job));
            if (const auto* end = std::get_if<Exit>(&watched)) return *end;
            tell(render_job(std::get<Reply>(watched).document));
            continue;
        }
        const json::string next(text(migration, "next"));
        auto looked = ask({Method::post, path + "/switch", {{"to", next}, {"dry_run", true}}});
        if (const auto* end = std::get_if<Exit>(&looked)) return *end;
        if (const auto gate = first_closed(std::get<Reply>(looked).document)) {
            const auto kind = job_for(gate->name, gate->detail);
            if (!kind.empty() && tried.emplace(kind).second) {
                if (const auto end = do_job(kind)) return *end;
                continue;
            }
            const bool may_open = opens_by_itself(gate->name) || (command_.wait && kind.empty());
            if (!waits_until) {
                waits_until = clock.now() + around_.gate_patience;
                if (may_open) err_ << fmt::format("penumbra: waiting: {}\n", gate->detail);
            }
            const bool soon = clock.now() < *waits_until;
            if (may_open && (command_.wait || soon)) {
                std::this_thread::sleep_for(around_.poll_interval * (soon ? 1 : 20));
                continue;
            }
        }
        // Also past a gate that stays closed: the server then refuses, says why, and keeps it in the audit trail.
        auto moved = change_phase({Method::post, path + "/switch", {{"to", next}}});
        if (waits_out(moved, outage_until)) {
            // The phase tells whether the switch was made. A new leader may also need another verify.
            tried.clear();
            waits_until.reset();
            continue;
        }
        outage_until.reset();
        if (!moved) return unreachable(moved.error(), Method::post);
        if (moved.value().refused()) {
            const auto end = refused(moved.value());
            err_ << fmt::format("After that, the same command goes on from {}.\n", phase);
            return end;
        }
        auto step = std::move(moved).value().document;
        step.as_object().erase("gates");  // all were open
        tell(render_change(step, false, glyphs_));
        tried.clear();
        waits_until.reset();
    }
}

std::optional<Exit> Session::do_job(std::string_view kind) {
    auto begun = start_job(kind);
    if (const auto* end = std::get_if<Exit>(&begun)) return *end;
    auto watched = watch_to_the_end(std::get<Reply>(std::move(begun)));
    if (const auto* end = std::get_if<Exit>(&watched)) return *end;
    const auto& job = std::get<Reply>(watched);
    const bool differ = differences_left(job.document) > 0;
    if (text(job.document, "state") != "done" || (kind == "verify" && differ)) {
        const auto end = ended(job);
        if (differ && !command_.repair) err_ << "With --repair, the same command mends the differences and goes on.\n";
        return end;
    }
    tell(render_job(job.document));
    return std::nullopt;
}

}  // namespace penumbra::cli
