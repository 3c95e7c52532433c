#include "control/checks/grant_script.h"

#include <set>
#include <string_view>
#include <vector>

#include <fmt/format.h>

#include "control/checks/missing_grants.h"
#include "control/checks/role_grants.h"
#include "cql/names/renamed_text.h"
#include "cql/schema/record_table.h"
#include "routing/own_tables.h"

namespace penumbra::control {

std::string grant_script(const GrantFacts& facts, const cql::Schema& there, const cql::Schema& source) {
    const auto& own = facts.own;
    if (own.unlimited) return {};
    auto tables = source.tables();
    std::erase_if(tables, [&](const auto* table) { return !routing::is_application_table(source, *table); });
    auto required = missing_required_grants(own, there, tables, source.functions(), facts.reads_client_routes);
    for (auto& grant : required) grant = cql::for_operator(grant, facts.keyspace_map.get());

    std::string script;
    std::set<std::string> listed;
    const auto add = [&](std::string_view purpose, const std::vector<std::string>& statements) {
        std::string lines;
        for (const auto& one : statements) {
            if (listed.insert(one).second) lines += one + (one.ends_with(';') ? "\n" : ";\n");
        }
        if (!lines.empty()) script += fmt::format("-- {}\n{}", purpose, lines);
    };
    add(fmt::format("To {} the record, {}.{}", facts.has_record ? "keep" : "create", facts.record_keyspace,
                    cql::kRecordTable),
        missing_record_grants(own, facts.record_keyspace, facts.has_record));
    add("To move the rows and the schema", required);
    add("For new keyspaces, larger pages, and the checks of guardrails and stale peers",
        missing_optional_grants(own, there));
    add("To compare the users", grants_to_read_roles(own, there));
    if (!facts.gets_roles) return script;
    add("Only for `penumbra roles copy`. These equal a superuser's rights, so revoke them afterwards",
        grants_to_copy_roles(own, there));
    return script;
}

}  // namespace penumbra::control
