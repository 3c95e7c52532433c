#include "sync/sample/continuous_verify.h"

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

#include "cql/types/token.h"
#include "sync/reconcile/compare.h"
#include "sync/sample/confirmer.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

/// One scan of a table.
struct Comparison {
    const SampleContext* context;
    const ScopeGroup* group;
    Finding::Finder finder;
    bool differs = false;
    bool is_undecided = false;
};

Task<Status> confirm_in_scope(Comparison* comparison, SplitRun* run, routing::ScopeId id,
                              std::vector<RowKey> suspects) {
    const auto* context = comparison->context;
    const auto& shape = run->split.shape;
    const auto scope = context->scope(id);
    if (!scope || scope->primary != run->work.pair.primary) co_return ok();
    Finding finding{comparison->finder,
                    {id},
                    scope->primary,
                    run->work.wall_micros(),
                    {shape->table().keyspace, shape->table().name},
                    {}};
    if (finding.finder == Finding::Finder::continuous_verify)
        std::erase_if(suspects, [&](const RowKey& key) { return !is_proven(*scope, finding.table, key.token); });
    for (const auto& key : suspects) finding.tokens.add(TokenRange::of(key.token));
    WaitNote note;
    auto options = run->work.options;
    options.note = &note;  // like a verify job, it gives rows that are about to expire the time to do so
    Confirmer confirmer(context->clusters, id, *scope, std::move(options), context->ask_journal, run->work.stop);
    const auto report = co_await confirmer.confirm(shape, std::move(suspects));
    // The next round reads a row again that has a pending write now.
    if (!report && report.error().code != Errc::conflict) co_return fail(report.error());
    finding.rows = report ? report.value().differences : 0;
    comparison->differs |= finding.rows > 0;
    comparison->is_undecided |= !report;
    if (finding.rows > 0) context->found(std::move(finding));
    co_return ok();
}

Task<Status> confirm_in_group(Comparison* comparison, SplitRun* run, std::vector<RowKey> suspects) {
    auto sorted = comparison->group->by_scope(*run->split.shape, std::move(suspects));
    for (auto& of_scope : sorted) {
        AWAIT_OK(confirm_in_scope(comparison, run, of_scope.first, std::move(of_scope.second)));
    }
    co_return ok();
}

Task<Status> compare_group(Comparison* comparison, SplitRun* run) {
    return compare_split(run, Fix::report, std::bind_front(confirm_in_group, comparison, run));
}

Task<Status> scan_group(Comparison* comparison, Extent::TableName name, TokenRange range,
                        std::vector<std::shared_ptr<ReadBudget>> budgets, StopSignal* stop) {
    const auto* context = comparison->context;
    const auto& group = *comparison->group;
    const ReplayScope united{group.scope, group.tenant_column, 0, group.primary};
    CO_TRY(auto shape, context->clusters.shape_of(name.first, name.second, united));
    WorkOptions options;
    options.attempts = 2;
    options.evidence = context->evidence;
    options.budgets = std::move(budgets);
    Work work(context->clusters.pair_of(routing::kDefaultScope, united), std::move(options), *stop);
    Scan rows(work, {.scanner = context->scanner, .range = range}, Reads::both,
              std::bind_front(compare_group, comparison));
    std::vector<ShapePtr> shapes(1, shape);
    co_return co_await rows.run(std::move(shapes));
}

}  // namespace

Task<Result<bool>> compare_partition(const SampleContext* context, routing::ScopeId id, OwedResync partition,
                                     StopSignal* stop) {
    const auto scope = context->scope(id);
    if (!scope) co_return fail(Errc::conflict, "the migration cannot be compared now");
    const ScopeGroup group{scope->primary, scope->scope, scope->tenant_column, id, {}};
    Comparison comparison{context, &group, Finding::Finder::shadow_read};
    const Extent::TableName name(partition.keyspace, partition.table);
    const auto token = TokenRange::of(cql::murmur3_token(partition.partition_key));
    const std::vector<std::shared_ptr<ReadBudget>> unlimited;
    AWAIT_OK(scan_group(&comparison, name, token, unlimited, stop));
    if (comparison.is_undecided) co_return fail(Errc::conflict, "a pending write may explain the difference");
    co_return comparison.differs;
}

void ContinuousVerify::start(Gate& gate) {
    started_at_ = Shard::here().now();
    gate.spawn(keep_comparing(false));
    gate.spawn(keep_comparing(true));
}

void ContinuousVerify::request_stop() {
    stop_.request();
    for (auto* turn : turns_) turn->stop.request();
}

ContinuousVerify::Mode ContinuousVerify::mode() const {
    if (options_.period() > Nanos(0)) return Mode::all;
    return options_.standby_budget->rows_per_second() > 0 ? Mode::standbys : Mode::off;
}

Nanos ContinuousVerify::period() const {
    constexpr Nanos kStandbyPeriod = Seconds(30);
    const auto chosen = options_.period();
    return chosen > Nanos(0) ? chosen : kStandbyPeriod;
}

const std::shared_ptr<ReadBudget>& ContinuousVerify::budget_of(Mode chosen) const {
    return chosen == Mode::all ? options_.budget : options_.standby_budget;
}

WatchedScopes ContinuousVerify::scopes_of(Mode chosen) const {
    auto scopes = context_.scopes();
    if (chosen == Mode::all) return scopes;
    std::erase_if(scopes, [this](const auto& one) {
        return !one.second.is_standby || options_.has_backlog(one.first, routing::other(one.second.primary));
    });
    return scopes;
}

bool ContinuousVerify::has_outgrown(const Turn& turn) const {
    // A table is small if the budget allows it in this time.
    constexpr std::uint64_t kSmallSeconds = 20;
    const auto& budget = *budget_of(turn.mode);
    const auto read = turn.counter->counts();
    const auto exceeds = [](const auto& by_side, std::uint64_t per_second) {
        return per_second > 0 && std::ranges::max(by_side) / kSmallSeconds > per_second;
    };
    return exceeds(read.rows, budget.rows_per_second()) || exceeds(read.bytes, budget.bytes_per_second());
}

Task<void> ContinuousVerify::keep_comparing(bool takes_large) {
    // The replay and the verifies that follow a start go first.
    constexpr Nanos kStandbyDelay = Seconds(60);
    while (!stop_.requested()) {
        const auto chosen = mode();
        std::vector<const Notifier*> notifiers{options_.settings_changed, &large_changed_};
        // A round reads every scope. The period of the standbys is so short that a new one can wait for it.
        if (chosen == Mode::all) notifiers.push_back(options_.scopes_changed);
        const auto seen = Notifier::version_of(notifiers);
        if (chosen != mode()) continue;  // The setting has changed before `seen`.
        Deadline due{Shard::here().now() + period()};
        std::vector<Extent::TableName> tables;
        if (chosen == Mode::off || (takes_large && large_.empty())) {
            due = Deadline::never();
        } else if (chosen == Mode::standbys && Shard::here().now() < started_at_ + kStandbyDelay) {
            due = {started_at_ + kStandbyDelay};
        } else {
            tables = tables_of_(scopes_of(chosen));
        }
        for (const auto& name : tables) {
            if (stop_.requested() || mode() != chosen) break;
            if (large_.contains(name) != takes_large) continue;
            if (begun_at_.contains(name) && Shard::here().now() < begun_at_[name] + period()) {
                due = due.or_sooner({begun_at_[name] + period()});
                continue;
            }
            co_await take_turn(name, takes_large);
        }
        // The changes of a wave share one round.
        if (!tables.empty() || chosen == Mode::all) co_await sleep(Seconds(1), &stop_);
        co_await Notifier::wait_for_any(notifiers, seen, due, &stop_);
    }
}

Task<void> ContinuousVerify::take_turn(Extent::TableName name, bool is_large) {
    const auto began = Shard::here().now();
    Turn turn{mode(), is_large};
    Gate supervising;
    turns_.insert(&turn);
    supervising.spawn(supervise(&turn));
    const auto compared = co_await compare_table(name, &turn);
    const bool was_stopped = turn.stop.requested();
    turn.stop.request();
    co_await supervising.drained();
    turns_.erase(&turn);

    if (!was_stopped) begun_at_[name] = began;
    const bool has_many_rows = has_outgrown(turn);
    if (has_many_rows && large_.insert(name).second) large_changed_.notify();
    if (!has_many_rows && compared && large_.erase(name) > 0) large_changed_.notify();
    // Status reports an outage.
    if (compared || was_stopped || compared.error().code == Errc::unavailable) co_return;
    log_.limited(failures_, Shard::here().now())
        .warn("the continuous verify could not compare a table; it retries in its next round",
              {kv("error", compared.error().in(name.first + "." + name.second))});
}

Task<void> ContinuousVerify::supervise(Turn* turn) {
    while (!turn->stop.requested()) {
        co_await sleep(Seconds(1), &turn->stop);  // The counter has no notifier.
        if (mode() != turn->mode || (!turn->is_of_large && has_outgrown(*turn))) turn->stop.request();
    }
}

Task<Status> ContinuousVerify::compare_table(Extent::TableName name, Turn* turn) {
    const auto schema = context_.clusters.target.schema();
    const auto* table = schema ? schema->table(name.first, name.second) : nullptr;
    if (table == nullptr) co_return ok();  // the gates report it
    const auto scopes = scopes_of(turn->mode);
    const auto groups = groups_of(*table, scopes, [&](routing::ScopeId id) {
        const auto& scope = scopes.at(id);
        return scope.scope.moves(*table, scope.tenant_column) && has_proven_rows(scope, name);
    });
    std::vector budgets{turn->counter, options_.budget};
    if (turn->mode == Mode::standbys) budgets.push_back(options_.standby_budget);
    std::vector<TokenRange> ranges(1);
    if (turn->is_of_large) {
        // A scan may outlast the process, so it must not always begin with the same rows.
        constexpr std::size_t kStarts = 256;
        std::mt19937_64 random(Shard::here().clock().wall_micros());
        const auto first = cut(TokenRange(), kStarts)[1 + random() % (kStarts - 1)].start;
        ranges = {{first, cql::kMaxToken}, {cql::kMinToken, first}};
    }
    // A range read asks every node, also of an empty table.
    const auto& budget = budget_of(turn->mode);
    const auto scan_cost = std::min<std::uint64_t>(250, budget->rows_per_second() / 4);
    Status all = ok();
    for (const auto& range : ranges) {
        for (const auto& group : groups) {
            co_await budget->reserve(group.primary, scan_cost, &turn->stop);
            if (turn->stop.requested()) co_return fail(Errc::cancelled, "stopped");
            Comparison comparison{&context_, &group, Finding::Finder::continuous_verify};
            auto scanned = co_await scan_group(&comparison, name, range, budgets, &turn->stop);
            if (all) all = std::move(scanned);
        }
    }
    co_return all;
}

}  // namespace penumbra::sync
