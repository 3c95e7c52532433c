#include "sim/steps/habits.h"

#include <fmt/format.h>

#include "cql/protocol/error_message.h"
#include "sim/application/mutations.h"
#include "sim/steps/world.h"

namespace penumbra::sim::rounds {

Request Habits::Habit::request() const {
    const auto& table = partition->table();
    if (kind == Kind::write) return {void_deletion(table).text, partition->key()};
    const auto alias = kind == Kind::nightly_read ? " AS " + kNightlyWord : "";
    return {fmt::format("SELECT id{} FROM {} WHERE {}", alias, table.full_name(), table.where()), partition->key()};
}

bool Habits::Habit::is_allowed_on(World& world, routing::Side side) const {
    const auto& cluster = world.site(side).cluster();
    const auto& table = partition->table();
    const auto* const login = world.application.login_of(user);
    const auto right = kind == Kind::write ? Right::modify : Right::select;
    return !login ||
           (cluster.accepts_login(user, login->password) && cluster.allows(user, right, table.keyspace, table.name));
}

bool Habits::Habit::is_unknown_to_stand_in(World& world, const Error& error) const {
    using routing::Side;
    return has_code(error, cql::ErrorCode::bad_credentials) && world.authority_of(*partition) == Side::source &&
           (world.view.state_of(Side::source) != "up" || world.rebuilt.contains(Side::source)) &&
           !world.site(Side::target).cluster().accepts_login(user, world.application.login_of(user)->password);
}

void Habits::add(const std::string& user, const Partition& partition, Kind kind) {
    habits_.push_back({user, &partition, kind});
}

void Habits::copy_roles(World& world, const std::function<void()>& command) {
    std::vector<std::pair<Habit*, routing::Side>> refused;
    for (auto& habit : habits_) {
        const auto authority = world.authority_of(*habit.partition);
        const bool is_one_sided = one_sided_.contains(habit.user) && !locked_out_.contains(habit.user);
        if (is_one_sided && !habit.is_allowed_on(world, authority)) refused.emplace_back(&habit, authority);
    }
    command();
    for (const auto& [habit, authority] : refused) habit->is_accepted |= habit->is_allowed_on(world, authority);
}

void Habits::learn(World& world, const std::string& user) {
    for (auto& habit : habits_) {
        if (habit.user != user || !habit.partition->table().is_in_use) continue;
        const auto authority = world.authority_of(*habit.partition);
        const bool is_away =
            world.view.state_of(authority) != "up" || world.disturbances.has_fault(to_string(authority));
        habit.is_accepted = habit.is_allowed_on(world, authority) && !(is_away && locked_out_.contains(user));
        habit.away = is_away ? std::optional(authority) : std::nullopt;
        habit.pending_answer.reset();
        if (is_away && !one_sided_.contains(user)) habit.pending_answer = habit.is_allowed_on(world, other(authority));
        check(world, habit);
    }
}

void Habits::check(World& world) const {
    for (const auto& habit : habits_) check(world, habit);
}

void Habits::check(World& world, const Habit& habit) {
    if (!habit.partition->table().is_in_use) return;
    // The request is sent even if it is not judged, because the gates know only the users that have connected.
    const auto request = habit.request();
    const auto result =
        Client(world.deployment.contact_points(), world.application.login_of(habit.user)).execute(request);
    if (habit.partition->is_excused || (!result && !is_refusal(result.error()))) return;
    // An authority with a full disk refuses every write as invalid, also that of a direct client.
    const bool has_fault = world.disturbances.has_fault(to_string(world.authority_of(*habit.partition)));
    if (!result && has_fault && has_code(result.error(), cql::ErrorCode::invalid)) return;
    world.history.count("rights judged");
    if (result.has_value() == habit.is_accepted || result.has_value() == habit.pending_answer) return;
    if (habit.away && result.has_value() == habit.is_allowed_on(world, *habit.away)) return;
    if (result && habit.user == kAcceptedUser && habit.is_allowed_on(world, world.authority_of(*habit.partition)))
        return;
    if (!result && habit.is_unknown_to_stand_in(world, result.error()))
        return world.history.count_excuse("login_without_its_cluster");
    const auto text = fmt::format("{} sends {}, which its authority {}; now: {}", habit.user, request.inlined(),
                                  habit.is_accepted ? "accepted" : "refused", result ? "ok" : result.error().what);
    world.application.suspicions.push_back(
        {{habit.is_accepted ? "lost_right" : "gained_right", text, habit.partition->name()}, {habit.partition}});
}

}  // namespace penumbra::sim::rounds
