#include "sync/sample/continuous_verify.h"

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
                        std::shared_ptr<ReadBudget> budget, StopSignal* stop) {
    const auto* context = comparison->context;
    const auto& group = *comparison->group;
    const ReplayScope united{group.scope, group.tenant_column, 0, group.primary};
    CO_TRY(auto shape, context->clusters.shape_of(name.first, name.second, united));
    WorkOptions options;
    options.attempts = 2;
    options.evidence = context->evidence;
    if (budget) options.budgets.push_back(budget);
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
    AWAIT_OK(scan_group(&comparison, name, token, nullptr, stop));
    if (comparison.is_undecided) co_return fail(Errc::conflict, "a pending write may explain the difference");
    co_return comparison.differs;
}

Task<Status> compare_table(const SampleContext* context, Extent::TableName name, std::shared_ptr<ReadBudget> budget,
                           StopSignal* stop) {
    // A range read asks every node, also of an empty table.
    constexpr std::uint64_t kScanCostInRows = 250;
    const auto schema = context->clusters.target.schema();
    const auto* table = schema ? schema->table(name.first, name.second) : nullptr;
    if (table == nullptr) co_return ok();  // the gates report it
    const auto scopes = context->scopes();
    const auto groups = groups_of(*table, scopes, [&](routing::ScopeId id) {
        const auto& scope = scopes.at(id);
        return scope.scope.moves(*table, scope.tenant_column) && has_proven_rows(scope, name);
    });
    Status all = ok();
    for (const auto& group : groups) {
        co_await budget->reserve(group.primary, kScanCostInRows, stop);
        Comparison comparison{context, &group, Finding::Finder::continuous_verify};
        auto scanned = co_await scan_group(&comparison, name, TokenRange(), budget, stop);
        if (all) all = std::move(scanned);
    }
    co_return all;
}

}  // namespace penumbra::sync
