#include "control/checks/schema_notes.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "control/model/listing.h"
#include "sync/rows/schema_check.h"

namespace penumbra::control {

std::string cdc_advice(const std::vector<const cql::Table*>& tables, const cql::Schema& source,
                       const cql::Schema& target) {
    const auto has_cdc = [](const cql::Table& table, const cql::Schema& schema) {
        return schema.is_scylla() ? table.has_cdc_log : table.options.contains("cdc");
    };
    std::vector<std::string> kept, target_only;
    for (const auto* table : tables) {
        const auto* twin = target.table(table->keyspace, table->name);
        const bool on_target = twin != nullptr && has_cdc(*twin, target);
        if (has_cdc(*table, source)) {
            const bool is_kept = source.is_scylla() == target.is_scylla() && (twin == nullptr || on_target);
            if (is_kept) kept.push_back(table->cql_name());
        } else if (on_target) {
            target_only.push_back(table->cql_name());
        }
    }
    std::vector<std::string> said;
    if (!kept.empty()) {
        said.push_back(fmt::format(
            "CDC is on in {}. The source logs all changes until `complete`. Before that, restart the readers on the "
            "target without their saved positions, which belong to the source",
            fmt::join(kept, ", ")));
    }
    if (!target_only.empty())
        said.push_back(fmt::format("CDC is on in {} on the target", fmt::join(target_only, ", ")));
    if (target.is_scylla() && !(kept.empty() && target_only.empty()))
        said.emplace_back("Penumbra suspends CDC on the target during a copy, so copied rows are not in its log");
    return fmt::format("{}", fmt::join(said, ". "));
}

WayBack check_way_back(const cql::Schema& source, const cql::Schema& target, const routing::Scope& scope,
                       const routing::TenantColumns& tenant_column) {
    WayBack way;
    auto shared = scope;
    for (const auto* table : sync::tables_in_scope(target, scope, tenant_column)) {
        if (source.table(table->keyspace, table->name) != nullptr) continue;
        way.target_only.push_back(table->cql_name());
        if (auto pattern = routing::TablePattern::parse(table->keyspace + "." + table->name))
            shared.deny.push_back(std::move(pattern).value());
    }
    way.problems = sync::check_schema(target, source, shared, tenant_column);
    return way;
}

void amend_schema_gate(std::vector<GateResult>& gates, const SchemaAdjuster& adjuster, const Migration& migration,
                       Move move, const routing::TenantColumns& tenant_column) {
    const auto source = adjuster.whole_schema(routing::Side::source);
    const auto target = adjuster.whole_schema(routing::Side::target);
    const bool is_forward = move.from < move.to;
    auto gate = std::ranges::find(gates, MoveGate::schemas_agree, &GateResult::gate);
    if (!source || !target || (gate != gates.end() && !gate->passed)) return;
    if (!is_forward) {
        if (gate == gates.end() || !move.changes_primary()) return;
        const auto lost =
            adjuster.accepted().option_problems(sync::tables_in_scope(*target, migration.scope, tenant_column), *target,
                                                *source, schema::AcceptedLosses::Way::back);
        if (!lost.empty()) *gate = {MoveGate::schemas_agree, false, first_items(lost, 1)};
        return;
    }

    const auto tables = sync::tables_in_scope(*source, migration.scope, tenant_column);
    auto problems = adjuster.accepted().problems(tables, *source, *target);
    std::ranges::move(adjuster.conflicts(migration, move), std::back_inserter(problems));
    std::vector<std::string> advice;
    if (move.to != routing::Phase::target_only) {
        const auto back = check_way_back(*source, *target, migration.scope, tenant_column);
        for (const auto& problem : back.problems)
            (move.changes_primary() ? problems : advice)
                .push_back("`reverse` would be refused: on the source, " + problem);
        if (!back.target_only.empty())
            advice.push_back(fmt::format("`reverse` requires {} on the source", fmt::join(back.target_only, ", ")));
    }
    const bool leaves_source = routing::primary_of(move.to) == routing::Side::target;
    for (const auto& effect : adjuster.accepted().side_effects(tables, *target))
        (leaves_source ? problems : advice).push_back(leaves_source ? effect : "The switch will be refused: " + effect);
    if (auto cdc = cdc_advice(tables, *source, *target); !cdc.empty()) advice.push_back(std::move(cdc));

    if (!problems.empty()) {
        if (gate == gates.end()) gate = gates.emplace(gates.end());
        *gate = {MoveGate::schemas_agree, false, first_items(problems, 1)};
    } else if (gate != gates.end() && !advice.empty()) {
        gate->detail += fmt::format(". {}", fmt::join(advice, ". "));
    }
}

std::vector<Finding> schema_findings(const SchemaAdjuster& adjuster, const std::vector<const cql::Table*>& tables) {
    std::vector<Finding> findings;
    const auto add = [&](const char* about, Verdict verdict, const std::vector<std::string>& items, const char* intro) {
        if (!items.empty()) findings.push_back({about, verdict, fmt::format("{}{}", intro, fmt::join(items, "; "))});
    };
    const auto source = adjuster.whole_schema(routing::Side::source);
    const auto target = adjuster.whole_schema(routing::Side::target);
    if (source && target) {
        std::vector<const cql::Table*> moving;
        for (const auto* table : tables) {
            const auto* whole = source->table(table->keyspace, table->name);
            if (whole != nullptr && !source->is_servers_own(*whole)) moving.push_back(whole);
        }
        add("schema_losses", Verdict::problem, adjuster.accepted().problems(moving, *source, *target), "");
        add("row_ttl", Verdict::problem, adjuster.accepted().own_expiries(moving, *target), "");
        add("side_effects", Verdict::advice, adjuster.accepted().side_effects(moving, *target),
            "The switch will be refused, and a standby will not be ready: ");
        add("way_back", Verdict::advice, check_way_back(*source, *target, {}, {}).problems,
            "`reverse` would be refused, so the switch will be too. On the source: ");
        if (auto cdc = cdc_advice(moving, *source, *target); !cdc.empty())
            findings.push_back({"cdc", Verdict::advice, std::move(cdc)});
    }
    std::vector<std::string> suspended;
    for (const auto& [key, adjustment] : adjuster.recorded()) suspended.push_back(to_string(adjustment));
    const bool is_stuck = !adjuster.last_error().empty();
    if (is_stuck) suspended.push_back(adjuster.last_error());
    add("suspended", is_stuck ? Verdict::problem : Verdict::good, suspended, "temporarily suspended for a migration: ");
    return findings;
}

}  // namespace penumbra::control
