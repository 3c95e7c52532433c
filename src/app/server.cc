#include "app/server.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <thread>

#include <boost/algorithm/string/predicate.hpp>
#include <fmt/format.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

#include "app/fleet_wait.h"
#include "app/live_settings.h"
#include "app/process/exit_status.h"
#include "app/process/machine.h"
#include "app/remembered_nodes.h"
#include "app/settings/addresses.h"
#include "app/settings/admin_tokens.h"
#include "app/settings/certificate_login.h"
#include "app/settings/combinations.h"
#include "app/settings/keyspace_names.h"
#include "app/settings/login_map.h"
#include "app/settings/weaker_links.h"
#include "base/capacities.h"
#include "base/host_name.h"
#include "base/inject.h"
#include "cql/ddl/datacenter_names.h"
#include "member/founding.h"
#include "proxy/ddl/schema_events.h"
#include "storage/file_system.h"
#include "upgrade/files/directory.h"

namespace penumbra::app {

namespace {

constexpr std::uint64_t kOrdersRoom = 1 << 20;
constexpr Nanos kLookUpAgain = 250ms;

/// None for what is no level's name: "client".
std::optional<cql::Consistency> consistency_named(std::string_view name) {
    for (const auto level :
         {cql::Consistency::any, cql::Consistency::one, cql::Consistency::two, cql::Consistency::three,
          cql::Consistency::quorum, cql::Consistency::all, cql::Consistency::local_quorum,
          cql::Consistency::each_quorum, cql::Consistency::local_one}) {
        if (boost::iequals(cql::to_string(level), name)) return level;
    }
    return std::nullopt;
}

Result<Endpoint> listen_address(const Settings& settings) {
    auto listen = Endpoint::parse(settings.listen(), 9042);
    if (!listen) return fail(listen.error().in("--listen"));
    return listen;
}

}  // namespace

Server::Server(const Settings& settings, OwnClock& clock, Shard& control, Build build, std::size_t open_files)
    : settings_(settings),
      build_(std::move(build)),
      client_files_(std::make_shared<ClientFiles>(open_files)),
      clock_(clock),
      control_(control) {
    auto count = settings.shards();
    if (count == 0) count = settings.worker() ? 1 : machine_.processors;
    memory_ = memory_of(settings, count, machine_.memory);
    for (std::size_t i = 0; i < count; ++i)
        shards_.push_back(std::make_unique<Shard>(fmt::format("shard-{}", i), clock));
    for (auto& shard : shards_) {
        shard->memory().set_limit(memory_.per_shard);
        shard->start();
    }

    auto background = settings.background_shards();
    if (background == 0) background = std::max<std::size_t>(machine_.processors / (settings.worker() ? 1 : 4), 1);
    for (std::size_t i = 0; i < background; ++i) {
        background_.push_back(std::make_unique<Shard>(i == 0 ? "background" : fmt::format("background-{}", i), clock));
        background_.back()->start();
    }
}

Server::~Server() {
    for (auto& shard : background_) shard->stop();
    for (auto& shard : shards_) shard->stop();
}

Status Server::open_state() {
    TRY(place_, state_place(settings_.state(), settings_.data(), settings_.state_access, tls_.state));
    TRY(check_links(settings_));
    TRY(check_combinations(settings_));
    place_.journal_is_lost = settings_.force();
    place_.retention = {settings_.job_retention(), settings_.audit_retention(), &clock_};
    directory_ = place_.directory;
    if (!settings_.fleet_address().empty()) {
        TRY(fleet_, FleetNode::open(settings_, tls_, place_));
    } else {
        TRY(const std::shared_ptr locked, storage::StateDirectory::open(directory_));
        TRY(upgrade::upgrade_files(*locked, upgrade::Proxy::single));
        TRY(auto store, control::StateStore::open(place_, locked));
        store_.emplace(std::move(store));
        store_->when_lost([this](const Error& why) { control_.post([this, why] { end_without_state(why); }); });
    }
    return ok();
}

Status Server::open_directory() {
    note_start();
    TRY(write_keeper_, WriteKeeper::open(store_ ? &store_->directory() : nullptr, shards_.size(), clock_));
    evidence_.recent_writes = &write_keeper_->writes();
    // From here on, stop() keeps the last writes of a start that fails.
    if (store_) {
        TRY(member::dissolve_fleet(place_));
    }
    TRY(schema_ledger_, schema::SchemaLedger::open(directory_));
    const auto undo_bytes = std::min<std::uint64_t>(settings_.undo_quota().bytes, capacities().undo_bytes);
    TRY(undo_log_, sync::UndoLog::open(directory_, {undo_bytes, settings_.undo_retention(), &clock_}));
    evidence_.undo = undo_log_.get();
    evidence_.probes_ttls = settings_.probe_ttls();
    TRY(auto known, control::KnownClusters::load(directory_));
    known_clusters_.emplace(std::move(known));
    identity_.emplace(directory_);
    journal::Options options;
    options.directory = directory_ / "journal";
    sync::tag_entries(options);
    options.window = capacities().pending_window;
    options.uncounted_window = capacities().follow_ups;
    // Beyond the quota there is room for orders to resync ranges and tables, which are few and small.
    const auto quota = settings_.journal_quota().bytes;
    const auto orders_room = std::max(quota / 8, kOrdersRoom);
    options.quota_bytes = quota + orders_room;
    // The smallest quota that the setting takes is less than one segment of the usual size.
    options.segment_bytes = std::min(capacities().journal_segment_bytes, quota / 4);
    TRY(auto journal, journal::Journal::open(std::move(options), clock_));
    journal_ = std::move(journal);
    const auto pending = journal_->owed_total();
    Log("journal").info("journal open",
                        {kv("directory", (directory_ / "journal").native()), kv("owed", pending.entries),
                         kv("set_aside", pending.set_aside), kv("bytes", journal_->bytes_on_disk())});
    range_orders_ = std::make_unique<sync::RangeOrders>(*journal_, quota + orders_room / 2);
    follow_ups_ = std::make_unique<sync::FollowUps>(*journal_, settings_.late_writes(), quota + orders_room / 2);
    TRY(failover_records_,
        journal::Journal::open({.directory = directory_ / "failover", .segment_bytes = 4 << 20, .quota_bytes = 1 << 30},
                               clock_));
    coverage_ = std::make_unique<sync::Coverage>(*journal_, *failover_records_);
    at_risk_ = std::make_unique<sync::AtRiskLog>(*failover_records_);
    evidence_.coverage = coverage_.get();
    evidence_.at_risk = at_risk_.get();
    login_verifiers_ = std::make_unique<proxy::LoginVerifiers>(directory_, clock_);
    return ok();
}

void Server::note_start() {
    running_mark_ = directory_ / "running";
    if (std::error_code unknown; std::filesystem::exists(running_mark_, unknown)) {
        log_.warn("the last process on this directory crashed or was killed", {kv("directory", directory_.native())});
    } else if (const auto made = storage::FileSystem::system().create(running_mark_); !made) {
        log_.warn("the next process cannot report a crash of this one", {kv("error", made.error())});
    }
}

Task<Status> Server::await_fleet(StopSignal* stop) {
    AWAIT_VALUE(const auto ring, look_up_ring());
    if (ring->lists_us_first() && !settings_.worker()) co_return ok();
    FleetWait wait(settings_, tls_, place_, settings_.worker() ? std::nullopt : std::optional(ring->first()));
    co_return co_await wait.run(stop);
}

void Server::end_without_state(const Error& why) {
    log_.error("this process cannot use the state; exiting", {kv("error", why)});
    if (state_lost_) state_lost_();
}

std::string Server::connection_mark() const {
    if (place_.etcd) return "etcd:" + place_.etcd->name;
    // A full disk cannot store a new id, and must not prevent the start.
    return store_->directory().id().value_or(store_->directory().run());
}

cluster::ClusterOptions Server::cluster_options(routing::Side side, const std::vector<HostPort>& contacts) {
    const bool is_source = side == routing::Side::source;
    cluster::ClusterOptions options;
    options.pool.cluster = to_string(side);
    // In a chain of two fleets with one name, a cluster is the target of one and the source of the other.
    options.pool.mark = fmt::format("{}:{}", connection_mark(), to_string(side));
    const auto& user = is_source ? settings_.source_user() : settings_.target_user();
    options.pool.credentials = {user, is_source ? settings_.source_password() : settings_.target_password()};
    options.pool.tls = is_source ? tls_.source : tls_.target;
    options.local_datacenter = is_source ? settings_.source_datacenter() : settings_.target_datacenter();
    choose_certificate_login(settings_, side, options);
    options.pool.connections = settings_.connections();
    options.pool.max_groups = settings_.max_pools();
    options.pool.idle_after = settings_.pool_idle();
    // How many may wait is bounded in bytes as well, by --memory-budget: a thousand clients with a burst each are no
    // overload.
    options.pool.max_waiting = 16 * 1024;
    options.pool.connect_timeout = settings_.connect_timeout();
    options.contact_points = contacts;
    options.pool.checks_membership = true;
    options.probe_interval = 500ms;
    const auto& compression = is_source ? settings_.source_compression : settings_.target_compression;
    options.pool.compression = cql::compression_named(compression()).value_or(cql::Compression::none);
    options.far_compression = compression.origin().empty() ? cql::Compression::lz4 : options.pool.compression;
    for (const auto& shard : background_) options.background_shards.push_back(shard.get());
    options.expects_remote_writers = fleet_ && !settings_.local_reads();
    options.remembered = remembered_handshake(directory_, side, !user.empty());
    options.remembered_nodes = remembered_nodes(nodes_file(directory_, options.pool.cluster), contacts);
    options.accept = [this, side](const cluster::Topology& topology) {
        auto known = known_clusters_->check(side, topology);
        if (known && side == routing::Side::source) identity_->learn(topology);
        return known;
    };
    options.request_timeout = settings_.request_timeout();
    return options;
}

Status Server::load_certificates() {
    TRY(tls_, TlsLegs::load(settings_));
    certificates_ = std::make_unique<TlsReloader>(tls_.all());
    certificates_->start();
    collectors_.add([this](metrics::MetricWriter& out) { tls_.collect(out); });
    return ok();
}

Status Server::choose_default_phase() {
    std::optional<routing::Phase> stored = fleet_ ? fleet_->state().default_phase : std::nullopt;
    if (store_) {
        TRY(const auto rest, store_->rest());
        stored = rest.phase;
    }
    const bool is_given = !settings_.phase.origin().empty() || INJECT("app.forget_default_phase");
    default_phase_ = stored && !is_given ? *stored : routing::parse_phase(settings_.phase()).value();
    return ok();
}

Result<cql::KeyspaceMapPtr> Server::keyspace_map() {
    auto stored = fleet_ ? fleet_->state() : control::RoutingState();
    if (store_) {
        TRY(const auto rest, store_->rest());
        stored.default_phase = rest.phase;
        stored.keyspace_map = rest.keyspace_map;
        TRY(stored.migrations, store_->migrations());
    }
    auto map = choose_keyspace_map(settings_, stored.keyspace_map);
    if (!map) return fail(map.error().in("--map-keyspace"));
    TRY(control::check_keyspace_map(stored, map.value().get()));
    return map;
}

Result<bool> Server::can_start_with_either() {
    const auto* stored = fleet_ ? &fleet_->state() : nullptr;
    TRY(cluster_records_, store_ ? store_->clusters() : stored->clusters);
    if (!INJECT("app.forget_clusters")) {
        TRY(known_clusters_->inherit(cluster_records_));
    }
    for (const auto side : routing::kSides)
        known_clusters_->allow(side, cluster_records_[static_cast<std::size_t>(side)].adopted_hosts);
    TRY(const auto migrations, store_ ? store_->migrations() : stored->migrations);
    const auto alone = routing::only(routing::primary_of(default_phase_));
    return std::ranges::any_of(migrations, [alone](const auto& one) { return one.phase != alone; });
}

Task<Status> Server::start_clusters() {
    if (fleet_) {
        AWAIT_OK(fleet_->read_state());
    }
    CO_TRY(choose_default_phase());
    CO_TRY(const bool either_will_do, can_start_with_either());
    CO_TRY(const auto source, contact_points(settings_.source(), "source"));
    CO_TRY(const auto target, contact_points(settings_.target(), "target"));
    std::vector<Shard*> users{&control_};
    for (auto& shard : background_) users.push_back(shard.get());
    for (auto& shard : shards_) users.push_back(shard.get());
    auto source_options = cluster_options(routing::Side::source, source);
    auto target_options = cluster_options(routing::Side::target, target);
    CO_TRY(source_options.routes, node_routes(settings_, routing::Side::source, tls_.source));
    CO_TRY(target_options.routes, node_routes(settings_, routing::Side::target, tls_.target));
    CO_TRY(target_options.pool.keyspace_map, keyspace_map());
    evidence_.clusters_changed = target_options.changed = source_options.changed;
    source_ = std::make_unique<cluster::Cluster>(std::move(source_options), control_, users);
    target_ = std::make_unique<cluster::Cluster>(std::move(target_options), control_, users);
    const bool source_needed = &primary() == source_.get();
    // The cluster that answers must be there, and is waited for; the other one may be down, as it may be at any moment
    // later: applications wait for it only briefly.
    const auto by = Deadline::in(control_.clock(), settings_.start_timeout());
    // After the last tenant the source may be switched off, and nothing is asked of it any more.
    const bool needed_once = default_phase_ == routing::Phase::target_only && !either_will_do;
    const auto patience = needed_once ? Nanos(0) : std::min<Nanos>(settings_.connect_timeout() + 1s, 3s);
    const auto soon = by.or_sooner(Deadline::in(control_.clock(), patience));
    std::vector<Task<Status>> starting;
    starting.push_back(source_->start(source_needed && !either_will_do ? by : soon));
    starting.push_back(target_->start(source_needed || either_will_do ? soon : by));
    const auto started = co_await when_all(std::move(starting));
    if (either_will_do) {
        const auto any_is_up = [this] { return source_->is_connected() || target_->is_connected(); };
        for (const auto side : routing::kSides) {
            const auto& status = started[static_cast<std::size_t>(side)];
            if (status) continue;
            // A rebuilt cluster is adopted through the running proxy. Other lasting errors are in the settings.
            const auto& stranger = (side == routing::Side::source ? source_ : target_)->stranger();
            const bool is_rebuilt = stranger && !known_clusters_->is_of(routing::other(side), *stranger) && any_is_up();
            if (status.error().code == Errc::conflict && !is_rebuilt)
                co_return fail(status.error().in(fmt::format("--{}", routing::to_string(side))));
            if (!cluster_records_[static_cast<std::size_t>(side)].is_retired)
                log_.warn("a cluster is not reachable; retrying", {kv("error", status.error().what)});
        }
        co_await source_->changed().wait_until(by, any_is_up);
        if (any_is_up()) co_return ok();
    }
    const auto& needed = started[source_needed ? 0 : 1];
    const auto& other = started[source_needed ? 1 : 0];
    if (!needed) co_return fail(needed.error().in(fmt::format("--{}", source_needed ? "source" : "target")));
    // A wrong cluster does not get right by waiting for it.
    if (!other && other.error().code == Errc::conflict)
        co_return fail(other.error().in(fmt::format("--{}", source_needed ? "target" : "source")));
    if (!other && !needed_once)
        log_.warn("the other cluster is not reachable; retrying", {kv("error", other.error().what)});
    co_return ok();
}

cluster::Cluster& Server::primary() const {
    return routing::primary_of(default_phase_) == routing::Side::source ? *source_ : *target_;
}

void Server::choose_names(proxy::ProxyOptions& options) const {
    const auto first = [](const std::string& said, const std::string& known) { return said.empty() ? known : said; };
    // A proxy with a new disk has the names from the state, since the source may be gone.
    const auto& source = cluster_records_[static_cast<std::size_t>(routing::Side::source)];
    options.datacenter = first(settings_.datacenter(), first(identity_->datacenter(), source.datacenter));
    options.cluster_name = first(settings_.cluster_name(), first(identity_->cluster_name(), source.name));
    options.rack = first(settings_.rack(), first(identity_->rack(), source.rack));
}

Task<void> Server::schema_loaded() {
    return fleet_ ? fleet_->publish() : workflow_->on_schema();
}

Task<Unit> Server::close_tables_without_ddl() {
    // Only the process with the workflow runs schema changes.
    auto* workflow = fleet_ ? fleet_->workflow() : workflow_.get();
    if (!workflow || !workflow->is_running()) co_return Unit{};
    co_await workflow->coordinator().on_pending_schema();
    if (!fleet_) co_return Unit{};
    // The next leader inherits the stored changes only if they were announced.
    const auto announced = co_await fleet_->announce_pending();
    if (!announced) Log("fleet").warn("cannot announce a pending schema change", {kv("error", announced.error())});
    co_return Unit{};
}

Task<Result<std::string>> Server::check_removal(schema::SchemaObject subject) {
    auto* own = workflow();
    if (!own || !own->is_running()) co_return fail(Errc::shutting_down, "this proxy does not run the workflow");
    co_return co_await own->coordinator().check_removal_of_rows({subject.keyspace, subject.name});
}

Task<Result<std::vector<std::string>>> Server::admit_role_change(std::string text) {
    auto* own = workflow();
    if (!own || !own->is_running()) co_return fail(Errc::shutting_down, "this proxy does not run the workflow");
    co_return co_await own->role_guard().admit(std::move(text));
}

Task<Unit> Server::note_role_change(schema::AppliedRoleChange applied) {
    auto* own = workflow();
    if (own && own->is_running()) co_await own->role_guard().note(std::move(applied));
    co_return Unit{};
}

Task<Result<std::vector<std::string>>> Server::check_target_changes(schema::TargetChanges changes) {
    auto* own = workflow();
    if (!own || !own->is_running()) co_return fail(Errc::shutting_down, "this proxy does not run the workflow");
    co_return co_await own->coordinator().check_target_changes(std::move(changes));
}

Task<Unit> Server::note_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before) {
    if (auto* own = workflow(); own && own->is_running())
        co_await own->coordinator().note_created_on_target(std::move(changes), std::move(before));
    co_return Unit{};
}

Task<void> Server::tell_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before) {
    auto noting = run_on<Unit>(control_, [this, changes, before] { return note_created_on_target(changes, before); });
    co_await std::move(noting);
}

Task<void> Server::on_pending_schema() {
    co_await run_on<Unit>(control_, [this] { return close_tables_without_ddl(); });
}

Task<Status> Server::start_routing() {
    Services services{settings_,     {},
                      *context_,     *proxy_,
                      *owed_,        {source_view_.get(), target_view_.get()},
                      *roles_,       *clocks_,
                      evidence_,     *failover_records_,
                      default_phase_};
    services.write_keeper = write_keeper_.get();
    services.record = record_.get();
    services.build = build_.version + (build_.commit.empty() ? "" : " (" + build_.commit + ")");
    for (const auto& shard : background_) services.background.push_back(shard.get());
    if (fleet_) return fleet_->join(std::move(services), failover_records_.get(), build_);
    workflow_ = std::make_unique<Workflow>(std::move(services), std::move(*store_), nullptr);
    store_.reset();
    return workflow_->start();
}

Task<Result<proxy::ProxyRingPtr>> Server::look_up_ring() {
    CO_TRY(const auto listen, listen_address(settings_));
    const auto by = Deadline::in(control_.clock(), settings_.start_timeout());
    Worker resolver("names");
    for (;;) {
        auto ring = co_await resolver.run([settings = &settings_, listen] { return proxy_ring(*settings, listen); });
        // DNS may hear of a new name later than we do.
        if (ring || ring.error().code != Errc::unavailable || by.passed(control_.clock().now())) co_return ring;
        co_await sleep(kLookUpAgain);
    }
}

Task<Status> Server::start_workers() {
    source_view_ = std::make_unique<LiveClusterView>(*source_, routing::Side::source, *known_clusters_);
    target_view_ = std::make_unique<LiveClusterView>(*target_, routing::Side::target, *known_clusters_);
    const auto was_cleared = [this](const sync::OwedResync& rows, std::int64_t since) {
        return context_->owed_schema->was_cleared_since(rows.keyspace, rows.table, since);
    };
    owed_ = std::make_unique<control::OwedWrites>(*journal_, *range_orders_, *follow_ups_, was_cleared);
    prepared_ = std::make_unique<proxy::PreparedRegistry>(65536);
    prepared_store_ = std::make_unique<proxy::PreparedStore>(directory_, *prepared_);
    context_ = std::make_unique<proxy::ProxyContext>();
    for (auto* view : {source_view_.get(), target_view_.get()}) view->show_denials_of(context_->restricted_roles);
    CO_TRY(context_->options.listen, listen_address(settings_));
    AWAIT_VALUE(context_->options.ring, look_up_ring());
    choose_names(context_->options);
    context_->options.record_keyspace = settings_.record_keyspace();
    context_->options.refuses_clients = settings_.worker();
    context_->options.request_timeout = settings_.request_timeout();
    context_->options.schema_timeout = settings_.schema_timeout();
    context_->options.speculate_after = settings_.speculate_after();
    context_->options.shadow_timeout = settings_.shadow_timeout();
    // The timer fires a little late.
    context_->options.max_hold = settings_.max_hold() * 9 / 10;
    context_->options.hold_follows_distance = settings_.max_hold.origin().empty();
    context_->login_verifiers = login_verifiers_.get();
    context_->options.shadow_consistency = consistency_named(settings_.shadow_consistency());
    if (settings_.on_shadow_failure() == "strict") context_->options.on_shadow_failure = proxy::OnShadowFailure::strict;
    if (settings_.durability() == "intent") context_->options.durability = proxy::Durability::intent;
    context_->options.max_frame_bytes = static_cast<std::uint32_t>(settings_.max_frame().bytes);
    context_->options.newest_version = static_cast<cql::ProtocolVersion>(settings_.newest_protocol());
    auto& logins = context_->options.logins;
    logins.shadow =
        settings_.shadow_login() == "client" ? proxy::LoginPolicy::Shadow::client : proxy::LoginPolicy::Shadow::service;
    if (!settings_.login_map().empty()) {
        CO_TRY(read_login_map(settings_.login_map(), logins));
    }
    context_->reads->set_share(settings_.shadow_reads().per_million);
    context_->clusters[0] = source_.get();
    context_->clusters[1] = target_.get();
    context_->owed_schema = std::make_shared<schema::OwedSchema>(schema_ledger_.get());
    context_->on_pending_schema = [this] { return on_pending_schema(); };
    context_->check_removal = [this](const schema::SchemaObject& subject) {
        return run_on<Result<std::string>>(control_, [this, subject] { return check_removal(subject); });
    };
    context_->roles.admit = [this](const std::string& text) {
        return run_on<Result<std::vector<std::string>>>(control_, [this, text] { return admit_role_change(text); });
    };
    context_->roles.note = [this](const schema::AppliedRoleChange& applied) {
        return run_on<Unit>(control_, [this, applied] { return note_role_change(applied); });
    };
    context_->target_guard.objections = [this](const schema::TargetChanges& changes) {
        return run_on<Result<std::vector<std::string>>>(control_,
                                                        [this, changes] { return check_target_changes(changes); });
    };
    context_->target_guard.note_created = std::bind_front(&Server::tell_created_on_target, this);
    context_->journal = journal_.get();
    context_->recent_writes = evidence_.recent_writes;
    context_->range_orders = range_orders_.get();
    context_->follow_ups = follow_ups_.get();
    context_->observations = evidence_.observations;
    context_->key_only_rows = evidence_.key_only_rows;
    context_->cell_removals = evidence_.cell_removals;
    context_->floors = evidence_.floors;
    CO_TRY(apply_choices());
    context_->options.journal_quota = settings_.journal_quota().bytes;
    context_->options.replay_bytes = memory_.journal;
    context_->options.journal_most_entries =
        std::min<std::uint64_t>(memory_.journal / journal::kMemoryPerOwed, capacities().pending_entries);
    context_->tls = tls_.listen;
    context_->client_files = client_files_;
    context_->prepared = prepared_.get();
    auto& leader = context_->options.leader;
    leader.tls = tls_.proxies;
    leader.connections = settings_.connections();
    leader.max_groups = settings_.max_pools();
    leader.idle_after = settings_.pool_idle();
    leader.max_waiting = 16 * 1024;
    auto datacenters = cql::ddl::parse_datacenter_names(settings_.map_datacenter());
    if (!datacenters) co_return fail(datacenters.error().in("--map-datacenter"));
    context_->ddl[0].datacenters = std::move(datacenters.value().to_source);
    context_->ddl[1].datacenters = std::move(datacenters.value().to_target);
    for (auto& ddl : context_->ddl) ddl.tablets_off = settings_.tablets_off();
    std::vector<Shard*> serving;
    for (auto& shard : shards_) serving.push_back(shard.get());
    proxy_ = std::make_unique<proxy::Proxy>(*context_, serving);
    write_keeper_->start(*context_, *proxy_, *background_.front());

    collectors_.add([times = context_->answer_times](metrics::MetricWriter& out) {
        for (const auto side : {routing::Side::source, routing::Side::target})
            out.histogram("penumbra_answer_seconds", "Latency of client requests on each cluster.",
                          times->own_sum(side), {{"cluster", routing::to_string(side)}});
    });
    collectors_.add([served = context_->served](metrics::MetricWriter& out) { served->collect(out); });
    collectors_.add([reads = context_->reads](metrics::MetricWriter& out) { reads->collect(out); });
    collectors_.add([this](metrics::MetricWriter& out) { collect_process(out, build_); });
    make_roles();
    make_clock_watch();
    // The replay begins with the routes, and a wrong clock would shorten its TTLs.
    co_await clocks_->set_own_clock();
    // The routes are known before anybody is served: a request under no epoch would be sent where it must not go.
    AWAIT_OK(start_record_watch());
    AWAIT_OK(start_routing());
    record_->on_closures([this] { return schema_loaded(); });
    // Once before anybody is served: the first timestamp must not lie behind either.
    co_await clocks_->lead_on();
    clocks_->start();
    clock_mark_->start(*clocks_);
    collectors_.add([this](metrics::MetricWriter& out) { clocks_->collect(out); });
    for (auto* cluster : {source_.get(), target_.get()}) {
        cluster->on_schema([this](cql::SchemaPtr) { return schema_loaded(); });
    }
    // Of both clusters each change would be told twice.
    for (const auto side : routing::kSides) {
        context_->cluster(side).on_schema_event([this, side](const Bytes& frame) {
            if (proxy::shows_schema_event(*proxy_->router(), side, frame)) proxy_->push_schema_event(frame);
        });
    }
    roles_->start();
    if (!fleet_) co_return co_await workflow_->start_upkeep();
    // What was loaded since the first router was made told nobody, and a table unknown to routing is not shadowed.
    co_await schema_loaded();
    co_return ok();
}

Task<Status> Server::start_record_watch() {
    const auto& ring = *context_->options.ring;
    CO_TRY(auto columns, routing::TenantColumns::make(settings_.tenant_column(), settings_.tenant_rules()));
    control::RecordWatch::Options watching{.clusters = {source_.get(), target_.get()},
                                           .keyspace = settings_.record_keyspace(),
                                           .default_phase = default_phase_,
                                           .columns = std::move(columns),
                                           .is_fleet = fleet_ != nullptr,
                                           .is_forced = settings_.force(),
                                           .data_plane = settings_.worker() ? nullptr : proxy_.get()};
    watching.self.place = fmt::format("{} on {}", to_string(ring.self().address), host_name());
    watching.self.host = ring.self().address.host();
    for (const auto& node : ring.nodes()) watching.self.addresses.push_back(to_string(node.address));
    if (fleet_) {
        watching.stored = [this] {
            const auto& state = fleet_->state();
            // A state of an earlier release gets its id from the next leader.
            const bool lacks_id = state.service.identity.id.empty() && state.default_phase;
            return lacks_id ? std::nullopt : std::optional(state.service.identity);
        };
    } else {
        CO_TRY(const auto service, store_->service());
        watching.stored = [identity = service.identity] { return std::optional(identity); };
    }
    record_ = std::make_unique<control::RecordWatch>(std::move(watching));
    co_await record_->start();
    co_return ok();
}

void Server::make_clock_watch() {
    control::ClockWatch::Options watching;
    watching.allowed_skew = settings_.allowed_skew();
    watching.own_clock = &clock_;
    clock_mark_ = std::make_unique<ClockMark>(directory_);
    watching.written_at = clock_mark_->read();
    if (fleet_) watching.proxies_ahead = [this] { return fleet_->clocks_ahead(); };
    watching.has_mixed_writes = [latest = context_->latest_timestamps] { return latest->has_mixed_writes(); };
    clocks_ = std::make_unique<control::ClockWatch>(*source_view_, *target_view_, *proxy_, watching);
}

void Server::make_roles() {
    roles_ = std::make_unique<ClusterRoles>(
        ClusterRoles::Dependencies{.clusters = {source_.get(), target_.get()},
                                   .known = *known_clusters_,
                                   .pending_schema = *context_->owed_schema,
                                   .directory = directory_,
                                   .default_phase = default_phase_,
                                   .has_login_map = !settings_.login_map().empty(),
                                   .records =
                                       [this] {
                                           if (auto* own = workflow(); own && own->is_running())
                                               return own->coordinator().cluster_records();
                                           return fleet_ ? fleet_->state().clusters : cluster_records_;
                                       },
                                   .lacks_roles =
                                       [this](routing::Side side) {
                                           const auto* own = workflow();
                                           return fleet_ && !(own && own->is_running()) &&
                                                  schema::has_role_change(fleet_->state().service.pending_ddl, side);
                                       },
                                   .router = [this] { return proxy_->router(); },
                                   .publish = [this] { return schema_loaded(); }});
}

Task<Status> Server::start_serving() {
    login_watch_ =
        std::make_unique<proxy::LoginWatch>(*context_, *login_verifiers_, routing::primary_of(default_phase_));
    co_await login_watch_->start();
    auto bound = co_await proxy_->listen();
    if (!bound) co_return fail(bound.error().in("--listen"));
    CO_TRY(const auto endpoint, std::move(bound));
    proxy::PeerWatch::Options watching;
    watching.tls = tls_.proxies;
    peers_ = std::make_unique<proxy::PeerWatch>(
        context_->options.ring,
        [this](proxy::ProxiesUp up, proxy::PeerChange change) { proxy_->set_peers(up, change); }, std::move(watching));
    peers_->start();
    collectors_.add([this](metrics::MetricWriter& out) {
        if (const auto* running = workflow()) running->collect(out);
        if (fleet_) fleet_->collect(out);
    });
    collectors_.add([this](metrics::MetricWriter& out) { collect_clients(out); });
    recent_answers_ = std::make_unique<proxy::RecentAnswers>(context_->answer_times);
    listening_ = endpoint;
    if (workflow_) {
        AWAIT_OK(workflow_->start_rollouts());
    }
    CO_TRY(const auto admin_endpoint, start_admin());
    log_.info("serving", {kv("listen", endpoint), kv("admin", admin_endpoint), kv("shards", shards_.size())});
    co_return ok();
}

Result<Endpoint> Server::start_admin() {
    auto admin_at = Endpoint::parse(settings_.admin(), 8080);
    if (!admin_at) return fail(admin_at.error().in("--admin"));
    admin::AdminOptions options;
    TRY(options.guard.access, admin_access(settings_));
    options.guard.names = settings_.admin_names();
    options.version = build_.version;
    options.commit = build_.commit;
    options.listen = listening_;
    options.collectors = &collectors_;
    options.data_plane = proxy_.get();
    options.clusters = {source_view_.get(), target_view_.get()};
    if (fleet_) options.fleet = fleet_->admin_view();
    admin_ = std::make_unique<admin::AdminServer>(control_, std::move(options));
    admin::ApiOptions api{build_.version, listening_, control_.clock().now(), &settings_.registry};
    api.commit = build_.commit;
    api.answers = [this](routing::Side side) { return recent_answers_->of(side); };
    if (fleet_) {
        fleet_->serve(*admin_, std::move(api), [this](const Error& why) { end_without_state(why); });
    } else {
        workflow_->attach(*admin_, std::move(api));
    }
    http::ServerOptions http;
    http.tls = tls_.admin;
    return admin_->listen(admin_at.value(), std::move(http));
}

void Server::collect_clients(metrics::MetricWriter& out) const {
    out.counter("penumbra_clients_refused_total",
                "Client connections refused to keep file descriptors for the clusters, the journal and the admin API.",
                client_files_->refused());
    out.gauge("penumbra_client_files", "Number of open files above which new clients are refused.",
              static_cast<double>(client_files_->for_clients()));
    out.counter("penumbra_prepared_not_kept_total",
                "Prepared statements that could not be stored. Drivers prepare them again after a restart.",
                prepared_store_->not_kept());
}

Task<Status> Server::start(StopSignal* stop) {
    AWAIT_OK(start_replaying(stop));
    co_return co_await start_serving();
}

control::OwedWrites& Server::owed() {
    return *owed_;
}

Task<Status> Server::start_replaying(StopSignal* stop) {
    CO_TRY(load_certificates());
    CO_TRY(check_memory(settings_, shards_.size(), machine_.memory));
    CO_TRY(open_state());
    if (fleet_) {
        const auto by = Deadline::in(control_.clock(), settings_.start_timeout());
        AWAIT_OK(fleet_->enter(build_.version, settings_.worker(), by, stop));
    }
    CO_TRY(open_directory());
    if (fleet_) {
        AWAIT_OK(await_fleet(stop));
    }
    AWAIT_OK(start_clusters());
    co_return co_await start_workers();
}

Task<void> Server::stop() {
    const auto by = Deadline::in(control_.clock(), settings_.stop_timeout());
    if (workflow_) co_await workflow_->stop_rollouts();
    if (roles_) co_await roles_->stop();
    // The rest of the time is for the requests in flight.
    if (fleet_) co_await fleet_->leave(Deadline::in(control_.clock(), settings_.stop_timeout() * 4 / 5));
    if (admin_) co_await admin_->stop();
    recent_answers_.reset();
    if (clocks_) co_await clocks_->stop();
    if (peers_) co_await peers_->stop();
    peers_.reset();
    if (proxy_) co_await proxy_->stop(by);
    if (clock_mark_) co_await clock_mark_->stop();
    if (login_watch_) co_await login_watch_->stop();
    for (auto* cluster : {source_.get(), target_.get()}) {
        if (cluster) cluster->on_schema({});
        if (cluster) cluster->on_schema_event({});
    }
    if (record_) record_->on_closures({});
    if (workflow_) co_await workflow_->stop();
    if (record_) co_await record_->stop();
    if (fleet_) co_await fleet_->stop();
    if (write_keeper_) co_await write_keeper_->stop();
    clocks_.reset();
    workflow_.reset();
    admin_.reset();
    record_.reset();
    source_view_.reset();
    target_view_.reset();
    if (source_) {
        co_await source_->stop();
        co_await target_->stop();
    }
    if (certificates_) co_await certificates_->stop();
    proxy_.reset();
    prepared_store_.reset();
    if (range_orders_) range_orders_->stop();
    if (follow_ups_) follow_ups_->stop();
    failover_records_.reset();
    journal_.reset();
    if (std::error_code error; !running_mark_.empty() && !std::filesystem::remove(running_mark_, error) && error)
        log_.warn("the next process will report a crash", {kv("error", error.message())});
    store_.reset();
}

namespace {

/// Reports the progress of the replay every 5 s, and ends when only rejected writes are left.
Task<int> replay_all(Server* server, StopSignal* stop) {
    const auto& changed = server->owed().changed();
    for (auto report_at = Shard::here().now(); !stop->requested();) {
        const auto seen = changed.version();
        const auto owed = server->owed().total();
        if (owed.entries == owed.set_aside) {
            std::printf("nothing is pending any more%s\n",
                        owed.set_aside > 0 ? fmt::format("; {} writes were rejected: `penumbra serve`, then "
                                                         "`penumbra rejected list`",
                                                         owed.set_aside)
                                                 .c_str()
                                           : "");
            co_return owed.set_aside == 0 ? 0 : 1;
        }
        if (Shard::here().now() >= report_at) {
            report_at = Shard::here().now() + 5s;
            for (const auto side : {routing::Side::source, routing::Side::target}) {
                const auto counts = server->replay_counts(side);
                if (counts.acknowledged == 0 && !counts.paused) continue;
                std::fprintf(stderr, "%s: %llu replayed, %.0f/s%s\n", std::string(routing::to_string(side)).c_str(),
                             static_cast<unsigned long long>(counts.acknowledged), counts.per_second,
                             counts.paused ? "; paused, retrying" : "");
            }
            std::fprintf(stderr, "%llu writes are pending\n",
                         static_cast<unsigned long long>(owed.entries - owed.set_aside));
        }
        co_await sleep(100ms, stop);  // A count takes the journal's lock, so the entries of this time share one.
        co_await changed.wait(seen, Deadline{report_at}, stop);
    }
    std::fprintf(stderr, "penumbra: stopped; the remaining writes stay pending\n");
    co_return 1;
}

/// The life of the process as one coroutine on the control shard.
Task<void> live(Server* server, Purpose purpose, StopSignal* stop, int* exit_status, bool* ended) {
    auto starting = purpose == Purpose::serve ? server->start(stop) : server->start_replaying(stop);
    const auto started = co_await std::move(starting);
    if (started && purpose == Purpose::replay) {
        *exit_status = co_await replay_all(server, stop);
    } else if (started) {
        while (!stop->requested()) {
            co_await sleep(10s, stop);  // The memory that was freed in this time is released together.
            release_free_memory();
        }
    } else {
        std::fprintf(stderr, "penumbra: %s\n", started.error().what.c_str());
        *exit_status = exit_status_of(started.error());
    }
    co_await server->stop();
    if (started && purpose == Purpose::serve) Log("penumbra").info("stopped", {kv("exit_status", *exit_status)});
    *ended = true;
}

/// What the end may take besides requests in flight.
constexpr Nanos kEnding = 5s;

/// A disk that hangs holds the threads that write to it, and they would hold the process.
[[noreturn]] void end_at_once() {
    Log("penumbra")
        .error(
            "shutdown timed out, so the next start reports a crash; check the disk of --state. Every acknowledged "
            "write is on disk",
            {kv("exit_status", 1)});
    _exit(1);
}

}  // namespace

int run_server(Settings& settings, const Build& build, Purpose purpose) {
    if (purpose == Purpose::replay && !settings.fleet_address().empty()) {
        std::fprintf(stderr, "penumbra: in a fleet the leader replays pending writes; run `penumbra serve` instead\n");
        return 2;
    }
    // Signals are taken by one thread that turns them into a message; every other thread has them blocked from its
    // start.
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);
    signal(SIGPIPE, SIG_IGN);
    const auto open_files = raise_open_files();
    tune_allocator();

    OwnClock clock;
    Shard control("control", clock);
    StopSignal stop;
    std::atomic<bool> over{false};
    int exit_status = 0;
    {
        Server server(settings, clock, control, build, open_files);
        server.when_state_is_lost([&exit_status] {
            exit_status = 1;
            ::kill(::getpid(), SIGTERM);  // the one way to end, with its deadline
        });
        FileWatch files(settings);
        std::thread listener([&] {
            // The tick checks the deadline of a stop, and polls the files that another process may replace.
            const timespec tick{0, 200'000'000};
            Deadline end_by;
            for (;;) {
                if (end_by.passed(Clock::system().now())) end_at_once();
                siginfo_t sent{};
                const int signal = sigtimedwait(&signals, &sent, &tick);
                if (over) return;
                if (signal == SIGHUP || (signal <= 0 && files.have_changed())) {
                    control.post([&server, &settings, signal, next = read_again(settings)] {
                        if (signal == SIGHUP) server.reload_certificates();
                        server.reload(settings, next);
                    });
                } else if (signal > 0) {
                    if (sent.si_pid != ::getpid())
                        Log("penumbra").info("stopping", {kv("signal", signal == SIGINT ? "SIGINT" : "SIGTERM")});
                    control.post([&stop] { stop.request(); });
                    end_by = end_by.or_sooner(Deadline::in(Clock::system(), settings.stop_timeout() + kEnding));
                }
            }
        });
        Gate gate;
        bool begun = false;
        bool ended = false;
        control.run([&] {
            if (!std::exchange(begun, true)) gate.spawn(live(&server, purpose, &stop, &exit_status, &ended));
            return ended && gate.holders() == 0;
        });
        over = true;
        ::kill(::getpid(), SIGTERM);  // wakes the listener
        listener.join();
    }
    return exit_status;
}

}  // namespace penumbra::app
