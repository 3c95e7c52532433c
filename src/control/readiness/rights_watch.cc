#include "control/readiness/rights_watch.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include <boost/json.hpp>
#include <fmt/format.h>

#include "routing/own_tables.h"

namespace penumbra::control {

namespace json = boost::json;
using routing::Side;

namespace {

using GainedRights = std::array<std::vector<NewRight>, 2>;
/// The stored form has a list for each cluster, of user, keyspace and problem.
using StoredRights = std::array<std::vector<std::array<std::string, 3>>, 2>;

std::string encode_rights(const GainedRights& gained) {
    if (gained[0].empty() && gained[1].empty()) return {};
    StoredRights stored;
    for (std::size_t side = 0; side < stored.size(); ++side) {
        const auto count = std::min(gained[side].size(), RightsWatch::kMaxStored);
        for (const auto& one : std::span(gained[side]).first(count))
            stored[side].push_back({one.user, one.keyspace, one.problem});
        if (count < gained[side].size())
            stored[side].push_back(
                {"", "", fmt::format("{} further rights would be new", gained[side].size() - count)});
    }
    return json::serialize(json::value_from(stored));
}

Result<GainedRights> decode_rights(const std::string& text) {
    GainedRights gained;
    if (text.empty()) return gained;
    boost::system::error_code error;
    const auto stored = json::try_value_to<StoredRights>(json::parse(text, error));
    if (error || !stored) return fail(Errc::corrupt, fmt::format("the note {} is damaged", kNewRightsNote));
    for (std::size_t side = 0; side < gained.size(); ++side) {
        for (const auto& [user, keyspace, problem] : stored.value()[side])
            gained[side].push_back({user, keyspace, problem});
    }
    return gained;
}

bool has_shadow_on(Side side, const Migration& migration) {
    return routing::is_shadowed(migration.phase) && routing::primary_of(migration.phase) != side;
}

}  // namespace

Task<Status> RightsWatch::load() {
    AWAIT_VALUE(stored_, book_.on_store(&StateStore::new_rights));
    CO_TRY(gained_, decode_rights(stored_));
    co_return ok();
}

void RightsWatch::start() {
    gate_.spawn(run());
}

Task<void> RightsWatch::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> RightsWatch::run() {
    constexpr Nanos kTimeout = Seconds(4);
    // With thousands of roles, the reads take at most a twentieth of the time.
    constexpr int kPausePerRead = 20;
    // An update covers all migrations. It must not run during the hold of a switch, or for each change of a rollout.
    constexpr Nanos kGather = Millis(500);
    const auto is_shadowed = [](const auto& one) { return routing::is_shadowed(one.second.phase); };
    const auto& clock = Shard::here().clock();
    auto epoch = book_.epoch;
    for (auto due_at = clock.now(); !stop_.requested();) {
        const auto seen = book_.changed().version();
        if (clock.now() >= due_at && std::ranges::any_of(book_.all(), is_shadowed)) {
            const auto began = clock.now();
            const auto read = co_await check_.read_both(Deadline::in(clock, kTimeout));
            failures_ = !read && read.error().code != Errc::unavailable ? failures_ + 1 : 0;
            if (std::uint64_t dropped = 0; !read && failure_limit_.pass(clock.now(), dropped))
                log_.warn("the users' rights were not compared; the last findings stay", {kv("error", read.error())});
            due_at = clock.now() + std::max(kInterval, read ? kPausePerRead * (clock.now() - began) : Nanos(0));
            epoch = {};
        }
        if (std::exchange(epoch, book_.epoch) != book_.epoch) {
            for (const auto side : routing::kSides) update(side);
            co_await save();
        }
        const auto by = std::ranges::any_of(book_.all(), is_shadowed) ? Deadline{due_at} : Deadline::never();
        co_await book_.changed().wait(seen, by, &stop_);
        if (book_.changed().version() != seen) co_await sleep(kGather, &stop_);
    }
}

void RightsWatch::update(Side next_primary) {
    std::vector<const routing::Scope*> scopes;
    for (const auto& [id, migration] : book_.all()) {
        if (has_shadow_on(next_primary, migration) && check_.has_logins()) scopes.push_back(&migration.scope);
    }
    std::set<proxy::UsedTable> tables;
    const auto schema = scopes.empty() ? nullptr : check_.schema(routing::other(next_primary));
    if (!scopes.empty() && !schema) return;
    for (const auto* table : schema ? schema->tables() : std::vector<const cql::Table*>()) {
        const auto covers = [table](const auto* scope) { return scope->covers_table(table->keyspace, table->name); };
        if (routing::is_application_table(*schema, *table) && std::ranges::any_of(scopes, covers))
            tables.emplace(table->keyspace, table->name);
    }
    const bool has_tables = !tables.empty();
    auto findings = check_.compare(next_primary, std::move(tables));
    auto& gained = gained_[static_cast<std::size_t>(next_primary)];
    if (!findings && has_tables && gained.empty() && failures_ >= kMaxFailures)
        gained.push_back({"", "", "the users' rights cannot be compared; `penumbra check` has the reason"});
    if (!findings) return;
    // Without the permission to list all roles, a user is compared only after it has connected to this process.
    std::ranges::copy_if(gained, std::back_inserter(findings->gained), [&](const NewRight& one) {
        return has_tables && !one.user.empty() && !check_.knows(one.user);
    });
    std::ranges::sort(findings->gained);
    const auto repeated = std::ranges::unique(findings->gained);
    findings->gained.erase(repeated.begin(), repeated.end());
    if (findings->gained == gained) return;
    gained = std::move(findings->gained);
    if (!gained.empty())
        log_.warn("a failover would give users new rights, so it is not automatic", {kv("rights", describe(gained))});
}

Task<void> RightsWatch::save() {
    auto text = encode_rights(gained_);
    if (text == stored_) co_return;
    const auto written = co_await book_.on_store(&StateStore::set_new_rights, text);
    if (written) {
        stored_ = std::move(text);
    } else {
        log_.warn("cannot store the rights that a failover would give; retrying", {kv("error", written.error())});
    }
}

Task<void> RightsWatch::refresh(Side next_primary) {
    if (!check_.has_logins()) co_return;
    const auto read = co_await check_.read(next_primary, Deadline::in(Shard::here().clock(), Seconds(1)));
    if (!read) log_.info("a failover uses the last comparison of the users' rights", {kv("error", read.error())});
    update(next_primary);
}

std::string RightsWatch::problem_of(const Migration& migration, Side next_primary) const {
    const auto& gained = gained_[static_cast<std::size_t>(next_primary)];
    std::vector<NewRight> its;
    std::ranges::copy_if(gained, std::back_inserter(its), [&](const NewRight& one) {
        return !check_.accepted().contains(one.user) &&
               (one.keyspace.empty() || migration.scope.reaches_keyspace(one.keyspace));
    });
    return describe(its);
}

}  // namespace penumbra::control
