#include "app/workflow.h"

#include <fmt/format.h>

#include "app/write_keeper.h"
#include "member/leased_session.h"
#include "schema/schema_there.h"
#include "sync/pending/effect.h"
#include "sync/sample/rejected_rows.h"

namespace penumbra::app {

namespace {

std::array<control::RoleCopy::Names, 2> role_names(const proxy::LoginPolicy& logins) {
    std::array<control::RoleCopy::Names, 2> mapped;
    for (std::size_t side = 0; side < mapped.size(); ++side) {
        for (const auto& [name, there] : logins.names[side]) mapped[side][name] = there.username;
    }
    return mapped;
}

control::AcceptedRules accepted_rules(const Settings& settings) {
    control::AcceptedRules rules;
    for (const auto* one : std::to_array<const config::AnySetting*>(
             {&settings.collection_ttl, &settings.accept_schema_loss, &settings.accept_new_rights,
              &settings.expected_clients, &settings.unmergeable_reads, &settings.failover_accept_reordering}))
        rules[one->name()] = one->text() == one->default_text() ? "" : one->text();
    return rules;
}

}  // namespace

Workflow::Workflow(Services services, control::StateStore store, member::Membership* fleet)
    : with_(std::move(services)), fleet_(fleet), store_(std::move(store)), sessions_(with_.background.size()) {
    sync::WriteGuard::Options guard;
    guard.is_up = [this](routing::Side side) { return context_.cluster(side).is_connected(); };
    guard.confirm_proof = [this](routing::ScopeId scope, routing::Side side, control::WallMicros read_at) {
        return run_on<bool>(control_, [=, this] { return coordinator_->confirm_proof(scope, side, read_at); });
    };
    guard.on_write = [recent = evidence_.recent_writes](
                         routing::ScopeId scope, std::span<const sync::WrittenRow> rows) { recent->note(scope, rows); };
    evidence_.guard = std::make_shared<sync::WriteGuard>(std::move(guard));
    evidence_.floors->begin(Shard::here().clock().wall_micros());
    evidence_.losses =
        std::make_shared<sync::LossGuard>([this](routing::Side side) { return context_.cluster(side).node_changes(); });
}

std::unique_ptr<cluster::Session> Workflow::open_session(routing::Side side, cluster::LoginPtr login) const {
    auto session = context_.cluster(side).session(std::move(login));
    if (fleet_) return member::leased_session(std::move(session), fleet_->standing());
    return session;
}

Task<void> Workflow::open_background() {
    const auto open = [this](routing::Side side) { return open_session(side, nullptr); };
    for (std::size_t i = 0; i < sessions_.size(); ++i) {
        const auto open_both = [&] { return Sessions{open(routing::Side::source), open(routing::Side::target)}; };
        sessions_[i] = co_await call_on(*with_.background[i], open_both);
    }
    auto leasing = fleet_ ? lease_links_.emplace(*fleet_).options() : sync::LeaseTable::Options();
    const auto make_work = [this, &leasing] {
        auto made = std::make_unique<Background>();
        sync::Pacer::Sources measured;
        measured.application_latency = [times = context_.answer_times](routing::Side side) { return times->sum(side); };
        measured.round_trip = [this](routing::Side side) { return context_.cluster(side).round_trip(); };
        measured.limits = [this, slow = settings_.replay_slow()] { return sync::Window::Limits{allowed_p99_, slow}; };
        made->scanner = std::make_shared<sync::Scanner>(std::make_shared<sync::Pacer>(std::move(measured)), budget_);
        if (fleet_) {
            leasing.pacer = made->scanner->pacer();
            leasing.follow_ups = context_.follow_ups;
            made->leases = std::make_unique<sync::LeaseTable>(std::move(leasing));
            made->leases->start();
        }
        return made;
    };
    work_ = co_await call_on(*with_.background[0], make_work);
}

void Workflow::apply_settings() {
    copy_parallelism_ = settings_.copy_parallelism();
    copy_rate_ = settings_.copy_rate();
    allowed_p99_ = settings_.allowed_p99();
    sample_period_ = settings_.sample_period();
    continuous_verify_ = settings_.continuous_verify();
    constexpr std::uint64_t kStandbyRowBytes = 10 << 10;
    const auto standby_rows = std::min(settings_.standby_rows(), settings_.idle_rows());
    standby_budget_->set_limits(standby_rows, std::min(standby_rows, UINT64_MAX / kStandbyRowBytes) * kStandbyRowBytes);
    settings_changed_.notify();
    budget_->set_limits(settings_.background_rows(), settings_.background_bytes().bytes);
    idle_budget_->set_limits(settings_.idle_rows(), 0);
    if (!coordinator_) return;
    using Reads = control::UnmergeableReads;
    const auto& name = settings_.unmergeable_reads();
    const auto reads = name == "source" ? Reads::source : name == "refuse" ? Reads::refuse : Reads::gate;
    coordinator_->set_gate_choices(reads, settings_.expected_clients());
    coordinator_->set_failover_policy({settings_.failover_after(), settings_.failover_accept_reordering()});
    coordinator_->set_hold_timeout(settings_.hold_timeout());
    coordinator_->set_rules(accepted_rules(settings_));
    coordinator_->set_copy_rate(settings_.copy_rate());
    readiness_->set_window(settings_.usage_window());
    readiness_->rights().configure(routing::primary_of(with_.default_phase()), {settings_.accept_new_rights()});
    // The server has checked the setting.
    const auto accepted = schema::AcceptedLosses::parse(settings_.accept_schema_loss()).value();
    coordinator_->schema_adjuster().configure(settings_.defer_indexes(), accepted);
    readiness_->accept(accepted);
    if (schema_copy_) schema_copy_->accept(accepted);
}

void Workflow::set_logins(const proxy::LoginPolicy& logins) {
    if (readiness_) readiness_->set_logins(logins);
    if (role_copy_) role_copy_->set_names(role_names(logins));
}

Task<void> Workflow::on_schema() {
    co_await coordinator_->on_schema();
    if (schema_keeper_) schema_keeper_->look();
}

std::vector<std::string> Workflow::schema_problems(const routing::Scope& scope) const {
    const auto& map = context_.cluster(routing::Side::target).options().pool.keyspace_map;
    auto problems = context_.owed_schema->problems_of(scope, map.get());
    const auto target = context_.cluster(routing::Side::target).schema();
    if (!target) return problems;
    for (const auto& [keyspace, table] : context_.condition_use->tables()) {
        if (!scope.covers_table(keyspace, table) || !target->refuses_conditions(keyspace)) continue;
        problems.push_back(
            fmt::format("{}.{} gets conditional writes (IF), which this ScyllaDB refuses in a keyspace with tablets: "
                        "create the keyspace with tablets = {{'enabled': false}}, or upgrade to ScyllaDB 2025.4",
                        keyspace, table));
    }
    return problems;
}

Task<Result<std::vector<std::string>>> Workflow::copy_schema(routing::Side to) {
    // The control connection accepts an adopted cluster at its next attempt.
    const auto by = Deadline::in(Shard::here().clock(), Seconds(20));
    const auto is_connected = [&] { return context_.cluster(to).is_connected(); };
    co_await context_.cluster(to).changed().wait_until(by, is_connected);
    schema::SchemaCopy copy(context_.schema_context(), routing::other(to), [this] { return with_.proxy.router(); });
    if (to == routing::Side::source) copy.leave_out(coordinator_->book().foreign());
    AWAIT_VALUE(auto report, copy.copy(schema::SchemaCopy::DryRun::no));
    co_return std::move(report.left);
}

Task<Status> Workflow::alter_schema(routing::Side side, std::string statement) {
    const auto session = open_session(side, nullptr);
    co_return co_await schema::run_statement(session.get(), context_.cluster(side).topology(), std::move(statement),
                                             context_.options.schema_timeout);
}

std::unique_ptr<control::Mover> Workflow::make_mover(const control::MoverOrder& order) {
    sync::WorkOptions options;
    options.evidence = evidence_;
    options.is_changing = [owed = context_.owed_schema](const std::string& keyspace, const std::string& table) {
        return owed->is_changing(keyspace, table) || owed->is_expected(keyspace, table);
    };
    options.awaits_column_drop = [owed = context_.owed_schema](const std::string& keyspace, const std::string& table) {
        return owed->is_expected(keyspace, table) && std::ranges::any_of(routing::kSides, [&](routing::Side side) {
                   return owed->awaits_column_drop(side, {keyspace, table}, 0);
               });
    };
    options.schema_changes = &context_.owed_schema->changed();
    options.replayed = &with_.owed.changed();
    const sync::ScanOptions scan{.scanner = work_->scanner,
                                 .parallelism = copy_parallelism_,
                                 .lessor = work_->leases ? work_->leases->new_lessor() : nullptr};
    order.pace->set_default_rate(copy_rate_);
    std::vector<control::MoverShard> shards;
    shards.reserve(sessions_.size());
    for (std::size_t i = 0; i < sessions_.size(); ++i)
        shards.push_back({with_.background[i], sessions_[i].source.get(), sessions_[i].target.get()});
    return control::make_sync_mover(order, shards, with_.proxy, work_->range_lock, with_.owed, options, scan);
}

Task<Status> Workflow::start() {
    co_await open_background();
    control::CoordinatorOptions options;
    options.build = with_.build;
    options.rules = accepted_rules(settings_);
    options.default_phase = with_.default_phase();
    options.is_default_phase_given = !settings_.phase.origin().empty();
    options.tenant_column = with_.tenant_columns();
    options.hold_timeout = settings_.hold_timeout();
    options.allowed_skew = settings_.allowed_skew();
    if (settings_.force()) options.force_reason = settings_.reason();
    options.journal_quota = settings_.journal_quota().bytes;
    options.disk_is_low = [this](bool low) { context_.range_orders->set_disk_low(low); };
    options.copied = [this](std::set<routing::ScopeId> scopes) { context_.reads->set_copied(std::move(scopes)); };
    control::Surroundings surroundings{*store_,         with_.proxy,          with_.owed, *with_.views[0],
                                       *with_.views[1], *with_.background[0], {}};
    surroundings.make_mover = std::bind_front(&Workflow::make_mover, this);
    surroundings.owed_schema = std::bind_front(&Workflow::schema_problems, this);
    surroundings.others = fleet_;
    surroundings.record = with_.record;
    surroundings.evidence = evidence_;
    surroundings.promote = [this](routing::ScopeId scope, routing::Side primary, std::function<bool()> is_wanted) {
        return run_on<Result<sync::Promotion>>(*with_.background[0],
                                               [this, scope, primary, is_wanted = std::move(is_wanted)] {
                                                   return replayer(primary).promote(scope, is_wanted);
                                               });
    };
    surroundings.sample = [this](std::vector<routing::ScopeId> scopes, sync::SampleSize size, Deadline by) {
        return run_on<Status>(*with_.background[0], [this, scopes = std::move(scopes), size, by] {
            return work_->sampler->check(scopes, size, by);
        });
    };
    surroundings.answer_times = context_.answer_times;
    surroundings.announce_tables = [this] {
        return fleet_ ? fleet_->announce_pending() : with_.write_keeper->await_announcement();
    };
    surroundings.forget_schema = [this](routing::Side side) { return schema_keeper_->forget(side); };
    surroundings.note_new_tables = [this] { return note_new_tables(); };
    surroundings.copy_schema = [this](routing::Side to) { return copy_schema(to); };
    surroundings.alter_schema = [this](routing::Side side, std::string statement) {
        return alter_schema(side, std::move(statement));
    };
    surroundings.availability = [this](const auto& phases) { return with_.roles.choose(phases); };
    readiness_ = std::make_unique<control::Readiness>(
        *context_.usage, control::probe_of(context_.cluster(routing::Side::source)),
        control::probe_of(context_.cluster(routing::Side::target)), with_.proxy.logins());
    readiness_->set_samples(context_.write_samples);
    surroundings.budget = budget_;
    surroundings.whole_shadows = context_.whole_shadows;
    for (const auto side : routing::kSides) {
        const auto at = static_cast<std::size_t>(side);
        check_sessions_[at] = context_.cluster(side).session();
        surroundings.sessions[at] = check_sessions_[at].get();
    }
    surroundings.pending_ddl = context_.owed_schema;
    surroundings.lends_login = [this](routing::Side side) { return context_.lends_login(side); };
    surroundings.schema_turns = context_.schema_turns;
    surroundings.readiness = readiness_.get();
    coordinator_ = std::make_unique<control::Coordinator>(std::move(options), std::move(surroundings));
    const auto& keyspace_map = context_.cluster(routing::Side::target).options().pool.keyspace_map;
    readiness_->rights().attach(coordinator_->book(), keyspace_map && !keyspace_map->empty(),
                                [this] { return coordinator_->ownership().tables_with_others_rows(); });
    role_guard_.emplace(*readiness_, coordinator_->book(), context_.options.request_timeout / 2);
    replay_link_.emplace(*coordinator_, with_.clocks, fleet_, *context_.owed_schema,
                         std::bind_front(&Workflow::open_session, this));
    const auto create = [this] {
        create_replayers();
        create_sampler();
        return Unit{};
    };
    co_await call_on(*with_.background[0], create);
    apply_settings();
    auto loaded = co_await coordinator_->start();
    is_running_ = loaded.has_value();
    if (loaded) coordinator_->audit_rules();
    co_return loaded;
}

Task<void> Workflow::note_new_tables() {
    if (schema_keeper_) co_await schema_keeper_->look_now();
}

Task<Status> Workflow::start_upkeep() {
    usage_keeper_ = std::make_unique<control::UsageKeeper>(*context_.usage, coordinator_->book());
    AWAIT_OK(usage_keeper_->start());
    statement_trimmer_ = std::make_unique<control::StatementTrimmer>(
        *context_.usage, readiness_->probe(routing::Side::source), readiness_->probe(routing::Side::target));
    statement_trimmer_->start();
    coordinator_->readiness_watch().start();
    const auto record = context_.usage->changes_after(0);
    for (const auto& incident : record.incidents) {
        const bool is_recent = Shard::here().now() - incident.seen_at < settings_.usage_window();
        if (incident.kind == proxy::Incident::Kind::differs && is_recent)
            context_.write_samples->mark_differing(incident.shape);
    }
    schema::SchemaKeeper::Options keeping;
    keeping.continues = fleet_ == nullptr;
    keeping.router = [this] { return with_.proxy.router(); };
    keeping.await_writes = [this](routing::Side side, const schema::SchemaObject& table, std::int64_t before) {
        return run_on<bool>(*with_.background[0], [this, side, table, before] {
            return replayer(side).await_writes({table.keyspace, table.name}, before,
                                               Deadline::in(Shard::here().clock(), Seconds(1)));
        });
    };
    schema_keeper_ = std::make_unique<schema::SchemaKeeper>(context_.schema_context(), std::move(keeping));
    AWAIT_OK(schema_keeper_->start());
    // What was loaded since the first router was made told nobody, and a table unknown to routing is not shadowed.
    co_await on_schema();

    const auto start = [this] {
        for (const auto side : routing::kSides) replayer(side).start();
        start_watch();
        work_->sampler->start();
        start_audit();
        return Unit{};
    };
    co_await call_on(*with_.background[0], start);
    is_replaying_ = true;
    co_return ok();
}

Task<Status> Workflow::start_rollouts() {
    rollouts_ = std::make_unique<control::Rollouts>(*coordinator_, [this](std::string body) {
        return webhook_.post(settings_.rollout_webhook(), std::move(body));
    });
    return rollouts_->start();
}

Task<void> Workflow::stop_rollouts() {
    webhook_.stop();
    if (rollouts_) co_await rollouts_->stop();
}

void Workflow::create_replayers() {
    sync::ReplayOptions options;
    options.per_second = settings_.replay_rate();
    options.max_bytes = context_.options.replay_bytes;
    options.schema_patience = 2 * context_.options.schema_timeout + Seconds(30);
    const std::array sessions{sessions_[0].source.get(), sessions_[0].target.get()};
    for (const auto side : routing::kSides) {
        const auto own = static_cast<std::size_t>(side);
        work_->replayers[own] = std::make_unique<sync::Replayer>(
            sync::ReplayContext{side, *sessions[own], *sessions[1 - own], *context_.journal, with_.records,
                                *context_.range_orders, *context_.follow_ups, *context_.senders, with_.proxy,
                                work_->range_lock, *replay_link_, evidence_, work_->scanner, options});
    }
}

void Workflow::start_watch() {
    sync::RowWatchOptions watch;
    watch.scopes = [this] {
        auto scopes = coordinator_->replay_scopes();
        // The watch does not search a migration that is not shadowed. It never searches the default scope.
        for (auto& [id, scope] : scopes)
            scope.is_shadowed &= fleet_ == nullptr || id == routing::kDefaultScope || fleet_->may_resync(id);
        return scopes;
    };
    watch.scopes_changed = replay_link_->notifiers();
    watch.ask_journal = std::bind_front(control::ask_journal, std::cref(with_.owed));
    watch.has_rejected = [this](routing::ScopeId scope, routing::Side side) {
        return with_.owed.of(side, scope).set_aside > 0;
    };
    watch.ended = [this](routing::ScopeId scope, const std::string& table) {
        coordinator_->ended_rows().note(scope, table, Shard::here().clock().wall_micros());
    };
    watch.resync = [this](routing::ScopeId scope, routing::Side shadow, sync::OwedResync row) {
        return with_.owed.resync_later(shadow, scope, std::move(row));
    };
    watch.evidence = evidence_;
    watch.scanner = work_->scanner;
    watch.budget = idle_budget_;
    const sync::WatchedClusters clusters{*sessions_[0].source, *sessions_[0].target, with_.proxy, work_->range_lock};
    work_->watch = std::make_unique<sync::RowWatch>(clusters, std::move(watch));
    work_->watch->start();
}

void Workflow::note(sync::Finding finding) {
    if (finding.finder == sync::Finding::Finder::continuous_verify) continuous_differences_ += finding.rows;
    control_.post([this, finding = std::move(finding)] { coordinator_->losses().note(finding); });
}

void Workflow::create_sampler() {
    sync::SampleContext context{{*sessions_[0].source, *sessions_[0].target, with_.proxy, work_->range_lock}};
    context.scopes = [this] {
        auto scopes = coordinator_->replay_scopes();
        std::erase_if(scopes, [this](const auto& one) { return !coordinator_->may_sample(one.first, one.second); });
        return scopes;
    };
    context.scope = [this](routing::ScopeId id) {
        auto scope = coordinator_->replay_scope(id);
        return scope && coordinator_->may_sample(id, *scope) ? scope : std::nullopt;
    };
    context.router = [this] { return with_.proxy.router(); };
    context.ask_journal = [this](routing::ScopeId id, routing::Side shadow, sync::WorkOptions& work) {
        control::ask_journal(with_.owed, id, shadow, work);
        sync::leave_out_rejected(*context_.journal, shadow, id, work);
    };
    context.found = std::bind_front(&Workflow::note, this);
    context.has_new_ring = [this](routing::Side side) { return coordinator_->losses().has_new_ring(side); };
    context.round_trip = [this] {
        return std::max(context_.cluster(routing::Side::source).round_trip(),
                        context_.cluster(routing::Side::target).round_trip());
    };
    context.evidence = evidence_;
    context.scanner = work_->scanner;
    sync::ContinuousVerifyOptions verify{[this] { return continuous_verify_.load(); }, idle_budget_, standby_budget_};
    verify.has_backlog = [this](routing::ScopeId id, routing::Side shadow) {
        return with_.owed.of(shadow, id).entries > coordinator_->options().owed_allowed;
    };
    verify.settings_changed = &settings_changed_;
    verify.scopes_changed = &coordinator_->replay_scopes_changed();
    sync::SamplerOptions options{[this] { return sample_period_.load(); }, sample_budget_, &settings_changed_,
                                 sample_reach_, std::move(verify)};
    work_->sampler = std::make_unique<sync::Sampler>(std::move(context), std::move(options));
}

void Workflow::start_audit() {
    sync::WriteAuditOptions audit;
    audit.samples = context_.write_samples;
    audit.whole_scope = [this](routing::ScopeId scope) { return coordinator_->auditable_scope(scope); };
    audit.ask_journal = std::bind_front(control::ask_journal, std::cref(with_.owed));
    audit.differs = [this](const sync::WriteSample& sample, const std::string& example) {
        // The way back stays open, because the application is used to the source's result.
        if (!sample.may_be_hidden) {
            context_.usage->add_incident({proxy::Incident::Kind::differs,
                                          routing::Side::target,
                                          sample.shape,
                                          {sample.row.keyspace, sample.row.table},
                                          sample.statement,
                                          example,
                                          Shard::here().now()});
        }
        // Other writes of this shape were not sampled, and only a verify finds their rows.
        note({.finder = sync::Finding::Finder::write_audit,
              .scopes = {sample.scope},
              .primary = sample.primary,
              .table = {sample.row.keyspace, sample.row.table},
              .rows = 1});
    };
    audit.resync = [this](const sync::WriteSample& sample) {
        return sync::append_resync(context_.journal, sync::write_stream(routing::other(sample.primary)),
                                   sample.scope.value(), sample.row);
    };
    audit.compare_partition = std::bind_front(&sync::Sampler::compare, work_->sampler.get());
    audit.budget = budget_;
    const sync::WatchedClusters clusters{*sessions_[0].source, *sessions_[0].target, with_.proxy, work_->range_lock};
    work_->audit = std::make_unique<sync::WriteAudit>(clusters, std::move(audit));
    work_->audit->start();
}

void Workflow::attach(admin::AdminServer& admin, admin::ApiOptions api) {
    api.schema_changes = context_.schema_changes.get();
    schema_copy_ = std::make_unique<schema::SchemaCopy>(
        context_.schema_context(), routing::primary_of(with_.default_phase()), [this] { return with_.proxy.router(); });
    schema_copy_->accept(coordinator_->schema_adjuster().accepted());
    schema_copy_->count_suspended([this](const cql::SchemaPtr& schema, const cql::Schema& other, routing::Side side) {
        return control::with_suspended_parts(schema, other, side, coordinator_->schema_adjuster().recorded());
    });
    api.schema_copy = schema_copy_.get();
    set_aside_ = std::make_unique<control::SetAside>(*context_.journal, *coordinator_, *with_.background[0]);
    api.set_aside = set_aside_.get();
    repair_undo_ = std::make_unique<control::RepairUndo>(*evidence_.undo, *evidence_.guard, *context_.journal,
                                                         *coordinator_, *context_.owed_schema, *evidence_.observations,
                                                         std::array{context_.cluster(routing::Side::source).session(),
                                                                    context_.cluster(routing::Side::target).session()});
    api.undo = repair_undo_.get();
    role_copy_ = std::make_unique<control::RoleCopy>(std::to_array(context_.clusters), role_names(with_.proxy.logins()),
                                                     readiness_->role_knowledge(Seconds(30)));
    api.roles = role_copy_.get();
    api.rollouts = rollouts_.get();
    api.journal_quota = settings_.journal_quota().bytes;
    api.journal_most_entries = context_.options.journal_most_entries;
    api.replay = [this](routing::Side owed) { return replay_counts(owed); };
    api.reads = [reads = context_.reads](routing::ScopeId scope) { return reads->of(scope); };

    api_ = std::make_unique<admin::Api>(*coordinator_, std::move(api));
    admin_ = &admin;
    admin_->attach(*api_);
}

sync::ReplayCounts Workflow::replay_counts(routing::Side owed) const {
    return replayer(owed).counts();
}

void Workflow::collect(metrics::MetricWriter& out) const {
    if (!is_replaying_) return;
    if (work_->leases) {
        out.gauge("penumbra_lease_members", "Other proxies and workers that are ready to copy and verify.",
                  static_cast<double>(work_->leases->ready_members()));
    }
    for (const auto side : {routing::Side::source, routing::Side::target}) {
        const auto counts = replay_counts(side);
        const metrics::Labels cluster{{"cluster", routing::to_string(side)}};
        out.counter("penumbra_replay_settled_total", "Pending writes that were replayed.", counts.acknowledged,
                    cluster);
        out.counter("penumbra_replay_resyncs_total", "Resync requests that were completed.", counts.resyncs, cluster);
        out.counter("penumbra_replay_rows_read_total", "Rows of the primary that resyncs have read.", counts.rows_read,
                    cluster);
        out.counter("penumbra_replay_retries_total",
                    "Times that replay paused because a cluster was down or refused "
                    "writes.",
                    counts.retries, cluster);
        out.gauge("penumbra_replay_paused", "1 while replay to this cluster is paused.", counts.paused ? 1 : 0,
                  cluster);
        out.gauge("penumbra_replay_per_second", "Pending writes replayed per second, over the last seconds.",
                  counts.per_second, cluster);
        const auto at = static_cast<std::size_t>(side);
        out.counter("penumbra_background_rows_read_total", "Rows and partition keys that background work has read.",
                    budget_->counts().rows[at], cluster);
        out.counter("penumbra_background_bytes_read_total", "Bytes that background work has read.",
                    budget_->counts().bytes[at], cluster);
        out.counter("penumbra_sample_rows_read_total", "Rows and partition keys that samples have read.",
                    sample_budget_->counts().rows[at], cluster);
        out.counter("penumbra_background_idle_rows_read_total",
                    "Rows and partition keys that the search for expired rows and the continuous verify have read.",
                    idle_budget_->counts().rows[at], cluster);
    }
    out.gauge("penumbra_sample_seconds",
              "Time in which the samples find a lost table, or a lost 1 % of the ring in a table that is not thin.",
              sample_reach_->seconds);
    out.gauge("penumbra_sample_thin_tables", "Tables that get too few points to show a lost 1 % of the ring at once.",
              static_cast<double>(sample_reach_->thin_tables));
    out.gauge("penumbra_sample_thin_seconds", "Time in which the samples find a lost 1 % of the ring in a thin table.",
              sample_reach_->thin_seconds);
    out.counter("penumbra_continuous_verify_differences_total", "Differences that the continuous verify has found.",
                continuous_differences_);
    out.counter("penumbra_write_samples_compared_total", "Sampled writes whose rows were compared on both clusters.",
                context_.write_samples->compared());
    out.counter("penumbra_write_samples_dropped_total", "Sampled writes whose rows could not be compared in time.",
                context_.write_samples->dropped());
}

Task<void> Workflow::stop_commands() {
    if (!store_) co_return;
    // A command may be waiting for a job, so both end together.
    Gate detaching;
    detaching.spawn(stop_rollouts());
    if (admin_) detaching.spawn(admin_->detach());
    if (usage_keeper_) detaching.spawn(usage_keeper_->stop());
    if (role_guard_) detaching.spawn(role_guard_->stop());
    if (statement_trimmer_) detaching.spawn(statement_trimmer_->stop());
    if (work_ && work_->sampler) detaching.spawn(stop_sampler());
    if (schema_keeper_) co_await schema_keeper_->stop();
    if (coordinator_) co_await coordinator_->stop();
    co_await detaching.drained();
    is_running_ = false;
    // Closing the store may wait for etcd, and the control shard has to renew the lease meanwhile.
    Worker closer("state-close");
    co_await closer.run([this] {
        store_.reset();
        return Unit{};
    });
}

Task<void> Workflow::stop_sampler() {
    co_await run_on<Unit>(*with_.background[0], [this] { return work_->sampler->stop(); });
}

Task<Unit> Workflow::stop_replay() {
    if (work_->leases) co_await work_->leases->stop();
    if (work_->audit) co_await work_->audit->stop();
    if (work_->watch) co_await work_->watch->stop();
    for (const auto& one : work_->replayers) {
        if (one) co_await one->stop();
    }
    work_.reset();
    co_return Unit{};
}

Task<void> Workflow::stop() {
    co_await stop_commands();
    is_replaying_ = false;
    if (lease_links_) lease_links_->close();
    if (!work_) co_return;
    co_await run_on<Unit>(*with_.background[0], [this] { return stop_replay(); });
    for (std::size_t i = 0; i < sessions_.size(); ++i) {
        const auto close = [&] {
            sessions_[i] = {};
            return Unit{};
        };
        co_await call_on(*with_.background[i], close);
    }
}

}  // namespace penumbra::app
