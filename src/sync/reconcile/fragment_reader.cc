#include "sync/reconcile/fragment_reader.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <set>
#include <span>
#include <utility>

#include "base/log.h"
#include "cql/types/value.h"
#include "sync/io/neighbours.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

struct FragmentedRow {
    RowRef row;
    std::vector<cql::Cell> partition;  ///< the value of each column
    cluster::Session::LocalReplicas replicas;
    RowFragments fragments = {};
    std::set<Endpoint> answered = {};  ///< with fragments of its partition

    bool has_quorum() const { return !answered.empty() && answered.size() >= replicas.quorum; }
};
/// Rows that one statement reads.
using FragmentRun = std::span<FragmentedRow* const>;

class FragmentReader {
  public:
    FragmentReader(Work& work, ShapePtr shape) : work_(work), shape_(std::move(shape)) {}

    Task<Status> date(std::span<const RowRef> rows, UndatedRows* undated);

  private:
    bool can_follow(const FragmentedRow& last, const FragmentedRow& next) const;
    Task<Status> read_runs(std::span<FragmentedRow> rows);
    Task<Status> read_patiently(FragmentRun run);
    Task<Status> read_quorum(FragmentRun run);
    Task<Status> read_halves(FragmentRun run);
    /// Returns false if the run has too many fragments.
    Task<Result<bool>> read_node(FragmentRun run, Endpoint node);
    Task<Result<std::vector<std::string>>> list_sources(const RowKey* key, Endpoint node);
    Status take(const cql::Rows& answer, const Endpoint& node, FragmentRun run) const;
    bool date_row(const FragmentedRow& one, const RowImage& later) const;
    void date_marker(const FragmentedRow& one, bool is_gone, UndatedRows& undated) const;
    void give_up(const Error& why);

    Work& work_;
    const ShapePtr shape_;
    std::set<Endpoint> last_replicas_;  ///< asked first if the replicas are not known
    std::set<Bytes> large_;             ///< partitions whose sources are read one by one
    bool has_given_up_ = false;
};

/// A diagnostic statement may fail for good with the catch-all code, which is 0.
bool fragments_may_come(const Error& error) {
    return classify(error) == Failure::passing && !(error.code == Errc::server && error.detail == 0);
}

void leave_undated(const RowRef& row, UndatedRows& undated) {
    (has_hidden_elements(*row.image) ? undated.elements : undated.unread).push_back(row);
}

void FragmentReader::give_up(const Error& why) {
    has_given_up_ = true;
    thread_local LogLimit limit{Seconds(60)};
    Log("sync")
        .limited(limit, Shard::here().now())
        .warn("cannot read the times of rows and collection elements from MUTATION_FRAGMENTS; collection-ttl applies",
              {kv("table", shape_->cql_name()), kv("error", why)});
}

Status FragmentReader::take(const cql::Rows& answer, const Endpoint& node, FragmentRun run) const {
    const auto json_at = shape_->clustering().size() + 1;
    std::vector<BytesView> components(shape_->partition_key().size());
    if (!answer.empty() && answer.columns().size() != json_at + 1 + components.size())
        return fail(Errc::malformed, "its fragments have unexpected columns");
    const bool is_static = run.front()->row.key->is_static;
    for (const auto fragment : answer) {
        for (std::size_t i = 0; i < components.size(); ++i) components[i] = fragment[json_at + 1 + i].bytes();
        Bytes partition;
        TRY(cql::append_partition_key(components, partition));
        const auto region = fragment[std::size_t{0}].bytes();
        const bool is_row = region.size() == 1 && region[0] == (is_static ? kStaticRegion : kClusteredRegion);
        for (auto* one : run) {
            if (one->row.key->partition != partition) continue;
            one->answered.insert(node);
            std::size_t at = 0;
            const auto is_next = [&](const Bytes& part) { return equal(part, fragment[++at].bytes()); };
            if (!is_row || !std::ranges::all_of(one->row.key->clustering, is_next)) continue;
            TRY(one->fragments.add(*shape_, is_static, text_of(fragment[json_at].bytes())));
        }
    }
    return ok();
}

Task<Status> FragmentReader::read_halves(FragmentRun run) {
    if (run.size() == 1) co_return ok();
    AWAIT_OK(read_quorum(run.first(run.size() / 2)));
    co_return co_await read_quorum(run.subspan(run.size() / 2));
}

Task<Result<std::vector<std::string>>> FragmentReader::list_sources(const RowKey* key, Endpoint node) {
    std::vector<std::string> sources;
    for (;;) {
        auto query = plan_source_query(*shape_, *key, sources.empty() ? "!" : sources.back());
        AWAIT_VALUE(const auto next, work_.from.read_on(node, std::move(query.text), std::move(query.values)));
        if (next.empty()) co_return sources;
        std::string name(text_of(next[0][std::size_t{0}].bytes()));
        if (!sources.empty() && name <= sources.back()) co_return fail(Errc::malformed, "its sources are out of order");
        sources.push_back(std::move(name));
    }
}

Task<Result<bool>> FragmentReader::read_node(FragmentRun run, Endpoint node) {
    std::vector<const RowKey*> keys;
    for (const auto* one : run) keys.push_back(one->row.key);
    const auto& partition = keys.front()->partition;
    const bool is_one_partition = partition == keys.back()->partition;
    const bool is_large = is_one_partition && large_.contains(partition);
    std::vector<std::string> sources(1);
    if (is_large) {
        AWAIT_VALUE(sources, list_sources(keys.front(), node));
    }
    std::vector<cql::Rows> answers;
    for (const auto& source : sources) {
        auto query = plan_fragment_query(*shape_, keys, source);
        AWAIT_VALUE(auto answer, work_.from.read_on(node, std::move(query.text), std::move(query.values)));
        if (answer.size() < kMaxFragments) {
            answers.push_back(std::move(answer));
            continue;
        }
        if (is_large || !is_one_partition) co_return false;
        large_.insert(partition);
        co_return co_await read_node(run, node);
    }
    if (is_large) {
        AWAIT_VALUE(const auto afterwards, list_sources(keys.front(), node));
        if (afterwards != sources) co_return fail(Errc::unavailable, "a flush or a compaction has moved its fragments");
    }
    for (const auto& answer : answers) {
        CO_TRY(take(answer, node, run));
    }
    co_return true;
}

Task<Status> FragmentReader::read_quorum(FragmentRun run) {
    // A tablet may have moved since its replicas were read, so the other nodes follow them.
    auto nodes = run.front()->replicas.nodes;
    std::ranges::stable_partition(nodes, [this](const Endpoint& node) { return last_replicas_.contains(node); });
    for (const auto& node :
         work_.pair.from.local_replicas(shape_->table().keyspace, run.front()->row.key->token).nodes) {
        if (std::ranges::count(nodes, node) == 0) nodes.push_back(node);
    }
    Status failure = ok();
    for (const auto& node : nodes) {
        auto read = co_await read_node(run, node);
        const bool is_refused = !read && !fragments_may_come(read.error());
        // max_partition_key_restrictions_per_query may be lower than its default.
        const bool has_too_many_keys = is_refused && read.error().what.find("cartesian") != std::string::npos;
        if (has_too_many_keys || (read && !read.value())) co_return co_await read_halves(run);
        if (is_refused) co_return fail(std::move(read).error());
        if (!read) {
            failure = fail(std::move(read).error());
            continue;
        }
        if (!std::ranges::all_of(run, &FragmentedRow::has_quorum)) continue;
        last_replicas_ = run.back()->answered;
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

/// Whether one statement can name both rows. `next` is later in the table's order.
///
/// The server reads the partitions of an IN in the order of their values, and fails with an internal error unless their
/// tokens ascend too (dump_mutations in replica/mutation_dump.cc). IN on two columns would name other partitions.
bool FragmentReader::can_follow(const FragmentedRow& last, const FragmentedRow& next) const {
    if (last.row.key->is_static != next.row.key->is_static || last.replicas.nodes != next.replicas.nodes) return false;
    const auto [a, b] = std::ranges::mismatch(last.partition, next.partition);
    if (a == last.partition.end()) return true;
    return a + 1 == last.partition.end() &&
           std::is_lt(cql::compare_values(*shape_->partition_key().back().type, cql::view_of(*a).bytes(),
                                          cql::view_of(*b).bytes()));
}

/// Each row joins the first run that it can follow. N partitions in a random order make about 2 * sqrt(N) runs.
Task<Status> FragmentReader::read_runs(std::span<FragmentedRow> rows) {
    constexpr std::size_t kRunsAtOnce = 32;
    std::vector<std::vector<FragmentedRow*>> runs;
    for (auto& one : rows) {
        const auto run = std::ranges::find_if(runs, [&](const auto& some) { return can_follow(*some.back(), one); });
        (run == runs.end() ? runs.emplace_back() : *run).push_back(&one);
    }
    for (std::size_t next = 0; next < runs.size();) {
        // The first answer is the probe of the statement and of its format.
        const auto count = last_replicas_.empty() ? 1 : kRunsAtOnce;
        std::vector<Task<Status>> reads;
        while (next < runs.size() && reads.size() < count) reads.push_back(read_patiently(runs[next++]));
        AWAIT_OK(all_succeed(std::move(reads)));
    }
    co_return ok();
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

void FragmentReader::date_marker(const FragmentedRow& one, bool is_gone, UndatedRows& undated) const {
    auto& image = *one.row.image;
    const auto now = work_.wall_seconds();
    const auto expires = one.fragments.marker_expiry();
    if (image.cells.empty() && image.wholes.empty()) {
        if (is_gone || expires) image.marker_expires = is_gone ? now : *expires;
        return;
    }
    if (!is_gone && expires && image.is_outlived_by(*expires)) undated.markers.push_back(one.row);
}

Task<Status> FragmentReader::date(std::span<const RowRef> rows, UndatedRows* undated) {
    std::vector<FragmentedRow> all;
    all.reserve(rows.size());
    for (const auto& row : rows) {
        auto replicas =
            co_await work_.pair.from.find_replicas(shape_->table().keyspace, shape_->table().name, row.key->token);
        all.push_back({row, shape_->key_values(row.key->partition, {}), std::move(replicas)});
    }
    AWAIT_OK(read_runs(all));
    if (has_given_up_) {
        for (const auto& row : rows) leave_undated(row, *undated);
        co_return ok();
    }
    // A marker that ends with its cells requires no second read.
    std::erase_if(all, [](const FragmentedRow& one) {
        const auto& image = *one.row.image;
        const auto expires = one.fragments.marker_expiry();
        return one.has_quorum() && !has_hidden_elements(image) && image.last_expiry() != 0 &&
               !(expires && image.is_outlived_by(*expires));
    });
    std::vector<RowKey> keys;
    keys.reserve(all.size());
    for (const auto& one : all) keys.push_back(*one.row.key);
    auto density = Density::dense;
    // The fragments print values as ambiguous text. A second read shows instead which elements have changed meanwhile.
    AWAIT_VALUE(const auto later, read_neighbours(shape_, &work_.from, std::move(keys), std::nullopt, &density));
    const RowImage gone;
    for (std::size_t i = 0; i < all.size(); ++i) {
        const bool is_dated = (all[i].has_quorum() || !later[i]) && date_row(all[i], later[i] ? *later[i] : gone);
        if (is_dated) {
            date_marker(all[i], !later[i], *undated);
        } else {
            leave_undated(all[i].row, *undated);
        }
    }
    co_return ok();
}

}  // namespace

bool shows_fragments(const cql::SchemaPtr& schema, const cql::Table& table) {
    if (!schema) return false;
    // MUTATION_FRAGMENTS has no feature of its own, so one of 6.0 stands for it. 5.4 has the statement, but uses freed
    // memory if it is sent without paging. With tablets Penumbra must search for the replicas, and some 6.x releases
    // abort when asked for a foreign partition.
    return schema->features().contains(schema->uses_tablets(table.keyspace)
                                           ? cql::feature::kTabletOptions
                                           : cql::feature::kUncheckedTombstoneCompaction);
}

Task<Result<UndatedRows>> date_by_fragments(Work* work, ShapePtr shape, std::vector<RowRef> rows) {
    constexpr std::size_t kRowsAtOnce = 200;
    FragmentReader reader(*work, shape);
    UndatedRows undated;
    for (std::span<const RowRef> left(rows); !left.empty();) {
        const auto some = left.first(std::min(left.size(), kRowsAtOnce));
        AWAIT_OK(reader.date(some, &undated));
        left = left.subspan(some.size());
    }
    co_return undated;
}

}  // namespace penumbra::sync
