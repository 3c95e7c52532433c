#include "admin/documents/json.h"

#include <algorithm>
#include <cmath>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/expectation_json.h"
#include "admin/documents/problem.h"
#include "control/model/unmeasured.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

json::value optional_time(const std::optional<control::WallMicros>& at) {
    if (!at) return nullptr;
    return json::value(control::to_iso(*at));
}

json::value optional_phase(const std::optional<routing::Phase>& phase) {
    if (!phase) return nullptr;
    return json::value(routing::to_string(*phase));
}

double millis(Nanos duration) {
    return std::chrono::duration<double, std::milli>(duration).count();
}

json::array patterns(const std::vector<routing::TablePattern>& all, std::string_view when_empty) {
    json::array array;
    for (const auto& pattern : all) array.emplace_back(pattern.text());
    if (array.empty() && !when_empty.empty()) array.emplace_back(when_empty);
    return array;
}

/// Adds the detail of a gate or check, and marks one that could not be measured.
json::object with_detail(json::object out, const std::string& detail) {
    out["detail"] = detail;
    if (control::is_unmeasured(detail)) out["measured"] = false;
    return out;
}

json::array gates_json(const std::vector<control::GateResult>& gates) {
    json::array array;
    for (const auto& gate : gates) {
        array.push_back(with_detail({{"gate", control::to_string(gate.gate)}, {"passed", gate.passed}}, gate.detail));
    }
    return array;
}

json::object read_json(const sync::ReadCounts& read) {
    json::object out;
    for (const auto side : routing::kSides) {
        const auto at = static_cast<std::size_t>(side);
        out[routing::to_string(side)] =
            json::object{{"rows", read.rows[at]}, {"bytes", read.bytes[at]}, {"link_bytes", read.link_bytes[at]}};
    }
    return out;
}

json::object table_json(const sync::TableProgress& table) {
    const auto rows = table.rows_before + table.rows;
    json::array ranges;
    // A token does not fit into a JavaScript number.
    for (const auto& range : table.ranges) ranges.emplace_back(sync::to_string(range));
    json::object out{{"table", table.table},
                     {"finished", table.is_done},
                     {"rows", rows},
                     {"rows_resumed", table.rows_before},
                     {"rows_expected", nullptr},
                     {"rows_per_second", table.rows_per_second},
                     {"bytes_read", table.bytes_read},
                     {"bytes_per_second", table.bytes_per_second},
                     {"differences", table.differences},
                     {"repaired", table.repaired},
                     {"ranges", std::move(ranges)}};
    if (table.rows_left) out["rows_expected"] = rows + static_cast<std::uint64_t>(std::llround(*table.rows_left));
    return out;
}

json::object differences_by_kind(const sync::Report& report) {
    json::object out;
    for (std::size_t kind = 0; kind < report.by_kind.size(); ++kind) {
        if (report.by_kind[kind] > 0)
            out[sync::to_string(static_cast<sync::DifferenceKind>(kind))] = report.by_kind[kind];
    }
    return out;
}

}  // namespace

json::value text_or_null(std::string_view text) {
    return text.empty() ? json::value() : json::value(text);
}

double seconds_since(std::int64_t wall_micros, std::int64_t now) {
    return wall_micros == 0 ? 0.0 : std::max(0.0, static_cast<double>(now - wall_micros) / 1e6);
}

json::object to_json(const control::Migration& migration, const journal::Owed& owed, std::int64_t now) {
    json::object out;
    out["name"] = migration.name;
    out["tenants"] = json::value_from(migration.scope.tenants);
    out["rest"] = migration.scope.is_rest;
    if (!migration.follows.empty()) {
        auto& left_out = out["left_out_tenants"].emplace_array();
        for (const auto& other : migration.scope.except)
            left_out.insert(left_out.end(), other.tenants.begin(), other.tenants.end());
    }
    out["purpose"] = control::to_string(migration.purpose);
    out["tables"] =
        json::object{{"allow", patterns(migration.scope.allow, "*.*")}, {"deny", patterns(migration.scope.deny, "")}};
    out["phase"] = routing::to_string(migration.phase);
    out["epoch"] = migration.epoch.value();
    out["created_at"] = control::to_iso(migration.created_at);
    out["shadow_since"] = optional_time(migration.shadow_since);
    out["copy"] = json::object{{"state", control::to_string(migration.copy.state)},
                               {"rows", migration.copy.rows},
                               {"finished_at", optional_time(migration.copy.finished_at)},
                               {"outdated", nullptr},
                               {"error", text_or_null(migration.copy.error)}};
    out["verify"] = json::object{{"state", control::to_string(migration.verify.state)},
                                 {"rows", migration.verify.rows},
                                 {"differences", migration.verify.differences},
                                 {"finished_at", optional_time(migration.verify.finished_at)},
                                 {"outdated", text_or_null(migration.verify.outdated)},
                                 {"error", text_or_null(migration.verify.error)}};
    out["owed"] = owed.entries;
    out["oldest_owed_seconds"] = seconds_since(owed.oldest_appended_at, now);
    out["set_aside"] = owed.set_aside;
    if (const auto& last = migration.last_switch) {
        out["last_switch"] = json::object{{"from", routing::to_string(last->from)},
                                          {"to", routing::to_string(last->to)},
                                          {"wait_ms", millis(last->wait)},
                                          {"held_requests", last->held_requests},
                                          {"at", control::to_iso(last->at)}};
    } else {
        out["last_switch"] = nullptr;
    }
    out["next"] = optional_phase(routing::next(migration.phase));
    return out;
}

static json::value doubt_json(const std::optional<control::DoubtReport>& doubt) {
    if (!doubt) return nullptr;
    const auto& size = doubt->size;
    return json::object{{"why", doubt->why},
                        {"extent", control::to_text(size)},
                        {"everything", size.is_everything},
                        {"tables", size.tables},
                        {"partitions", size.partitions},
                        {"ring_share", size.ring_share},
                        {"rows", json::value_from(size.rows)},
                        {"seconds", json::value_from(size.seconds)}};
}

json::array to_json(const std::vector<control::Obstacle>& obstacles) {
    json::array out;
    for (const auto& one : obstacles) out.push_back(with_detail(json::object{{"gate", one.gate}}, one.detail));
    return out;
}

static json::value divergence_json(const sync::Divergence& found, routing::Side primary) {
    if (found.total() == 0) return nullptr;
    const bool is_source = primary == routing::Side::source;
    return json::object{{"lost_on", routing::to_string(primary)},
                        {"only_on_source", is_source ? found.only_on_primary : found.only_on_shadow},
                        {"only_on_target", is_source ? found.only_on_shadow : found.only_on_primary},
                        {"changed", found.changed}};
}

json::object to_json(const control::FailoverOutlook& outlook, routing::Side to) {
    return {{"to", routing::to_string(to)},
            {"verdict", control::to_string(outlook.verdict)},
            {"detail", outlook.detail},
            {"ready", outlook.is_ready()},
            {"since", control::to_iso(outlook.since)}};
}

json::object to_json(const control::UnsafeFailover& failover) {
    return {{"at", control::to_iso(failover.at)}, {"why", failover.why}};
}

json::object to_json(const control::Health& health, const control::Migration& migration) {
    const control::Takeover none;
    const auto& takeover = health.takeover ? *health.takeover : none;
    const auto shadow = routing::other(routing::primary_of(migration.phase));
    return {{"served", health.is_served},
            {"sync", control::to_string(health.sync)},
            {"unknown_reason", text_or_null(health.unknown_reason)},
            {"unknown_since", optional_time(health.unknown_since)},
            {"whole", health.is_whole},
            {"doubt", doubt_json(control::report_doubts(migration, health))},
            {"primary_suspect", health.is_primary_suspect},
            {"divergence", divergence_json(health.divergence, routing::primary_of(migration.phase))},
            {"rpo_seconds", json::value_from(health.rpo_seconds)},
            {"at_risk", health.at_risk},
            {"exposed", health.exposed},
            {"at_risk_listed", health.at_risk_listed},
            {"client_errors", health.client_errors},
            {"overdue_expiry", text_or_null(health.overdue_expiry)},
            {"ready", health.takeover ? json::value(takeover.is_ready()) : nullptr},
            {"obstacles", to_json(takeover.obstacles)},
            {"notes", json::array(takeover.notes.begin(), takeover.notes.end())},
            {"failover", health.failover ? json::value(to_json(*health.failover, shadow)) : nullptr},
            {"armed", health.why_not_armed.empty()},
            {"why_not_armed", text_or_null(health.why_not_armed)},
            {"failed_over_at", optional_time(migration.sync.failed_over_at)},
            {"unsafe_failover", migration.unsafe_failover ? json::value(to_json(*migration.unsafe_failover)) : nullptr},
            {"severity", control::to_string(health.severity)},
            {"summary", health.summary},
            {"next_action", text_or_null(health.next_action)},
            {"next_command", text_or_null(health.next_command)},
            {"other_command", text_or_null(health.other_command)}};
}

json::value failure_of(const control::Migration& migration) {
    const auto failure = [](control::JobKind kind, const std::string& error) {
        return json::object{{"kind", control::to_string(kind)}, {"error", text_or_null(error)}};
    };
    if (migration.copy.state == control::CopyState::failed)
        return failure(control::JobKind::copy, migration.copy.error);
    if (migration.verify.state == control::VerifyState::failed)
        return failure(control::JobKind::verify, migration.verify.error);
    return nullptr;
}

json::object to_json(const control::JobView& job) {
    json::object out;
    out["id"] = job.record.id.value();
    out["kind"] = control::to_string(job.record.kind);
    out["migration"] = job.record.migration;
    out["state"] = control::to_string(job.record.state);
    json::object progress{{"done", job.progress.done},
                          {"total", job.progress.total},
                          {"rows", job.progress.rows},
                          {"rows_per_second", job.progress.rows_per_second}};
    progress["seconds_left"] = json::value_from(job.progress.seconds_left);
    progress["waits"] = text_or_null(job.progress.waits);
    progress["rows_expected"] = json::value_from(job.progress.rows_expected);
    progress["share"] = json::value_from(job.progress.share);
    progress["read"] = read_json(job.progress.read);
    progress["rows_read_per_second"] = job.progress.rows_read_per_second;
    progress["bytes_per_second"] = job.progress.bytes_per_second;
    out["progress"] = std::move(progress);
    if (!job.progress.tables.empty()) {
        auto& tables = out["tables"].emplace_array();
        for (const auto& table : job.progress.tables) tables.push_back(table_json(table));
    }
    out["started_at"] = control::to_iso(job.record.started_at);
    out["finished_at"] = optional_time(job.record.finished_at);
    out["sample_percent"] = std::lround(100 * job.record.report.sample);
    out["repair"] = job.record.repair;
    if (job.record.kind == control::JobKind::cleanup) out["kept_tables"] = json::value_from(job.record.kept_tables);
    out["paused"] = job.pace.paused;
    out["pace"] = json::object{{"rows_per_second", json::value_from(job.pace.rows_per_second)},
                               {"parallelism", json::value_from(job.pace.parallelism)}};
    json::array samples;
    for (const auto& sample : job.record.report.samples) {
        samples.push_back(json::object{{"table", sample.table},
                                       {"key", sample.key},
                                       {"column", sample.column},
                                       {"kind", sync::to_string(sample.kind)},
                                       {"newer_on_shadow", sample.is_newer_on_shadow},
                                       {"source", sample.source},
                                       {"target", sample.target}});
    }
    out["result"] = json::object{{"rows", job.record.report.rows},
                                 {"differences", job.record.report.differences},
                                 {"by_kind", differences_by_kind(job.record.report)},
                                 {"repaired", job.record.report.repaired},
                                 {"unread", job.record.report.unread},
                                 {"uncertain", job.record.report.unknown_fate},
                                 {"rejected", job.record.report.refused},
                                 {"newer_on_shadow", job.record.report.newer_on_shadow},
                                 {"lost_on_primary", job.record.report.lost_on_primary},
                                 {"saved_for_undo", job.record.report.saved_for_undo},
                                 {"future_cells", job.record.report.future_cells},
                                 {"samples", std::move(samples)}};
    out["error"] = text_or_null(job.record.error);
    return out;
}

json::object to_json(const control::ChangeReport& report) {
    json::object out;
    if (report.refusal) {
        out["error"] = json::object{{"code", to_string(report.refusal->code)}, {"message", report.refusal->what}};
    }
    out["name"] = report.migration;
    out["from"] = routing::to_string(report.from);
    out["to"] = routing::to_string(report.to);
    out["epoch"] = report.epoch.value();
    out["wait_ms"] = millis(report.wait);
    out["held_requests"] = report.held_requests;
    out["dry_run"] = report.dry_run;
    auto gates = gates_json(report.gates);
    for (std::size_t i = 0; i < gates.size(); ++i) {
        if (!report.gates[i].passed) gates[i].as_object()["remedy"] = remedy_of(report.gates[i], report);
    }
    out["gates"] = std::move(gates);
    if (const auto* gate = control::deciding_gate(report.gates); gate && control::is_unmeasured(*gate))
        out["awaits"] = control::to_string(gate->gate);
    if (report.dry_run && !report.refusal) out["expect"] = expectation_json({{report.migration, report.situation()}});
    if (report.to == routing::Phase::target_only) out["left_on_source"] = to_json(report.left_on_source);
    if (report.comparison) out["comparison"] = report.comparison->value();
    return out;
}

json::array to_json(const std::vector<control::Remaining>& left) {
    json::array array;
    for (const auto& one : left) {
        json::object object{
            {"table", text_or_null(one.table)}, {"migration", text_or_null(one.migration)}, {"why", one.why}};
        if (!one.tenants.empty()) object["tenants"] = json::value_from(one.tenants);
        array.push_back(std::move(object));
    }
    return array;
}

json::object to_json(const control::FinishReport& report) {
    const std::string_view next = !report.can_go() ? "move or delete what is left, then repeat the command; `penumbra "
                                                     "migration create NAME --rest` covers all of it"
                                  : report.served_without_source ? "switch the source off"
                                  : report.can_retire
                                      ? "run `penumbra cluster retire source`, then switch the source off"
                                      : "restart penumbra serve with --phase target_only, then switch the source off";
    const auto& map = report.target.keyspace_map;
    return {{"can_go", report.can_go()},
            {"served_without_source", report.served_without_source},
            {"left", to_json(report.left)},
            {"applications", json::object{{"contact_points", json::value_from(report.target.local_nodes)},
                                          {"local_datacenter", text_or_null(report.target.local_datacenter)},
                                          {"source_datacenter", text_or_null(report.source.local_datacenter)},
                                          {"keyspaces", map ? json::value_from(map->pairs()) : json::object()}}},
            {"next", next}};
}

json::object to_json(const control::AuditEntry& entry) {
    json::object out;
    out["at"] = control::to_iso(entry.at);
    out["migration"] = text_or_null(entry.migration);
    out["command"] = entry.command;
    out["from"] = optional_phase(entry.from);
    out["to"] = optional_phase(entry.to);
    out["outcome"] = entry.outcome;
    out["error"] = entry.error;
    out["forced"] = entry.forced;
    out["reason"] = entry.reason;
    out["by"] = text_or_null(entry.by);
    out["epoch"] = json::value_from(entry.epoch);
    out["wait_ms"] = entry.wait ? json::value(millis(*entry.wait)) : json::value();
    out["held_requests"] = entry.held_requests;
    out["gates"] = gates_json(entry.gates);
    return out;
}

json::object to_json(const control::ClusterStatus& cluster) {
    json::array down;
    for (const auto& one : cluster.down) down.push_back(json::object{{"node", one.node}, {"why", one.why}});
    return {{"name", cluster.name},
            {"release_version", cluster.release_version},
            {"scylla_version", text_or_null(cluster.scylla_version)},
            {"down", std::move(down)},
            {"host_ids", json::array(cluster.hosts.begin(), cluster.hosts.end())},
            {"nodes", cluster.nodes},
            {"nodes_up", cluster.nodes_up}};
}

json::object to_json(const cluster::OtherClients& clients, const std::vector<std::string>& expected) {
    json::array connected;
    for (const auto& [client, count] : clients.connections) {
        connected.push_back(json::object{{"user", client.user},
                                         {"address", client.address},
                                         {"driver", client.driver},
                                         {"connections", count},
                                         {"expected", control::is_expected(client, expected)}});
    }
    return {{"connected", std::move(connected)}, {"error", text_or_null(clients.problem)}};
}

json::object preview_json(json::object outcome, bool is_allowed, const std::string& summary) {
    outcome["dry_run"] = true;
    outcome["allowed"] = is_allowed;
    outcome["summary"] = summary;
    return outcome;
}

json::value latency_json(const metrics::HistogramSnapshot& answers) {
    if (answers.count == 0) return nullptr;
    return json::object{{"p50_ms", millis(answers.quantile(0.5))}, {"p99_ms", millis(answers.quantile(0.99))}};
}

Result<Body> Body::parse(std::string_view text) {
    if (text.find_first_not_of(" \t\r\n") == std::string_view::npos) return Body(json::object());
    boost::system::error_code error;
    json::parse_options options;
    options.max_depth = 8;
    auto value = json::parse(text, error, {}, options);
    if (error) return fail(Errc::invalid_argument, "the body is not JSON: " + error.message());
    if (!value.is_object()) return fail(Errc::invalid_argument, "the body is not a JSON object");
    return Body(std::move(value.get_object()));
}

template <class T>
Result<std::optional<T>> Body::take(std::string_view name, std::string_view expected) {
    known_.emplace_back(name);
    const auto* value = members_.if_contains(name);
    if (!value || value->is_null()) return std::optional<T>();
    auto converted = json::try_value_to<T>(*value);
    if (!converted) return fail(Errc::invalid_argument, fmt::format("\"{}\" must be {}", name, expected));
    return std::optional<T>(std::move(*converted));
}

std::vector<std::string> Body::names() const {
    std::vector<std::string> all;
    for (const auto& member : members_) all.emplace_back(member.key());
    return all;
}

Result<std::optional<std::string>> Body::text(std::string_view name) {
    return take<std::string>(name, "a string");
}

Result<std::string> Body::text_or_empty(std::string_view name) {
    TRY(const auto value, text(name));
    return value.value_or("");
}

Result<std::string> Body::reason() {
    TRY(auto value, text_or_empty("reason"));
    if (value.size() > 1000) return fail(Errc::invalid_argument, "\"reason\" is longer than 1000 bytes");
    return value;
}

Result<bool> Body::boolean(std::string_view name) {
    TRY(const auto value, take<bool>(name, "true or false"));
    return value.value_or(false);
}

Result<std::vector<std::string>> Body::texts(std::string_view name) {
    TRY(const auto value, take<std::vector<std::string>>(name, "a list of strings"));
    return value.value_or(std::vector<std::string>());
}

Result<std::vector<std::uint64_t>> Body::numbers(std::string_view name) {
    TRY(const auto value, take<std::vector<std::uint64_t>>(name, "a list of numbers"));
    return value.value_or(std::vector<std::uint64_t>());
}

Result<std::optional<std::uint64_t>> Body::number(std::string_view name) {
    return take<std::uint64_t>(name, "a non-negative integer");
}

Result<Body> Body::object(std::string_view name) {
    TRY(const auto value, take<json::object>(name, "an object"));
    return Body(value.value_or(json::object()));
}

Status Body::finish() const {
    for (const auto& member : members_) {
        const std::string name(member.key());
        if (std::ranges::find(known_, name) != known_.end()) continue;
        return fail(Errc::invalid_argument,
                    fmt::format("unknown member \"{}\"; valid members: {}", name, fmt::join(known_, ", ")));
    }
    return ok();
}

}  // namespace penumbra::admin
