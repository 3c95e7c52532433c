#include "member/membership.h"

#include <algorithm>
#include <random>
#include <utility>

#include <fmt/format.h>

namespace penumbra::member {

using namespace std::chrono_literals;
using fleet::MemberId;
using fleet::Record;
using proxy::lease_clock;
using routing::Phase;
using routing::ScopeId;

namespace {

constexpr Nanos kLook = 5ms;
constexpr Nanos kTryAgain = 100ms;
/// Requests that were planned under older routes end by then: they have an answer by --request-timeout.
constexpr Nanos kSettle = fleet::kRequestLife;

std::uint64_t random_number() {
    std::random_device random;
    return (std::uint64_t{random()} << 31) ^ random();
}

}  // namespace

Membership::Membership(MembershipOptions options, proxy::Proxy& proxy, MemberProcess process)
    : options_(std::move(options)),
      proxy_(proxy),
      process_(std::move(process)),
      control_(Shard::here()),
      store_(options_.etcd) {}

Membership::~Membership() = default;

// ---- the beginning and the end

namespace {
struct Found {
    std::string secret;
    Addresses addresses;
};

/// On the worker.
Result<Found> join(FleetStore* store, const MembershipOptions* options) {
    TRY(store->look_up());
    Found found;
    TRY(found.secret, store->secret());
    TRY(store->announce(options->self, options->address));
    TRY(found.addresses, store->addresses());
    TRY(const auto stored, store->read());
    if (stored.revision == fleet::Revision(0)) {
        TRY(const auto first, options->first_record());
        TRY(store->write(stored.revision, first));
    }
    return found;
}
}  // namespace

Task<Status> Membership::start(Deadline by) {
    Result<Found> joined = fail(Errc::not_found, "");
    for (;;) {
        auto joining = worker_.run([store = &store_, options = &options_] { return join(store, options); });
        joined = co_await std::move(joining);
        if (joined || joined.error().code != Errc::not_found || by.passed(control_.clock().now())) break;
        co_await sleep(kTryAgain, &stop_);
    }
    CO_TRY(auto found, std::move(joined));
    // Followers hear of each other's clocks by the leader, which tells the furthest.
    links_.emplace(options_.self, std::move(found.secret), options_.tls, [this] {
        const auto furthest = was_leader_ ? clocks_ahead() : Nanos(0);
        return options_.wall_clock->wall_micros() + std::chrono::duration_cast<Micros>(furthest).count();
    });
    addresses_ = std::move(found.addresses);
    for (const auto& [id, address] : addresses_) links_->set_address(id, address.cql);
    member_.emplace(options_.self, random_number(), lease_clock());
    tick();
    while (!has_routes_ || !standing_->is_member()) {
        if (by.passed(control_.clock().now()))
            co_return fail(Errc::timeout, "this proxy found no place in its fleet in time");
        co_await sleep(kLook, &stop_);
        if (stop_.requested()) co_return fail(Errc::shutting_down, "penumbra is stopping");
    }
    log_.info(was_leader_ ? "this proxy leads its fleet" : "this proxy follows the leader of its fleet",
              {kv("members", member_->record().members.size())});
    co_return ok();
}

Task<void> Membership::stop() {
    if (timer_) control_.cancel(std::exchange(timer_, 0));
    gate_.close();
    stop_.request();
    if (links_) co_await links_->stop();
    co_await gate_.drained();
}

Task<void> Membership::hand_over(std::function<bool()> owes, Deadline by) {
    while (member_ && was_leader_ && !by.passed(control_.clock().now())) {
        const auto now = lease_clock();
        // After a take-over requests of the leader before may still arrive, which this one has to see through.
        if (member_->record().members.size() < 2 || !member_->may_resync(now)) break;
        const auto successor = member_->successor();
        if (!successor || owes()) {
            co_await sleep(kLook);
            continue;
        }
        hand_over_.emplace();
        member_->hand_over(*successor, now);
        input_done();
        co_await offer(owes, by.or_sooner(Deadline::in(control_.clock(), fleet::kLongestHold)));
    }
    if (was_leader_) log_.warn("no other proxy took the lead; one takes it when this one is gone");
}

/// Of everything that moves nothing is under way while the next one takes over. What waited is planned anew, and goes
/// to the new leader.
Task<void> Membership::offer(std::function<bool()> owes, Deadline by) {
    const auto may_hold = *hand_over_;
    const auto timer = control_.call_at(by.at, [may_hold] { may_hold.set(Unit{}); });
    co_await may_hold;
    control_.cancel(timer);
    std::vector<ScopeId> held;
    bool all_held = true;
    const auto known = record();
    for (const auto& [id, scope] : known->scopes) {
        if (!scope.forwarded) continue;
        auto hold = co_await proxy_.hold(id, by);
        if (hold) held.push_back(id);
        all_held &= hold.has_value();
    }
    if (all_held && !owes()) {
        member_->quiet(std::nullopt, lease_clock());
        input_done();
        while (was_leader_ && !by.passed(control_.clock().now())) co_await sleep(kLook);
    }
    for (const auto id : held) co_await proxy_.release(id);
}

Nanos Membership::clocks_ahead() const {
    return clocks_.ahead(control_.clock().now());
}

// ---- inputs

void Membership::tick() {
    timer_ = control_.call_in(fleet::kBeat, [this] { tick(); });
    member_->tick(lease_clock());
    input_done();
}

void Membership::hear(std::string body) {
    control_.post([this, body = std::move(body)] {
        if (!member_ || gate_.is_closed()) return;
        auto heard = links_->read(body);
        if (!heard) {
            log_.warn("a message to this proxy is not used", {kv("error", heard.error().what)});
            return;
        }
        clocks_.heard(heard.value().from, Micros(heard.value().clock - options_.wall_clock->wall_micros()),
                      control_.clock().now());
        member_->receive(heard.value().from, heard.value().message, lease_clock());
        input_done();
    });
}

void Membership::input_done() {
    see_lead();  // before the routes of a new term are taken over: the process prepares for it
    for (auto actions = member_->take(); !actions.empty(); actions = member_->take()) {
        for (const auto& action : actions) std::visit([this](const auto& what) { carry_out(what); }, action);
    }
    see_changes();
    tell_shards();
}

void Membership::see_lead() {
    const auto now = lease_clock();
    const bool leads = member_->standing(now).is_leader;
    if (leads && !was_leader_) {
        const auto& journals = member_->record().journals;
        const auto term = member_->record().term.value();
        const auto before = journals.find(fleet::Term(term - 1));
        process_.leads(term == 1 || (before != journals.end() && before->second == options_.self));
        log_.info("this proxy leads the fleet", {kv("term", term)});
    } else if (!leads && was_leader_ && !hand_over_) {
        process_.deposed({Errc::conflict, "another proxy leads the fleet"});
    }
    was_leader_ = leads;
    if (!was_calm_ && member_->may_resync(now)) {
        was_calm_ = true;
        process_.is_calm();
    }
}

void Membership::see_changes() {
    for (auto at = changes_.begin(); at != changes_.end();) {
        auto& change = at->second;
        const bool is_done = member_->record().scope(at->first).phase == change.to;
        if (!is_done && was_leader_) {
            ++at;
            continue;
        }
        const auto end = is_done ? Status(ok()) : fail(Errc::conflict, "another proxy leads the fleet");
        change.may_hold.set(end);
        change.decided.set(end);
        at = changes_.erase(at);
    }
}

// ---- the store

void Membership::carry_out(const fleet::Ask& ask) {
    // A write that waits is not given up for a look; the look comes again with the next beat.
    if (!ask_ || ask.record || !ask_->record) ask_ = ask;
    if (!std::exchange(asking_, true)) gate_.spawn(ask_store(this));
}

Task<void> Membership::ask_store(Membership* self) {
    while (self->ask_ && !self->stop_.requested()) {
        const auto ask = *std::exchange(self->ask_, std::nullopt);
        auto asking = self->worker_.run([store = &self->store_, ask] {
            auto answer = ask.record ? store->write(ask.compared, *ask.record) : store->read();
            // Its addresses may be others by now.
            if (!answer) (void)store->look_up();
            return answer;
        });
        auto answer = co_await std::move(asking);
        if (self->stop_.requested()) break;
        if (std::exchange(self->store_is_away_, !answer) != !answer) {
            if (answer) {
                self->log_.info("etcd answers again");
            } else {
                self->log_.warn("etcd does not answer; the members of the fleet go on by asking each other",
                                {kv("error", answer.error().what)});
            }
        }
        if (!answer) continue;
        self->member_->answered(ask.asked, answer.value(), lease_clock());
        self->input_done();
    }
    self->asking_ = false;
}

Task<void> Membership::look_for(Membership* self) {
    auto looking = self->worker_.run([store = &self->store_] { return store->addresses(); });
    auto found = co_await std::move(looking);
    if (found) {
        self->addresses_ = std::move(found).value();
        for (const auto& [id, address] : self->addresses_) self->links_->set_address(id, address.cql);
    } else {
        self->looked_for_ = {};
    }
    self->looking_ = false;
    if (!self->stop_.requested()) self->tell_shards();
}

// ---- what the shards know

std::shared_ptr<const Record> Membership::record() const {
    return std::make_shared<const Record>(member_->record());
}

std::optional<Address> Membership::leader() const {
    if (!member_) return std::nullopt;
    const auto found = addresses_.find(member_->record().leader);
    return found == addresses_.end() ? std::nullopt : std::optional(found->second);
}

proxy::FleetPart Membership::part() const {
    const auto standing = member_->standing(lease_clock());
    proxy::FleetPart part;
    part.leads = standing.is_leader;
    if (!part.leads && standing.hears_leader) {
        if (const auto address = leader()) part.leader = address->cql;
    }
    for (const auto& [id, scope] : member_->record().scopes) {
        if (scope.forwarded && !routing::is_shadowed(scope.phase)) part.forwarded.push_back(id);
    }
    part.standing = standing_;
    return part;
}

void Membership::tell_shards() {
    const auto standing = member_->standing(lease_clock());
    // What the leader before has changed last must be in our routes first.
    const bool may_lead = !gave_up_ && routed_ == standing.term;
    standing_->set(may_lead ? standing.leads_until : SteadyTime{}, standing.member_until,
                   {standing.term.value(), standing.round.value()});
    if (!told_ || !told_->is_same(part())) publish_soon();
    // One that has begun anew may be somewhere else.
    const std::pair wanted(standing.term, member_->record().members);
    if (looked_for_ != wanted && !std::exchange(looking_, true)) {
        looked_for_ = wanted;
        gate_.spawn(look_for(this));
    }
}

void Membership::carry_out(const fleet::Settle& settle) {
    settle_ = settle;
    publish_soon();
}

void Membership::publish_soon() {
    if (!std::exchange(publishing_, true)) gate_.spawn(publish(this));
}

Task<void> Membership::publish(Membership* self) {
    while (!self->stop_.requested()) {
        // First what is forwarded, then the routes: a scope that begins to move is ours no longer by either.
        self->told_ = self->part();
        auto told = self->proxy_.take_part(*self->told_);
        co_await std::move(told);
        if (const auto order = std::exchange(self->settle_, std::nullopt)) {
            auto settled = co_await self->settle_all();
            if (self->stop_.requested()) break;
            if (settled) {
                self->has_routes_ = true;
                self->member_->settled(*order, lease_clock());
                self->input_done();
            } else {
                self->log_.warn("the routes of the fleet are not taken over yet; trying on",
                                {kv("error", settled.error().what)});
                if (!self->settle_) self->settle_ = order;
                co_await sleep(kTryAgain, &self->stop_);
            }
        }
        if (!self->settle_ && self->told_->is_same(self->part())) break;
    }
    self->publishing_ = false;
}

Task<Status> Membership::settle_all() {
    const auto known = record();
    auto followed = co_await process_.follow(known);
    CO_TRY(std::move(followed));
    routed_ = known->term;
    tell_shards();
    const auto by = Deadline::in(control_.clock(), kSettle);
    // What was under way when a migration was made runs under the default scope.
    std::vector<ScopeId> scopes{routing::kDefaultScope};
    for (const auto& [id, scope] : known->scopes) {
        if (scope.forwarded) scopes.push_back(id);
    }
    for (const auto scope : scopes) {
        auto settled = co_await proxy_.settle(scope, by);
        CO_TRY(std::move(settled));
    }
    co_return ok();
}

void Membership::carry_out(const fleet::HangUp& /*hang_up*/) {
    log_.warn(
        "this process was stopped for seconds; its clients are hung up on, since they have given up what they sent");
    gate_.spawn(proxy_.hang_up());
}

// ---- a change of phase

void Membership::carry_out(const fleet::Hold& hold) {
    if (!hold.scope) {
        if (hand_over_) hand_over_->set(Unit{});
        return;
    }
    const auto found = changes_.find(*hold.scope);
    if (found == changes_.end()) return;
    found->second.may_hold.set(ok());
    // It took longer than the fleet holds requests for, and they are still held.
    if (found->second.is_quiet) member_->quiet(*hold.scope, lease_clock());
}

Task<Status> Membership::leave(ScopeId scope, Phase from, Phase to, Deadline by) {
    const auto now = lease_clock();
    if (!member_->leads(now)) co_return fail(Errc::conflict, "this proxy does not lead its fleet now");
    const auto may_hold = changes_.insert_or_assign(scope, Change{to, {}, {}}).first->second.may_hold;
    // The workflow's own gates have seen to it that both clusters are equal.
    if (routing::primary_of(from) != routing::primary_of(to))
        member_->verified(scope, member_->record().term, member_->record().epoch, now);
    member_->change(scope, to, now);
    input_done();
    const auto timer = control_.call_at(by.at, [may_hold] {
        may_hold.set(
            fail(Errc::timeout, "not every proxy of the fleet has left the scope to this one; nothing changed"));
    });
    auto left = co_await may_hold;
    control_.cancel(timer);
    if (!left) withdraw(scope);
    co_return left;
}

Task<Status> Membership::decide(ScopeId scope) {
    const auto found = changes_.find(scope);
    if (found == changes_.end()) co_return fail(Errc::conflict, "another proxy leads the fleet");
    found->second.is_quiet = true;
    const auto decided = found->second.decided;
    member_->quiet(scope, lease_clock());
    input_done();
    auto end = co_await decided;
    co_return end;
}

Task<Status> Membership::fail_over(std::vector<ScopeId> scopes, Phase to) {
    if (!member_->leads(lease_clock())) co_return fail(Errc::conflict, "this proxy does not lead its fleet now");
    // One write moves them all.
    const auto decided = changes_.insert_or_assign(scopes.front(), Change{to, {}, {}}).first->second.decided;
    member_->fail_over(scopes, to, lease_clock());
    input_done();
    auto end = co_await decided;
    co_return end;
}

bool Membership::agree_that_down(routing::Side side) const {
    const auto votes = links_->votes_on(side);
    return votes.up == 0 && 2 * (votes.down + 1) > options_.fleet_size;
}

void Membership::withdraw(ScopeId scope) {
    member_->withdraw(scope);
    changes_.erase(scope);
}

void Membership::give_up(const Error& why) {
    gave_up_ = true;
    tell_shards();
    process_.deposed(why);
}

std::optional<Phase> Membership::phase_of(ScopeId scope) const {
    const auto& scopes = member_->record().scopes;
    const auto found = scopes.find(scope);
    return found == scopes.end() ? std::nullopt : std::optional(found->second.phase);
}

}  // namespace penumbra::member
