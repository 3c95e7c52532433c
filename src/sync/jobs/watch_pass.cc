#include "sync/jobs/watch_pass.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/log.h"
#include "cql/types/value.h"
#include "sync/io/neighbours.h"
#include "sync/reconcile/compare.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

constexpr Seconds kWatchTolerance{5};

bool is_key_alone(const RowItem* row) {
    return row != nullptr && !row->key.is_static && row->image == RowImage{};
}

}  // namespace

Pair WatchedClusters::pair_of(routing::ScopeId id, const ReplayScope& scope) const {
    const bool is_forward = scope.primary == routing::Side::source;
    return {is_forward ? source : target,
            is_forward ? target : source,
            traffic,
            range_lock,
            id,
            scope.scope,
            scope.tenant_column,
            scope.primary,
            scope.unknown_timestamp};
}

bool WatchPass::watches(routing::ScopeId id, const ReplayScope& scope) const {
    return kind_ == Kind::verify ? options_.is_copied(id) : scope.source_known_until.has_value();
}

std::vector<WatchPass::Group> WatchPass::groups_of(const cql::Table& table) const {
    std::vector<Group> groups;
    std::array<Group, 2> shared;  // by primary
    for (const auto& [id, one] : scopes_) {
        if (!watches(id, one) || !one.scope.moves(table, one.tenant_column)) continue;
        const auto* column = one.tenant_column.column_of(table);
        if (one.scope.all_tenants() || !one.scope.cleaned.empty() || column->kind != cql::ColumnKind::partition_key) {
            groups.push_back({one.primary, one.scope, one.tenant_column, id, {}});
            continue;
        }
        auto& group = shared[static_cast<std::size_t>(one.primary)];
        group.primary = one.primary;
        group.tenant_column = one.tenant_column;
        for (const auto& tenant : one.scope.tenants) {
            auto value = cql::from_text(*column->type, tenant);
            if (!value) continue;  // no row has this tenant
            group.scope.tenants.push_back(tenant);
            group.by_tenant.emplace(std::move(value).value(), id);
        }
    }
    for (auto& group : shared) {
        if (!group.by_tenant.empty()) groups.push_back(std::move(group));
    }
    return groups;
}

Task<Status> WatchPass::run(Checkpoint::TableName name, StopSignal* stop) {
    const auto source_schema = clusters_.source.schema();
    const auto target_schema = clusters_.target.schema();
    const auto* source = source_schema ? source_schema->table(name.first, name.second) : nullptr;
    const auto* target = target_schema ? target_schema->table(name.first, name.second) : nullptr;
    if (source == nullptr || target == nullptr) co_return ok();  // the gates report it
    const bool has_markers = !target->is_counter && target->compact == cql::Compact::no;
    if (kind_ == Kind::expired_rows && !has_markers) co_return ok();
    const auto groups = groups_of(*target);
    Status all = ok();
    for (const auto& group : groups) {
        auto scanned = co_await scan(&group, source, target, stop);
        if (all) all = std::move(scanned);
    }
    co_return all;
}

Task<Status> WatchPass::scan(const Group* group, const cql::Table* source, const cql::Table* target, StopSignal* stop) {
    // A range read asks every node, also of an empty table.
    constexpr std::uint64_t kScanCostInRows = 250;
    co_await options_.budget->reserve(group->primary, kScanCostInRows, stop);
    const bool is_forward = group->primary == routing::Side::source;
    auto made = TableShape::make(is_forward ? *source : *target, is_forward ? *target : *source, group->scope,
                                 group->tenant_column);
    CO_TRY(auto shape, std::move(made));
    WorkOptions work_options;
    work_options.attempts = 2;
    work_options.evidence = options_.evidence;
    work_options.budgets.push_back(options_.budget);
    const ReplayScope all{group->scope, group->tenant_column, 0, group->primary};
    Work work(clusters_.pair_of(routing::kDefaultScope, all), std::move(work_options), *stop);
    const bool is_verify = kind_ == Kind::verify;
    const auto handler = [this, group, is_verify](SplitRun* run) {
        return is_verify ? compare(run, group) : search(run, group);
    };
    Scan rows(work, {.scanner = options_.scanner}, is_verify ? Reads::both : Reads::primary, handler);
    std::vector<ShapePtr> shapes(1, shape);
    auto scanned = co_await rows.run(std::move(shapes));
    co_return scanned;
}

void WatchPass::note_expiry(const RowImage& row, std::int64_t now) {
    constexpr std::int64_t kHiddenTtlSeconds = 60;  // how long the expiry of a hidden TTL may go unnoticed
    const auto note = [this](std::int64_t at) {
        if (at != 0) findings_.may_expire_at = std::min(findings_.may_expire_at.value_or(at), at);
    };
    if (row == RowImage{}) note(now);
    for (const auto& cell : row.cells) note(cell.written ? cell.expires : now + kHiddenTtlSeconds);
    for (const auto& list : row.wholes) {
        if (list.times.empty()) note(now + kHiddenTtlSeconds);
        for (const auto& element : list.times) note(element.expires);
    }
}

Task<Status> WatchPass::search(SplitRun* run, const Group* group) {
    constexpr std::size_t kRowsAtOnce = 64;
    auto& work = run->work;
    auto reader = run->read_primary();
    for (bool has_more = true; has_more;) {
        std::vector<RowKey> keys;
        while (keys.size() < kRowsAtOnce) {
            if (!reader.has_row()) {
                AWAIT_VALUE(has_more, reader.fill());
                if (!has_more) break;
            }
            auto row = reader.take();
            note_expiry(row.image, work.wall_seconds());
            if (is_key_alone(&row)) keys.push_back(std::move(row.key));
        }
        AWAIT_VALUE(const auto on_source, read_neighbours(run->split.shape, &work.to, work.to_times, keys));
        std::vector<RowKey> suspects;
        for (std::size_t i = 0; i < keys.size(); ++i) {
            if (!on_source[i]) suspects.push_back(std::move(keys[i]));
        }
        AWAIT_OK(examine(run, group, std::move(suspects)));
    }
    run->close(reader, work.pair.primary);
    co_return ok();
}

Task<Status> WatchPass::compare(SplitRun* run, const Group* group) {
    const Reconciler reconciler(run->work, kWatchTolerance, Fix::report);
    const bool is_forward = group->primary == routing::Side::source;
    Examiner examiner;
    examiner.is_suspect = [&](const RowItem* primary, const RowItem* shadow, std::int64_t now) {
        // A copied row marker may outlive the source's. A verify job and the search for expired rows delete it.
        if (is_forward ? is_key_alone(shadow) && !primary : is_key_alone(primary) && !shadow) return false;
        return reconciler.is_suspect(*run->split.shape, primary, shadow, now);
    };
    examiner.examine = [&](std::vector<RowKey> suspects) { return examine(run, group, std::move(suspects)); };
    auto compared = co_await compare_split(run, &examiner);
    co_return compared;
}

Task<Status> WatchPass::examine(SplitRun* run, const Group* group, std::vector<RowKey> suspects) {
    std::map<routing::ScopeId, std::vector<RowKey>> by_scope;
    for (auto& key : suspects) {
        const auto id = group->only ? *group->only : group->by_tenant.at(run->split.shape->tenant_of(key.partition));
        by_scope[id].push_back(std::move(key));
    }
    for (auto& of_scope : by_scope) {
        AWAIT_OK(examine_scope(run, of_scope.first, std::move(of_scope.second)));
    }
    co_return ok();
}

Task<Status> WatchPass::examine_scope(SplitRun* run, routing::ScopeId id, std::vector<RowKey> suspects) {
    const auto primary = run->work.pair.primary;
    const auto is_watched = [&] {
        const auto found = scopes_.find(id);
        return found != scopes_.end() && found->second.primary == primary && watches(id, found->second);
    };
    if (!is_watched()) co_return ok();
    const bool is_verify = kind_ == Kind::verify;
    WaitNote note;
    auto options = run->work.options;
    options_.ask_journal(id, routing::other(primary), options);
    if (is_verify) {
        options.note = &note;  // like a verify job, it gives rows that are about to expire the time to do so
        options.switched_at = scopes_.at(id).switched_at;
    } else {
        options.source_known_until = scopes_.at(id).source_known_until;
    }
    Work work(clusters_.pair_of(id, scopes_.at(id)), std::move(options), run->work.stop);
    const auto began = work.wall_micros();
    Reconciler reconciler(work, kWatchTolerance, is_verify ? Fix::report : Fix::markers);
    auto examined = co_await reconciler.examine(run->split.shape, std::move(suspects));

    const auto& table = run->split.shape->cql_name();
    findings_.rows_left += work.report.markers_left;
    if (work.report.markers_ended > 0) {
        options_.ended(id, table);
        Log("sync").info("removed rows from the target that had expired on the source",
                         {kv("table", table), kv("rows", work.report.markers_ended)});
    }
    // A pending write that is older than the comparison may explain the differences.
    const auto oldest_pending = work.options.oldest_owed();
    if (work.report.differences > 0 && is_watched() && (oldest_pending == 0 || oldest_pending > began))
        options_.differs(id, table, work.report.differences);
    co_return examined;
}

}  // namespace penumbra::sync
