// Passwords, roles and grants change: through Penumbra, or directly on a cluster.

#include <algorithm>
#include <thread>

#include <fmt/format.h>

#include "sim/os/simulation.h"
#include "sim/steps/place.h"

namespace penumbra::sim::rounds {

namespace {

using routing::Side;

bool is_shared(World& world) {
    const auto is_foreign = [&source = world.site(Side::source).cluster().catalog()](const auto& keyspace) {
        return !is_system_keyspace(keyspace.first) && keyspace.first != kRecordKeyspace &&
               !source.keyspace(keyspace.first);
    };
    return world.features.has(Feature::renamed_keyspaces) ||
           std::ranges::any_of(world.site(Side::target).cluster().catalog().keyspaces, is_foreign);
}

Place change_roles(World& world, Place place, const std::string& statement) {
    for (auto& statements : world.role_statements) statements.push_back(statement);
    // The proxy keeps these from a target that others use.
    const bool is_wide = statement.contains("SUPERUSER") || statement.starts_with("GRANT app");
    if (place == Place::proxy && is_wide && is_shared(world)) place = Place::both;
    const auto began = elapsed();
    const auto reached = administer(world, place, statement);
    // An automatic failover may have happened during a long wait. Otherwise the user's request must follow at once.
    if (elapsed() - began > Seconds(1)) world.refresh();
    return reached;
}

std::string draw_password(Dice& dice) {
    return fmt::format("password-{}", dice.between(1000, 9999));
}

/// Open connections stay, and the application uses the new password for its next one.
void rotate_password(World& world, Dice& dice) {
    auto& login = world.application.logins.at(dice.pick({kWriter, kWriter, kReader}));
    const auto password = draw_password(dice);
    change_roles(world, dice.pick({Place::proxy, Place::proxy, Place::both}),
                 fmt::format("ALTER ROLE {} WITH PASSWORD = '{}'", login.user, password));
    login.password = password;
}

void rotate_own_password(World& world, Dice& dice) {
    const auto side = dice.pick(routing::kSides);
    const auto password = draw_password(dice);
    world.history.note(fmt::format("Penumbra's password changes on the {}, and in its file", to_string(side)));
    world.older_files = {};
    const auto statement = fmt::format("ALTER ROLE {} WITH PASSWORD = '{}'", kOwnUser, password);
    world.site(side).execute(statement);
    world.role_statements[static_cast<std::size_t>(side)].push_back(statement);
    world.deployment.set_password(side, password);
}

/// Users beside the application's own. Each has one partition.
Words services_of(const World& world) {
    Words names;
    for (const auto& [user, login] : world.application.logins) {
        if (user.starts_with("service")) names.push_back(user);
    }
    return names;
}

void create_service(World& world, Dice& dice) {
    const auto& partition = *dice.pick(world.application.tables.partitions());
    const auto user = fmt::format("service{}", services_of(world).size() + 1);
    const auto& login = world.application.logins[user] = {user, draw_password(dice)};
    auto place = dice.pick({Place::proxy, Place::both, Place::source, Place::source});
    // The source checks the logins, so a role on the target alone has no effect on anybody.
    if (place == Place::source && (world.authority_of(partition) != Side::source || !is_at_rest(world)))
        place = Place::proxy;
    change_roles(
        world, place,
        fmt::format("CREATE ROLE IF NOT EXISTS {} WITH LOGIN = true AND PASSWORD = '{}'", user, login.password));
    change_roles(world, place, "GRANT SELECT ON ALL KEYSPACES TO " + user);
    for (const auto kind : {Habits::Kind::read, Habits::Kind::write}) world.habits.add(user, partition, kind);
    world.habits.learn(world, user);
    if (place != Place::source) return;
    world.habits.change_on_one_side(user);
    await_notice();
}

void change_rights(World& world, Dice& dice) {
    const std::string user = dice.pick(services_of(world));
    const auto* const form = dice.pick({"GRANT MODIFY ON ALL KEYSPACES TO {}", "REVOKE MODIFY ON ALL KEYSPACES FROM {}",
                                        "REVOKE SELECT ON ALL KEYSPACES FROM {}", "ALTER ROLE {} WITH SUPERUSER = true",
                                        "GRANT app TO {}", "REVOKE app FROM {}"});
    auto place = dice.pick({Place::proxy, Place::both, Place::source, Place::target});
    if (place != Place::both && !is_at_rest(world)) place = Place::proxy;
    const auto statement = fmt::format(fmt::runtime(form), user);
    // A cluster refuses the change while the role's creation is pending for it.
    const bool is_one_sided = is_one_cluster(change_roles(world, place, statement));
    world.habits.learn(world, user);
    world.users_with_remedies.insert(user);
    if (!is_one_sided) return;
    world.habits.change_on_one_side(user);
    await_notice();
}

void lock_out_service(World& world, Dice& dice) {
    const std::string user = dice.pick(services_of(world));
    const auto* const form = dice.pick({"DROP ROLE IF EXISTS {}", "ALTER ROLE {} WITH LOGIN = false"});
    change_roles(world, dice.pick({Place::proxy, Place::both}), fmt::format(fmt::runtime(form), user));
    world.habits.lock_out(user);
    world.habits.learn(world, user);
}

}  // namespace

Steps role_steps() {
    const auto has_logins = [](World& world) {
        return world.features.has(Feature::logins) && world.is_view_fresh && !world.retired && world.rebuilt.empty() &&
               !world.disturbances.has_fault("penumbra");
    };
    const auto has_room = [has_logins](World& world) {
        return has_logins(world) && services_of(world).size() < 3 && !world.application.tables.in_use().empty();
    };
    const auto has_service = [has_logins](World& world) { return has_logins(world) && !services_of(world).empty(); };
    Steps steps{
        {"password_rotates", 20, 8, has_logins, rotate_password},
        {"own_password_rotates", 10, 6, has_logins, rotate_own_password},
        {"role_created", 30, 10, has_room, create_service},
        {"rights_change", 60, 10, has_service, change_rights},
        {"role_locked_out", 50, 6, has_service, lock_out_service},
    };
    for (auto& step : steps) step.traffic = Step::Traffic::waits;
    return steps;
}

}  // namespace penumbra::sim::rounds
