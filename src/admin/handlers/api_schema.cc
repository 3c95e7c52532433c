// /v1/schema: what became of schema changes, how the clusters' schemas differ, and what one lacks.
#include <algorithm>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "admin/documents/json.h"
#include "admin/handlers/api.h"
#include "base/plural.h"
#include "control/checks/cluster_advice.h"
#include "control/checks/others_rows.h"
#include "control/model/ownership.h"
#include "cql/names/renamed_text.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

/// An operator may paste the statements, and the target may have somebody else's keyspace of the applications' name.
json::object as_object(schema::SchemaChangeRecord record, const cql::KeyspaceMap* map) {
    if (record.cluster == routing::to_string(routing::Side::target)) {
        record.statement = cql::for_operator(record.statement, map);
        for (auto& sent : record.sent) sent = cql::for_operator(sent, map);
    }
    json::array changes;
    for (const auto& change : record.changes)
        changes.push_back(json::object{{"what", change.what}, {"why", change.why}});
    json::object one{{"at", control::to_iso(record.at)},
                     {"statement", record.statement},
                     {"cluster", record.cluster},
                     {"outcome", schema::to_string(record.outcome)},
                     {"sent", json::value_from(record.sent)},
                     {"changes", std::move(changes)}};
    if (!record.error.empty()) one["error"] = record.error;
    return one;
}

/// Why the copy is not done. Empty if it is.
std::string shortfall_of(const schema::SchemaCopy::Report& report) {
    using enum schema::SchemaChangeRecord::Outcome;
    const auto missing = static_cast<std::size_t>(std::ranges::count_if(report.steps, [](const auto& step) {
        return step.outcome != same && step.outcome != translated && step.outcome != nothing;
    }));
    if (missing > 0)
        return fmt::format("{} of {} could not be applied", missing, plural(report.steps.size(), "statement"));
    return report.left.empty() ? "" : "it left " + plural(report.left.size(), "difference");
}

control::AuditEntry audit_of(const Result<schema::SchemaCopy::Report>& copied, const std::string& by) {
    auto entry = control::done_entry("schema copy", by);
    if (copied)
        entry.reason = fmt::format("{} statements, {} differences remain", copied->steps.size(), copied->left.size());
    entry.error = copied ? shortfall_of(*copied) : copied.error().what;
    if (!entry.error.empty()) entry.outcome = "failed";
    return entry;
}

/// What `penumbra run --prepare` is about to start.
struct PlannedRun {
    std::vector<std::string> migrations;
    std::vector<std::string> new_tenants;  ///< each gets a migration
    bool has_new_rest = false;
    bool is_preloaded = false;
};

Result<PlannedRun> parse_planned_run(Body& body) {
    PlannedRun run;
    TRY(run.migrations, body.texts("migrations"));
    TRY(run.new_tenants, body.texts("new_tenants"));
    TRY(run.has_new_rest, body.boolean("new_rest"));
    TRY(run.is_preloaded, body.boolean("preloaded"));
    return run;
}

/// A migration that does not exist yet is a draft without a name.
Task<Result<std::vector<control::Migration>>> migrations_of(control::Coordinator* coordinator, PlannedRun run) {
    std::vector<control::Migration> migrations;
    for (const auto& name : run.migrations) {
        CO_TRY(auto migration, coordinator->find(name));
        migrations.push_back(std::move(migration));
    }
    std::vector<routing::Scope> scopes;
    if (run.has_new_rest) scopes.emplace_back().is_rest = true;
    // Only such a doubt keeps a new migration of tenants from the target's rows.
    if (!coordinator->book().service.unconfirmed.empty()) {
        for (const auto& tenant : run.new_tenants) scopes.emplace_back().tenants = {tenant};
    }
    for (const auto& scope : scopes) {
        const control::NewMigration order{"draft-of-run-prepare", scope};
        AWAIT_VALUE(auto draft, coordinator->draft(order));
        draft.migration.name.clear();
        migrations.push_back(std::move(draft.migration));
    }
    co_return migrations;
}

/// Why the rows that the target has already would keep these migrations from starting.
Task<std::vector<std::string>> obstacles_to_start(control::Coordinator* coordinator,
                                                  std::vector<control::Migration> migrations,
                                                  std::set<control::TableName> stated) {
    std::vector<std::string> found;
    for (const auto& migration : migrations) {
        auto why = co_await control::takes_others_rows(&coordinator->surroundings(), &coordinator->book(),
                                                       coordinator->options().tenant_column, migration, stated);
        if (!why.empty()) found.push_back(std::move(why));
        const auto confirmed = control::check_confirmed(migration);
        if (confirmed) continue;
        why = migration.name.empty() ? "the target has rows that may have moved there before, or that are somebody "
                                       "else's. `penumbra check` names their keyspaces and the way out"
                                     : confirmed.error().what;
        if (!std::ranges::contains(found, why)) found.push_back(std::move(why));
    }
    co_return found;
}

}  // namespace

Task<Result<http::Response>> Api::schema_changes(Call) const {
    json::array all;
    const auto map = coordinator_.surroundings().target.status().keyspace_map;
    for (const auto& record : options_.schema_changes->list()) all.push_back(as_object(record, map.get()));
    json::object out;
    out["total"] = options_.schema_changes->total();
    out["schema_changes"] = std::move(all);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::schema_diff(Call) {
    AWAIT_VALUE(auto found, options_.schema_copy->diff());
    const auto& with = coordinator_.surroundings();
    std::set<std::string> keyspaces;
    for (const auto& [keyspace, table] : control::user_tables(with.schemas())) keyspaces.insert(keyspace);
    for (auto& text :
         control::fewer_replicas(with.cluster(found.from), with.cluster(routing::other(found.from)), keyspaces))
        found.not_carried.push_back(std::move(text));
    json::object out;
    out["from"] = routing::to_string(found.from);
    out["to"] = routing::to_string(routing::other(found.from));
    out["differences"] = json::value_from(found.problems);
    out["surplus"] = json::value_from(found.surplus);
    out["not_carried"] = json::value_from(found.not_carried);
    co_return http::json_response(out);
}

Task<Result<http::Response>> Api::schema_copy(Call call) {
    CO_TRY(auto body, Body::parse(call.body));
    CO_TRY(const bool dry_run, body.boolean("dry_run"));
    CO_TRY(const auto tables, body.texts("tables"));
    CO_TRY(const auto run, parse_planned_run(body));
    CO_TRY(body.finish());
    AWAIT_VALUE(const auto migrations, migrations_of(&coordinator_, run));
    auto& ownership = coordinator_.ownership();
    CO_TRY(auto stated, ownership.tables_matching(tables));
    if (run.is_preloaded) stated.merge(ownership.alike_tables_of(migrations));
    std::vector<std::string> obstacles;
    if (dry_run) obstacles = co_await obstacles_to_start(&coordinator_, migrations, stated);
    AWAIT_VALUE(const auto taken, coordinator_.take_tables(tables, dry_run, call.by));
    if (!dry_run) {
        AWAIT_OK(ownership.claim(stated));
    }
    using DryRun = schema::SchemaCopy::DryRun;
    auto copied = co_await options_.schema_copy->copy(dry_run ? DryRun::yes : DryRun::no, taken, stated);
    if (!dry_run) {
        if (!copied && !taken.empty())
            copied = fail(copied.error().in("the tables are served now, but run `penumbra schema copy` later"));
        auto entry = audit_of(copied, call.by);
        const auto noted = co_await coordinator_.note_in_audit(std::move(entry));
        // The schema has changed all the same, and the answer says how.
        if (!noted) log_.error("cannot write the schema copy to the audit log", {kv("error", noted.error())});
    }
    CO_TRY(auto report, std::move(copied));
    report.left.insert(report.left.end(), obstacles.begin(), obstacles.end());
    json::array steps;
    const auto map = coordinator_.surroundings().target.status().keyspace_map;
    for (const auto& step : report.steps) steps.push_back(as_object(step, map.get()));
    json::object out;
    out["from"] = routing::to_string(report.from);
    out["to"] = routing::to_string(routing::other(report.from));
    out["dry_run"] = dry_run;
    out["steps"] = std::move(steps);
    out["left"] = json::value_from(report.left);
    out["not_carried"] = json::value_from(report.not_carried);
    out["nodes_agree"] = report.nodes_agree;
    if (const auto shortfall = shortfall_of(report); !dry_run && !shortfall.empty())
        co_return http::error_response(Error(Errc::conflict, shortfall), "`penumbra schema diff` shows the differences",
                                       0, std::move(out));
    co_return http::json_response(out);
}

}  // namespace penumbra::admin
