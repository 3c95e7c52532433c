#include "cli/render/health.h"

#include <algorithm>
#include <cmath>

#include <fmt/format.h>

#include "cli/render/fleet.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

std::string count_or_dash(const json::value& in, std::string_view at) {
    return find(in, at) ? grouped(count(in, at)) : "-";
}

std::string with_spaces(std::string name) {
    std::ranges::replace(name, '_', ' ');
    return name;
}

/// One command for the migrations that are down. Several failovers become one with --all.
std::string command_for_outage(const std::vector<const json::value*>& down) {
    const auto can_fail_over = [](const json::value* one) { return text(*one, "health/next_action") == "failover"; };
    const auto first = std::ranges::find_if(down, can_fail_over);
    if (first == down.end()) return next_command(*down.front());
    auto command = next_command(**first);
    const auto to = command.rfind(" --to ");
    if (to == std::string::npos || std::ranges::count_if(down, can_fail_over) == 1) return command;
    return "penumbra failover --all" + command.substr(to);
}

/// Empty for moves whose primary is up: their shadow is not expected to be ready.
std::string readiness_line(const json::value& status, const json::value& shadow) {
    const auto to = text(shadow, "failover/to");
    const bool is_ready = truth(shadow, "failover/ready");
    auto why = "; " + (is_ready ? "no write that Penumbra acknowledged is lost" : text(shadow, "failover/detail"));
    if (!is_ready && count(shadow, "migrations") > 1)
        why = fmt::format(" for {} of {}; {}: {}", grouped(count(shadow, "not_ready")),
                          grouped(count(shadow, "migrations")), text(shadow, "migration"), why.substr(2));
    // The lines that follow have the closed gates.
    if (const auto at = why.find(" is not ready: "); at != std::string::npos)
        why.replace(at, why.size(), " has closed gates");
    if (text(status, to == "source" ? "clusters/target/state" : "clusters/source/state") != "up")
        return fmt::format("A failover to the {} now: {}{}", to, with_spaces(text(shadow, "failover/verdict")), why);
    if (count(shadow, "standbys") == 0) return {};
    const auto since = text(shadow, "failover/since");
    return is_ready ? "The standby is ready since " + since : "The standby is NOT READY since " + since + why;
}

}  // namespace

Severity severity_of(const json::value& migration) {
    const auto name = text(migration, "health/severity");
    if (name == "down") return Severity::down;
    if (name == "trouble") return Severity::trouble;
    if (name == "busy") return Severity::busy;
    return name == "done" ? Severity::done : Severity::ok;
}

std::vector<const json::value*> worst_first(const json::array& migrations) {
    std::vector<const json::value*> sorted;
    sorted.reserve(migrations.size());
    for (const auto& one : migrations) sorted.push_back(&one);
    std::ranges::stable_sort(sorted, {}, [](const json::value* one) { return severity_of(*one); });
    return sorted;
}

std::string summary_of(const json::value& migration) {
    return text_or_empty(migration, "health/summary");
}

std::string summary_or_next(const json::value& migration) {
    if (auto summary = summary_of(migration); !summary.empty()) return summary;
    const auto action = text_or_empty(migration, "health/next_action");
    return action.empty() ? "" : "next: " + with_spaces(action);
}

std::string next_command(const json::value& migration) {
    return text_or_empty(migration, "health/next_command");
}

std::string next_advice(const json::value& migration) {
    const auto command = next_command(migration);
    return text(migration, "health/next_action") == "wait"
               ? fmt::format("wait for Penumbra's own verify; `{}` shows what it waits for", command)
               : command;
}

std::string other_way(const json::value& migration) {
    const auto command = text_or_empty(migration, "health/other_command");
    if (command.empty()) return {};
    return command + (text(migration, "health/next_action") == "failover" ? "  (moves the lost writes to the undo log)"
                                                                          : "  (accepts what the shadow may lack)");
}

std::string next_step(const json::value& migration) {
    auto command = next_command(migration);
    if (command.empty()) return "-";
    if (text(migration, "health/next_action") == "wait") return "wait";
    command = command.substr(command.find(' ') + 1) + " ";
    const auto name = " " + text(migration, "name");
    if (const auto at = command.find(name + " "); at != std::string::npos) command.erase(at, name.size());
    command.pop_back();
    return command;
}

std::string sync_of(const json::value& migration) {
    const auto state = text(migration, "health/sync");
    return state == "none" ? "-" : with_spaces(state);
}

std::string rpo_of(const json::value& migration) {
    if (!has_number(migration, "health/rpo_seconds"))
        return text(migration, "health/sync") == "unknown" ? "unknown" : "-";
    const auto seconds = number(migration, "health/rpo_seconds");
    // "0 s" promises that the shadow has every write, so a small lag must not round to it.
    return seconds > 0 && seconds < 1 ? "<1 s" : short_age(seconds);
}

std::string at_risk_of(const json::value& migration) {
    return count_or_dash(migration, "health/at_risk");
}

std::string client_errors_of(const json::value& migration) {
    return count_or_dash(migration, "health/client_errors");
}

std::vector<std::string> obstacles_of(const json::value& owner) {
    std::vector<std::string> lines;
    for (const auto& one : list(owner, "obstacles")) lines.push_back(text(one, "gate") + ": " + text(one, "detail"));
    return lines;
}

void add_health(Table& table, const json::value& migration) {
    if (!find(migration, "health/sync")) return;
    auto sync = sync_of(migration);
    if (const auto at = text_or_empty(migration, "health/unknown_since"); !at.empty()) sync += " since " + at;
    if (const auto why = text_or_empty(migration, "health/unknown_reason"); !why.empty()) sync += ": " + why;
    table.add({"sync", sync});
    if (auto doubt = text_or_empty(migration, "health/doubt/extent"); !doubt.empty()) {
        if (has_number(migration, "health/doubt/seconds"))
            doubt += "; the verify takes about " + duration(std::ceil(number(migration, "health/doubt/seconds")));
        if (text_or_empty(migration, "health/unknown_reason").empty())
            doubt += ": " + text(migration, "health/doubt/why");
        table.add({"in doubt", doubt});
    }
    if (!text_or_empty(migration, "health/divergence/lost_on").empty()) {
        table.add({"lost writes", fmt::format("on the {}; `penumbra verify {} --in-doubt` lists the rows",
                                              text(migration, "health/divergence/lost_on"), text(migration, "name"))});
    }
    table.add({"RPO", rpo_of(migration)});
    auto at_risk = counted(count(migration, "health/at_risk"), "write");
    if (const auto listed = count(migration, "health/at_risk_listed"); listed > 0)
        at_risk +=
            fmt::format("; failovers left {}: penumbra at-risk list {}", grouped(listed), text(migration, "name"));
    table.add({"at risk", at_risk});
    if (const auto exposed = count(migration, "health/exposed"); exposed > 0)
        table.add(
            {"site loss", counted(exposed, "write") + " would be lost with the site of the primary and this proxy"});
    if (const auto why = text_or_empty(migration, "health/overdue_expiry"); !why.empty()) table.add({"expiry", why});
    if (const auto to = text_or_empty(migration, "health/failover/to"); !to.empty()) {
        table.add({"failover", fmt::format("{}; the {} is {}ready since {}",
                                           with_spaces(text(migration, "health/failover/verdict")), to,
                                           truth(migration, "health/failover/ready") ? "" : "not ",
                                           text(migration, "health/failover/since"))});
    }
    for (const auto& line : obstacles_of(*find(migration, "health"))) table.add({"would break", line});
    for (const auto& note : list(migration, "health/notes")) table.add({"note", text(note, "")});
    if (const auto* ready = find(migration, "health/ready"); ready && ready->is_bool()) {
        const auto why = text_or_empty(migration, "health/why_not_armed");
        table.add({"auto failover", why.empty() ? "armed" : "not armed: " + why});
    }
    table.add({"client errors", client_errors_of(migration) + " in the last minute"});
    if (const auto at = text_or_empty(migration, "health/failed_over_at"); !at.empty()) table.add({"failed over", at});
    if (const auto* unsafe = find_object(migration, "health/unsafe_failover")) {
        table.add({"possible loss", fmt::format("the failover at {} may have lost writes: {}", text(*unsafe, "at"),
                                                text(*unsafe, "why"))});
    }
}

bool is_retired(const json::value& cluster) {
    return text(cluster, "state") == "retired";
}

std::vector<std::string> serving_of(const json::value& status) {
    std::vector<std::string> lines;
    if (const auto summary = text_or_empty(status, "serving/summary"); !summary.empty()) lines.push_back(summary);
    if (const auto exposure = text_or_empty(status, "serving/exposure"); !exposure.empty())
        lines.push_back("Warning: " + exposure);
    bool is_shadow_away = false;
    for (const auto& shadow : list(status, "serving/shadows")) {
        is_shadow_away |= text(status, fmt::format("clusters/{}/state", text(shadow, "failover/to"))) != "up";
        if (auto line = readiness_line(status, shadow); !line.empty()) lines.push_back(std::move(line));
    }
    for (const auto& one : list(status, "serving/would_break")) {
        const auto line = text(one, "");
        // The table of clusters already says that the shadow is away.
        if (is_shadow_away && line.find(": clusters_reachable: ") != std::string::npos) continue;
        lines.push_back("If the primary died now: " + line);
    }
    for (const auto& note : list(status, "serving/notes")) lines.push_back("Note: " + text(note, ""));
    if (const auto armed = text_or_empty(status, "serving/automatic_failover"); !armed.empty())
        lines.push_back("The automatic failover is " + armed);
    return lines;
}

std::vector<std::string> alarms_of(const json::value& status) {
    const auto state_of = [&](std::string_view side) { return text(status, fmt::format("clusters/{}/state", side)); };
    const auto& migrations = list(status, "migrations");
    std::vector<const json::value*> down;
    for (const auto& one : migrations) {
        if (severity_of(one) == Severity::down) down.push_back(&one);
    }
    std::vector<std::string> alarms;
    for (const auto& problem : list(status, "record/problems")) {
        if (problem.is_string()) alarms.push_back("RECORD: " + printable(problem.as_string()));
    }
    // No failover helps here.
    if (truth(status, "record/stopped")) return alarms;
    if (!down.empty()) {
        const auto next = command_for_outage(down);
        alarms.push_back(fmt::format("NO DATABASE for {} of {}{}", grouped(down.size()),
                                     counted(migrations.size(), "migration"), next.empty() ? "" : "; next: " + next));
    }
    const auto rest = primary_of(text(status, "default_phase"));
    if (find(status, "rest_served") && !truth(status, "rest_served") && state_of(rest) != "retired" &&
        text_or_empty(status, "rest_migration").empty())
        alarms.push_back(fmt::format("NO DATABASE for tenants and tables outside migrations: they need the {}", rest));
    for (const auto* side : {"source", "target"}) {
        if (state_of(side) == "replaced")
            alarms.push_back(
                fmt::format("Another cluster responds at the address of the {0}: penumbra cluster adopt {0} "
                            "--dry-run",
                            side));
    }
    if (const auto* fleet = find(status, "fleet")) {
        if (auto alarm = fleet_alarm(*fleet); !alarm.empty()) alarms.push_back(std::move(alarm));
    }
    return alarms;
}

}  // namespace penumbra::cli
