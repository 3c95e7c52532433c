#include "sync/jobs/view_check.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "base/plural.h"
#include "cql/types/scalars.h"
#include "sync/reconcile/row_comparer.h"
#include "sync/rows/schema_check.h"
#include "sync/rows/view_shape.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

constexpr std::size_t kViewRowsAtOnce = 64;

/// The scan of one view. Its splits share it across shards.
struct ViewScan {
    Extent::TableName name;
    bool is_index = false;  ///< The primary then has no view to compare.
    std::atomic<bool> is_built{false};
    std::atomic<bool> is_wrong{false};
};

/// A row of the view that may be wrong.
struct ViewSuspect {
    RowKey key;
    RowKey table_key;
    std::optional<RowImage> in_view = {};
    std::optional<RowImage> in_table = {};
    std::optional<RowImage> on_primary = {};
    std::optional<DifferenceKind> fault = {};
};

/// The first difference that an application can read. Timestamps and expiries follow from the table.
std::optional<DifferenceKind> visible_difference(const TableShape& shape, const std::optional<RowImage>& right,
                                                 const std::optional<RowImage>& found) {
    const DiffLimits limits{wall_seconds(), kExpiryTolerance.count()};
    for (const auto& one : compare_rows(shape, right ? &*right : nullptr, found ? &*found : nullptr, limits)) {
        if (one.kind != DifferenceKind::write_time && one.kind != DifferenceKind::expiry) return one.kind;
    }
    return std::nullopt;
}

/// By the present schemas, and for the rows of all tenants.
Result<ViewShape> view_shape_of(const Pair& pair, const ViewScan& scan) {
    const auto shadow = pair.to.schema();
    const auto primary = pair.from.schema();
    const auto* view = shadow->table(scan.name.first, scan.name.second);
    const auto* table = view != nullptr ? shadow->table(view->keyspace, view->base) : nullptr;
    const auto* twin = scan.is_index ? view : primary->table(scan.name.first, scan.name.second);
    if (table == nullptr || twin == nullptr) return fail(Errc::not_found, "a cluster has dropped the view");
    TRY(auto of_table, TableShape::make(*table, *table, {}, {}));
    TRY(auto of_view, TableShape::make(*view, *twin, {}, {}));
    return ViewShape(std::move(of_table), std::move(of_view));
}

/// A node that does not answer counts as done. The gate indexes_built names it.
Task<bool> is_view_building(Requester* shadow, const Extent::TableName* name) {
    const auto& session = shadow->session();
    std::set<Endpoint> nodes;
    for (const auto token : session.ring()) {
        for (const auto& node : session.local_replicas(name->first, token).nodes) nodes.insert(node);
    }
    for (const auto& node : nodes) {
        std::vector<cql::Cell> values{cql::encode_text(name->first), cql::encode_text(name->second)};
        const auto built = co_await shadow->read_on(
            node, "SELECT view_name FROM system.built_views WHERE keyspace_name = ? AND view_name = ?",
            std::move(values));
        if (built && built.value().empty()) co_return true;
    }
    co_return false;
}

/// Judges rows of a view for one split.
class ViewJudge {
  public:
    ViewJudge(ViewScan& scan, Work& work, ViewShape shape) : scan_(scan), work_(work), shape_(std::move(shape)) {}

    void add(std::optional<RowKey> key) {
        auto table_key = key ? shape_.key_in_table(*key) : std::nullopt;
        if (key && table_key) suspects_.push_back({std::move(*key), std::move(*table_key)});
    }
    bool is_full() const { return suspects_.size() >= kViewRowsAtOnce; }
    /// Reports the added rows that stay wrong, and forgets all of them.
    Task<Status> judge();

  private:
    /// Leaves the suspects that are wrong now.
    Task<Status> read_suspects();
    Task<Status> await_build();

    ViewScan& scan_;
    Work& work_;
    const ViewShape shape_;
    std::vector<ViewSuspect> suspects_;
};

Task<Status> ViewJudge::read_suspects() {
    const auto& view = shape_.view();
    std::vector<std::optional<RowImage>> table_rows(suspects_.size());
    std::vector<Task<Status>> reads;
    for (std::size_t i = 0; i < suspects_.size(); ++i) {
        reads.push_back(read_row(shape_.table(), &work_.to, &suspects_[i].table_key, &table_rows[i], std::nullopt));
        reads.push_back(read_row(view, &work_.to, &suspects_[i].key, &suspects_[i].in_view, std::nullopt));
    }
    AWAIT_OK(all_succeed(std::move(reads)));
    const RowComparer comparer(work_, Fix::report);
    for (std::size_t i = 0; i < suspects_.size(); ++i) {
        auto& one = suspects_[i];
        // The view of a row that clients keep writing may always be a moment behind.
        const bool has_moved = one.fault && !comparer.same(*shape_.table(), one.in_table, table_rows[i]);
        one.in_table = std::move(table_rows[i]);
        one.fault = visible_difference(*view, shape_.expected(one.key, one.in_table), one.in_view);
        if (has_moved) one.fault.reset();
    }
    std::erase_if(suspects_, [](const ViewSuspect& one) { return !one.fault; });
    if (scan_.is_index) co_return ok();

    // The primary's view shows which rows the filter leaves out.
    std::vector<Task<Status>> primary_reads;
    primary_reads.reserve(suspects_.size());
    for (auto& one : suspects_)
        primary_reads.push_back(read_row(view, &work_.from, &one.key, &one.on_primary, std::nullopt));
    AWAIT_OK(all_succeed(std::move(primary_reads)));
    std::erase_if(suspects_,
                  [&](const ViewSuspect& one) { return !visible_difference(*view, one.on_primary, one.in_view); });
    co_return ok();
}

Task<Status> ViewJudge::await_build() {
    WaitNote::Wait wait(work_.options.note);
    while (!scan_.is_built) {
        CO_TRY(view_shape_of(work_.pair, scan_));
        const bool is_building = co_await is_view_building(&work_.to, &scan_.name);
        if (work_.stop.requested()) co_return fail(Errc::cancelled, "stopped");
        if (!is_building) break;
        wait.say(fmt::format("for the {} to build the view {}, and for its comparison",
                             routing::to_string(routing::other(work_.pair.primary)), shape_.view()->cql_name()));
        co_await sleep(Seconds(1), &work_.stop);  // No event tells the end of a build.
    }
    scan_.is_built = true;
    co_return ok();
}

Task<Status> ViewJudge::judge() {
    // The servers update a view after they have acknowledged the write to its table.
    static constexpr std::array kPauses{Millis(50), Millis(250), Millis(1000), Millis(4000)};
    AWAIT_OK(read_suspects());
    if (suspects_.empty()) co_return ok();
    AWAIT_OK(await_build());
    for (const auto pause : kPauses) {
        co_await sleep(pause, &work_.stop);
        AWAIT_OK(read_suspects());
        if (suspects_.empty() || scan_.is_wrong) break;
    }
    if (suspects_.empty()) co_return ok();
    if (!scan_.is_wrong.exchange(true) && work_.options.on_difference) work_.options.on_difference();
    for (const auto& one : std::exchange(suspects_, {})) {
        const auto kind = one.fault.value_or(DifferenceKind::value);
        const auto* text = kind == DifferenceKind::missing ? "only its table has the row"
                           : kind == DifferenceKind::extra ? "its table has no such row"
                                                           : "its table has other values";
        work_.report.count_difference(kind);
        work_.report.add_sample({shape_.view()->cql_name(), shape_.view()->key_text(one.key), "", kind},
                                routing::other(work_.pair.primary), text);
    }
    co_return ok();
}

/// Judges the rows in which the views of the two clusters differ.
Task<Status> compare_view_split(ViewScan* scan, SplitRun* run) {
    CO_TRY(auto view_shape, view_shape_of(run->work.pair, *scan));
    ViewJudge judge(*scan, run->work, std::move(view_shape));
    const auto& shape = *run->split.shape;
    auto primary = run->read_primary();
    auto shadow = run->read_shadow();
    for (;;) {
        if (!primary.has_row()) {
            AWAIT_OK(primary.fill());
        }
        if (!shadow.has_row()) {
            AWAIT_OK(shadow.fill());
        }
        if (!primary.has_row() && !shadow.has_row()) break;
        const auto order = !shadow.has_row()    ? std::weak_ordering::less
                           : !primary.has_row() ? std::weak_ordering::greater
                                                : shape.compare(primary.front().key, shadow.front().key);
        auto row = std::is_gt(order) ? shadow.take() : primary.take();
        if (std::is_neq(order) || visible_difference(shape, std::move(row.image), shadow.take().image))
            judge.add(std::move(row.key));
        if (!judge.is_full()) continue;
        AWAIT_OK(judge.judge());
    }
    run->close(primary, run->work.pair.primary);
    run->close(shadow, routing::other(run->work.pair.primary));
    co_return co_await judge.judge();
}

/// Looks up each row of the shadow's table in the view. That finds no row which only the view has.
Task<Status> look_up_in_view(ViewScan* scan, SplitRun* run) {
    CO_TRY(auto view_shape, view_shape_of(run->work.pair, *scan));
    const ViewShape scanned(run->split.shape, view_shape.view());
    ViewJudge judge(*scan, run->work, std::move(view_shape));
    auto rows = run->read_shadow();
    for (;;) {
        if (!rows.has_row()) {
            AWAIT_OK(rows.fill());
        }
        if (!rows.has_row()) break;
        const auto row = rows.take();
        judge.add(scanned.key_in_view(row.key, row.image));
        if (!judge.is_full()) continue;
        AWAIT_OK(judge.judge());
    }
    run->close(rows, routing::other(run->work.pair.primary));
    co_return co_await judge.judge();
}

/// What a scan reads to check one view.
struct ViewPlan {
    ShapePtr shape;  ///< of the view, or of its table
    TokenSet tokens;
    bool is_index = false;
};

/// Nothing if the view is not wanted, or if the primary lacks it. A verify reports tables whose schemas differ.
std::optional<ViewPlan> plan_view(const Pair& pair, const cql::Schema& from, const cql::Schema& to,
                                  const cql::Table& view, const WantedViews& wanted, bool heals_replicas) {
    const auto* table = from.table(view.keyspace, view.base);
    const auto* own_table = to.table(view.keyspace, view.base);
    const auto* twin = from.table(view.keyspace, view.name);
    if (table == nullptr || own_table == nullptr) return std::nullopt;
    const auto is_its_index = [&](const cql::Index& index) {
        return index.name + "_index" == view.name &&
               std::ranges::contains(table->indexes, index.target, &cql::Index::target);
    };
    const bool is_index = to.is_servers_own(view);
    if (is_index ? std::ranges::none_of(own_table->indexes, is_its_index) : twin == nullptr) return std::nullopt;

    const TokenSet ring{TokenRange()};
    const bool has_same_tokens = shares_tokens(view, *table);
    const auto& lost_in_table = wanted.lost.tokens_of({view.keyspace, view.base});
    const auto lost = wanted.lost.tokens_of({view.keyspace, view.name}) |
                      (has_same_tokens || lost_in_table.empty() ? lost_in_table : ring);
    const auto& tokens = wanted.are_all && !is_index ? ring : lost;
    if (tokens.empty()) return std::nullopt;
    const bool is_itself_in_doubt =
        wanted.lost.tables().contains({view.keyspace, view.name}) || (heals_replicas && !lost.empty());
    if (!is_index) {
        // Without the tenant in its partition key, each migration's scan of the view reads the rows of all tenants.
        const auto shape = TableShape::make(*twin, view, pair.scope, pair.tenant_column, table);
        if (shape && (pair.scope.all_tenants() || shape.value()->selects_partitions() || is_itself_in_doubt))
            return ViewPlan{shape.value(), tokens, false};
    }
    const auto shape = TableShape::make(*table, *own_table, pair.scope, pair.tenant_column);
    if (!shape) return std::nullopt;
    if (has_same_tokens) return ViewPlan{shape.value(), tokens, is_index};
    return ViewPlan{shape.value(), is_itself_in_doubt || (wanted.are_all && !is_index) ? ring : lost_in_table,
                    is_index};
}

std::string lack_of_view(const Pair& pair, const cql::Table& view) {
    return fmt::format("the {} lacked the view {} in the last verify; `penumbra schema copy` creates it",
                       routing::to_string(routing::other(pair.primary)), view.cql_name());
}

/// Returns why the view is not proven, or an empty text.
Task<Result<std::string>> check_view(Work* work, ScanOptions options, const cql::Table* view, ViewPlan plan) {
    ViewScan state{{view->keyspace, view->name}, plan.is_index};
    const auto& scanned = plan.shape->table();
    options.rows = Extent(Extent::Tables{{{scanned.keyspace, scanned.name}, plan.tokens}});
    options.checkpoint = nullptr;
    options.lessor = nullptr;
    Scan scan(*work, std::move(options), Reads::both,
              std::bind_front(scanned.is_view ? compare_view_split : look_up_in_view, &state));
    std::vector<ShapePtr> shapes(1, plan.shape);
    const auto status = co_await scan.run(std::move(shapes));
    if (!status && (status.error().code == Errc::cancelled || status.error().code == Errc::shutting_down))
        co_return fail(status.error());

    const auto& report = work->report;
    const auto shadow = routing::to_string(routing::other(work->pair.primary));
    const auto schema = work->pair.to.schema();
    const auto* present = schema->table(view->keyspace, view->name);
    // A view that a client has dropped meanwhile needs no proof.
    if (plan.is_index ? present == nullptr : work->pair.from.schema()->table(view->keyspace, view->name) == nullptr)
        co_return std::string();
    if (present == nullptr || present->id != view->id) co_return lack_of_view(work->pair, *view);
    if (report.differences > 0) {
        auto dropped = *view;
        if (plan.is_index) dropped.name.erase(dropped.name.rfind("_index"));
        co_return fmt::format(
            "the {0} {1} on the {2} differs from its table in {3}, which no write can repair. Run `DROP {4} {5}` "
            "directly on the {2}, and then `penumbra schema copy`",
            plan.is_index ? "index" : "view", dropped.cql_name(), shadow, plural(report.differences, "row"),
            plan.is_index ? "INDEX" : "MATERIALIZED VIEW", dropped.own_cql_name());
    }
    if (status && report.unread == 0) co_return std::string();
    const auto why = status ? report.samples.front().source + report.samples.front().target : status.error().what;
    co_return fmt::format("the view {} could not be compared: {}", view->cql_name(), why);
}

}  // namespace

Task<Status> check_shadow_views(Pair pair, WorkOptions options, ScanOptions scan, WantedViews wanted, StopSignal* stop,
                                Report* report) {
    const auto from = pair.from.schema();
    const auto to = pair.to.schema();
    const auto leave = [report](const cql::Table& view, std::string why) {
        report->wrong_views = report->wrong_views | Extent::of_table({view.keyspace, view.name});
        if (report->view_problem.empty()) report->view_problem = std::move(why);
    };
    const auto shadow = routing::other(pair.primary);
    // A view stays in doubt between its DROP and the `schema copy` that rebuilds it.
    for (const auto* view : views_in_scope(*from, pair.scope, pair.tenant_column)) {
        if (!wanted.lost.tables().contains({view->keyspace, view->name}) || from->is_servers_own(*view) ||
            to->table(view->keyspace, view->name) != nullptr)
            continue;
        auto why = lack_of_view(pair, *view);
        report->count_difference(DifferenceKind::schema);
        report->add_sample({"", "", "", DifferenceKind::schema}, shadow, why);
        leave(*view, std::move(why));
    }
    for (const auto* view : views_in_scope(*to, pair.scope, pair.tenant_column)) {
        auto plan = plan_view(pair, *from, *to, *view, wanted, options.needs_shadow_replicas);
        if (!plan) continue;
        WaitNote::Wait wait(options.note);
        wait.say("for the comparison of the view " + view->cql_name());
        Work work(pair, options, *stop);
        AWAIT_VALUE(auto why, check_view(&work, scan, view, std::move(*plan)));
        report->read = work.report.read;
        if (why.empty()) continue;
        if (work.report.is_clean()) {
            ++work.report.unread;
            work.report.add_sample({view->cql_name(), "", "", DifferenceKind::unread}, shadow, why);
        }
        report->add(std::move(work.report));
        leave(*view, std::move(why));
    }
    co_return ok();
}

}  // namespace penumbra::sync
