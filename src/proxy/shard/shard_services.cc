#include "proxy/shard/shard_services.h"

#include <algorithm>
#include <random>

#include "base/assert.h"
#include "sync/pending/range_orders.h"

namespace penumbra::proxy {

namespace {

ProxyRingPtr ring_of(const ProxyOptions& options) {
    if (options.ring) return options.ring;
    ProxyNode self;
    self.address = options.listen;
    auto alone = ProxyRing::make(std::move(self), {});
    ASSERT(alone.has_value());  // the settings have validated the address
    return std::move(alone).value();
}

}  // namespace

ShardServices::ShardServices(ProxyContext& context, routing::RouterPtr router)
    : context_(context),
      memory_(Shard::here().memory()),
      write_ring_(context.recent_writes != nullptr ? &context.recent_writes->add_shard() : nullptr),
      statements_(*context.prepared, context.options.max_prepared),
      texts_(context.options.max_cached_texts),
      virtual_tables_(ring_of(context.options), context.options.datacenter, context.options.cluster_name,
                      context.options.rack),
      deadlines_(Shard::here()),
      stats_{.answer_times = context.answer_times->add_shard(),
             .served = context.served->add_shard(),
             .journal_demand = context.journal_demand->add_shard(),
             .recent_wall_micros = Shard::here().clock().wall_micros()},
      timestamps_{Timestamps(Shard::here().clock()), Timestamps(Shard::here().clock())} {
    set_router(std::move(router));
    for (std::size_t side = 0; side < 2; ++side) {
        pools_[side] = &context.clusters[side]->pool();
        sessions_[side] = context.clusters[side]->session();
    }
    for (auto& one : breakers_) one = ShadowBreaker(context.options.breaker);
    std::random_device random;
    uuid_node_ = (std::uint64_t{random()} << 32) | random();
}

void ShardServices::set_router(routing::RouterPtr router) {
    if (router_ && router->epoch() != router_->epoch()) epoch_began_ = Shard::here().clock().wall_micros();
    // In a fleet, the routes may have a new phase before they have its epoch.
    if (router_) primary_changes_.add(*router_, *router, timestamps_, fleet_.has_value());
    router_ = std::move(router);
    schemas_ = {context_.clusters[0]->schema(), context_.clusters[1]->schema()};
}

Nanos ShardServices::max_hold() const {
    if (!options().hold_follows_distance) return options().max_hold;
    // A repair waits for the writes in flight, reads, deletes, adds, and reads again.
    constexpr int kRoundTrips = 10;
    const auto farther = std::max(context_.clusters[0]->round_trip(), context_.clusters[1]->round_trip());
    return std::max(options().max_hold, std::min(kRoundTrips * farther, options().request_timeout / 4));
}

bool ShardServices::journal_is_full() const {
    const auto& journal = *context_.journal;
    return context_.range_orders->is_disk_low() || journal.bytes_on_disk() >= options().journal_quota ||
           journal.resident_entries() >= options().journal_most_entries;
}

bool ShardServices::may_borrow_schema() const {
    return std::ranges::count(router_->migration_phases(), routing::other(default_primary()), routing::primary_of) > 0;
}

Task<Status> ShardServices::see_schema() const {
    const auto now = Shard::here().clock().now();
    std::vector<Task<Result<cql::SchemaPtr>>> loads;
    loads.push_back(context_.cluster(default_primary()).schema_as_of(now, Deadline{now + options().request_timeout}));
    // A silent cluster must leave time for the tables of the other one.
    if (auto& other = context_.cluster(routing::other(default_primary())); may_borrow_schema() && other.is_connected())
        loads.push_back(other.schema_as_of(now, Deadline{now + options().request_timeout / 2}));
    auto loaded = co_await when_all(std::move(loads));
    for (auto& one : loaded) {
        if (!one) co_return fail(std::move(one.error()));
    }
    co_return ok();
}

cql::ProtocolVersion ShardServices::newest_version() const {
    auto newest = options().newest_version;
    for (const auto side : routing::kSides) {
        if (!router_->is_retired(side)) newest = std::min(newest, context_.cluster(side).newest_version());
    }
    return newest;
}

std::optional<ShownNames> ShardServices::shown_names(routing::Side side) const {
    const auto topology = context_.cluster(side).topology();
    if (!topology) return std::nullopt;
    // Applications know the source's names.
    static const decltype(cql::ddl::Options::datacenters) kNone;
    const auto& others = side == routing::Side::target ? context_.ddl[0].datacenters : kNone;
    return ShownNames(*topology, virtual_tables_.datacenter(*topology), virtual_tables_.cluster_name(*topology), others,
                      virtual_tables_.peer_datacenters(side, *topology));
}

void ShardServices::set_fleet(FleetPart part) {
    if (fleet_ && fleet_->term != part.term) written_ = {};
    deadlines_.grace().set_follower(!part.leads);
    fleet_ = std::move(part);
}

bool ShardServices::may_write(std::span<const routing::ScopeId> scopes) {
    return written_.may_write(scopes, [this](routing::ScopeId id) {
        if (auto* recent = context_.recent_writes) recent->tables().note_client(id, recent->now());
        (fleet_ ? fleet_->announce : context_.announce_table)(id);
    });
}

LeaderLink& ShardServices::leader() {
    if (!leader_) leader_ = std::make_unique<LeaderLink>(options().leader);
    return *leader_;
}

}  // namespace penumbra::proxy
