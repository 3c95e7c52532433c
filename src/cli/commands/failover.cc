#include <algorithm>
#include <array>
#include <ostream>

#include <fmt/format.h>

#include "cli/commands/handlers.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

struct FailoverVerdict {
    std::string_view name;
    std::string_view label;
};

/// Worst first.
constexpr std::array<FailoverVerdict, 6> kFailoverVerdicts{{{"not_copied", "not copied"},
                                                            {"unknown", "unknown"},
                                                            {"at_risk", "at risk"},
                                                            {"pending", "pending"},
                                                            {"safe", "safe"},
                                                            {"already", "already there"}}};

std::uint64_t count_verdict(const json::value& report, std::string_view verdict) {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        list(report, "migrations"), [&](const json::value& one) { return text(one, "verdict") == verdict; }));
}

/// Counts the migrations that have a text in this member.
std::uint64_t count_with(const json::value& report, std::string_view member) {
    return static_cast<std::uint64_t>(std::ranges::count_if(
        list(report, "migrations"), [&](const json::value& one) { return !text_or_empty(one, member).empty(); }));
}

std::uint64_t count_moving(const json::value& report) {
    const auto& all = list(report, "migrations");
    if (truth(report, "dry_run")) {
        return all.size() - count_verdict(report, "not_copied") - count_verdict(report, "already") -
               count_with(report, "refusal");
    }
    return static_cast<std::uint64_t>(
        std::ranges::count_if(all, [](const json::value& one) { return truth(one, "moved"); }));
}

std::string first_tenant(const json::value& migration) {
    constexpr std::size_t kTenantWidth = 18;
    const auto& tenants = list(migration, "tenants");
    if (tenants.empty()) return "all";
    return cut_middle(text(tenants[0], ""), kTenantWidth) +
           (tenants.size() > 1 ? " +" + grouped(tenants.size() - 1) : "");
}

/// Of many migrations it shows only those that need attention, unless `is_verbose`.
std::string failover_table(const json::value& report, const Terminal& terminal, bool is_verbose) {
    constexpr std::size_t kAlwaysShown = 12;
    const auto verdict_of = [](const json::value* one) {
        return std::ranges::find(kFailoverVerdicts, text(*one, "verdict"), &FailoverVerdict::name);
    };
    std::vector<const json::value*> rows;
    for (const auto& one : list(report, "migrations")) rows.push_back(&one);
    if (!is_verbose && rows.size() > kAlwaysShown) {
        std::erase_if(rows, [](const json::value* one) {
            const auto verdict = text(*one, "verdict");
            return verdict == "safe" || verdict == "pending" || verdict == "already";
        });
    }
    std::ranges::stable_sort(rows, {}, verdict_of);
    Table table(
        {{"MIGRATION"}, {"TENANTS"}, {"VERDICT"}, {"PENDING", Align::right}, {"AT RISK", Align::right}, {"DETAIL"}});
    for (const auto* one : rows) {
        const auto* verdict = verdict_of(one);
        table.add({text(*one, "name"), first_tenant(*one),
                   verdict == kFailoverVerdicts.end() ? text(*one, "verdict") : std::string(verdict->label),
                   grouped(count(*one, "pending")), grouped(count(*one, "at_risk")), text(*one, "detail")});
        if (terminal.colours && text(*one, "verdict") == "not_copied") table.make_last_red();
    }
    return table.empty() ? "" : table.str() + "\n";
}

std::string failover_verdict(const json::value& report) {
    std::string counts;
    for (const auto& verdict : kFailoverVerdicts) {
        if (const auto found = count_verdict(report, verdict.name); found > 0)
            counts += fmt::format("{}{} {}", counts.empty() ? ": " : ", ", grouped(found), verdict.label);
    }
    const auto share =
        fmt::format("{} of {}", grouped(count_moving(report)), counted(list(report, "migrations").size(), "migration"));
    if (truth(report, "dry_run"))
        return fmt::format("{} would fail over to the {}{}. Nothing was changed.\n", share, text(report, "to"), counts);
    return fmt::format("{} failed over to the {} in {:.0f} ms{}.\n", share, text(report, "to"),
                       number(report, "took_ms"), counts);
}

std::string possible_loss(const json::value& report) {
    return fmt::format(
        "Without --force, {} on the {}: a failover may lose acknowledged writes or break applications.\n",
        counted(count_with(report, "refusal"), "migration") + (count_with(report, "refusal") == 1 ? " stays" : " stay"),
        text(report, "to") == "target" ? "source" : "target");
}

std::string failover_advice(const json::value& report) {
    std::string out;
    if (const auto left = count_verdict(report, "not_copied"); left > 0) {
        out += fmt::format("The {} has no complete copy of {}. Those clients get errors while their primary is down.\n",
                           text(report, "to"), counted(left, "migration"));
    }
    const auto force = text_or_empty(report, "force_command");
    const auto next_by_force = force.empty() ? "" : fmt::format("To accept that: {}\n", force);
    if (!force.empty()) out += possible_loss(report);
    if (truth(report, "dry_run"))
        return out + next_by_force + (count_moving(report) > 0 ? "Next: the same command without --dry-run\n" : "");
    const auto unsafe = count_with(report, "may_have_lost");
    std::uint64_t replaying = 0;
    std::uint64_t at_risk = 0;
    for (const auto& one : list(report, "migrations")) {
        if (!truth(one, "moved")) continue;
        if (!truth(one, "served")) ++replaying;
        at_risk += count(one, "at_risk");
    }
    if (replaying > 0)
        out +=
            fmt::format("Requests of {} wait until the pending writes are applied.\n", counted(replaying, "migration"));
    if (unsafe > 0) {
        out += fmt::format(
            "Warning: the failover of {} may have lost writes. `penumbra status` says so until `penumbra at-risk "
            "drop`.\n",
            counted(unsafe, "migration"));
    }
    if (!force.empty()) return out + next_by_force;
    return out + (at_risk + unsafe > 0 && replaying == 0 ? "Next: penumbra at-risk list\n" : "Next: penumbra status\n");
}

/// Shows what a forced failover would lose, and asks. The migrations that need no force have moved already.
bool accepts_loss(Session& session, const json::value& report) {
    session.err() << failover_table(report, session.around().terminal, session.command().verbose)
                  << (count_moving(report) > 0 ? failover_verdict(report) : "") << possible_loss(report);
    const auto answer = session.prompt("Fail over anyway? Type 'yes' to continue: ");
    return answer == "yes" || answer == "y";
}

}  // namespace

Exit run_failover(Session& session) {
    const auto& command = session.command();
    const auto& terminal = session.around().terminal;
    Request request{Method::post, "/v1/failover", {{"to", command.cluster}, {"dry_run", command.dry_run}}};
    if (command.all) {
        request.body["all"] = true;
    } else {
        request.body["migrations"] = json::array(command.names.begin(), command.names.end());
    }
    if (!command.reason.empty()) request.body["reason"] = command.reason;
    if (command.force) request.body["force"] = true;
    auto sent = session.client().send(request);
    bool is_declined = false;
    if (sent && !command.dry_run && session.is_attended() && !text_or_empty(sent->document, "force_command").empty()) {
        is_declined = !accepts_loss(session, sent->document);
        if (!is_declined) {
            session.expect(member_or_null(sent->document, "expect"));
            request.body["force"] = true;
            sent = session.client().send(session.as_shown(request));
        }
    }
    if (!sent) return session.unreachable(sent.error(), request.method);
    const auto& reply = sent.value();
    const auto& report = reply.document;
    // A failure comes with the verdicts if a migration has moved.
    if (reply.refused() && list(report, "migrations").empty()) return session.refused(reply);
    // The verdict comes last, so that a long table does not push it off the screen.
    auto out = is_declined ? "" : failover_table(report, terminal, command.verbose);
    for (const auto& note : list(report, "notes")) out += fmt::format("Note: {}\n", text(note, ""));
    if (reply.refused()) out += fmt::format("Error: {}\n", text(report, "error/message"));
    session.print(reply, out + failover_verdict(report) + failover_advice(report));
    const auto left = count_verdict(report, "not_copied") + count_with(report, "refusal");
    return left > 0 || reply.refused() ? Exit::refused : Exit::done;
}

}  // namespace penumbra::cli
