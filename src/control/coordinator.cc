#include "control/coordinator.h"

#include <algorithm>
#include <array>
#include <tuple>
#include <utility>

#include "base/capacities.h"
#include "control/checks/others_rows.h"
#include "control/model/object_owners.h"
#include "control/model/overlaps.h"
#include "control/model/refusals.h"
#include "control/state_metrics.h"

namespace penumbra::control {

using routing::Phase;
using routing::Side;

Coordinator::Coordinator(CoordinatorOptions options, Surroundings surroundings)
    : options_(std::move(options)),
      surroundings_(std::move(surroundings)),
      book_(surroundings_.store),
      jobs_(
          book_, tables_, surroundings_.background, surroundings_.make_mover, options_.tenant_column,
          [this] { state_watch_.see_copied(); }, std::bind_front(&Coordinator::store_job_evidence, this),
          surroundings_.owed, surroundings_.others) {}

Coordinator::~Coordinator() = default;

Task<Status> Coordinator::start() {
    auto loaded = co_await load();
    if (loaded) loaded = co_await adjuster_.load();
    CO_TRY(std::move(loaded));
    for (const auto& [id, migration] : book_.all()) {
        // A cancel that was cut off between its phase and its journal; forgetting twice does no harm.
        if (!routing::is_shadowed(migration.phase)) surroundings_.owed.forget(id);
    }
    AWAIT_OK(closer_.load());
    closer_.see_pending_changes();
    tables_.observe(surroundings_.schemas());
    ownership_.observe();
    AWAIT_OK(record_.begin(options_.force_reason));
    co_await routes_.publish();
    for (const auto& [id, migration] : book_.all()) state_watch_.see_losses(migration);
    book_.on_proof_change([this](routing::ScopeId scope) { follow_proof(scope); });
    jobs_.on_differences([this](routing::ScopeId scope) {
        if (const auto* migration = book_.find(scope)) state_watch_.see_proof(*migration);
    });
    AWAIT_OK(failover_.start(options_.default_phase, {}));
    AWAIT_VALUE(auto jobs, book_.on_store(&StateStore::running_jobs));
    for (auto& job : jobs) {
        cleanups_.confine(job);
        auto resumed = co_await jobs_.resume(job);
        if (!resumed) log_.error("cannot resume a job", {kv("job", job.id), kv("error", resumed.error())});
    }
    // A cluster may have restarted unseen, so the first status would be wrong. A new leader must not delay its clients.
    if (surroundings_.others == nullptr) co_await restarts_.poll();
    co_await state_watch_.see_disk();
    state_watch_.see_journal_demand();
    const auto journal = surroundings_.owed.bytes();
    if (state_watch_.disk().free + journal < options_.journal_quota) {
        log_.warn(
            "the disk of the state directory has less free space than --journal.quota, so the disk limits the journal",
            {kv("free_bytes", state_watch_.disk().free), kv("journal_bytes", journal),
             kv("quota_bytes", options_.journal_quota)});
    }
    queue_.gate.spawn(record_.run(&stop_watching_));
    queue_.gate.spawn(follow_state(this));
    queue_.gate.spawn(decide(this));
    queue_.gate.spawn(follow_health(this));
    queue_.gate.spawn(measure(this));
    queue_.gate.spawn(watch_clusters(this));
    queue_.gate.spawn(clients_.run(&stop_watching_));
    queue_.gate.spawn(SchemaAdjuster::watch(&adjuster_, &stop_watching_));
    log_.info("state loaded", {kv("migrations", book_.all().size()), kv("epoch", book_.epoch),
                               kv("default_phase", options_.default_phase)});
    co_return ok();
}

Task<Status> Coordinator::load() {
    const auto now = Shard::here().clock().wall_micros();
    rules_since_ = now;
    auto before_task = book_.on_store([](StateStore& store) -> Result<std::pair<StateStore::Rest, Migrations>> {
        TRY(auto rest, store.rest());
        TRY(auto all, store.migrations());
        Migrations migrations;
        for (auto& migration : all) migrations.emplace(migration.id, std::move(migration));
        return std::pair(std::move(rest), std::move(migrations));
    });
    AWAIT_VALUE(auto known, std::move(before_task));
    AWAIT_OK(book_.load_records());
    auto checked = co_await check_tenant_rules(known.first.tenant_column, &known.second);
    if (checked) checked = co_await source_check_.check_default_phase(known.first.phase, std::move(known.second));
    if (checked) checked = co_await record_.identify();
    CO_TRY(std::move(checked));
    auto begun_task = book_.on_store([phase = options_.default_phase, column = options_.tenant_column.text(),
                                      map = surroundings_.target.status().keyspace_map,
                                      now](StateStore& store) -> Result<StateStore::Rest> {
        TRY(auto rest, store.begin(phase, column, now, map.get()));
        TRY(store.mark_interrupted(now));
        return rest;
    });
    AWAIT_VALUE(const auto rest, std::move(begun_task));
    book_.epoch = rest.epoch;
    routes_.set_default_since(rest.since);
    AWAIT_VALUE(auto all, book_.on_store(&StateStore::migrations));
    book_.load(std::move(all));

    AWAIT_VALUE(const auto seen, book_.on_store(&StateStore::observations));
    for (const auto& [observation, at] : seen) surroundings_.evidence.observations->add(observation, at);
    for (const auto& [id, migration] : book_.all()) surroundings_.evidence.observations->lose_unsent_ttls(id);
    surroundings_.evidence.floors->recall(Shard::here().clock().wall_micros());
    auto followed = co_await keep_shared_tables();
    if (followed) followed = co_await takeovers_.load();
    if (followed) followed = co_await failover_.load();
    if (followed) followed = co_await cleanups_.load();
    if (followed) followed = co_await follow_fleet();
    co_return followed;
}

Task<Status> Coordinator::keep_shared_tables() {
    const auto schema = surroundings_.any_schema();
    if (!schema || !book_.tables().empty()) co_return ok();
    for (const auto& [id, migration] : book_.all()) {
        if (!shares_tables_with_tenants(*schema, migration, book_.all(), options_.tenant_column)) continue;
        auto rest = migration;
        rest.scope.is_rest = true;
        AWAIT_VALUE(book_.epoch, book_.on_store(&StateStore::set_scope, rest));
        rest.epoch = book_.epoch;
        book_.put(rest);
        // Its jobs took the tenants' rows for their own.
        book_.note(id, event::TableChanged{"a table of it also has rows of other migrations"});
    }
    co_return ok();
}

Task<Status> Coordinator::check_tenant_rules(std::string stored, const Migrations* migrations) {
    CO_TRY(const auto before, routing::TenantColumns::parse(stored));
    const auto& after = options_.tenant_column;
    if (migrations->empty() || before == after) co_return ok();
    const auto has_begun = [](const auto& one) { return one.second.phase != Phase::source_only; };
    // StateStore::begin() refuses another column then.
    if (before.name() != after.name() && std::ranges::any_of(*migrations, has_begun)) co_return ok();
    if (!surroundings_.source.schema()) {
        const auto read = co_await surroundings_.source.refresh_schema();
        if (!read)
            co_return fail(read.error().in("a change of the tenant column or rules requires the schema of the source"));
    }
    co_return check_rule_change(*surroundings_.source.schema(), before, after, *migrations);
}

Task<Status> Coordinator::follow_fleet() {
    if (!surroundings_.others) co_return ok();
    for (const auto& [id, migration] : book_.all()) {
        const auto known = surroundings_.others->phase_of(id);
        if (!known || *known == migration.phase) continue;
        log_.warn("storing a phase change that a lost leader had started",
                  {kv("migration", migration.name), kv("from", migration.phase), kv("to", *known)});
        const auto now = Shard::here().clock().wall_micros();
        const Event change = event::PhaseChanged{*known, false, cleanups_.last_of(migration, now)};
        AWAIT_OK(book_.apply(id, change));
        book_.set_cleaned(id, cleanups_.cleaned_of(migration));
    }
    co_return ok();
}

Task<void> Coordinator::stop() {
    queue_.gate.close();
    stop_watching_.request();
    Gate watching;
    watching.spawn(readiness_watch_.stop());
    co_await failover_.stop();
    co_await jobs_.stop_all();
    co_await watching.drained();
    co_await queue_.gate.drained();
    co_await record_.end();
    book_.on_proof_change({});
    surroundings_.whole_shadows->set({});
    state_watch_.see_lost_follow_ups();
    co_await flush();
}

Task<void> Coordinator::flush() {
    const auto stored = co_await book_.flush();
    if (!stored)
        log_.limited(flush_log_, Shard::here().now())
            .error("cannot store what has happened to the migrations; retrying", {kv("error", stored.error())});
}

void Coordinator::follow_proof(routing::ScopeId scope) {
    const auto& migration = *book_.find(scope);
    state_watch_.see_proof(migration);
    state_watch_.see_losses(migration);
    // A change of phase publishes itself, in its own order.
    const auto& router = *routes_.router();
    if (router.of_scope(scope).route.phase != migration.phase) return;
    replay_scopes_.update(migration, options_.tenant_column);
    if (router.closures().unconfirmed.contains(scope) && !migration.sync.is_unconfirmed && !queue_.gate.is_closed())
        queue_.gate.spawn(routes_.publish(scope));
}

Task<void> Coordinator::stop_own_job(routing::ScopeId scope) {
    const auto job = jobs_.running(scope);
    if (!job || !lifecycle_.has_started(*job)) co_return;
    const auto stopped = co_await jobs_.stop(scope, Deadline::in(Shard::here().clock(), options_.probe_timeout));
    if (!stopped) log_.warn("a verify that is no longer needed is slow to stop", {kv("error", stopped.error())});
}

bool Coordinator::may_sample(routing::ScopeId id, const sync::ReplayScope& scope) const {
    // The sampler leaves out the partitions of a few rejected writes, which may wait for an operator for days.
    if (surroundings_.owed.of(routing::other(scope.primary), id).set_aside > capacities().sampled_rejections) {
        count_exceeded(Capacity::sampled_rejections);
        return false;
    }
    return id != routing::kDefaultScope && (!surroundings_.others || surroundings_.others->may_resync(id)) &&
           !replay_scopes_.is_failing_over(id);
}

std::optional<sync::ReplayScope> Coordinator::auditable_scope(routing::ScopeId scope) const {
    auto found = replay_scopes_.find(scope);
    // A sampled write must not be blamed for what a crash, a rejection or a late write of unknown rows has left.
    if (!found || !may_sample(scope, *found) || !surroundings_.whole_shadows->contains(scope) || found->is_in_doubt)
        return std::nullopt;
    const auto shadow = routing::other(found->primary);
    const auto& owed = surroundings_.owed;
    if (owed.of(shadow, scope).set_aside > 0 || owed.delays_switch_for(scope) ||
        owed.follow_ups().batch_delay(shadow, scope))
        return std::nullopt;
    return found;
}

Task<bool> Coordinator::confirm_proof(routing::ScopeId scope, Side read_on, WallMicros read_at) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return false;
    co_await restarts_.check(read_on, options_.probe_timeout);
    auto& cluster = read_on == Side::source ? surroundings_.source : surroundings_.target;
    const auto seen = co_await cluster.see_schema(Deadline::in(Shard::here().clock(), options_.probe_timeout));
    const auto* migration = book_.find(scope);
    if (!seen || !migration || !restarts_.is_checked(read_on) || book_.changing() == scope) co_return false;
    // Each row waits for its own pending writes. The rows of a rejected write are not known.
    const auto state = health_.sync_of(*migration);
    co_return migration->sync.proven_at && migration->sync.proven_at <= read_at &&
        (state == SyncState::in_step || state == SyncState::behind) &&
        surroundings_.owed.of(read_on, scope).set_aside == 0;
}

Task<void> Coordinator::close_unbuilt(Side to, std::vector<routing::ScopeId> arriving) {
    co_await closer_.see_builds(to, std::move(arriving), options_.probe_timeout / 2);
}

Task<void> Coordinator::on_pending_schema() {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return;
    // A client without a login can use a new object only once the routes have its owner.
    const bool lends_login = surroundings_.lends_login(Side::target);
    if (closer_.see_pending_changes() || lends_login) co_await routes_.publish();
    // After a crash, only its record shows that a client has created a table that the source lacks.
    if (!surroundings_.others || lends_login) co_await flush();
    if (!surroundings_.others || book_.is_service_stored()) co_return;
    // The other proxies of a fleet read the record from the store. Some tables open only once it is there.
    co_await flush();
    if (!closer_.see_pending_changes()) co_return;
    co_await routes_.publish();
    co_await flush();
}

Task<Result<std::string>> Coordinator::check_removal_of_rows(TableName subject) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    co_return co_await removes_others_rows(&surroundings_, &book_, &options_, std::move(subject));
}

Task<Result<std::vector<std::string>>> Coordinator::check_target_changes(schema::TargetChanges changes) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    const auto before = book_.service.target_objects;
    auto found = co_await ownership_.objections(std::move(changes));
    if (book_.service.target_objects != before) co_await flush();
    co_return found;
}

Task<void> Coordinator::note_created_on_target(schema::TargetChanges changes, cql::SchemaPtr before) {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return;
    ownership_.note_created(changes, before);
    if (!book_.is_service_stored()) co_await flush();
}

void Coordinator::set_rules(AcceptedRules rules) {
    if (rules == options_.rules) return;
    audit_rules();  // The log may lack the rules with which this process has started.
    options_.rules = std::move(rules);
    rules_since_ = Shard::here().clock().wall_micros();
    audit_rules();
}

std::vector<Migration> Coordinator::list() const {
    std::vector<Migration> all;
    for (const auto& [id, migration] : book_.all()) all.push_back(migration);
    return all;
}

journal::Owed Coordinator::owed(const Migration& migration) const {
    auto source = surroundings_.owed.of(Side::source, migration.id);
    const auto target = surroundings_.owed.of(Side::target, migration.id);
    source.entries += target.entries;
    source.set_aside += target.set_aside;
    if (source.oldest_appended_at == 0 ||
        (target.oldest_appended_at != 0 && target.oldest_appended_at < source.oldest_appended_at)) {
        source.oldest_appended_at = target.oldest_appended_at;
    }
    return source;
}

Task<void> Coordinator::on_schema() {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return;
    tables_.observe(surroundings_.schemas());
    ownership_.observe();
    co_await contests_.poll();
    if (surroundings_.lends_login(Side::target)) {
        const auto keys = keys_to_keep(
            {book_.tables(), book_.service, {}, surroundings_.schemas(), book_.cluster(Side::source).is_retired});
        for (const auto& key : keys) book_.service.target_objects.try_emplace(key, ServiceRecord::Claim::alike);
    }
    co_await routes_.publish();
}

Task<void> Coordinator::follow_state(Coordinator* self) {
    const auto& with = self->surroundings_;
    const std::array notifiers{&self->book_.changed(), &with.pending_ddl->changed(), &with.owed.follow_up_lost()};
    while (!self->stop_watching_.requested()) {
        const auto seen = Notifier::version_of(notifiers);
        self->state_watch_.see_lost_follow_ups();
        self->state_watch_.see_copied();
        if (self->closer_.see_pending_changes()) co_await self->routes_.publish();
        // A turn reads every migration, so the changes of a wave share one.
        co_await sleep(self->options_.watch_interval, &self->stop_watching_);
        co_await Notifier::wait_for_any(notifiers, seen, Deadline::never(), &self->stop_watching_);
    }
}

Task<Status> Coordinator::store_job_evidence(bool is_repair) {
    // The gates must know the job's guesses for as long as its rows count as copied.
    co_await state_watch_.store_observations(false);
    // A repaired row is proven only once a successor would doubt its table after a power loss of the shadow.
    if (!is_repair || !surroundings_.announce_tables) co_return ok();
    co_return co_await surroundings_.announce_tables();
}

std::vector<const Notifier*> Coordinator::inputs_of_decisions() const {
    const auto& with = surroundings_;
    std::vector<const Notifier*> all{&book_.changed(), with.evidence.clusters_changed.get(),
                                     &with.evidence.observations->changed()};
    const bool is_away = std::ranges::any_of(
        routing::kSides, [&](Side side) { return !with.cluster(side).is_up() && !book_.cluster(side).is_retired; });
    const auto is_in_doubt = [](const auto& one) { return one.second.sync.is_in_doubt(); };
    if (!is_away && std::ranges::none_of(book_.all(), is_in_doubt)) return all;
    // The rest of a migration's Health.
    all.insert(all.end(),
               {&jobs_.ended(), &replay_scopes_.changed(), &with.pending_ddl->changed(), &with.owed.changed()});
    if (with.others) all.push_back(&with.others->may_resync_changed());
    if (!is_away) return all;
    all.insert(all.end(), {&policy_changed_, &restarts_.checked(), &takeovers_.replaced()});
    if (with.others) all.push_back(&with.others->view_changed());
    return all;
}

Task<void> Coordinator::decide(Coordinator* self) {
    while (!self->stop_watching_.requested()) {
        // A turn reads every migration, so the changes of a wave share one.
        co_await sleep(self->options_.watch_interval, &self->stop_watching_);
        if (self->stop_watching_.requested()) break;
        const auto inputs = self->inputs_of_decisions();
        const auto seen = Notifier::version_of(inputs);
        const auto failover_due = co_await self->failover_.poll();
        const auto job_due = co_await self->lifecycle_.poll();
        self->state_watch_.see_element_times();
        co_await self->state_watch_.store_observations(false);
        const auto due = failover_due.or_sooner(job_due).or_sooner(self->state_watch_.observations_due());
        co_await Notifier::wait_for_any(inputs, seen, due, &self->stop_watching_);
    }
    co_await self->state_watch_.store_observations(true);
}

std::vector<const Notifier*> Coordinator::inputs_of_state() const {
    return {&book_.changed(),   &replay_scopes_.changed(), surroundings_.evidence.clusters_changed.get(),
            &tables_.changed(), &restarts_.checked(),      &surroundings_.pending_ddl->changed()};
}

Task<void> Coordinator::follow_health(Coordinator* self) {
    const auto& with = self->surroundings_;
    const auto& clock = Shard::here().clock();
    auto& stop = self->stop_watching_;
    auto inputs = self->inputs_of_state();
    inputs.insert(inputs.end(),
                  {&self->jobs_.ended(), &self->takeovers_.replaced(), &with.evidence.observations->changed()});
    if (with.others) inputs.push_back(&with.others->may_resync_changed());
    // The lease and the checks for restarts are renewed all the time. Only their end and their return start a turn.
    auto awaited = inputs;
    if (with.others) awaited.push_back(&with.others->view_changed());
    const auto state = [&] {
        return std::tuple(Notifier::version_of(inputs), !with.others || with.others->leads(),
                          self->restarts_.is_checked(Side::source), self->restarts_.is_checked(Side::target));
    };
    for (auto pause = self->options_.watch_interval;;) {
        co_await sleep(pause, &stop);  // The changes of this time share one turn.
        if (stop.requested()) break;
        const auto seen = state();
        self->history_.mark_outages();
        self->history_.mark_switches();
        self->state_watch_.see_proofs();
        const auto earliest = Deadline::in(clock, self->options_.watch_interval);
        for (auto version = Notifier::version_of(awaited); state() == seen && !stop.requested();
             version = Notifier::version_of(awaited))
            co_await Notifier::wait_for_any(awaited, version, self->restarts_.expiry(), &stop);
        // A turn reads every migration, which would lengthen the hold of a switch that has just begun.
        pause = self->book_.changing() ? self->options_.watch_interval : earliest.left(clock.now());
    }
}

Task<void> Coordinator::measure(Coordinator* self) {
    while (!self->stop_watching_.requested()) {
        co_await sleep(self->options_.watch_interval, &self->stop_watching_);  // between two samples
        co_await self->state_watch_.see_disk();
        co_await self->health_.poll();
        co_await self->history_.poll();
        // A lag grows without an event, and the counts of pending writes change with each write.
        self->state_watch_.see_pending();
        // These rows expire by the wall clock. It may jump, so no timer can be set for them.
        self->state_watch_.see_lost_ttls();
        self->state_watch_.see_journal_demand();
    }
}

bool Coordinator::has_open_checks() const {
    const auto awaits_nodes = [this](Side side) {
        return surroundings_.cluster(side).is_up() && !surroundings_.evidence.losses->is_checked(side);
    };
    const auto is_open = [](const auto& one) { return one.second.sync.failed_over_at.has_value(); };
    const auto& service = book_.service;
    return book_.needs_flush() || !service.unready.empty() || !tables_.contested().empty() ||
           std::ranges::any_of(routing::kSides, awaits_nodes) || std::ranges::any_of(book_.all(), is_open);
}

Task<void> Coordinator::watch_clusters(Coordinator* self) {
    auto inputs = self->inputs_of_state();
    for (const auto side : routing::kSides) inputs.push_back(&self->surroundings_.cluster(side).nodes_changed());
    while (!self->stop_watching_.requested()) {
        const auto seen = Notifier::version_of(inputs);
        const bool are_clusters_stored = co_await self->lifecycle_.see_clusters();
        const auto next_check = co_await self->restarts_.poll();
        // The doubts about new replicas come first, because the next two steps let repairs go on.
        self->losses_.poll();
        for (const auto side : routing::kSides)
            self->surroundings_.evidence.losses->set_schema(side, self->losses_.seen_schema(side));
        co_await self->state_watch_.see_returned_nodes();
        co_await self->flush();
        bool has_changed = co_await self->contests_.poll();
        has_changed |= self->state_watch_.end_failovers();
        for (const auto side : routing::kSides) {
            const bool builds_changed = co_await self->closer_.see_builds(side, {}, self->options_.probe_timeout / 4);
            has_changed |= builds_changed;
        }
        if (has_changed) co_await self->routes_.publish();
        co_await sleep(self->options_.watch_interval, &self->stop_watching_);
        if (are_clusters_stored && !self->has_open_checks())
            co_await Notifier::wait_for_any(inputs, seen, next_check, &self->stop_watching_);
    }
}

Task<Result<std::vector<Finding>>> Coordinator::preflight() {
    const auto hold = queue_.gate.try_hold();
    if (!hold) co_return stopping();
    std::optional<routing::Side> retired;
    for (const auto side : routing::kSides) {
        if (health_.state_of(side) == ClusterState::retired) retired = side;
    }
    const auto gate = co_await record_.closed_gate({}, {Phase::source_only, Phase::shadow_async});
    auto findings = co_await preflight_.run(retired);
    auto problems = record_.problems();
    if (gate && problems.empty() && !retired) problems.push_back(gate->detail);
    // The tables that another state routes may be of no application behind this proxy.
    const bool blocks_moves = gate && gate->detail != surroundings_.record->closure_of({});
    for (auto& problem : problems)
        findings.push_back({"record", blocks_moves ? Verdict::problem : Verdict::advice, std::move(problem)});
    co_return findings;
}

void Coordinator::collect(metrics::MetricWriter& out) const {
    collect_migrations(book_, surroundings_.owed, out);
    health_.collect(out);
    failover_.collect(out);
    collect_journal(surroundings_.owed, options_.journal_quota, state_watch_.disk(), state_watch_.covers_seconds(),
                    out);
    changer_.collect(out);
    out.gauge("penumbra_record_problems", "Problems with the clusters' record: a missing grant, or another state.",
              static_cast<double>(record_.problems().size()));
}

}  // namespace penumbra::control
