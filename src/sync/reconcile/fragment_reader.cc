#include "sync/reconcile/fragment_reader.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <span>
#include <utility>

#include "base/log.h"
#include "sync/io/neighbours.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

struct FragmentedRow {
    RowRef row;
    RowFragments fragments = {};
    bool has_quorum = false;
};
/// Rows of one partition in clustering order, or its statics.
using FragmentRun = std::span<FragmentedRow>;

class FragmentReader {
  public:
    FragmentReader(Work& work, ShapePtr shape) : work_(work), shape_(std::move(shape)) {}

    /// Adds the rows that keep an element without times to `undated`.
    Task<Status> date(std::span<const RowRef> rows, std::vector<RowRef>* undated);

  private:
    enum class Answer : std::uint8_t { taken, no_replica, too_large };

    Task<Status> read_runs(std::span<FragmentedRow> rows);
    Task<Status> read_patiently(FragmentRun run);
    Task<Status> read_quorum(FragmentRun run);
    Result<Answer> take(const cql::Rows& answer, FragmentRun run) const;
    bool date_row(const FragmentedRow& one, const RowImage& later) const;
    void give_up(const Error& why);

    Work& work_;
    const ShapePtr shape_;
    std::vector<Endpoint> last_replicas_;  ///< asked first, because neighbouring partitions share a tablet
    bool has_given_up_ = false;
};

/// A diagnostic statement may fail for good with the catch-all code, which is 0.
bool fragments_may_come(const Error& error) {
    return classify(error) == Failure::passing && !(error.code == Errc::server && error.detail == 0);
}

void FragmentReader::give_up(const Error& why) {
    has_given_up_ = true;
    thread_local LogLimit limit{Seconds(60)};
    std::uint64_t dropped = 0;
    if (limit.pass(Shard::here().now(), dropped)) {
        Log("sync").warn(
            "cannot read the timestamps of collection elements from MUTATION_FRAGMENTS; collection-ttl applies",
            {kv("table", shape_->cql_name()), kv("error", why)});
    }
}

Result<FragmentReader::Answer> FragmentReader::take(const cql::Rows& answer, FragmentRun run) const {
    if (answer.empty()) return Answer::no_replica;
    if (answer.size() >= kMaxFragments) return Answer::too_large;
    const auto json_at = shape_->clustering().size() + 1;
    if (answer.columns().size() != json_at + 1) return fail(Errc::malformed, "its fragments have unexpected columns");
    const bool is_static = run.front().row.key->is_static;
    for (const auto fragment : answer) {
        const auto region = fragment[std::size_t{0}].bytes();
        if (region.size() != 1 || region[0] != (is_static ? kStaticRegion : kClusteredRegion)) continue;
        const auto owner = std::ranges::find_if(run, [&](const FragmentedRow& one) {
            std::size_t at = 0;
            return std::ranges::all_of(one.row.key->clustering,
                                       [&](const Bytes& part) { return equal(part, fragment[++at].bytes()); });
        });
        if (owner == run.end()) continue;
        TRY(owner->fragments.add(*shape_, is_static, text_of(fragment[json_at].bytes())));
    }
    return Answer::taken;
}

Task<Status> FragmentReader::read_quorum(FragmentRun run) {
    const auto& first = *run.front().row.key;
    const auto query = plan_fragment_query(*shape_, first, *run.back().row.key);
    auto replicas = work_.pair.from.local_replicas(shape_->table().keyspace, first.token);
    std::ranges::stable_partition(
        replicas.nodes, [this](const Endpoint& node) { return std::ranges::count(last_replicas_, node) > 0; });
    std::vector<Endpoint> answered;
    Status failure = ok();
    for (const auto& node : replicas.nodes) {
        auto read = co_await work_.from.read_on(node, query.text, query.values);
        if (!read && !fragments_may_come(read.error())) co_return fail(std::move(read).error());
        if (!read) {
            failure = fail(std::move(read).error());
            continue;
        }
        auto taken = take(read.value(), run);
        CO_TRY(const auto answer, std::move(taken));
        if (answer == Answer::too_large) {
            if (run.size() == 1) co_return ok();
            auto done = co_await read_quorum(run.first(run.size() / 2));
            if (done) done = co_await read_quorum(run.subspan(run.size() / 2));
            co_return done;
        }
        if (answer == Answer::taken) answered.push_back(node);
        if (answered.size() < replicas.quorum) continue;
        for (auto& one : run) one.has_quorum = true;
        last_replicas_ = std::move(answered);
        co_return ok();
    }
    co_return failure;
}

Task<Status> FragmentReader::read_patiently(FragmentRun run) {
    constexpr int kFragmentAttempts = 3;
    for (int attempt = 1; !has_given_up_; ++attempt) {
        auto read = co_await read_quorum(run);
        if (read || read.error().code == Errc::cancelled) co_return read;
        const bool may_pass = fragments_may_come(read.error());
        // HeldRepair releases the hold before it tries again.
        if (may_pass && work_.options.under_hold) co_return read;
        if (!may_pass || attempt == kFragmentAttempts) {
            give_up(read.error());
        } else {
            co_await sleep(attempt * Millis(200), &work_.stop);
        }
    }
    co_return ok();
}

Task<Status> FragmentReader::read_runs(std::span<FragmentedRow> rows) {
    std::vector<Task<Status>> reads;
    for (auto left = rows; !left.empty();) {
        const auto& key = *left.front().row.key;
        const auto end = std::ranges::find_if(left, [&](const FragmentedRow& one) {
            return one.row.key->is_static != key.is_static || one.row.key->partition != key.partition;
        });
        const auto run = left.first(static_cast<std::size_t>(end - left.begin()));
        left = left.subspan(run.size());
        if (!last_replicas_.empty()) {
            reads.push_back(read_patiently(run));
            continue;
        }
        // The first answer is the probe of the statement and of its format.
        AWAIT_OK(read_patiently(run));
    }
    auto done = co_await all_succeed(std::move(reads));
    co_return done;
}

bool FragmentReader::date_row(const FragmentedRow& one, const RowImage& later) const {
    auto& image = *one.row.image;
    bool is_dated = one.fragments.date_elements(*shape_, image, later, work_.wall_seconds());
    for (auto& list : image.wholes) {
        if (!list.times.empty()) continue;
        const auto again = std::ranges::find(later.wholes, list.column, &WholeImage::column);
        const bool has_changed = again == later.wholes.end() || again->value != list.value;
        // Lists are written only under a hold, where a list without times is looked up again.
        is_dated &=
            has_changed ? !work_.options.under_hold : one.fragments.date_list(*shape_, list, work_.wall_seconds());
    }
    return is_dated;
}

Task<Status> FragmentReader::date(std::span<const RowRef> rows, std::vector<RowRef>* undated) {
    std::vector<FragmentedRow> all;
    all.reserve(rows.size());
    for (const auto& row : rows) all.push_back({row});
    AWAIT_OK(read_runs(all));
    if (has_given_up_) {
        undated->insert(undated->end(), rows.begin(), rows.end());
        co_return ok();
    }
    std::vector<RowKey> keys;
    keys.reserve(rows.size());
    for (const auto& row : rows) keys.push_back(*row.key);
    // The fragments print values as ambiguous text. A second read shows instead which elements have changed meanwhile.
    AWAIT_VALUE(const auto later, read_neighbours(shape_, &work_.from, ElementTimes::hidden, std::move(keys)));
    const RowImage gone;
    for (std::size_t i = 0; i < all.size(); ++i) {
        const bool is_dated = (all[i].has_quorum || !later[i]) && date_row(all[i], later[i] ? *later[i] : gone);
        if (!is_dated) undated->push_back(all[i].row);
    }
    co_return ok();
}

}  // namespace

bool shows_fragments(const GuardedSession& session, const cql::Table& table) {
    const auto schema = session.schema();
    if (!schema) return false;
    // MUTATION_FRAGMENTS has no feature of its own, so one of 6.0 stands for it. 5.4 has the statement, but uses freed
    // memory if it is sent without paging. With tablets Penumbra must search for the replicas, and some 6.x releases
    // abort when asked for a foreign partition.
    return schema->features().contains(schema->uses_tablets(table.keyspace)
                                           ? cql::feature::kTabletOptions
                                           : cql::feature::kUncheckedTombstoneCompaction);
}

Task<Result<std::vector<RowRef>>> date_by_fragments(Work* work, ShapePtr shape, std::vector<RowRef> rows) {
    constexpr std::size_t kRowsAtOnce = 64;
    std::ranges::sort(rows,
                      [&](const RowRef& a, const RowRef& b) { return std::is_lt(shape->compare(*a.key, *b.key)); });
    FragmentReader reader(*work, shape);
    std::vector<RowRef> undated;
    for (std::span<const RowRef> left(rows); !left.empty();) {
        const auto some = left.first(std::min(left.size(), kRowsAtOnce));
        AWAIT_OK(reader.date(some, &undated));
        left = left.subspan(some.size());
    }
    co_return undated;
}

}  // namespace penumbra::sync
