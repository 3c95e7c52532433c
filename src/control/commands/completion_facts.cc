#include "control/commands/completion_facts.h"

#include <boost/json.hpp>

#include "control/model/scope_tables.h"

namespace penumbra::control {

std::string completion_facts(const routing::Scope& scope, const CoordinatorOptions& options,
                             const Surroundings& surroundings) {
    boost::json::object facts{{"build", options.build}};
    for (const auto side : routing::kSides) {
        const auto status = surroundings.cluster(side).status();
        facts[routing::to_string(side)] = boost::json::object{{"name", status.name},
                                                              {"release_version", status.release_version},
                                                              {"scylla_version", status.scylla_version}};
    }
    if (const auto schema = surroundings.any_schema())
        facts["tables"] = boost::json::value_from(tables_of(*schema, scope, options.tenant_column).moved);
    auto& rules = facts["rules"].emplace_object();
    for (const auto& [name, value] : options.rules) {
        if (!value.empty()) rules[name] = value;
    }
    return boost::json::serialize(facts);
}

}  // namespace penumbra::control
