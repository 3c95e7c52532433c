#include <algorithm>
#include <charconv>
#include <utility>

#include <fmt/format.h>

#include "app/server.h"

// This process as one proxy of several.
namespace penumbra::app {

namespace {}

Result<std::unique_ptr<storage::StateDirectory>> Server::open_fleet_directory() const {
    if (!place_.etcd) {
        return fail(Errc::invalid_argument,
                    "--fleet-address: the proxies of a fleet have their --state in etcd: etcd://HOST:2379/NAME");
    }
    if (settings_.request_timeout() > fleet::kRequestLife) {
        return fail(Errc::invalid_argument,
                    fmt::format("--request-timeout: in a fleet it is {} s at most, since a new leader waits for the "
                                "requests of the one before",
                                fleet::kRequestLife / Seconds(1)));
    }
    const bool proves_itself = !tls_.proxies || tls_.proxies->options().verify != TlsVerify::none;
    if (tls_.listen && !proves_itself && settings_.proxies_tls.verify() != "none") {
        return fail(
            Errc::invalid_argument,
            "--proxies-tls.ca: the proxies of a fleet give each other logins and data, so each has to prove who "
            "it is; name the CA that signs their certificates");
    }
    return storage::StateDirectory::open(directory_);
}

namespace {

/// Of the directory: the same after a restart.
fleet::MemberId member_id(const std::string& directory_id) {
    std::uint32_t id = 0;
    std::from_chars(directory_id.data(), directory_id.data() + std::min<std::size_t>(directory_id.size(), 8), id, 16);
    return fleet::MemberId(id);
}

/// The admin address as followers name it to operators. One that listens everywhere is reached where the proxy is.
std::string admin_for_others(const std::string& listen, const Endpoint& fleet_address, bool tls) {
    auto shown = listen;
    const auto at = Endpoint::parse(listen, 8080);
    if (at && (at.value().host() == "0.0.0.0" || at.value().host() == "::"))
        shown = to_string(Endpoint::from_address(fleet_address.address(), at.value().port()).value());
    return (tls ? "https://" : "") + shown;
}

/// A fleet that begins with a state that was moved into etcd.
Result<fleet::Record> record_of(const etcd::Options& etcd) {
    TRY(const auto stored, control::RoutingReader(etcd).read());
    fleet::Record record;
    for (const auto& migration : stored->migrations) {
        if (migration.phase == routing::Phase::source_only) continue;
        fleet::ScopeRecord scope;
        scope.phase = migration.phase;
        if (routing::is_shadowed(migration.phase)) scope.forwarded = record.epoch;
        record.scopes.emplace(migration.id, scope);
    }
    return record;
}

}  // namespace

Task<Status> Server::join_fleet() {
    auto address = Endpoint::parse(settings_.fleet_address(), context_->options.listen.port());
    if (!address) co_return fail(address.error().in("--fleet-address"));
    auto id = fleet_directory_->id();
    CO_TRY(const auto directory_id, std::move(id));
    member::MembershipOptions options;
    options.etcd = *place_.etcd;
    options.self = member_id(directory_id);
    options.address = {address.value(), admin_for_others(settings_.admin(), address.value(), tls_.admin != nullptr)};
    options.tls = tls_.proxies;
    options.fleet_size = std::max<std::size_t>(settings_.proxies().size(), 1);
    options.first_record = [this]() -> Result<fleet::Record> {
        // One that has just been added beside a single process must not begin with another state than that one has.
        if (!context_->options.ring->lists_us_first()) {
            return fail(Errc::not_found, fmt::format("{} has no fleet yet: the first one of --proxies, {}, begins it",
                                                     settings_.state(), settings_.proxies().front()));
        }
        return record_of(*place_.etcd);
    };
    member::MemberProcess process;
    process.leads = [this](bool goes_on) { journal_is_old_ = !goes_on; };
    process.is_calm = [this] { leading_.spawn(begin_to_lead(this)); };
    process.deposed = [this](const Error& why) { end_deposed(why); };
    process.follow = [this](std::shared_ptr<const fleet::Record> record) { return follow(std::move(record)); };
    member_ = std::make_unique<member::Membership>(std::move(options), *proxy_, std::move(process));
    context_->on_message = [this](std::string body) { member_->hear(std::move(body)); };
    auto joined = co_await member_->start(Deadline::in(control_.clock(), settings_.start_timeout()));
    co_return joined;
}

Task<Status> Server::follow(std::shared_ptr<const fleet::Record> record) {
    if (admin_) admin_->leader_changed();
    // The workflow publishes its routes itself, and nothing changes before it has begun.
    if (coordinator_started_ || !fleet_directory_) co_return ok();
    if (!followed_ || !record->has_same_scopes_as(*followed_)) {
        auto reading = fleet_reader_.run([etcd = *place_.etcd] { return control::RoutingReader(etcd).read(); });
        auto read = co_await std::move(reading);
        CO_TRY(const auto stored, std::move(read));
        known_migrations_ = stored->migrations;
    }
    followed_ = record;
    for (auto& migration : known_migrations_) {
        const auto at = record->scopes.find(migration.id);
        if (at != record->scopes.end()) migration.phase = at->second.phase;
    }
    if (std::exchange(journal_is_old_, false)) {
        // Another proxy has led since: what our journal owes could bring back what was deleted. Nothing is added to it
        // before this returns. Its scopes have to be verified again, since the store is taken over without its journal.
        owed_->forget(routing::kDefaultScope);
        for (const auto& migration : known_migrations_) owed_->forget(migration.id);
    }
    co_await follow_schema();
    co_return ok();
}

Task<void> Server::follow_schema() {
    routing::Router::Input input;
    input.default_phase = routing::parse_phase(settings_.phase()).value();
    input.tenant_column = settings_.tenant_column();
    for (const auto& migration : known_migrations_) {
        input.epoch = std::max(input.epoch, migration.epoch);
        input.migrations.push_back({migration.id, migration.name, migration.phase, migration.scope});
    }
    input.availability = roles_->choose(input.migrations);
    input.schema = input.availability.stand_in ? other().schema() : primary().schema();
    if (!input.schema) input.schema = other().schema();
    std::vector<std::string> warnings;
    auto router = routing::Router::build(std::move(input), &warnings);
    for (const auto& warning : warnings) log_.warn(warning);
    co_await proxy_->publish(std::move(router));
}

bool Server::is_up(routing::Phase phase) const {
    const auto& view = routing::primary_of(phase) == routing::Side::source ? source_view_ : target_view_;
    return view->status().nodes_up > 0;
}

/// Lists only this proxy and the leader.
control::FleetStatus Server::fleet_status() const {
    using enum control::FleetStatus::Proxy::Role;
    control::FleetStatus status;
    status.term = member_->record()->term.value();
    status.proxies.push_back({.id = {},
                              .address = settings_.fleet_address(),
                              .version = build_.version,
                              .role = member_->is_leader() ? leader : follower,
                              .is_self = true});
    if (const auto other = member_->leader(); other && !member_->is_leader()) {
        const auto& [address, admin] = *other;
        status.proxies.push_back({.id = {}, .address = to_string(address), .admin = admin, .role = leader});
    }
    status.etcd.address = settings_.state();
    if (member_->is_store_away()) status.etcd.state = control::FleetStatus::Etcd::State::down;
    return status;
}

admin::AdminOptions::Fleet Server::admin_fleet() {
    admin::AdminOptions::Fleet fleet;
    fleet.leader = [this] {
        const auto leader = member_->leader();
        return leader && !member_->is_leader() ? leader->admin : std::string();
    };
    fleet.is_ready = [this] {
        if (is_up(routing::parse_phase(settings_.phase()).value())) return true;
        return std::ranges::any_of(known_migrations_, [this](const auto& one) { return is_up(one.phase); });
    };
    fleet.status = [this] { return fleet_status(); };
    return fleet;
}

Task<void> Server::begin_to_lead(Server* self) {
    // The first proxy of a fleet leads before it serves.
    while (!self->admin_ && !self->stop_leading_.requested()) co_await sleep(Millis(10), &self->stop_leading_);
    if (self->stop_leading_.requested()) co_return;
    auto led = co_await self->lead();
    if (!led && !self->stop_leading_.requested()) self->end_deposed(led.error());
}

Task<Status> Server::lead() {
    auto place = place_;
    place.fleet_directory = std::move(fleet_directory_);
    auto opening = fleet_reader_.run([place = std::move(place)] { return control::StateStore::open(place); });
    auto opened = co_await std::move(opening);
    CO_TRY(auto store, std::move(opened));
    keep_store(std::move(store));
    auto coordinating = co_await start_coordinator();
    CO_TRY(std::move(coordinating));
    auto upkeep = co_await start_upkeep();
    CO_TRY(std::move(upkeep));
    attach_api();
    log_.info("the workflow is here now");
    co_return ok();
}

Task<void> Server::leave_fleet(Deadline by) {
    member_->decline_lead();
    stop_leading_.request();
    leading_.close();
    co_await leading_.drained();
    if (!coordinator_started_) co_return;
    // No job and no change from here on; what is owed goes on being paid.
    if (admin_) co_await admin_->detach();
    if (schema_keeper_) co_await schema_keeper_->stop();
    schema_keeper_.reset();
    co_await coordinator_->stop();
    known_migrations_ = coordinator_->list();
    coordinator_started_ = false;
    store_.reset();
    // For as long as requests are under way this proxy follows the next leader.
    auto directory = storage::StateDirectory::open(directory_);
    if (!directory) {
        log_.warn("the lead is not handed over; another proxy takes it", {kv("error", directory.error())});
        co_return;
    }
    fleet_directory_ = std::move(directory).value();
    auto owes = [this] {
        const auto owed = owed_->total();
        return owed.entries > owed.set_aside;
    };
    co_await member_->hand_over(std::move(owes), by);
}

}  // namespace penumbra::app
