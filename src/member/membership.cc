#include "member/membership.h"

#include <algorithm>
#include <random>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/inject.h"

namespace penumbra::member {

using namespace std::chrono_literals;
using fleet::MemberId;

using proxy::lease_clock;
using routing::Phase;
using routing::ScopeId;

namespace {

constexpr Nanos kTryAgain = 100ms;
/// Requests that were planned under older routes end by then: they have an answer by --request-timeout.
constexpr Nanos kSettle = fleet::kRequestLife;

std::uint64_t random_number() {
    std::random_device random;
    return (std::uint64_t{random()} << 31) ^ random();
}

Status takes_changes(const StoreLink& store, bool leads) {
    if (!leads) return fail(Errc::conflict, "the leader of the fleet has changed");
    return store.takes_writes();
}

}  // namespace

Membership::Membership(MembershipOptions options, StoreLink& store, proxy::Proxy& proxy, MemberProcess process)
    : options_(std::move(options)),
      store_(store),
      proxy_(proxy),
      process_(std::move(process)),
      control_(Shard::here()),
      member_(options_.self, options_.seats.size(), random_number(), lease_clock()) {}

Membership::~Membership() = default;

// ---- the beginning and the end

Task<Status> Membership::start(Deadline by) {
    // Followers hear of each other's clocks by the leader, which tells the furthest.
    links_.emplace(options_.self, store_.view().secret, options_.tls, [this] {
        const auto furthest = was_leader_ ? clocks_ahead() : Nanos(0);
        return options_.wall_clock->wall_micros() + std::chrono::duration_cast<Micros>(furthest).count();
    });
    StoreLink::Listener listener;
    listener.known = [this]() -> const fleet::Stored& { return member_.stored(); };
    listener.answered = [this](SteadyTime asked, const StoreAnswer& answer) {
        member_.answered(asked, answer.stored, answer.room, lease_clock());
        input_done();
    };
    listener.refreshed = [this] { see_proxies(); };
    if (options_.address.is_worker) decline_lead();
    store_.start(options_.address, std::move(listener));
    gate_.spawn(announcer_.run(&stop_));
    tick();
    const auto has_place = [this] { return settled_ && (standing_->is_member() || options_.address.is_worker); };
    const bool joined = co_await changed_.wait_until(by, has_place);
    if (!joined) co_return fail(no_place());
    log_.info(was_leader_ ? "this proxy leads its fleet" : "this proxy follows the leader of its fleet",
              {kv("members", member_.record().members.size())});
    co_return ok();
}

Error Membership::no_place() const {
    if (const auto etcd = store_.status(); !etcd.error.empty()) return {Errc::unavailable, etcd.error};
    if (options_.address.is_worker) return {Errc::timeout, "the fleet has had no leader yet; start its proxies first"};
    std::vector<std::string> members;
    for (const auto& [id, address] : store_.view().addresses) {
        if (member_.record().has(id)) members.push_back(to_string(address.cql));
    }
    return {Errc::timeout,
            fmt::format("no member of the fleet ({}) has admitted this proxy. Start one of them, or check the network. "
                        "If all of them are down, start this proxy once with `--force --reason TEXT`",
                        fmt::join(members, ", "))};
}

void Membership::see_proxies() {
    // A member that runs although its lease in etcd has ended takes over, or renews by writes, within this many polls.
    constexpr int kVacantPolls = 3;
    const auto& addresses = store_.view().addresses;
    addresses_changed_.notify();
    links_->set_secret(store_.view().secret);
    bool is_vacant = true;
    bool one_is_gone = options_.is_forced && !was_member_;
    for (const auto& entry : addresses) {
        const auto& address = entry.second;
        links_->set_address(entry.first, address.cql);
        if (!member_.record().has(entry.first)) continue;
        is_vacant &= !address.is_present;
        one_is_gone |= std::ranges::any_of(addresses, [&](const auto& other) {
            return other.second.is_present && (other.second.seat == address.seat || other.second.cql == address.cql);
        });
    }
    was_member_ |= member_.record().has(options_.self);
    vacant_polls_ = is_vacant ? vacant_polls_ + 1 : 0;
    if (vacant_polls_ >= kVacantPolls) member_.claim(one_is_gone, lease_clock());
    input_done();
}

Task<void> Membership::stop() {
    if (timer_) control_.cancel(std::exchange(timer_, 0));
    gate_.close();
    stop_.request();
    co_await store_.stop();
    if (links_) co_await links_->stop();
    co_await gate_.drained();
}

void Membership::decline_lead() {
    is_leaving_ = true;
    member_.decline_lead();
}

Task<void> Membership::hand_over(MemberId successor) {
    member_.hand_over(successor, lease_clock());
    input_done();
    if (!member_.is_handing_over()) co_return;
    told_ = part();
    auto told = proxy_.take_part(*told_);
    co_await std::move(told);
    // The rest of the hold is for the journal entries of the writes that time out.
    const auto drained =
        co_await proxy_.end_leased_requests(moving_scopes(), proxy::SlowWrites::await, fleet::kLongestHold * 3 / 4,
                                            Deadline::in(control_.clock(), fleet::kLongestHold));
    if (drained) member_.offer(held(), lease_clock());
    input_done();
    while (member_.is_handing_over()) co_await changed_.wait(Deadline::never());
}

Task<void> Membership::end_slow_writes(Deadline by) {
    if (member_.is_leader()) co_return;
    // The rest of the time is for the journal.
    const auto longest = by.left(control_.clock().now()) * 3 / 4;
    auto ending = proxy_.end_leased_requests(moving_scopes(), proxy::SlowWrites::time_out, longest, by);
    const auto ended = co_await std::move(ending);
    if (!ended) log_.warn("writes from before the handover are still running", {kv("error", ended.error())});
}

Task<void> Membership::resign(Deadline by) {
    const auto term = member_.record().term;
    if (!member_.is_calm(lease_clock())) co_return;
    while (member_.record().term == term && !by.passed(control_.clock().now())) {
        if (member_.resign(held(), lease_clock())) input_done();
        co_await changed_.wait(by);
    }
}

Nanos Membership::clocks_ahead() const {
    // A pause between the two readings must not make another clock seem to be ahead.
    const auto now = control_.clock().now();
    return clocks_.ahead(Micros(options_.wall_clock->wall_micros()), now);
}

// ---- inputs

void Membership::tick() {
    timer_ = control_.call_in(fleet::kBeat, [this] { tick(); });
    member_.tick(lease_clock());
    input_done();
}

void Membership::hear(std::string body) {
    control_.post([this, body = std::move(body)] {
        if (!links_ || gate_.is_closed()) return;
        const auto heard = links_->read(body);
        auto decoded = heard ? fleet::decode(heard.value().payload) : Result<fleet::Message>(fail(heard.error()));
        if (!decoded) return log_.warn("ignoring an invalid fleet message", {kv("error", decoded.error().what)});
        const auto& stored = decoded.value().stored;
        // Its sender has led on an older etcd.
        if (stored.revision > member_.stored().revision && !stored.record->descends_from(member_.record())) return;
        clocks_.heard(heard.value().from, Micros(heard.value().clock), control_.clock().now());
        member_.receive(heard.value().from, decoded.value(), lease_clock());
        input_done();
    });
}

Task<Result<std::string>> Membership::answer_call(std::string body) {
    return run_on<Result<std::string>>(
        control_, [this, body = std::move(body)]() mutable { return carry_out_call(std::move(body)); });
}

Task<Result<std::string>> Membership::carry_out_call(std::string body) {
    CO_TRY(const auto heard, links_->read(body));
    auto calling = process_.called(heard.from, Bytes(heard.payload.begin(), heard.payload.end()));
    auto done = co_await std::move(calling);
    co_return done;
}

void Membership::input(const std::function<void(fleet::Member&, SteadyTime)>& give) {
    give(member_, lease_clock());
    input_done();
}

fleet::Scopes Membership::held() const {
    auto ids = process_.pending();
    ids.merge(process_.tables());
    return ids;
}

void Membership::announce(const fleet::Scopes& ids) {
    announcer_.announce(ids);
    input_done();
}

Task<Status> Membership::announce_pending() {
    const auto scopes = held();
    announce(scopes);
    const auto is_confirmed = [&] {
        return std::ranges::all_of(scopes, [this](ScopeId id) { return member_.may_write(id); });
    };
    const bool confirmed = co_await changed_.wait_until(Deadline::in(control_.clock(), fleet::kLease), is_confirmed);
    if (!confirmed || !standing_->leads())
        co_return fail(Errc::unavailable, "this proxy does not hold the leader lease");
    co_return ok();
}

void Membership::input_done() {
    see_lead();
    for (auto actions = member_.take(); !actions.empty(); actions = member_.take()) {
        for (const auto& action : actions) std::visit([this](const auto& what) { carry_out(what); }, action);
    }
    see_changes();
    tell_shards();
    announcer_.allow_confirmed();
    changed_.notify();
}

void Membership::carry_out(const fleet::Send& send) {
    if (!options_.address.is_worker) links_->send(send.to, send.message);
}

void Membership::see_lead() {
    const auto now = lease_clock();
    // Until then a successor would have to doubt every table.
    if (member_.is_leader() && !was_leader_) announcer_.announce(process_.tables());
    if (std::exchange(was_leader_, member_.is_leader()) != member_.is_leader())
        log_.info(was_leader_ ? "this proxy leads the fleet" : "this proxy no longer leads",
                  {kv("term", member_.record().term)});
    const std::pair as_of(member_.stored().revision, member_.is_calm(now));
    if (std::exchange(resyncable_as_of_, as_of) == as_of) return;
    const std::lock_guard lock(mutex_);
    resyncable_ = {routing::kDefaultScope};
    for (const auto& [id, scope] : member_.record().scopes) resyncable_.insert(resyncable_.end(), id);
    std::erase_if(resyncable_, [&](ScopeId id) { return !member_.may_resync(id, now); });
    may_resync_changed().notify();
}

bool Membership::may_resync(ScopeId scope) const {
    const std::lock_guard lock(mutex_);
    return resyncable_.contains(scope);
}

void Membership::see_changes() {
    for (auto at = changes_.begin(); at != changes_.end();) {
        auto& change = at->second;
        Status end = ok();
        if (member_.record().scope(at->first).phase != change.to) {
            end = takes_changes(store_, was_leader_ && !is_leaving_);
            if (end || !std::ranges::all_of(change.scopes, [this](ScopeId id) { return member_.withdraw(id); })) {
                ++at;
                continue;
            }
        }
        change.may_hold.set(end);
        change.decided.set(end);
        at = changes_.erase(at);
    }
}

// ---- what the shards know

std::optional<Address> Membership::leader() const {
    const auto& addresses = store_.view().addresses;
    const auto found = addresses.find(member_.record().leader);
    if (found == addresses.end()) return std::nullopt;
    const bool is_heard = options_.address.is_worker ? found->second.is_present : member_.hears_leader(lease_clock());
    return is_heard ? std::optional(found->second) : std::nullopt;
}

proxy::FleetPart Membership::part() {
    proxy::FleetPart part;
    // During a handover new requests wait for the next leader, and those in flight still have the lease.
    part.leads = member_.is_leader() && !member_.is_handing_over();
    part.term = member_.record().term.value();
    if (const auto address = leader()) part.leader = address->cql;
    part.announce = [this](ScopeId scope) { control_.post([this, scope] { announce({scope}); }); };
    // Shadowed and complete scopes are listed too: this proxy's routes follow the record only after it has read etcd.
    for (const auto& [id, scope] : member_.record().scopes) {
        if (scope.forwarded || scope.phase == routing::Phase::target_only) part.forwarded.push_back(id);
    }
    part.standing = standing_;
    return part;
}

void Membership::tell_shards() {
    const auto now = lease_clock();
    const auto standing = member_.standing(now);
    const bool had_lease = standing_->leads();
    // What the leader before has changed last must be in our routes first.
    const bool has_routes = !store_.view().is_behind;
    const bool may_lead = has_routes && !gave_up_ && routed_ == member_.record().term;
    // A shard reads its sockets before its messages, so it would serve the requests that the hang-up is meant to drop.
    const bool is_awake = hang_ups_ == 0;
    standing_->set(may_lead ? standing.leads_until : SteadyTime{}, has_routes ? standing.member_until : SteadyTime{},
                   {standing.term, standing.round}, is_awake ? standing.awake_until : SteadyTime{});
    // Requests wait for the lease in the same queue as for an announcement. The post wakes them after settle_all() has
    // begun, which would wait for them otherwise. No client is served before the first settle.
    if (settled_ && !had_lease && standing_->leads()) control_.post([&proxy = proxy_] { proxy.allow_writes({}); });
    if (!std::exchange(publishing_, true)) gate_.spawn(publish());
}

Task<void> Membership::publish() {
    while (!told_ || !told_->is_same(part())) {
        told_ = part();
        auto told = proxy_.take_part(*told_);
        co_await std::move(told);
    }
    publishing_ = false;
}

void Membership::carry_out(const fleet::Settle& settle) {
    settle_ = settle;
    if (!std::exchange(settling_, true)) gate_.spawn(this->settle());
}

void Membership::follow_record() {
    if (std::exchange(gave_up_, false)) routed_.reset();
    carry_out(fleet::Settle{member_.record().epoch, member_.record().term});
}

Task<void> Membership::settle() {
    for (bool has_warned = false; settle_ && !stop_.requested();) {
        const auto order = *std::exchange(settle_, std::nullopt);
        const auto settled = co_await settle_all();
        if (stop_.requested()) break;
        if (settled) {
            settled_ = order.term;
            member_.settled(order, lease_clock());
            input_done();
            continue;
        }
        if (settled.error().code != Errc::cancelled && !std::exchange(has_warned, true))
            log_.warn("the routes of the fleet are not applied yet; retrying", {kv("error", settled.error().what)});
        if (!settle_) settle_ = order;
        co_await sleep(kTryAgain, &stop_);  // between attempts
    }
    settling_ = false;
}

Task<Status> Membership::settle_all() {
    const auto known = member_.stored().record;
    // First what is forwarded, then the routes: a scope that begins to move is ours no longer by either.
    told_ = part();
    auto told = proxy_.take_part(*told_);
    co_await std::move(told);
    AWAIT_OK(process_.follow(known));
    routed_ = known->term;
    routed_epoch_ = known->epoch;
    tell_shards();
    changed_.notify();
    auto settling = proxy_.settle_all(moving_scopes(), Deadline::in(control_.clock(), kSettle));
    auto done = co_await std::move(settling);
    co_return done;
}

std::vector<ScopeId> Membership::moving_scopes() const {
    // What was under way when a migration was made runs under the default scope.
    std::vector<ScopeId> scopes{routing::kDefaultScope};
    for (const auto& [id, scope] : member_.record().scopes) {
        if (scope.forwarded) scopes.push_back(id);
    }
    return scopes;
}

void Membership::carry_out(const fleet::HangUp& /*hang_up*/) {
    log_.warn(
        "this process was paused for several seconds; closing client connections, because their requests have timed "
        "out");
    ++hang_ups_;
    gate_.spawn(hang_up());
}

Task<void> Membership::hang_up() {
    co_await proxy_.hang_up();
    --hang_ups_;
    tell_shards();
}

// ---- a change of phase

void Membership::carry_out(const fleet::Hold& hold) {
    const auto found = changes_.find(hold.scope);
    if (found == changes_.end()) return;
    found->second.may_hold.set(ok());
    // It took longer than the fleet holds requests for, and they are still held.
    if (found->second.is_quiet) member_.quiet(hold.scope, lease_clock());
}

std::set<MemberId> Membership::followers() const {
    auto ids = member_.record().members;
    ids.erase(member_.record().leader);
    return ids;
}

Task<std::vector<Result<std::string>>> Membership::call_followers(std::string_view call) {
    std::vector<Task<Result<std::string>>> calls;
    for (const auto id : followers()) calls.push_back(links_->call(id, copy_of(bytes_of(call))));
    return when_all(std::move(calls));
}

Task<Status> Membership::leave(ScopeId scope, Phase to, Deadline by) {
    // A proxy that restarts is back within this time. Other commands wait behind this one.
    constexpr Nanos kRestart = 8s;
    const auto none_is_lost = [&] {
        return member_.record().removed.empty() || member_.record().scope(scope).phase != Phase::source_only;
    };
    const bool may_begin = co_await changed_.wait_until(Deadline::in(control_.clock(), kRestart), none_is_lost);
    if (!may_begin)
        co_return fail(Errc::timeout,
                       fmt::format("an unreachable proxy may still write to the source only; nothing changed. Restart "
                                   "that proxy, or repeat the command {} s after it went down",
                                   fleet::kForgotten / 1s));
    const auto now = lease_clock();
    if (!standing_->leads()) co_return fail(Errc::conflict, "this proxy is not the leader of the fleet");
    const auto may_hold = changes_.insert_or_assign(scope, Change{to, {scope}, {}, {}}).first->second.may_hold;

    member_.change(scope, to, now);
    input_done();
    const auto timer = control_.call_at(by.at, [may_hold] {
        may_hold.set(fail(Errc::timeout,
                          "not all proxies started forwarding this migration to the leader in time; nothing changed"));
    });
    auto left = co_await may_hold;
    control_.cancel(timer);
    if (!left) withdraw(scope);
    if (left && member_.record().scope(scope).phase == Phase::source_only && routing::is_shadowed(to))
        co_await process_.collect_late_writes();
    co_return left;
}

Task<Status> Membership::decide(ScopeId scope) {
    const auto found = changes_.find(scope);
    if (found == changes_.end()) co_return fail(Errc::conflict, "another proxy leads the fleet");
    found->second.is_quiet = true;
    const auto decided = found->second.decided;
    const auto to = found->second.to;
    member_.quiet(scope, lease_clock());
    input_done();
    if (member_.record().scope(scope).phase == to || INJECT("fleet.change_is_decided")) co_return ok();
    // Neither phase is right while the store may have taken the change.
    auto end = co_await decided;
    co_return end;
}

Task<Status> Membership::fail_over(std::vector<ScopeId> scopes, Phase to) {
    if (!standing_->leads()) co_return fail(Errc::conflict, "this proxy is not the leader of the fleet");
    // One write moves them all.
    const auto decided = changes_.insert_or_assign(scopes.front(), Change{to, scopes, {}, {}}).first->second.decided;
    member_.fail_over(scopes, to, lease_clock());
    input_done();
    auto end = co_await decided;
    co_return end;
}

bool Membership::agree_that_down(routing::Side side) const {
    const auto peers = links_->peers();
    const auto sees_down = [side](const auto& one) { return std::ranges::count(one.second.clusters_down, side) > 0; };
    return std::ranges::all_of(peers, sees_down) && 2 * (peers.size() + 1) > options_.seats.size();
}

void Membership::withdraw(ScopeId scope) {
    member_.withdraw(scope);
    changes_.erase(scope);
}

void Membership::give_up(const Error& why) {
    gave_up_ = true;
    log_.error("cannot store a phase change; the workflow restarts", {kv("error", why)});
    input_done();
}

std::optional<Phase> Membership::phase_of(ScopeId scope) const {
    const auto& scopes = member_.record().scopes;
    const auto found = scopes.find(scope);
    return found == scopes.end() ? std::nullopt : std::optional(found->second.phase);
}

}  // namespace penumbra::member
