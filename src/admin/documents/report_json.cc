#include "admin/documents/report_json.h"

#include <algorithm>
#include <array>
#include <string_view>

#include <boost/json.hpp>

#include "admin/documents/json.h"

namespace penumbra::admin {

namespace json = boost::json;

namespace {

/// Whether the entry passes a gate, gives up rows, or takes the operator's word for a fact.
bool is_override(const control::AuditEntry& entry) {
    constexpr auto kCommands = std::to_array<std::string_view>(
        {"failover", "at-risk add", "at-risk drop", "set-aside drop", "undo restore", "undo drop", "expected-clients",
         "take tables", "take over", "restore", "rebuild"});
    return entry.outcome != "refused" &&
           (entry.forced || std::ranges::contains(kCommands, entry.command) ||
            entry.reason.contains(", discards newer values") || entry.reason.contains(", adopting "));
}

bool is_completion(const control::AuditEntry& entry) {
    return !entry.migration.empty() && entry.migration != "--phase" && entry.to == routing::Phase::target_only &&
           entry.outcome != "refused" && entry.command != "confirm";
}

bool proves_equality(const control::GateResult& gate) {
    return gate.gate == control::MoveGate::source_compared && gate.passed;
}

}  // namespace

json::object report_json(const control::Migration& migration, std::vector<control::AuditEntry> log) {
    // A deleted migration may have had the same name.
    std::uint64_t created = 0;
    for (const auto& entry : log) created = entry.command == "create" ? entry.id : created;
    std::erase_if(log, [created](const auto& entry) { return !entry.migration.empty() && entry.id < created; });
    // What follows the completion is left out, so the report never changes.
    const control::AuditEntry* completion = nullptr;
    for (const auto& entry : log) {
        // A restored state learns the phase again, and that is no second completion.
        if (is_completion(entry) && (completion == nullptr || completion->outcome != "done")) completion = &entry;
        if (entry.migration == migration.name && entry.outcome == "done" && entry.to &&
            entry.to != routing::Phase::target_only)
            completion = nullptr;
    }

    json::array rule_changes, overrides, history;
    for (const auto& entry : log) {
        if (entry.command.starts_with(control::kRuleCommand)) rule_changes.push_back(to_json(entry));
        if (is_override(entry)) overrides.push_back(to_json(entry));
        if (!entry.migration.empty()) history.push_back(to_json(entry));
        if (&entry == completion) break;
    }
    auto shown = to_json(migration, journal::Owed(), 0);
    auto& verify = shown["verify"].as_object();
    verify.erase("outdated");
    verify["started_at"] = json::value_from(migration.verify.started_at.transform(control::to_iso));
    const bool is_equal = completion != nullptr && std::ranges::any_of(completion->gates, proves_equality);
    json::object report{{"migration", migration.name},
                        {"verdict", is_equal ? "equal" : "unproven"},
                        {"tenants", shown["tenants"]},
                        {"rest", migration.scope.is_rest},
                        {"verify", verify},
                        {"completion", completion != nullptr ? json::value(to_json(*completion)) : json::value()},
                        {"log_is_whole", created != 0 && completion != nullptr},
                        {"rule_changes", std::move(rule_changes)},
                        {"overrides", std::move(overrides)},
                        {"history", std::move(history)}};
    // An earlier release has stored no facts, and the report then lacks those members.
    boost::system::error_code absent;
    const auto facts = json::parse(completion != nullptr ? completion->facts : std::string(), absent);
    if (facts.is_object()) report.insert(facts.get_object().begin(), facts.get_object().end());
    return report;
}

}  // namespace penumbra::admin
