#include "cli/render/render.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/render/fleet.h"
#include "cli/render/health.h"
#include "cli/render/progress.h"
#include "cli/render/render_reads.h"
#include "cli/render/standing.h"
#include "cli/text/json_view.h"
#include "cli/text/table.h"

namespace penumbra::cli {

namespace json = boost::json;

namespace {

constexpr std::size_t kSamplesShown = 20;
constexpr std::size_t kValueWidth = 48;
constexpr std::size_t kNameWidth = 36;        ///< a UUID
constexpr std::size_t kMigrationsShown = 12;  ///< by `status`, which is to fit on one screen

/// "3 writes, the oldest for 12 s", or "nothing".
std::string pending(const json::value& in) {
    const auto writes = count(in, "owed");
    if (writes == 0) return "nothing";
    const auto age = number(in, "oldest_owed_seconds");
    return age > 0 ? fmt::format("{}, the oldest for {}", counted(writes, "write"), duration(age))
                   : counted(writes, "write");
}

/// For a column: "3, 12 s".
std::string pending_short(const json::value& in) {
    const auto age = number(in, "oldest_owed_seconds");
    const auto writes = grouped(count(in, "owed"));
    return count(in, "owed") > 0 && age > 0 ? fmt::format("{}, {}", writes, duration(age)) : writes;
}

std::string milliseconds(const json::value& in, std::string_view at) {
    return fmt::format("{:.1f} ms", number(in, at));
}

std::string hold_text(const json::value& change) {
    const auto held = count(change, "held_requests");
    if (held == 0) return "no request waited";
    return fmt::format("requests waited {} ({} held)", milliseconds(change, "wait_ms"), grouped(held));
}

std::string since(const json::value& in, std::string_view at) {
    const auto when = text_or_empty(in, at);
    return when.empty() ? "" : " at " + when;
}

/// ": no node of the target is up" where it failed, or nothing.
std::string failure(const json::value& migration, std::string_view what) {
    const auto why = text_or_empty(migration, fmt::format("{}/error", what));
    return why.empty() ? "" : ": " + why;
}

/// "; to be done again: the target was away", or nothing.
std::string outdated(const json::value& migration, std::string_view what) {
    const auto why = text_or_empty(migration, fmt::format("{}/outdated", what));
    return why.empty() ? "" : "; must be repeated: " + why;
}

std::string describe_copy(const json::value& migration) {
    const auto state = text(migration, "copy/state");
    if (state == "none" || state == "-") return "not yet";
    return fmt::format("{}, {}{}{}", state, counted(count(migration, "copy/rows"), "row"),
                       since(migration, "copy/finished_at"), failure(migration, "copy"));
}

std::string describe_verify(const json::value& migration) {
    const auto state = text(migration, "verify/state");
    if (state == "none" || state == "-") return "not yet";
    const auto found = count(migration, "verify/differences");
    const auto verdict = state == "differences" ? counted(found, "difference") : state;
    return fmt::format("{}, {}{}{}{}", verdict, counted(count(migration, "verify/rows"), "row"),
                       since(migration, "verify/finished_at"), failure(migration, "verify"),
                       outdated(migration, "verify"));
}

std::string render_samples(const json::value& job) {
    const auto& samples = list(job, "result/samples");
    if (samples.empty()) return "";
    Table table({{"TABLE"}, {"KEY"}, {"COLUMN"}, {"KIND"}, {"SOURCE"}, {"TARGET"}});
    for (std::size_t i = 0; i < std::min(samples.size(), kSamplesShown); ++i) {
        std::vector<std::string> row;
        for (const std::string_view key : {"table", "key", "column", "kind", "source", "target"}) {
            const auto value = text(samples[i], key);
            row.push_back(key == "key" ? cut_middle(value, kValueWidth) : readable_cell(value, kValueWidth));
            if (key == "kind" && truth(samples[i], "newer_on_shadow")) row.back() += ", newer on shadow";
        }
        table.add(std::move(row));
    }
    auto out = "\n" + table.str();
    const auto all = std::max<std::uint64_t>(count(job, "result/differences"), samples.size());
    if (all > kSamplesShown) {
        out += fmt::format("and {} more; -o json shows the first {}\n", grouped(all - kSamplesShown), samples.size());
    }
    // The table cuts a reason, and with it the remedy.
    const auto refused = std::ranges::find_if(samples, [](const auto& one) { return text(one, "kind") == "refused"; });
    for (const std::string_view side : {"source", "target"}) {
        if (refused != samples.end() && text(*refused, side).size() > kValueWidth)
            out += fmt::format("Not written to the {}: {}\n", side, text(*refused, side));
    }
    return out;
}

std::string render_newer_advice(const json::value& job) {
    if (count(job, "result/lost_on_primary") > 0) {
        return fmt::format(
            "The primary has restarted, and lacks writes that the shadow has. --repair leaves these rows.\n"
            "`penumbra migration show {}` has both ways out.\n",
            text(job, "migration"));
    }
    if (count(job, "result/newer_on_shadow") == 0 || differences_left(job) == 0) return {};
    if (count(job, "result/rejected") > 0) return {};  // the refusal names its own remedy
    return fmt::format(
        "Some values are newer on the shadow: a client has bypassed Penumbra, a write was lost in a crash, or only\n"
        "some replicas had them. They may be the only copy, so --repair leaves them. To keep them, run both:\n"
        "`penumbra verify {0} --discard-newer` moves them to the undo log, and\n"
        "`penumbra undo restore {0}` writes them to both clusters.\n",
        text(job, "migration"));
}

std::string render_schema_advice(const json::value& job) {
    if (count(job, "result/by_kind/schema") == 0) return {};
    return "A repair does not change the schema. `penumbra schema copy` creates what is missing, and lists the rest.\n";
}

/// Counts of a result that are worth a word only when they are not zero: whatever the server has beside the usual ones.
std::string render_other_counts(const json::value& job) {
    const auto* result = find_object(job, "result");
    std::string out;
    if (!result) return out;
    for (const auto& [key, value] : result->get_object()) {
        std::string name(key.data(), key.size());
        const bool usual =
            name == "rows" || name == "differences" || name == "repaired" || name == "cells" || name == "statements";
        if (usual || !value.is_number() || count(value, "") == 0) continue;
        std::replace(name.begin(), name.end(), '_', ' ');
        out += fmt::format("{}{}: {}", out.empty() ? "  " : ", ", printable(name), grouped(count(value, "")));
    }
    for (const std::string side : {"source", "target"}) {
        if (const auto bytes = count(job, "progress/read/" + side + "/link_bytes"); bytes > 0)
            out += fmt::format("{}bytes on the link to the {}: {}", out.empty() ? "  " : ", ", side, grouped(bytes));
    }
    return out.empty() ? out : out + "\n";
}

/// The migrations of `status`, worst first.
std::string render_worst(const json::array& migrations, const Terminal& terminal) {
    auto shown = worst_first(migrations);
    shown.resize(std::min(shown.size(), kMigrationsShown));
    Table table({{"MIGRATION"},
                 {"PHASE"},
                 {"SYNC"},
                 {"RPO", Align::right},
                 {"PENDING", Align::right},
                 {"AT RISK", Align::right},
                 {"ERRORS", Align::right},
                 {"STATE"}});
    for (const auto* one : shown) {
        table.add({cut_middle(text(*one, "name"), kNameWidth), text(*one, "phase"), sync_of(*one), rpo_of(*one),
                   pending_short(*one), at_risk_of(*one), client_errors_of(*one), summary_or_next(*one)});
        if (terminal.colours && severity_of(*one) == Severity::down) table.make_last_red();
    }
    auto out = table.str();
    if (migrations.size() > shown.size())
        out += fmt::format("and {} more: penumbra migration list\n", grouped(migrations.size() - shown.size()));
    if (const auto next = next_advice(*shown.front());
        !next.empty() && severity_of(*shown.front()) == Severity::trouble)
        out += fmt::format("Next: {}\n", next);
    if (const auto other = other_way(*shown.front()); !other.empty()) {
        out += fmt::format("Or:   {}\n`penumbra verify {} --in-doubt` lists the rows.\n", other,
                           text(*shown.front(), "name"));
    }
    return out;
}

}  // namespace

std::string server_of(const json::value& cluster) {
    const auto own = text_or_empty(cluster, "scylla_version");
    if (!own.empty()) return "ScyllaDB " + own;
    const auto release = text(cluster, "release_version");
    // A server of before tells not whose the number is.
    return find(cluster, "scylla_version") && release != "-" ? "Cassandra " + release : release;
}

std::string render_status(const json::value& status, const Terminal& terminal) {
    std::string out;
    for (const auto& alarm : alarms_of(status)) out += (terminal.colours ? red(alarm) : alarm) + "\n";
    for (const auto& line : serving_of(status)) out += line + "\n";
    if (!out.empty()) out += "\n";
    out += fmt::format("Penumbra {}, up {}, clients at {}\n\n", build_of(status),
                       duration(number(status, "uptime_seconds")), text(status, "listen"));
    std::string down;
    Table clusters({{"CLUSTER"}, {"NAME"}, {"VERSION"}, {"NODES UP", Align::right}, {""}});
    for (const auto* side : {"source", "target"}) {
        const auto* cluster = find(status, fmt::format("clusters/{}", side));
        if (!cluster) continue;
        const auto state = text_or_empty(*cluster, "state");
        clusters.add({side, text(*cluster, "name"), server_of(*cluster),
                      fmt::format("{} of {}", count(*cluster, "nodes_up"), count(*cluster, "nodes")),
                      state == "up" ? "" : state});
        if (is_retired(*cluster)) continue;
        if (terminal.colours && !state.empty() && state != "up") clusters.make_last_red();
        for (const auto& one : list(*cluster, "down"))
            down += fmt::format("{} {} is down: {}\n", side, text(one, "node"), text(one, "why"));
        for (const auto& one : list(*cluster, "other_clients/connected")) {
            if (!truth(one, "expected"))
                down += fmt::format("{} has a client that bypasses Penumbra: {}@{} ({})\n", side, text(one, "user"),
                                    text(one, "address"), text(one, "driver"));
        }
    }
    out += clusters.str() + down + "\n";
    Table numbers({{""}, {""}});
    numbers.add(
        {"clients", fmt::format("{} connected, {} since the start", grouped(count(status, "clients/connections")),
                                grouped(count(status, "clients/total")))});
    numbers.add({"requests", fmt::format("{}, {}, {} held for at most {}", grouped(count(status, "requests/total")),
                                         counted(count(status, "requests/errors"), "error"),
                                         grouped(count(status, "requests/held")),
                                         milliseconds(status, "requests/longest_hold_ms"))});
    numbers.add({"shadow", fmt::format("{}, {} failed", counted(count(status, "shadow/writes"), "write"),
                                       grouped(count(status, "shadow/failures")))});
    const auto rejected = count(status, "journal/set_aside");
    numbers.add(
        {"pending",
         unknown_pending(status).value_or(pending(member_or_null(status, "journal"))) +
             (rejected ? fmt::format("; {} rejected: `penumbra rejected list`", counted(rejected, "write")) : "")});
    if (find(status, "journal/covers_seconds"))
        numbers.add({"journal", journal_cover(number(status, "journal/covers_seconds"))});
    const auto rest = text_or_empty(status, "rest_migration");
    numbers.add({"all others", fmt::format("{} (tenants by column {})",
                                           rest.empty() ? text(status, "default_phase") : "in the migration " + rest,
                                           text(status, "tenant_column"))});
    if (const auto builds = builds_in(member_or_null(status, "fleet")); !builds.empty())
        numbers.add({"proxies", builds});
    out += numbers.str() + "\n";
    const auto& migrations = list(status, "migrations");
    if (migrations.empty()) return out + "No migrations yet: penumbra migration create NAME --tenant T\n";
    out += render_worst(migrations, terminal);
    std::string jobs;
    for (const auto& one : migrations) {
        if (const auto* job = find_object(one, "job")) {
            jobs += progress_line(*job) + "\n";
        } else if (const auto* failed = find_object(one, "failed_job")) {
            const auto kind = text(*failed, "kind");
            const auto why = text_or_empty(*failed, "error");
            jobs += fmt::format("{} {}: {}; retry with `penumbra {} {}`\n", kind, text(one, "name"),
                                why == "stopped" ? why
                                : why.empty()    ? "failed"
                                                 : "failed: " + why,
                                kind, text(one, "name"));
        }
    }
    return out + (jobs.empty() ? "" : "\n" + jobs);
}

std::string render_migrations(const json::value& document, const Terminal& terminal) {
    const auto& migrations = list(document, "migrations");
    if (migrations.empty()) return "No migrations yet: penumbra migration create NAME --tenant T\n";
    Table table({{"MIGRATION"},
                 {"PHASE"},
                 {"TENANTS", Align::right},
                 {"COPY"},
                 {"VERIFY"},
                 {"PENDING", Align::right},
                 {"SYNC"},
                 {"RPO", Align::right},
                 {"AT RISK", Align::right},
                 {"ERRORS", Align::right},
                 {"NEXT"},
                 {"STATE"}});
    for (const auto* migration : worst_first(migrations)) {
        const auto& one = *migration;
        const auto tenants = list(one, "tenants").size();
        table.add({text(one, "name"), text(one, "phase"),
                   tenants ? grouped(tenants) : truth(one, "rest") ? "rest" : "all", text(one, "copy/state"),
                   text(one, "verify/state"), grouped(count(one, "owed")), sync_of(one), rpo_of(one), at_risk_of(one),
                   client_errors_of(one), next_step(one), summary_of(one)});
        if (terminal.colours && severity_of(one) == Severity::down) table.make_last_red();
    }
    return table.str();
}

std::string render_migration(const json::value& migration, const Glyphs& glyphs, const Terminal& terminal) {
    Table table({{""}, {""}});
    table.add({"migration", text(migration, "name")});
    if (const auto summary = summary_of(migration); !summary.empty()) table.add({"state", summary});
    if (terminal.colours && severity_of(migration) == Severity::down) table.make_last_red();
    table.add({"phase", fmt::format("{}, epoch {}", text(migration, "phase"), text(migration, "epoch"))});
    if (find(migration, "purpose")) table.add({"purpose", text(migration, "purpose")});
    table.add({"tenants", joined_values(migration, "tenants", truth(migration, "rest") ? "all the rest" : "all")});
    const auto denied = joined_texts(migration, "tables/deny", "");
    table.add(
        {"tables", joined_texts(migration, "tables/allow", "*.*") + (denied.empty() ? "" : " without " + denied)});
    table.add({"created", text(migration, "created_at")});
    table.add({"shadowed since", text(migration, "shadow_since")});
    table.add({"copy", describe_copy(migration)});
    table.add({"verify", describe_verify(migration)});
    if (const auto* job = find_object(migration, "job")) table.add({"running job", progress_line(*job)});
    table.add({"pending", pending(migration)});
    add_health(table, migration);
    add_reads(table, migration);
    if (const auto* last = find_object(migration, "last_switch")) {
        table.add({"last switch", fmt::format("{} {} {}, {}{}", text(*last, "from"), glyphs.arrow, text(*last, "to"),
                                              hold_text(*last), since(*last, "at"))});
    }
    const auto next = next_advice(migration);
    table.add({"next", next.empty() ? "-" : next});
    if (const auto other = other_way(migration); !other.empty()) table.add({"or", other});
    return table.str();
}

std::string render_tenants(const json::value& document) {
    const auto& tenants = list(document, "tenants");
    const std::string hint = "`penumbra tenant discover` lists the tenants of the source.\n";
    if (tenants.empty()) return "No migration names a tenant yet: penumbra migration create NAME --tenant T\n" + hint;
    Table table({{"TENANT"}, {"MIGRATION"}, {"PHASE"}, {"PENDING", Align::right}});
    for (const auto& one : tenants)
        table.add({text(one, "tenant"), text(one, "migration"), text(one, "phase"), grouped(count(one, "owed"))});
    return table.str();
}

std::string render_tenant(const json::value& tenant) {
    Table table({{""}, {""}});
    table.add({"tenant", text(tenant, "tenant")});
    table.add({"migration", text(tenant, "migration")});
    table.add({"phase", text(tenant, "phase")});
    table.add({"pending", pending(tenant)});
    return table.str();
}

std::string render_audit(const json::value& document, const Glyphs& glyphs) {
    // The one list in the answer, whatever it is called.
    const json::array* entries = nullptr;
    if (const auto* object = document.if_object()) {
        for (const auto& [key, value] : *object) {
            if (value.is_array()) entries = &value.get_array();
        }
    }
    if (!entries || entries->empty()) return "The audit log is empty.\n";
    Table table(
        {{"AT"}, {"BY"}, {"MIGRATION"}, {"COMMAND"}, {"CHANGE"}, {"OUTCOME"}, {"HELD", Align::right}, {"REASON"}});
    for (const auto& one : *entries) {
        const auto from = text_or_empty(one, "from");
        const auto to = text_or_empty(one, "to");
        const auto change = from.empty() && to.empty()   ? "-"
                            : from.empty() || to.empty() ? from + to
                                                         : fmt::format("{} {} {}", from, glyphs.arrow, to);
        const auto error = text_or_empty(one, "error");
        const auto reason = text_or_empty(one, "reason");
        table.add({text(one, "at"), text(one, "by"), text(one, "migration"), text(one, "command"), change,
                   text(one, "outcome") + (truth(one, "forced") ? ", forced" : ""),
                   has_number(one, "wait_ms") ? milliseconds(one, "wait_ms") : "-",
                   error.empty() ? (reason.empty() ? "-" : reason) : error});
    }
    return table.str();
}

bool has_closed_gate(const json::value& change) {
    const auto& gates = list(change, "gates");
    return std::any_of(gates.begin(), gates.end(), [](const json::value& gate) { return !truth(gate, "passed"); });
}

std::string render_gates(const json::value& document, const Glyphs& glyphs) {
    Table table({{""}, {""}, {""}});
    for (const auto& gate : list(document, "gates")) {
        const bool is_skipped = text(gate, "detail").starts_with("not checked,");
        const auto* mark = !truth(gate, "passed") ? glyphs.closed : is_skipped ? "-" : glyphs.passed;
        table.add({mark, text(gate, "gate"), text_or_empty(gate, "detail")});
    }
    return table.str("  ");
}

namespace {

std::string left_table(const json::array& left) {
    Table table({{"LEFT ON THE SOURCE"}, {"WHY"}});
    for (const auto& one : left) {
        const auto name = text_or_empty(one, "table");
        const auto migration = text_or_empty(one, "migration");
        table.add({!name.empty() ? name : !migration.empty() ? "migration " + migration : "-", text(one, "why")});
    }
    return table.str();
}

std::string application_changes(const json::value& finish) {
    const auto& nodes = list(finish, "applications/contact_points");
    if (nodes.empty()) return "";
    const auto datacenter = text(finish, "applications/local_datacenter");
    const auto before = text_or_empty(finish, "applications/source_datacenter");
    Table table({{""}, {""}});
    table.add({"contact points", joined_texts(finish, "applications/contact_points", "")});
    table.add({"local data centre", before.empty() || before == datacenter
                                        ? datacenter
                                        : fmt::format("{}; a driver that keeps {} finds no host", datacenter, before)});
    if (const auto* renamed = find_object(finish, "applications/keyspaces")) {
        for (const auto& one : renamed->get_object())
            table.add({"keyspace " + std::string(one.key()), text(*renamed, one.key())});
    }
    table.add({"logins and TLS", "those of the target"});
    return "\nTo take Penumbra out, change these in each application, one instance at a time:\n" + table.str("  ");
}

}  // namespace

std::string render_left_on_source(const json::value& change) {
    const auto& left = list(change, "left_on_source");
    return left.empty() ? "" : "\n" + left_table(left);
}

std::string render_finish(const json::value& document) {
    const auto& left = list(document, "left");
    const auto next = fmt::format("Next: {}.\n", text(document, "next"));
    return left.empty() ? "Nothing is left on the source. " + next + application_changes(document)
                        : left_table(left) + "\n" + next;
}

std::string render_change(const json::value& change, bool forced, const Glyphs& glyphs) {
    const auto step =
        fmt::format("{}: {} {} {}", text(change, "name"), text(change, "from"), glyphs.arrow, text(change, "to"));
    const bool closed = has_closed_gate(change);
    if (truth(change, "dry_run")) {
        return fmt::format("{} {}; nothing was changed\n{}", step,
                           !closed  ? "would be done"
                           : forced ? "would be done by force"
                                    : "would be refused",
                           render_gates(change, glyphs) + render_left_on_source(change));
    }
    return fmt::format("{}, epoch {}; {}{}\n{}", step, text(change, "epoch"), hold_text(change),
                       closed ? "; closed gates were passed by force" : "",
                       render_gates(change, glyphs) + render_left_on_source(change));
}

std::string render_change_briefly(const json::value& change, bool forced, const Glyphs& glyphs) {
    if (!change.is_object() || (!has_closed_gate(change) && list(change, "left_on_source").empty())) return "";
    auto shown = change.get_object();
    auto& closed = shown["gates"].emplace_array();
    for (const auto& gate : list(change, "gates")) {
        if (!truth(gate, "passed")) closed.push_back(gate);
    }
    return render_change(shown, forced, glyphs);
}

std::uint64_t differences_left(const json::value& job) {
    const auto found = count(job, "result/differences");
    const auto unrepaired = found - std::min(found, count(job, "result/repaired"));
    return std::max(unrepaired, count(job, "result/unknown_fate") + count(job, "result/unread"));
}

std::string render_job(const json::value& job) {
    const auto kind = text(job, "kind");
    const auto state = text(job, "state");
    const auto name = text(job, "migration");
    const auto rows = counted(count(job, "result/rows"), "row");
    if (state != "done") return fmt::format("{}: {} {}\n", name, kind, state);
    if (kind == "cleanup") {
        const auto kept = joined_texts(job, "kept_tables", "");
        return fmt::format("{}: {} deleted{}\n{}{}", name, rows, kept.empty() ? "" : "; kept: " + kept,
                           render_other_counts(job), render_samples(job));
    }
    if (kind != "verify")
        return fmt::format("{}: {} copied\n{}{}", name, rows, render_other_counts(job), render_samples(job));
    const auto found = count(job, "result/differences");
    const auto repaired = count(job, "result/repaired");
    auto verdict = found == 0 ? "no difference" : counted(found, "difference");
    if (const auto sample = count(job, "sample_percent"); sample > 0 && sample < 100)
        verdict += fmt::format(" in a sample of {} %", sample);
    if (repaired > 0)
        verdict += fmt::format(", {} repaired, {} left", grouped(repaired), grouped(differences_left(job)));
    return fmt::format("{}: {} compared, {}\n{}{}", name, rows, verdict, render_other_counts(job),
                       render_samples(job) + render_newer_advice(job) + render_schema_advice(job));
}

}  // namespace penumbra::cli
