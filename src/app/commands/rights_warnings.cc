#include "app/commands/rights_warnings.h"

#include <utility>

#include "app/settings/login_map.h"
#include "control/readiness/rights_check.h"
#include "routing/own_tables.h"

namespace penumbra::app {

Result<std::vector<std::string>> rights_warnings(const Settings& settings, const ClusterSurvey& source,
                                                 const ClusterSurvey& target) {
    std::vector<std::string> warnings;
    for (const auto* survey : {&source, &target}) {
        if (!survey->roles) warnings.push_back("the users' rights were not compared: " + survey->roles.error().what);
    }
    if (!warnings.empty()) return warnings;
    proxy::LoginPolicy logins;
    if (!settings.login_map().empty()) {
        TRY(read_login_map(settings.login_map(), logins));
    }
    control::PrimaryChange change{.next = routing::Side::target,
                                  .tables = {},
                                  .names = control::mapped_names(logins, routing::Side::target),
                                  .own_user = settings.target_user(),
                                  .accepted = {settings.accept_new_rights()}};
    for (const auto* table : source.schema->tables()) {
        if (routing::is_application_table(*source.schema, *table)) change.tables.emplace(table->keyspace, table->name);
        if (!table->masks.empty()) change.masked_tables.emplace(table->keyspace, table->name);
    }
    const auto& current = source.roles.value();
    const auto& next = target.roles.value();
    if (auto weaker = control::weaker_checks(current, next, change.next); !weaker.empty())
        warnings.push_back(std::move(weaker));
    if (const auto gained = control::new_rights(current, next, change); !gained.empty())
        warnings.push_back(control::describe(gained));
    return warnings;
}

}  // namespace penumbra::app
