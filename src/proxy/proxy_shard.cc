#include "proxy/proxy_shard.h"

#include <algorithm>
#include <random>

#include <fmt/format.h>

#include "base/assert.h"
#include "base/inject.h"
#include "cql/language/rewrite.h"
#include "cql/protocol/response_peeks.h"
#include "sync/pending/range_orders.h"

namespace penumbra::proxy {

using namespace std::chrono_literals;

namespace {
// Deadlines are met to this much: they end what has gone wrong, they do not measure.
constexpr Nanos kSweepEvery = 20ms;
/// A driver writes in the background what its application gave it. At a stop that has so long to arrive.
constexpr Nanos kLastRequests = 1s;
// Of a stalled cluster thousands may be due at once: those who are served meanwhile are not to wait for all of them.
constexpr int kSweptPerTurn = 64;
constexpr int kGivenUpPerTurn = 256;
constexpr std::size_t kGatesByNumber = 65536;
// Of an Exchange: those that every request uses.
constexpr std::size_t kLinesAhead = 12;

ProxyRingPtr ring_of(const ProxyOptions& options) {
    if (options.ring) return options.ring;
    ProxyNode self;
    self.address = options.listen;
    auto alone = ProxyRing::make(std::move(self), {});
    ASSERT(alone.has_value());  // an address that is no address was refused when the settings were read
    return std::move(alone).value();
}
}  // namespace

ProxyShard::ProxyShard(ProxyContext& context, routing::RouterPtr router)
    : context_(context),
      shard_(Shard::here()),
      memory_(shard_.memory()),
      idle_(memory_),
      router_(std::move(router)),
      statements_(*context.prepared, context.options.max_prepared),
      texts_(context.options.max_cached_texts),
      virtual_tables_(ring_of(context.options), context.options.datacenter, context.options.cluster_name,
                      context.options.rack),
      answer_times_(context.answer_times->add_shard()),
      served_(context.served->add_shard()),
      read_share_(context.reads->share()),
      shadow_reads_(*this, *context.reads, context.options.reads) {
    for (std::size_t side = 0; side < 2; ++side) {
        pools_[side] = &context.clusters[side]->pool();
        sessions_[side] = context.clusters[side]->session();
    }
    for (auto& breaker : breakers_) breaker = ShadowBreaker(context.options.breaker);
    if (context.open_writes) open_writes_ = context.open_writes->add_shard();
    std::random_device random;
    uuid_node_ = (std::uint64_t{random()} << 32) | random();
    sweep_timer_ = shard_.call_in(kSweepEvery, [this] { sweep(); });
}

ProxyShard::~ProxyShard() {
    memory_.give_back(exchanges_.size() * sizeof(Exchange));
    shard_.cancel(sweep_timer_);
    shard_.cancel(grace_timer_);
    shard_.forget(*this);
}

void ProxyShard::publish(routing::RouterPtr router) {
    router_ = std::move(router);
    // Later, because clients wait for this call during a switch.
    if (!drop_old_plans_at_) drop_old_plans_at_ = shard_.now() + Millis(500);
}

bool ProxyShard::journal_is_full() const {
    const auto& journal = *context_.journal;
    return context_.range_orders->is_disk_low() || journal.bytes_on_disk() >= options().journal_quota ||
           journal.owed_entries() >= options().journal_most_entries;
}

Result<Endpoint> ProxyShard::listen() {
    auto accepted = [this](int fd, const Endpoint& peer) {
        // Owned by its own references: the one it holds while open, and its exchanges'.
        auto* client = new ClientConnection(*this, fd, peer);
        (void)client;
    };
    return listener_.listen(context_.options.listen, std::move(accepted), context_.client_files);
}

Task<void> ProxyShard::clients_pause(Deadline by) {
    constexpr Nanos kPause = Millis(50);
    auto seen = counters_.requests;
    auto since = shard_.now();
    while (!clients_.empty() && !by.passed(shard_.now())) {
        const bool is_busy = counters_.requests != seen || free_.size() < exchanges_.size();
        if (!is_busy && shard_.now() - since >= kPause) co_return;
        if (is_busy) since = shard_.now();
        seen = counters_.requests;
        co_await sleep(5ms);
    }
}

Task<void> ProxyShard::drain(Deadline by) {
    listener_.close();
    co_await clients_pause(by.or_sooner(Deadline::in(shard_.clock(), kLastRequests)));
    for (auto* client : clients_) {
        if (!client->tells_of_fleet()) client->take_no_more();
    }
    shadow_reads_.stop();
    while (free_.size() < exchanges_.size() && !by.passed(shard_.now())) co_await sleep(5ms);
    for (auto* client : std::vector(clients_.begin(), clients_.end())) {
        if (!client->tells_of_fleet()) client->close();
    }
}

Task<void> ProxyShard::stop() {
    hang_up();
    // What is left now is the shadows' and the journal's: those have bounds of their own.
    for (auto& exchange : exchanges_) {
        if (!exchange->is_free()) exchange->on_request_deadline();
    }
    for (auto& exchange : exchanges_) {
        if (!exchange->is_free()) exchange->on_shadow_deadline();
    }
    while (free_.size() < exchanges_.size()) co_await sleep(5ms);
    tasks_.close();
    co_await tasks_.drained();
    if (leader_) co_await leader_->stop();
}

LeaderLink& ProxyShard::leader() {
    if (!leader_) leader_ = std::make_unique<LeaderLink>(options().leader);
    return *leader_;
}

void ProxyShard::take_part(FleetPart part) {
    const bool begins_to_lead = part.leads && !(fleet_ && fleet_->leads);
    if (fleet_ && fleet_->term != part.term) written_ = {};
    fleet_ = std::move(part);
    // What is at the leader before is ours, or that of the next one.
    if (leader().lead_by(fleet_->leader) || begins_to_lead) {
        for (const auto& exchange : exchanges_) {
            if (!exchange->is_free()) exchange->on_new_leader();
        }
    }
    leader_->look_again(shard_.now());
}

void ProxyShard::hang_up() {
    for (auto* client : std::vector(clients_.begin(), clients_.end())) client->close();
}

void ProxyShard::push_schema_event(const Bytes& frame) {
    const auto viewed = cql::view_frame(frame, cql::Direction::response);
    ASSERT(viewed.has_value());
    const auto event = cql::decode_event(viewed.value());
    ASSERT(event.has_value());  // as it had when the control connection saw that it is one of these
    const auto& change = std::get<cql::SchemaChange>(event.value());
    for (auto* client : clients_) client->push_schema_event(change);
}

void ProxyShard::set_peers(ProxiesUp up, const PeerChange& change) {
    virtual_tables_.set_up(std::move(up));
    for (auto* client : clients_) client->push_status_event(change.address, change.up);
}

Traffic ProxyShard::traffic() const {
    Traffic now = counters_;
    now.connections = clients_.size();
    now.memory_used = memory_.used();
    for (const auto& breaker : breakers_) now.circuits_open += breaker.state() == ShadowBreaker::State::closed ? 0 : 1;
    return now;
}

std::optional<ShownNames> ProxyShard::shown_names(routing::Side side) const {
    const auto topology = context_.cluster(side).topology();
    if (!topology) return std::nullopt;
    // Applications know the source's names.
    static const decltype(cql::ddl::Options::datacenters) kNone;
    const auto& others = side == routing::Side::target ? context_.ddl[0].datacenters : kNone;
    return ShownNames(*topology, virtual_tables_.datacenter(*topology), virtual_tables_.cluster_name(*topology), others,
                      virtual_tables_.peer_datacenters(side, *topology));
}

cql::ProtocolVersion ProxyShard::newest_version() const {
    auto newest = options().newest_version;
    for (const auto side : routing::kSides) {
        if (!router_->is_retired(side)) newest = std::min(newest, context_.cluster(side).newest_version());
    }
    return newest;
}

std::int64_t ProxyShard::next_timestamp() {
    if (INJECT("proxy.timestamps_go_back")) return shard_.clock().wall_micros() - 2'000'000;
    last_timestamp_ = std::max(last_timestamp_ + 1, shard_.clock().wall_micros() + timestamp_lead_);
    return last_timestamp_;
}

ScopeGate& ProxyShard::new_gate(routing::ScopeId scope) {
    auto& gate = gates_[scope];
    const auto number = static_cast<std::size_t>(scope.value());
    if (open_writes_) gate.count_writes_in((*open_writes_)[number % open_writes_->size()]);
    if (number < kGatesByNumber) {
        if (gates_by_number_.size() <= number) gates_by_number_.resize(number + 1);
        gates_by_number_[number] = &gate;
    }
    return gate;
}

void ProxyShard::observe(const std::vector<sync::Observation>& observations) {
    const auto now = shard_.clock().wall_micros();
    for (const auto& observation : observations) {
        if (observed_.size() > sync::Observations::kMaxPerKind) observed_.clear();
        auto& reported = observed_[observation];
        if (now - reported < sync::Observations::kResolution) continue;
        reported = now;
        context_.observations->add(observation, now);
    }
}

Exchange* ProxyShard::take_exchange(std::size_t frame_bytes, Stream::Refusal refusal) {
    const auto cost = Exchange::cost_of(frame_bytes);
    if (memory_.is_tight() && !due_shadows_.empty() && exchanges_hold_ > memory_.limit() / 8) [[unlikely]] {
        memory_is_short_ = true;
        shard_.defer(*this);
    }
    if (!memory_.try_take(cost)) {
        if (refusal == Stream::Refusal::allowed) return nullptr;
        memory_.take(cost);
    }
    exchanges_hold_ += cost;
    if (free_.empty()) {
        // Kept for good, so counted for good.
        memory_.take(sizeof(Exchange));
        exchanges_.push_back(std::make_unique<Exchange>(*this));
        free_.push_back(exchanges_.back().get());
    }
    auto* exchange = free_.back();
    free_.pop_back();
    exchange->memory_ = cost;
    // With thousands in flight the ones to come have left the caches. What they will need is asked for while this one
    // works: the exchange two requests ahead, and the buffer of the next, whose place was asked for before.
    const auto left = free_.size();
    if (left > 1) {
        const auto* at = reinterpret_cast<const char*>(free_[left - 2]);
        for (std::size_t line = 0; line < kLinesAhead; ++line) __builtin_prefetch(at + 64 * line, 1);
    }
    if (left > 0 && free_[left - 1]->frame_.data() != nullptr) {
        const auto* buffer = free_[left - 1]->frame_.data();
        __builtin_prefetch(buffer, 1);
        __builtin_prefetch(buffer + 64, 1);
        __builtin_prefetch(buffer + 128, 1);
    }
    return exchange;
}

void ProxyShard::give_back(Exchange& exchange) {
    exchanges_hold_ -= exchange.memory_;
    memory_.give_back(std::exchange(exchange.memory_, 0));
    // What it keeps for its next request: for all of them together no more than an eighth of the budget.
    const auto bytes = exchange.frame_.capacity() + exchange.reply_.capacity();
    if (bytes != exchange.idle_bytes_) {
        idle_.set(idle_.bytes() - exchange.idle_bytes_ + bytes);
        exchange.idle_bytes_ = bytes;
        if (idle_.bytes() > memory_.limit() / 8) {
            Bytes().swap(exchange.frame_);
            Bytes().swap(exchange.reply_);
            idle_.set(idle_.bytes() - std::exchange(exchange.idle_bytes_, 0));
        }
    }
    free_.push_back(&exchange);
}

/// Looks at every exchange: holds are rare beside requests, and a list per partition would cost each request.
Task<Status> ProxyShard::hold(routing::ScopeId scope, sync::PlacePtr place, Deadline by) {
    auto& gate = this->gate(scope);
    gate.hold(place);
    const auto awaited = std::make_shared<Awaited>();
    for (const auto& exchange : exchanges_) {
        const auto is_under_way =
            std::ranges::any_of(exchange->entered_, [&](const auto& entered) { return entered.first == &gate; });
        if (!is_under_way || !exchange->may_write_to(*place)) continue;
        exchange->is_awaited_ = true;
        awaited_.emplace_back(exchange.get(), awaited);
        ++awaited->left;
    }
    if (awaited->left == 0) co_return ok();
    const auto timer = shard_.call_at(by.at, [awaited] { awaited->ended.set(false); });
    const bool ended = co_await awaited->ended;
    shard_.cancel(timer);
    if (ended) co_return ok();
    std::erase_if(awaited_, [&](const auto& one) { return one.second == awaited; });
    gate.release(place);
    co_return fail(Errc::timeout,
                   fmt::format("{} writes to the rows under repair did not finish in time", awaited->left));
}

Task<Status> ProxyShard::pause(std::vector<routing::ScopeId> scopes, routing::Side lost, Nanos grace) {
    for (const auto scope : scopes) gate(scope).pause();
    const auto is_paused = [](const std::unique_ptr<Exchange>& exchange) {
        return std::ranges::any_of(exchange->entered_, [](const auto& entered) { return entered.first->is_paused(); });
    };
    const auto began = shard_.clock().now();
    // A split request sends its parts one after another, so one round may not be enough.
    while (std::ranges::any_of(exchanges_, is_paused)) {
        const auto waited = shard_.clock().now() - began;
        if (waited > options().request_timeout + options().shadow_timeout)
            co_return fail(Errc::timeout, "requests in flight are still waiting for the journal's disk");
        for (std::size_t i = 0; i < exchanges_.size() && waited >= grace; ++i) {
            if (is_paused(exchanges_[i]) || exchanges_[i]->subrequest_) exchanges_[i]->abandon(lost);
        }
        co_await sleep(2ms);
    }
    co_return ok();
}

void ProxyShard::add_failures(std::map<routing::ScopeId, ScopeErrors>& sum) const {
    for (const auto& [scope, one] : gates_) {
        if (one.failures() == 0 && one.refusals() == 0) continue;
        sum[scope].failures += one.failures();
        sum[scope].refusals += one.refusals();
    }
}

void ProxyShard::awaited_ended(Exchange& exchange) {
    exchange.is_awaited_ = false;
    std::erase_if(awaited_, [&](const auto& one) {
        if (one.first != &exchange) return false;
        if (--one.second->left == 0) one.second->ended.set(true);
        return true;
    });
}

void ProxyShard::watch_request(Exchange& exchange) {
    exchange.request_due_ = shard_.now() + options().request_timeout;
    due_requests_.push_back(exchange);
}

Nanos ProxyShard::max_hold() const {
    if (!options().hold_follows_distance) return options().max_hold;
    // A repair waits for the writes in flight, reads, deletes, adds, and reads again.
    constexpr int kRoundTrips = 10;
    const auto farther = std::max(context_.clusters[0]->round_trip(), context_.clusters[1]->round_trip());
    return std::max(options().max_hold, std::min(kRoundTrips * farther, options().request_timeout / 4));
}

void ProxyShard::watch_shadow(Exchange& exchange) {
    exchange.shadow_due_ = shard_.now() + options().shadow_timeout;
    due_shadows_.push_back(exchange);
}

void ProxyShard::begin_grace(Exchange& exchange) {
    if (exchange.grace_began_at_) return;
    exchange.grace_began_at_ = shard_.now();
    in_grace_.push_back(exchange);
    shard_.defer(*this);
}

void ProxyShard::end_grace_by_shadow(Exchange& exchange) {
    exchange.grace_hook_.unlink();
    grace_.shadow_responded(shard_.now() - *exchange.grace_began_at_);
}

void ProxyShard::end_graces() {
    const auto grace = grace_.at(shard_.now());
    while (!in_grace_.empty() && *in_grace_.front().grace_began_at_ + grace <= shard_.now()) {
        auto& late = in_grace_.front();
        in_grace_.pop_front();
        late.on_grace_end();
    }
    if (in_grace_.empty() || grace_timer_ != 0) return;
    // A timer allocates, so one serves all writes, and it is never cancelled.
    grace_timer_ = shard_.call_at(*in_grace_.front().grace_began_at_ + grace, [this] {
        grace_timer_ = 0;
        shard_.defer(*this);
    });
}

void ProxyShard::run_deferred() {
    end_graces();
    if (std::exchange(memory_is_short_, false)) give_up_shadows();
}

/// A shadow that is late has memory for as long as it is waited for, and the journal could stand in for it. Before that
/// makes requests OVERLOADED the writes that have waited longest are given up; the breaker hears of it.
void ProxyShard::give_up_shadows() {
    int left = kGivenUpPerTurn;
    for (auto at = due_shadows_.begin(); at != due_shadows_.end() && left > 0 && memory_.is_tight(); --left) {
        auto& late = *at++;  // which leaves the list
        late.give_up_shadow();
    }
}

void ProxyShard::sweep() {
    const auto now = shard_.now();
    int left = kSweptPerTurn;
    // Out of the list first: what it is told may end it, and the next to come is at the front again. Requests before
    // shadows: a write whose shadow has as much time as itself is owed then, and the disk has some for it.
    for (; left > 0 && !due_requests_.empty() && due_requests_.front().request_due_ <= now; --left) {
        auto& late = due_requests_.front();
        due_requests_.pop_front();
        late.on_request_deadline();
    }
    for (; left > 0 && !due_shadows_.empty() && due_shadows_.front().shadow_due_ <= now; --left) {
        auto& late = due_shadows_.front();
        due_shadows_.pop_front();
        late.on_shadow_deadline();
    }
    if (leader_ && leader_->has_waiting()) leader_->look_again(now);
    if (drop_old_plans_at_ && *drop_old_plans_at_ <= now) {
        drop_old_plans_at_.reset();
        statements_.keep_plans_of(router_);
        texts_.keep_plans_of(router_);
    }
    sweep_timer_ = shard_.call_in(left > 0 ? kSweepEvery : Nanos(0), [this] { sweep(); });
}

void ProxyShard::client_turned_away(const Error& why) {
    std::uint64_t dropped = 0;
    if (!turned_away_log_.pass(shard_.now(), dropped)) return;
    log_.warn("a client could not connect", {kv("error", why.what), kv("more", dropped)});
}

void ProxyShard::report_shadow_failure(const cql::FrameView* frame, const Error* error, routing::Side side) {
    std::uint64_t dropped = 0;
    if (!shadow_failure_log_.pass(shard_.now(), dropped)) return;
    std::string what = error ? error->what : "";
    if (frame) {
        // An error message may quote values: the code alone goes to the log.
        const auto code = cql::peek_error_code(*frame);
        what = code ? std::string(cql::to_string(code.value())) : "an unexpected response";
    }
    log_.warn("a shadow write failed and is pending", {kv("shadow", side), kv("error", what), kv("more", dropped)});
}

void ProxyShard::report_late_journal(routing::Side owed_to) {
    std::uint64_t dropped = 0;
    if (!late_journal_log_.pass(shard_.now(), dropped)) return;
    log_.error("the disk of --state did not store pending writes in time; clients get write timeouts",
               {kv("owed_to", owed_to), kv("more", dropped)});
}

void ProxyShard::report_not_understood(std::string_view text, Plan::Kind taken_for) {
    const bool read = taken_for == Plan::Kind::read;
    ++(read ? counters_.reads_not_understood : counters_.writes_not_understood);
    std::uint64_t dropped = 0;
    if (!not_understood_log_.pass(shard_.now(), dropped)) return;
    log_.warn("the primary executed a statement that Penumbra cannot parse",
              {kv("taken_for", read ? "read" : "write"), kv("statement", cql::shape(text)), kv("more", dropped)});
}

bool ProxyShard::may_borrow_schema() const {
    return std::ranges::count(router_->migration_phases(), routing::other(default_primary()), routing::primary_of) > 0;
}

Task<Status> ProxyShard::see_schema() {
    const auto now = shard_.clock().now();
    std::vector<Task<Result<cql::SchemaPtr>>> looks;
    looks.push_back(context_.cluster(default_primary()).schema_as_of(now, Deadline{now + options().request_timeout}));
    // A silent cluster must leave time for the tables of the other one.
    if (auto& other = context_.cluster(routing::other(default_primary())); may_borrow_schema() && other.is_connected())
        looks.push_back(other.schema_as_of(now, Deadline{now + options().request_timeout / 2}));
    auto seen = co_await when_all(std::move(looks));
    for (auto& one : seen) {
        if (!one) co_return fail(std::move(one.error()));
    }
    co_return ok();
}

void ProxyShard::start_after_refresh(Exchange& exchange) {
    waiting_for_schema_.emplace_back(&exchange, exchange.serial());
    if (!refreshing_) tasks_.spawn(refresh_and_start(this));
}

Task<void> ProxyShard::refresh_and_start(ProxyShard* self) {
    self->refreshing_ = true;
    while (!self->waiting_for_schema_.empty()) {
        const auto waiting = std::exchange(self->waiting_for_schema_, {});
        auto refreshed = co_await self->see_schema();
        if (!refreshed)
            self->log_.warn("cannot load the schema for an unknown table", {kv("error", refreshed.error().what)});
        for (const auto& [exchange, serial] : waiting) {
            if (exchange->serial() == serial && !exchange->is_free()) exchange->start();
        }
    }
    self->refreshing_ = false;
}

}  // namespace penumbra::proxy
