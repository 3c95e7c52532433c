#include "control/readiness/rights_check.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <ranges>
#include <utility>

#include <fmt/format.h>

#include "base/inject.h"
#include "control/model/target_objects.h"
#include "control/readiness/verdict.h"
#include "control/roles/role_plan.h"
#include "control/store/book.h"
#include "runtime/async.h"
#include "sync/io/requester.h"

namespace penumbra::control {

using routing::Side;

namespace {

/// A server may accept a changed password from its cache, so an attempt after a change is repeated.
constexpr Nanos kServerCache = Seconds(5);
/// Without its hash, nothing tells that a password has changed.
constexpr Nanos kAttemptValidity = Seconds(600);
/// A server's cache may last longer, and must not close a gate for good.
constexpr Nanos kDifferenceValidity = Seconds(60);
/// The id under which the password of a new cluster is tried.
constexpr std::uint64_t kFactoryLogin = 0;

/// Whether the target's table has nothing but its name in common with the source's.
bool is_namesake_table(const Book& book, const TableName& name, const Schemas& schemas, bool has_others_rows) {
    const auto* ours = table_on(Side::source, schemas, name);
    const auto* there = table_on(Side::target, schemas, name);
    if (!ours || !there || is_own_object(book.service, object_key(*there))) return false;
    const bool is_alike = book.service.target_objects.contains(object_key(*there)) ||
                          (cql::differences(*ours, there).empty() && cql::differences(*there, ours).empty());
    if (is_alike && !has_others_rows) return false;
    return std::ranges::none_of(book.all() | std::views::values, [&](const Migration& migration) {
        return has_ever_begun(migration) && migration.scope.covers_table(name.first, name.second);
    });
}

}  // namespace

void RightsCheck::configure(Side login_side, cluster::AcceptedUsers accepted) {
    login_side_ = login_side;
    accepted_ = std::move(accepted);
}

void RightsCheck::attach(Book& book, bool hides_keyspaces, OthersRowsReader read_others_rows) {
    book_ = &book;
    read_others_rows_ = std::move(read_others_rows);
    hides_keyspaces_ = hides_keyspaces;
    ledger_.keep_in(book);
}

std::string RightsCheck::hash_of(Side side, const std::string& user) const {
    const auto& catalog = known(side).roles;
    return catalog ? catalog->hash_of(user) : "";
}

Task<Status> RightsCheck::read(Side side, Deadline by) {
    auto& cluster = known(side);
    const auto begun_before = cluster.reads_begun;
    const auto turn = co_await cluster.turns.take(SIZE_MAX);
    if (cluster.last_read > begun_before) co_return ok();
    const auto number = ++cluster.reads_begun;
    auto seen = usage_.logins();
    std::vector<cluster::LoginPtr> users;
    for (const auto& one : seen) {
        const auto& login = one.logins[static_cast<std::size_t>(side)];
        if (login && !login->user.empty()) users.push_back(login);
    }
    auto read = co_await probes_[static_cast<std::size_t>(side)]->access(std::move(users), by);
    if (!read) co_return fail(read.error().in(fmt::format("the roles of the {}", routing::to_string(side))));
    // A change of LOGIN outdates an attempt, as a change of the password does.
    for (auto& [id, attempt] : cluster.attempts) {
        const bool is_same = cluster.roles.value().can_log_in(attempt.user) == read.value().can_log_in(attempt.user);
        if (is_same) continue;
        attempt.hash.reset();
        attempt.due_at = {};
    }
    has_news_ |= !cluster.roles || cluster.roles->read_at != read.value().read_at;
    cluster.roles = std::move(read).value();
    if (cluster.roles->is_complete && cluster.roles->can_log_in(kDefaultSuperuser) &&
        !accepted_.contains(kDefaultSuperuser) && target_user() != kDefaultSuperuser) {
        const auto factory = cluster::plain_login({kDefaultSuperuser, kDefaultSuperuser});
        seen.push_back({kFactoryLogin, kDefaultSuperuser, {factory, factory}, {}});
    }
    auto tried = co_await try_passwords(side, &seen, by);
    if (tried) cluster.last_read = number;
    co_return tried;
}

Task<Status> RightsCheck::read_both(Deadline by) {
    auto first = co_await read(login_side_, by);
    if (!has_logins()) co_return ok();
    auto second = co_await read(routing::other(login_side_), by);
    if (!first || !second) co_return first ? second : first;
    if (!catalog(Side::source)->checks_passwords || !catalog(Side::target)->checks_passwords) co_return ok();
    AWAIT_OK(ledger_.load());
    co_await learn();
    co_return ok();
}

Task<Status> RightsCheck::find_others_rows() {
    AWAIT_VALUE(with_others_rows_, read_others_rows_());
    co_return ok();
}

Task<Status> RightsCheck::read_for_copy(Nanos timeout) {
    AWAIT_OK(find_others_rows());
    co_return co_await read_both(Deadline::in(Shard::here().clock(), timeout));
}

std::optional<bool> RightsCheck::accepts(Side side, std::uint64_t login) const {
    const auto attempt = known(side).attempts.find(login);
    if (attempt == known(side).attempts.end() || attempt->second.hash != hash_of(side, attempt->second.user))
        return std::nullopt;
    return attempt->second.is_accepted;
}

HashPair RightsCheck::hashes_of(const std::string& role) const {
    return hash_pair(hash_of(Side::source, role), hash_of(Side::target, role));
}

bool RightsCheck::has_same_password(const std::string& user) const {
    const auto now = hashes_of(user);
    if (now == HashPair()) return false;
    if (now[0] == now[1]) return true;
    const auto proven = ledger_.of(user).same_password;
    const auto set_at = password_set_at_.find(user);
    // A read from before a change through the proxy has the old hash, and a lost cluster is not read again.
    return std::ranges::all_of(routing::kSides, [&](Side side) {
        const auto at = static_cast<std::size_t>(side);
        return proven[at] == now[at] || (set_at != password_set_at_.end() && set_at->second > catalog(side)->read_at);
    });
}

void RightsCheck::note_password(const std::string& role, HashPair hashes) {
    auto record = ledger_.of(role);
    record.same_password = std::move(hashes);
    ledger_.note(role, std::move(record));
    login_proofs_.erase(role);
    password_set_at_[role] = Shard::here().now();
    std::erase_if(password_set_at_, [this](const auto& one) { return !ledger_.all().contains(one.first); });
}

bool RightsCheck::is_stated_own(const std::string& role) const {
    const auto record = ledger_.all().find(role);
    const auto& [to_source, to_target] = logins_.names;
    return (record != ledger_.all().end() && record->second.is_own) || to_source.contains(role) ||
           std::ranges::any_of(to_target, [&](const auto& one) { return one.second.username == role; });
}

OwnPart RightsCheck::own_data() const {
    OwnPart ours;
    if (!book_) return ours;
    const Schemas schemas{schema(Side::source), schema(Side::target)};
    auto records = book_->tables();
    for (const auto& name : user_tables(schemas)) {
        if (is_namesake_table(*book_, name, schemas, with_others_rows_.contains(name)))
            records[name].origin = TableRecord::Origin::foreign;
    }
    ours.add_data(records, schemas, hides_keyspaces_);
    return ours;
}

OwnPart RightsCheck::own_part() const {
    const RoleCatalog unknown;
    const auto* source = catalog(Side::source);
    return own_part(source ? *source : unknown, *catalog(Side::target), {});
}

OwnPart RightsCheck::own_part(const RoleCatalog& source, const RoleCatalog& target,
                              const cluster::AcceptedUsers& adopted) const {
    auto ours = own_data();
    ours.add_roles(source, target, target_user(),
                   [&](const std::string& role) { return is_stated_own(role) || adopted.contains(role); });
    // Anybody may know the factory password, so it shows only that nobody has claimed the role.
    ours.is_unclaimed = !ours.is_shared() && accepts(Side::target, kFactoryLogin) == true;
    if (ours.is_unclaimed) ours.foreign_roles.erase(kDefaultSuperuser);
    return ours;
}

void RightsCheck::learn_passwords() {
    const auto read_at = std::min(catalog(Side::source)->read_at, catalog(Side::target)->read_at);
    const auto prove = [&](const std::string& user, HashPair hashes) {
        auto record = ledger_.of(user);
        record.same_password = std::move(hashes);
        if (!ledger_.was_noted_since(user, read_at)) ledger_.put(user, std::move(record));
    };
    std::erase_if(login_proofs_, [&](const auto& one) {
        const auto& [user, proof] = one;
        if (proof.hashes != hashes_of(user)) return true;
        const bool is_refuted = std::ranges::any_of(routing::kSides, [&](Side side) {
            return accepts(side, proof.login) == false && catalog(side)->can_log_in(user);
        });
        if (is_refuted) prove(user, proof.replaced);
        return is_refuted;
    });
    for (const auto& user : catalog(Side::target)->roles | std::views::keys) {
        if (auto hashes = hashes_of(user); !hashes[0].empty() && hashes[0] == hashes[1]) prove(user, std::move(hashes));
    }
    for (const auto& [login, attempt] : known(Side::target).attempts) {
        const auto& user = attempt.user;
        if (accepts(Side::source, login) != true || accepts(Side::target, login) != true) continue;
        auto record = ledger_.of(user);
        const auto hashes = hashes_of(user);
        if (hashes != HashPair() && hashes != record.same_password && !ledger_.was_noted_since(user, read_at)) {
            login_proofs_[user] = {login, hashes, record.same_password};
            record.same_password = hashes;
        }
        const bool may_be_factory = user == kDefaultSuperuser && accepts(Side::target, kFactoryLogin) != false;
        record.is_own |= !may_be_factory;
        ledger_.put(user, std::move(record));
    }
}

void RightsCheck::learn_owners() {
    const auto& target = *catalog(Side::target);
    if (!target.is_complete) return;
    const auto ours = own_part();
    const auto mapped = mapped_names(logins_, Side::target);
    std::set<std::string> names;
    names.insert_range(ledger_.all() | std::views::keys);
    names.insert_range(target.roles | std::views::keys);
    for (const auto& name : names) {
        auto record = ledger_.of(name);
        if (target.roles.contains(name)) {
            // These are ours only as long as the settings or the factory password say so.
            const bool is_passing = name == target_user() || std::ranges::contains(mapped | std::views::values, name) ||
                                    (name == kDefaultSuperuser && accepts(Side::target, kFactoryLogin) == true);
            record.is_own |= !is_passing && !ours.foreign_roles.contains(name);
        } else if (!ledger_.was_noted_since(name, target.read_at)) {
            // Somebody else may create the next role of this name.
            record.is_own = false;
            record.same_password = {};
        }
        ledger_.put(name, std::move(record));
    }
}

void RightsCheck::learn_grants(Side side) {
    const auto at = static_cast<std::size_t>(side);
    const auto& from = *catalog(routing::other(side));
    const auto& to = *catalog(side);
    if (!from.is_complete || !to.is_complete || !schema(side)) return;
    RolePlanOptions options{probes_[at]->own_user(), mapped_names(logins_, side)};
    options.side = side;
    options.schema = schema(side);
    options.ours = own_part();
    options.records = &ledger_.all();
    auto had = plan_roles(from, to, options).had;
    for (const auto& name : ledger_.all() | std::views::keys) had.try_emplace(name);
    for (auto& [name, keys] : had) {
        auto record = ledger_.of(name);
        if (ledger_.was_noted_since(name, std::min(from.read_at, to.read_at))) continue;
        record.had[at] = std::move(keys);
        ledger_.put(name, std::move(record));
    }
}

Task<void> RightsCheck::learn() {
    if (catalog(Side::source) && catalog(Side::target) && std::exchange(has_news_, false)) {
        learn_passwords();
        learn_owners();
        for (const auto side : routing::kSides) learn_grants(side);
    }
    co_await ledger_.save();
}

Task<Status> RightsCheck::try_password(Side side, const proxy::UsageRecord::Login* login, Deadline by) {
    auto tried = co_await probes_[static_cast<std::size_t>(side)]->log_in(login->logins.front(), by);
    // Cassandra checks its default superuser at QUORUM, which may be down. The password then stays unproven.
    if (!tried && login->id == kFactoryLogin) co_return ok();
    CO_TRY(const auto answer, std::move(tried));
    const auto hash = hash_of(side, login->user);
    auto& others = known(routing::other(side)).attempts;
    const bool differs = others.contains(login->id) && others.at(login->id).is_accepted != answer.is_accepted;
    const auto [place, is_new] = known(side).attempts.try_emplace(login->id);
    const auto now = Shard::here().now();
    auto due_at = hash.empty() ? now + kAttemptValidity : SteadyTime::max();
    if (differs) {
        // Either result may be the outdated one.
        due_at = now + kDifferenceValidity;
        others.at(login->id).due_at = std::min(others.at(login->id).due_at, due_at);
    }
    auto changed_at = place->second.changed_at;
    if (place->second.hash && place->second.hash != hash) changed_at = now;
    // The old password may stay in a cache for any time, so these pauses double.
    if (changed_at && answer.is_accepted) due_at = std::min(due_at, now + std::max(kServerCache, now - *changed_at));
    if (is_new || place->second.hash != hash) due_at = now + kServerCache;
    place->second = {login->user, hash, answer.is_accepted, due_at, changed_at};
    has_news_ = true;
    co_return ok();
}

Task<Status> RightsCheck::try_passwords(Side side, const std::vector<proxy::UsageRecord::Login>* seen, Deadline by) {
    auto& attempts = known(side).attempts;
    std::set<std::uint64_t> compared;
    std::vector<const proxy::UsageRecord::Login*> due;
    std::size_t repeated = 0;
    const bool is_slow = probes_[static_cast<std::size_t>(side)]->is_slow();
    const auto due_before = Shard::here().now() - (is_slow ? kAttemptValidity : Nanos(0));
    for (const auto& one : *seen) {
        const auto& [on_source, on_target] = one.logins;
        // The login map has its own password for the other cluster.
        if (!on_source || !on_target || on_source->tokens != on_target->tokens) continue;
        const auto hash = hash_of(side, one.user);
        if (!hash.empty() && hash == hash_of(routing::other(side), one.user)) continue;
        compared.insert(one.id);
        const auto last = attempts.find(one.id);
        const bool is_new = last == attempts.end() || last->second.hash != hash;
        if (is_new || (last->second.due_at <= due_before && repeated++ < kLoginsAtOnce)) due.push_back(&one);
    }
    std::erase_if(attempts, [&](const auto& one) { return !compared.contains(one.first); });
    while (!due.empty() && known(side).roles.value().checks_passwords) {
        std::vector<Task<Status>> tries;
        for (; !due.empty() && tries.size() < kLoginsAtOnce; due.pop_back())
            tries.push_back(try_password(side, due.back(), by));
        AWAIT_OK(sync::all_succeed(std::move(tries)));
    }
    co_return ok();
}

void RightsCheck::add_old_passwords(Side next_primary, std::vector<NewRight>& out) const {
    const auto current = routing::other(next_primary);
    const auto& roles = known(next_primary).roles.value().roles;
    for (const auto& [id, there] : known(next_primary).attempts) {
        const auto here = known(current).attempts.find(id);
        if (here == known(current).attempts.end() || here->second.is_accepted == there.is_accepted) continue;
        // A role that refuses the present password has another one, which may be the one before it.
        if (!there.is_accepted && (hash_of(next_primary, there.user).empty() || !roles.at(there.user).can_login))
            continue;
        const bool is_named = std::ranges::count(out, there.user, &NewRight::user) > 0;
        if (is_named || accepted_.contains(there.user)) continue;
        // new_passwords() knows the exceptions for a role that no client has used.
        if (id == kFactoryLogin && !has_same_password(there.user)) continue;
        out.push_back(
            {there.user, "",
             fmt::format("the {} has another password of {} than the {} ({})", routing::to_string(next_primary),
                         there.user, routing::to_string(current),
                         password_remedy(*catalog(current), *catalog(next_primary), next_primary, there.user))});
    }
}

PrimaryChange RightsCheck::change_of(Side next_primary, std::set<proxy::UsedTable> tables) const {
    std::set<proxy::UsedTable> masked;
    const auto definitions = schema(routing::other(next_primary));
    for (const auto& name : tables) {
        const auto* table = definitions ? definitions->table(name.first, name.second) : nullptr;
        if (table && !table->masks.empty()) masked.insert(name);
    }
    return {.next = next_primary,
            .tables = std::move(tables),
            .masked_tables = std::move(masked),
            .is_login_cluster = next_primary == login_side_,
            .names = mapped_names(logins_, next_primary),
            .own_user = probes_[static_cast<std::size_t>(next_primary)]->own_user(),
            .accepted = accepted_};
}

std::optional<std::vector<std::string>> RightsCheck::losers(Side next_primary,
                                                            std::set<proxy::UsedTable> tables) const {
    const auto& current = known(routing::other(next_primary)).roles;
    const auto& next = known(next_primary).roles;
    if (!current || !next || !current->is_complete || !next->is_complete) return std::nullopt;
    // A lost right is one that the way back would give.
    auto back = change_of(routing::other(next_primary), std::move(tables));
    back.is_login_cluster = true;  // only rights on rows count
    back.accepted = {};
    std::vector<std::string> users;
    std::ranges::transform(new_rights(*next, *current, back), std::back_inserter(users), &NewRight::user);
    return users;
}

std::optional<RightsCheck::Findings> RightsCheck::compare(Side next_primary, std::set<proxy::UsedTable> tables) const {
    if (!has_logins() || INJECT("control.ignore_new_rights")) return Findings();
    const auto& current = known(routing::other(next_primary)).roles;
    const auto& next = known(next_primary).roles;
    if (!current || !next) return std::nullopt;
    const bool has_tables = !tables.empty();
    const auto change = change_of(next_primary, std::move(tables));
    Findings findings{new_rights(*current, *next, change), weaker_checks(*current, *next, next_primary)};
    // The operator runs the remedy in the parentheses directly, so it needs that cluster's keyspace names.
    const auto* probe = probes_[static_cast<std::size_t>(next_primary)];
    for (auto& right : findings.gained) {
        auto& text = right.problem;
        if (const auto at = text.find(" (REVOKE "); at != std::string::npos && text.ends_with(')')) {
            const auto size = text.size() - at - 3;
            text.replace(at + 2, size, probe->for_operator(text.substr(at + 2, size)));
        }
    }
    if (has_tables) add_old_passwords(next_primary, findings.gained);
    for (auto& one : new_passwords(*current, *next, change, std::bind_front(&RightsCheck::has_same_password, this))) {
        // A finding about one keyspace must not hide this one from the migrations of the others.
        const auto hides = [&](const NewRight& other) { return other.user == one.user && other.keyspace.empty(); };
        if (one.user.empty() || std::ranges::none_of(findings.gained, hides)) findings.gained.push_back(std::move(one));
    }
    if (findings.advice.empty() && !(current->is_complete && next->is_complete)) {
        findings.advice =
            "new rights are checked only for users that have connected, because Penumbra's user cannot list the "
            "roles; `penumbra check` prints the grants for `roles diff`";
    }
    return findings;
}

std::map<std::string, std::string> mapped_names(const proxy::LoginPolicy& logins, Side next_primary) {
    std::map<std::string, std::string> names;
    for (const auto& [user, there] : logins.names[static_cast<std::size_t>(next_primary)]) names[user] = there.username;
    for (const auto& [there, user] : logins.names[static_cast<std::size_t>(routing::other(next_primary))])
        names.emplace(user.username, there);
    return names;
}

std::string describe(const std::vector<NewRight>& gained) {
    std::vector<std::string> problems;
    std::ranges::transform(gained, std::back_inserter(problems), &NewRight::problem);
    return gate_with(MoveGate::users_ready, std::move(problems),
                     "Remove these rights, or name the users in the setting accept-new-rights", {})
        .detail;
}

}  // namespace penumbra::control
