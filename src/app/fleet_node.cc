#include "app/fleet_node.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "base/host_name.h"
#include "control/model/object_owners.h"
#include "member/abandoned_write_call.h"
#include "member/calls.h"
#include "member/closure_call.h"
#include "member/fleet_report.h"
#include "member/founding.h"
#include "member/late_write_call.h"
#include "member/lease_codec.h"
#include "member/protocol_check.h"
#include "upgrade/files/directory.h"

namespace penumbra::app {

namespace {

/// The admin address as followers name it to operators. One that listens everywhere is reached where the proxy is.
std::string admin_for_others(const std::string& listen, const Endpoint& fleet_address, bool tls) {
    auto shown = listen;
    const auto at = Endpoint::parse(listen, 8080);
    if (at && (at.value().host() == "0.0.0.0" || at.value().host() == "::"))
        shown = to_string(Endpoint::from_address(fleet_address.address(), at.value().port()).value());
    return (tls ? "https://" : "") + shown;
}

/// Takes over which migrations have failed over. Returns whether that has changed.
bool update_failovers(std::vector<control::Migration>& known, const std::vector<control::Migration>& stored) {
    std::map<routing::ScopeId, std::optional<control::WallMicros>> times;
    for (const auto& migration : stored) times.emplace(migration.id, migration.sync.failed_over_at);
    bool has_changed = false;
    for (auto& migration : known) {
        const auto found = times.find(migration.id);
        if (found != times.end())
            has_changed |= std::exchange(migration.sync.failed_over_at, found->second) != found->second;
    }
    return has_changed;
}

}  // namespace

Result<std::unique_ptr<FleetNode>> FleetNode::open(const Settings& settings, const TlsLegs& tls,
                                                   control::StatePlace place) {
    TRY(place.fleet_directory, storage::StateDirectory::open(place.directory));
    TRY(const auto self, member::member_id(*place.fleet_directory));
    return std::make_unique<FleetNode>(tls, std::move(place), self, settings.worker());
}

FleetNode::FleetNode(const TlsLegs& tls, control::StatePlace place, fleet::MemberId self, bool is_worker)
    : tls_(tls),
      place_(std::move(place)),
      self_(self),
      store_(*place_.etcd, is_worker ? std::filesystem::path() : place_.directory, self) {}

Task<Status> FleetNode::enter(std::string version, bool is_worker, Deadline by, StopSignal* stop) {
    // A proxy that is refused leaves its directory as it is, so the release before can still start on it.
    AWAIT_OK(member::enter_protocol(*place_.etcd, std::move(version), is_worker, by, stop));
    CO_TRY(upgrade::upgrade_files(*place_.fleet_directory, upgrade::Proxy::member));
    co_return member::found_fleet_again(place_, self_);
}

Result<member::MembershipOptions> FleetNode::options(const Build& build) const {
    const auto& settings = with_->settings;
    const auto& shown = with_->context.options;
    const auto address = Endpoint::parse(settings.fleet_address(), shown.listen.port());
    if (!address) return fail(address.error().in("--fleet-address"));
    member::MembershipOptions options;
    options.self = self_;
    // Behind a load balancer all proxies advertise one address.
    if (shown.ring->nodes().size() > 1 && !settings.worker()) {
        for (const auto& node : shown.ring->nodes()) options.seats.push_back(to_string(node.address));
    }
    options.address = {address.value(), admin_for_others(settings.admin(), address.value(), tls_.admin != nullptr),
                       to_string(options.seats.empty() ? address.value() : shown.ring->self().address), build.version,
                       shown.datacenter.empty() ? settings.source_datacenter() : shown.datacenter};
    options.address.commit = build.commit;
    options.address.is_worker = settings.worker();
    options.address.host = host_name();
    options.tls = tls_.proxies;
    options.is_forced = settings.force();
    options.wall_clock = &Shard::here().clock();
    return options;
}

Task<Status> FleetNode::join(Services services, journal::Journal* records, Build build) {
    auto& context = with_.emplace(std::move(services)).context;
    backlog_.emplace(member::Backlog::Stores{*context.journal, *records, *context.range_orders, *context.follow_ups,
                                             *context.owed_schema});
    const bool is_worker = with_->settings.worker();
    if (is_worker && !backlog_->is_empty()) {
        co_return fail(Errc::conflict,
                       "--worker: the journal in --data has pending writes. Start this process without --worker until "
                       "it has handed them to the leader");
    }
    CO_TRY(auto of_member, options(build));
    AWAIT_OK(context.owed_schema->load());

    const auto by = Deadline::in(Shard::here().clock(), with_->settings.start_timeout());
    // A proxy that was added beside a single process must not begin with another state than that one has.
    std::optional<fleet::Record> first;
    if (context.options.ring->lists_us_first() && !is_worker) first = member::first_record(state(), self_);
    AWAIT_OK(store_.require_record(first));

    member::MemberProcess process;
    process.follow = [this](std::shared_ptr<const fleet::Record> record) { return follow(std::move(record)); };
    process.pending = [this] { return pending(); };
    process.tables = [this] { return written_tables(); };
    process.called = [this](fleet::MemberId from, Bytes call) { return answer(from, std::move(call)); };
    process.collect_late_writes = [this] {
        return member::collect_late_writes(membership_.get(), with_->context.follow_ups);
    };
    membership_ = std::make_unique<member::Membership>(std::move(of_member), store_, with_->proxy, std::move(process));
    sender_.emplace(*membership_, *backlog_);
    connect_shares();
    context.on_message = [this](std::string body) { membership_->hear(std::move(body)); };
    context.on_call = [this](std::string body) { return membership_->answer_call(std::move(body)); };
    context.await_closures = [this, &control = Shard::here()] {
        return run_on<Status>(control, [this] { return await_closures(); });
    };
    context.await_abandoned_writes = [this, &control = Shard::here()](routing::Side side) {
        return run_on<bool>(control, [this, side] { return await_abandoned_writes(side); });
    };
    auto started = co_await membership_->start(by);
    co_return started;
}

void FleetNode::connect_shares() {
    auto& context = with_->context;
    member::ShareGiver::Workflow workflow;
    workflow.is_running = [this] { return takes_journals_ && workflow_term_ == membership_->member().record().term; };
    workflow.doubt = [this](fleet::Scopes ids) { return receiver_->doubt_follower(std::move(ids)); };
    context.followers = &giver_.emplace(*membership_, with_->proxy, context, std::move(workflow));
    giver_->start();
    holder_.emplace(*membership_, with_->proxy, context, *backlog_);
    context.want_share = [this, &control = Shard::here()](routing::ScopeId id) {
        control.post([this, id] { holder_->want(id); });
    };
}

Task<Result<std::string>> FleetNode::answer(fleet::MemberId from, Bytes call) {
    const auto text = text_of(call);
    if (text.starts_with(member::kShareCall)) {
        auto report = co_await holder_->answer(from, std::move(call));
        co_return report;
    }
    if (text.starts_with(member::kLeaseCall)) {
        if (!leases_) co_return fail(Errc::unavailable, "this proxy is starting");
        CO_TRY(auto order, member::decode_lease_order(call));
        CO_TRY(const auto report, leases_->carry_out(std::move(order)));
        co_return member::encode_lease_report(report);
    }
    if (text == member::kShareRequest) {
        giver_->on_request();
    } else if (text == member::kClosureCall) {
        AWAIT_OK(read_closures());
    } else if (text.starts_with(member::kUsageCall)) {
        CO_TRY(member::receive_usage(call, *with_->context.usage));
    } else if (text == member::kLateWriteCall) {
        CO_TRY(member::answer_late_write_call(*with_->context.follow_ups));
    } else if (const auto side = member::side_of_abandoned_write_call(call)) {
        const auto hold = watching_.try_hold();
        if (!hold) co_return fail(Errc::shutting_down, "a proxy is stopping");
        co_return co_await member::answer_abandoned_write_call(&with_->context, *side);
    } else {
        if (!receiver_ || !takes_journals_) co_return fail(Errc::unavailable, "this proxy does not run the workflow");
        AWAIT_OK(receiver_->receive(from, std::move(call)));
    }
    co_return std::string();
}

void FleetNode::collect(metrics::MetricWriter& out) const {
    out.counter("penumbra_leased_rows_total", "Rows that this proxy has copied or compared for the leader.",
                leases_ ? leases_->rows() : 0);
}

fleet::Scopes FleetNode::pending() const {
    fleet::Scopes shadowed;
    if (backlog_->is_empty()) return shadowed;
    for (const auto& [id, scope] : membership_->member().record().scopes) {
        if (routing::is_shadowed(scope.phase)) shadowed.insert(shadowed.end(), id);
    }
    return backlog_->scopes(shadowed);
}

fleet::Scopes FleetNode::written_tables() {
    auto& recent = *with_->context.recent_writes;
    const auto& record = membership_->member().record();
    if (std::exchange(inherited_term_, record.term) != record.term) {
        // The journal of the last leader may be lost from the start. A term without a leader may lie in between.
        if (!record.journals.empty()) {
            const auto& last = record.journals.rbegin()->second;
            if (last.member != self_) recent.forget_earlier_terms();
            recent.tables().note(member::tables_of(last), recent.now());
        }
        for (const auto side : routing::kSides) recent.inherit(side, {});
    }
    // Their entries may arrive at any time.
    recent.tables().note(member::awaited_tables(record), recent.now());
    auto ids = giver_->announced();
    ids.merge(recent.tables().all().encode());
    return ids;
}

std::vector<routing::Side> FleetNode::clusters_down() const {
    std::vector<routing::Side> down;
    std::ranges::copy_if(routing::kSides, std::back_inserter(down),
                         [this](auto side) { return !with_->context.cluster(side).is_connected(); });
    return down;
}

admin::AdminOptions::Fleet FleetNode::admin_view() {
    admin::AdminOptions::Fleet view;
    view.leader = [this] {
        const auto leader = membership_->leader();
        return leader ? leader->admin : std::string();
    };
    view.is_ready = [this] {
        if (!with_->record->stopped().empty()) return false;
        const auto is_up = [this](routing::Phase phase) {
            return with_->views[static_cast<std::size_t>(routing::primary_of(phase))]->status().nodes_up > 0;
        };
        return is_up(with_->default_phase()) || std::ranges::any_of(migrations_, is_up, &control::Migration::phase);
    };
    view.status = [this] { return member::fleet_status(*membership_, store_, clusters_down()); };
    return view;
}

// ---- routes

control::Schemas FleetNode::schemas() const {
    const auto& clusters = with_->context;
    return {clusters.cluster(routing::Side::source).schema(), clusters.cluster(routing::Side::target).schema()};
}

Task<Status> FleetNode::read_migrations() {
    auto tables = control::user_tables(schemas());
    AWAIT_OK(store_.refresh());
    migrations_ = state().migrations;
    for (const auto& [name, record] : state().tables) tables.insert(name);
    earlier_tables_ = std::move(tables);
    if (state().default_phase) {
        CO_TRY(tenant_columns_, routing::TenantColumns::parse(state().tenant_column));
    }
    co_return ok();
}

std::vector<routing::ClosedTable> FleetNode::undecided_tables() const {
    return control::undecided_tables(earlier_tables_, schemas(), migrations_);
}

Status FleetNode::check_keyspace_map() const {
    const auto& map = with_->context.cluster(routing::Side::target).options().pool.keyspace_map;
    // As the next leader, this proxy would replace the stored map by one that no operator gave it.
    if (with_->settings.map_keyspace.origin().empty() && state().keyspace_map != (map ? map->text() : ""))
        return fail(Errc::conflict, "the fleet's map-keyspace has changed; start this proxy again");
    return control::check_keyspace_map(state(), map.get());
}

Task<Status> FleetNode::follow(std::shared_ptr<const fleet::Record> record) {
    Status read = ok();
    if (!workflow_routes_ && (!followed_ || !record->has_same_scopes_as(*followed_))) read = co_await read_migrations();
    if (workflow_routes_)
        co_return record->term == workflow_term_ ? Status(ok()) : fail(Errc::cancelled, "the workflow is stopping");
    CO_TRY(read);
    CO_TRY(check_keyspace_map());
    followed_ = record;
    // No request of the new term is served before this returns.
    const bool is_new_term = std::exchange(routed_term_, record->term) != record->term;
    if (is_new_term) unreviewed_until_ = backlog_->next_id();
    co_await publish();
    if (!is_new_term || !membership_->member().is_leader()) co_return ok();
    // The former leader was applying pending writes to a new primary. Clients wait until its journal is here.
    std::vector<routing::ScopeId> unfinished;
    for (const auto& migration : migrations_) {
        if (migration.sync.is_promoting && record->awaits(migration.id)) unfinished.push_back(migration.id);
    }
    if (unfinished.empty()) co_return ok();
    paused_until_ = Shard::here().now() + member::JournalReceiver::kPatience;
    // No request of theirs is in flight, so the cluster does not matter.
    auto paused = co_await with_->proxy.pause(unfinished, routing::Side::source, Nanos(0));
    paused_.insert(paused_.end(), unfinished.begin(), unfinished.end());
    co_return paused;
}

routing::Closures FleetNode::closures() const {
    std::vector<const control::Migration*> stored;
    stored.reserve(state().migrations.size());
    for (const auto& migration : state().migrations) stored.push_back(&migration);
    const auto columns = tenant_columns_.value_or(with_->tenant_columns());
    auto closed = control::disputed_tables(state().tables, schemas(), columns, stored);
    std::ranges::move(undecided_tables(), std::back_inserter(closed));
    auto all = control::closures_of(state().service, std::move(closed), stored);
    with_->record->add_closures(all);
    return all;
}

routing::OwnershipPtr FleetNode::ownership() const {
    const auto side = routing::other(routing::primary_of(with_->default_phase()));
    if (!with_->context.lends_login(side)) return nullptr;
    std::vector<const control::Migration*> stored;
    stored.reserve(state().migrations.size());
    for (const auto& migration : state().migrations) stored.push_back(&migration);
    return control::ownership_on(side,
                                 {state().tables, state().service, stored, schemas(), state().clusters[0].is_retired});
}

bool FleetNode::has_new_ownership() const {
    const auto now = ownership();
    const auto routed = with_->proxy.router()->ownership();
    return now && (!routed || *routed != *now);
}

Task<Status> FleetNode::await_closures() {
    const auto hold = watching_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "the leader is stopping");
    auto tables = with_->context.owed_schema->closed_tables();
    if (tables.empty() && !with_->context.lends_login(routing::Side::target)) co_return ok();
    auto closing = member::await_closures(membership_.get(), &store_, std::move(tables));
    auto closed = co_await std::move(closing);
    co_return closed;
}

Task<bool> FleetNode::await_abandoned_writes(routing::Side side) {
    const auto hold = watching_.try_hold();
    if (!hold) co_return false;
    const bool have_none = co_await member::await_abandoned_writes(membership_.get(), side);
    co_return have_none;
}

Task<Status> FleetNode::read_closures() {
    const auto hold = watching_.try_hold();
    if (!hold) co_return fail(Errc::shutting_down, "a proxy is stopping");
    AWAIT_OK(store_.refresh());
    if (!followed_ || workflow_routes_) co_return fail(Errc::unavailable, "a proxy does not follow the leader yet");
    co_await publish();
    co_return ok();
}

Task<void> FleetNode::publish() {
    if (workflow_routes_) {
        // A workflow that starts or stops is followed by another publication.
        if (workflow_->is_running()) co_await workflow_->on_schema();
        co_return;
    }
    control::RouterBuilder::Input input{routing::Epoch(0), with_->default_phase(),
                                        tenant_columns_.value_or(with_->tenant_columns())};
    foreign_ = control::foreign_tables(state().tables, schemas());
    update_failovers(migrations_, state().migrations);
    for (auto& migration : migrations_) {
        if (followed_ && followed_->scopes.contains(migration.id))
            migration.phase = followed_->scope(migration.id).phase;
        control::leave_out_foreign(migration, foreign_);
        input.epoch = std::max(input.epoch, migration.epoch);
        input.migrations.push_back(&migration);
    }
    std::ranges::sort(input.migrations, {}, &control::Migration::id);
    if (const auto both = schemas(); both[0] && both[1]) {
        const auto existing = control::user_tables(both);
        std::erase_if(earlier_tables_, [&](const auto& name) { return !existing.contains(name); });
    }
    input.closures = closures();
    input.ownership = ownership();
    closures_version_ = state().version;
    has_undecided_tables_ = !undecided_tables().empty();
    input.availability = [this](const auto& phases) { return with_->roles.choose(phases); };
    input.schema = [this](routing::Side side) { return with_->context.cluster(side).schema(); };
    auto router = routers_.build(input);
    co_await with_->proxy.publish(std::move(router));
}

// ---- roles

void FleetNode::serve(admin::AdminServer& admin, admin::ApiOptions api, std::function<void(const Error&)> fatal) {
    admin_ = &admin;
    api_ = std::move(api);
    fatal_ = std::move(fatal);
    sent_at_ = well_placed_at_ = Shard::here().now();
    gate_.spawn(run());
    watching_.spawn(watch_leader());
    usage_sender_.emplace(*membership_, *with_->context.usage).start();
    sync::LeaseRunner::Options running;
    running.shards = with_->background;
    running.open_session = [this](routing::Side side) { return with_->context.cluster(side).session(); };
    running.router = [this] { return with_->proxy.router(); };
    running.reaches_both_clusters = [this] { return clusters_down().empty(); };
    running.clock = [standing = membership_->standing()] { return standing->now(); };
    running.clusters_changed = with_->evidence.clusters_changed;
    leases_.emplace(std::move(running)).start();
}

Task<void> FleetNode::watch_leader() {
    const auto leader = admin_view().leader;
    control::ClusterRecords clusters;
    std::size_t pending_changes = 0;
    for (std::string known; !watching_.is_closed();) {
        if (std::exchange(clusters, state().clusters) != state().clusters) with_->roles.wake();
        const auto stored_changes = state().service.pending_ddl.size();
        if (std::exchange(pending_changes, stored_changes) + stored_changes > 0) with_->roles.wake();
        if (const auto now = leader(); std::exchange(known, now) != now) admin_->leader_changed();
        if (with_->settings.worker() && store_.view().is_older) {
            fatal_({Errc::conflict, "etcd has gone back to an older state; start this worker again"});
            co_return;
        }
        if (const auto agreed = check_keyspace_map(); !agreed) {
            fatal_(agreed.error());
            co_return;
        }
        // The leader closes and opens tables, and stores failovers, without a change of the fleet's record.
        if (!workflow_routes_ && std::exchange(closures_version_, state().version) != state().version &&
            (update_failovers(migrations_, state().migrations) || closures() != with_->proxy.router()->closures() ||
             control::foreign_tables(state().tables, schemas()) != foreign_ || has_new_ownership()))
            co_await publish();
        if (has_undecided_tables_ && !workflow_routes_ && membership_->store_is_ok()) {
            // StoreLink reports a failure, and the leader serves these tables meanwhile.
            const auto read = co_await read_migrations();
            if (read) co_await publish();
        }
        // Each read of etcd notifies it. So does each beat, which finds a silent leader and retries a failed read.
        co_await membership_->changed().wait(Deadline::never());
    }
}

Task<void> FleetNode::run() {
    while (!stop_.requested()) {
        const bool must_stop = co_await must_stop_workflow();
        if (must_stop) {
            co_await stop_workflow();
        } else if (!workflow_ && membership_->standing()->leads() &&
                   store_.status().state != control::FleetStatus::Etcd::State::older) {
            co_await begin_to_lead();
        } else if (sender_->has_work()) {
            co_await resume_paused();
            co_await send_journal();
        } else {
            sent_at_ = Shard::here().now();
            co_await resume_paused();
            co_await yield_if_cut_off();
            // Each beat is an input, so it times the pause and the yield, and samples `store_is_lost_`.
            co_await sender_->await_work_or_input();
        }
    }
}

Task<bool> FleetNode::must_stop_workflow() {
    if (!workflow_) co_return false;
    const auto is_over = [this] {
        return membership_->member().record().term != workflow_term_ || membership_->has_given_up();
    };
    if (is_over() || !*store_is_lost_ || !membership_->store_is_ok()) co_return is_over();
    // Without its store a workflow still replays and reports, so it runs until a new one can start.
    const auto read = co_await store_.refresh();
    co_return read || is_over();
}

Task<void> FleetNode::begin_to_lead() {
    constexpr int kRefusedStarts = 3;
    const auto started = co_await start_workflow();
    if (started) {
        refused_starts_ = 0;
        log_.info("the workflow is here now");
        co_return;
    }
    co_await stop_workflow();
    const auto code = started.error().code;
    const bool is_refused =
        code == Errc::conflict || code == Errc::invalid_argument || code == Errc::corrupt || code == Errc::unsupported;
    if (is_refused && membership_->store_is_ok() && membership_->standing()->leads() &&
        ++refused_starts_ == kRefusedStarts)
        fatal_(started.error());
    log_.warn("the workflow did not start; retrying", {kv("error", started.error())});
    co_await sleep(Seconds(1), &stop_);  // between attempts
}

Task<Status> FleetNode::start_workflow() {
    written_tables();
    const auto& member = membership_->member();
    const auto term = member.record().term;
    if (const auto until = unreviewed_until_) {
        const auto context = member::backlog_context(member, self_, migrations_, with_->default_phase(),
                                                     with_->proxy.router()->schema());
        AWAIT_OK(backlog_->review(*until, &context));
        if (routed_term_ == term) unreviewed_until_.reset();
    }
    auto opening = opener_.run([this] { return control::StateStore::open(place_); });
    AWAIT_VALUE(auto store, std::move(opening));
    if (member.record().term != term) co_return fail(Errc::cancelled, "another proxy leads the fleet");
    store_is_lost_ = std::make_shared<std::atomic<bool>>(false);
    store.when_lost([is_lost = store_is_lost_](const Error& why) {
        Log("fleet").warn("the workflow has lost its state store", {kv("error", why)});
        *is_lost = true;
    });
    workflow_ = std::make_unique<Workflow>(*with_, std::move(store), membership_.get());
    workflow_term_ = term;
    workflow_routes_ = true;
    AWAIT_OK(workflow_->start());
    receiver_ = std::make_unique<member::JournalReceiver>(*membership_, *backlog_, workflow_->coordinator());
    AWAIT_OK(receiver_->start());
    AWAIT_OK(workflow_->start_upkeep());
    AWAIT_OK(workflow_->start_rollouts());
    takes_journals_ = true;
    workflow_->attach(*admin_, api_);
    co_return ok();
}

Task<void> FleetNode::stop_commands() {
    if (!workflow_routes_) co_return;
    takes_journals_ = false;
    if (receiver_) co_await receiver_->stop();
    receiver_.reset();
    const bool was_running = workflow_->is_running();
    co_await workflow_->stop_commands();
    const auto& coordinator = workflow_->coordinator();
    if (was_running) {
        migrations_ = coordinator.list();
        earlier_tables_ = control::user_tables(schemas());
    }
    if (was_running) tenant_columns_ = coordinator.options().tenant_column;
    for (const auto& [id, scope] : coordinator.replay_scopes()) {
        if (coordinator.is_failing_over(id)) paused_.push_back(id);
    }
    // While this proxy still leads, its own list is complete, and the routes need no etcd.
    const auto record = membership_->member().stored().record;
    followed_ = record->term == workflow_term_ ? record : nullptr;
    workflow_routes_ = false;
    membership_->follow_record();
}

Task<void> FleetNode::stop_workflow() {
    if (!workflow_) co_return;
    co_await stop_commands();
    co_await workflow_->stop();
    workflow_.reset();
}

Task<void> FleetNode::resume_paused() {
    if (!workflow_ && membership_->member().is_leader()) co_return;
    const auto paused = std::exchange(paused_, {});
    for (const auto id : paused) {
        if (workflow_ && membership_->awaits_journal(id) && Shard::here().now() < paused_until_) {
            paused_.push_back(id);
        } else if (!workflow_ || !workflow_->coordinator().is_failing_over(id)) {
            co_await with_->proxy.resume(id);
        }
    }
}

Task<void> FleetNode::send_journal() {
    const auto sent = co_await sender_->send();
    const auto now = Shard::here().now();
    const bool is_stuck = now > sent_at_ + Seconds(30);
    if (sent || is_stuck) sent_at_ = now;
    if (sent) co_return;
    if (is_stuck) log_.warn("the journal is not handed over to the leader; retrying", {kv("error", sent.error())});
    co_await sleep(Millis(50));  // between attempts
}

std::optional<std::pair<fleet::MemberId, member::Links::Peer>> FleetNode::successor(SteadyTime replied_since) const {
    const auto peers = membership_->links().peers(replied_since);
    auto candidates = membership_->member().successors();
    std::erase_if(candidates, [&](auto id) { return !peers.contains(id); });
    if (candidates.empty()) return std::nullopt;
    const auto rank = [&](auto id) { return peers.at(id).clusters_down.size(); };
    return *peers.find(*std::ranges::min_element(candidates, {}, rank));
}

Task<void> FleetNode::yield_if_cut_off() {
    // Proxies notice the loss or the return of a cluster at different moments.
    constexpr Nanos kYieldAfter = Seconds(6);
    auto down = clusters_down();
    std::erase_if(down, [this](auto side) { return state().clusters[static_cast<std::size_t>(side)].is_retired; });
    const auto next = down.empty() || !membership_->store_is_ok() ? std::nullopt : successor();
    const bool is_better = next && std::ranges::includes(clusters_down(), next->second.clusters_down) &&
                           !std::ranges::includes(next->second.clusters_down, down);
    if (!is_better) well_placed_at_ = Shard::here().now();
    if (Shard::here().now() < well_placed_at_ + kYieldAfter) co_return;
    log_.warn("this proxy cannot reach a cluster that another one reaches; it yields the lead");
    co_await stop_workflow();
    co_await membership_->hand_over(next->first);
    well_placed_at_ = Shard::here().now();
}

Task<void> FleetNode::hand_over(Deadline by) {
    constexpr int kOffers = 4;
    const auto& member = membership_->member();
    // Requests wait during an offer, so it must not go to a member that has stopped since the last beat.
    const auto began = Shard::here().now();
    co_await stop_commands();
    const auto soon = [&by](Nanos time) { return by.or_sooner(Deadline::in(Shard::here().clock(), time)); };
    const auto knows_best = [&] {
        return !successor() || membership_->links().peers(began).contains(successor()->first);
    };
    // A member that has just started answers within a beat or two. An offer that is not taken has ended the lease.
    const auto can_offer = [&] {
        if (!member.is_leader() || member.record().members.size() < 2) return true;
        const auto now = proxy::lease_clock();
        return successor(began) && member.standing(now).leads(now);
    };
    co_await membership_->changed().wait_until(soon(2 * fleet::kBeat), knows_best);
    for (int offers = 0; offers < kOffers && membership_->store_is_ok() && !by.passed(Shard::here().clock().now());
         ++offers) {
        co_await membership_->changed().wait_until(soon(fleet::kLease), can_offer);
        const auto next = successor(began);
        if (!next) break;
        co_await stop_workflow();
        co_await membership_->hand_over(next->first);
    }
    co_await stop_workflow();
}

Task<void> FleetNode::return_share(Deadline by) {
    const auto& clock = Shard::here().clock();
    // A leader that is lost makes no call.
    while (!holder_->has_returned() && !by.passed(clock.now())) {
        const auto seen = holder_->reported().version();
        // A write stays open until the leader has its follow-up.
        if (sender_->has_work()) co_await send_journal();
        co_await holder_->reported().wait(seen, by.or_sooner(Deadline::in(clock, fleet::kSilence)));
        if (holder_->reported().version() == seen) break;
    }
}

Task<void> FleetNode::leave(Deadline by) {
    if (!admin_) co_return;
    membership_->decline_lead();
    leases_->decline();
    holder_->decline();
    stop_.request();
    membership_->changed().notify();
    co_await gate_.drained();
    co_await hand_over(by);
    co_await resume_paused();
    co_await membership_->end_slow_writes(by);
    co_await return_share(by);
    // No leader takes the journal if all proxies stop.
    sent_at_ = Shard::here().now();
    while (sender_->has_work() && !by.passed(Shard::here().clock().now()) &&
           Shard::here().now() < sent_at_ + (backlog_->is_empty() ? Seconds(1) : Seconds(5)))
        co_await send_journal();
    if (!backlog_->is_empty())
        log_.warn("this proxy stops with entries in its journal; start it again on the same disk");
    // A lease that the leader has not taken back would hold up its range and close the gates.
    co_await leases_->await_return(by.or_sooner(Deadline::in(Shard::here().clock(), fleet::kLease)));
    co_await usage_sender_->stop();
    watching_.close();
    membership_->changed().notify();
    co_await watching_.drained();
}

Task<void> FleetNode::stop() {
    if (leases_) co_await leases_->stop();
    if (!membership_) co_return;
    co_await membership_->resign(Deadline::in(Shard::here().clock(), fleet::kLease));
    co_await giver_->stop();
    co_await holder_->stop();
    co_await membership_->stop();
}

}  // namespace penumbra::app
