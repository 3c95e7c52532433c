#include "sync/reconcile/expiry_probe.h"

#include <algorithm>
#include <compare>
#include <optional>
#include <ranges>
#include <span>
#include <utility>

#include "base/log.h"
#include "cql/types/elements.h"
#include "runtime/permits.h"
#include "sync/io/neighbours.h"
#include "sync/rows/page_probe.h"
#include "sync/rows/row_diff.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

/// Neighbouring rows with the same replicas.
struct ProbedPage {
    std::span<const RowRef> rows;
    cluster::Session::LocalReplicas replicas;
    std::vector<std::size_t> wanted = {};
};

/// Ends what `later` lacks, so that nothing writes it. A list that has changed is read again under a hold.
void end_what_is_gone(const TableShape& shape, RowImage& row, const std::optional<RowImage>& later, std::int64_t now) {
    const RowImage nothing;
    const auto& left = later ? *later : nothing;
    for (const auto& difference : compare_rows(shape, &row, &left, {})) {
        if (difference.primary != nullptr && lacks_times(*difference.primary))
            row.cells[static_cast<std::size_t>(difference.primary - row.cells.data())].expires = now;
        if (difference.primary_whole == nullptr || !difference.primary_whole->times.empty()) continue;
        auto& list = row.wholes[static_cast<std::size_t>(difference.primary_whole - row.wholes.data())];
        list.expiries.assign(cql::element_count(*shape.column(list.column).type, list.value).value_or(0), now);
    }
    if (!later) row.marker_expires = now;
}

class ExpiryProber {
  public:
    ExpiryProber(Work& work, ShapePtr shape) : work_(work), shape_(std::move(shape)) {}

    Task<Status> probe(ProbedPage* page);

    UndatedRows undated;

  private:
    static constexpr std::size_t kReadsAtOnce = 16;
    static constexpr std::size_t kDisputes = 3;
    static constexpr std::size_t kFailures = 6;
    /// A response of this size costs as much as a further read.
    static constexpr std::size_t kBytesPerRead = 4096;
    /// Clients wait during a hold.
    static constexpr Nanos kLongestUnderHold = Millis(50);

    /// Tries the replicas from number `first` on. Returns the rows that stay open.
    Task<Result<std::vector<PageProbe::Open>>> ask_quorum(const ProbedPage* page, std::size_t first);
    Task<Status> search(PageProbe* probe, Endpoint node);
    Task<Status> read(PageProbe* probe, Endpoint node, const PageProbe::Question* question, const ProbeQuery* query);
    Task<Status> read_clock();
    /// An ordinary read waits out an outage, repairs replicas, and shows what clients have removed.
    Task<Status> read_again(ProbedPage* page);
    bool may_go_on(std::size_t reads);
    /// Each resync has a budget of its own, and so gets a fiftieth of a job's.
    std::int64_t cost_of(std::size_t reads) const {
        return static_cast<std::int64_t>(reads) * (work_.is_job() ? 1 : 50);
    }
    void give_up(const Error& why);

    Work& work_;
    const ShapePtr shape_;
    const SteadyTime began_ = Shard::here().now();
    Permits reads_{kReadsAtOnce};
    std::optional<std::int64_t> lead_;  ///< of the server's clock, in seconds
    bool is_over_budget_ = false;
};

void ExpiryProber::give_up(const Error& why) {
    work_.options.probes->give_up(shape_->cql_name());
    thread_local LogLimit limit{Seconds(60)};
    Log("sync")
        .limited(limit, Shard::here().now())
        .warn("cannot read when rows and collection elements expire; collection-ttl applies",
              {kv("table", shape_->cql_name()), kv("error", why)});
}

bool ExpiryProber::may_go_on(std::size_t reads) {
    const bool is_late = work_.options.under_hold && Shard::here().now() > began_ + kLongestUnderHold;
    const bool may = !is_late && work_.options.probes->take(shape_->cql_name(), cost_of(reads));
    is_over_budget_ |= !may;
    return may;
}

Task<Status> ExpiryProber::read_clock() {
    const auto sent_at = work_.wall_micros();
    AWAIT_VALUE(const auto rows,
                work_.from.read("SELECT toUnixTimestamp(now()) AS now FROM system.local WHERE key='local'", {}, {}, 0,
                                cql::Consistency::one));
    if (rows.empty()) co_return fail(Errc::malformed, "system.local is empty");
    CO_TRY(const auto millis, rows[0].bigint("now"));
    // The node has read its clock at some time during the request.
    const auto lead = (millis * 1000) - std::clamp(millis * 1000, sent_at, std::max(sent_at, work_.wall_micros()));
    if (!lead_) lead_ = std::chrono::round<Seconds>(Micros(lead)).count();
    co_return ok();
}

Task<Status> ExpiryProber::read(PageProbe* probe, Endpoint node, const PageProbe::Question* question,
                                const ProbeQuery* query) {
    co_await reads_.take(1);
    const auto rows =
        co_await work_.from.read_on(node, query->text, query->values, static_cast<std::int32_t>(question->at));
    reads_.give(1);
    if (!rows) co_return fail(rows.error());
    if (question->at != ExpirySearch::kLastSecond)
        work_.options.probes->spend(shape_->cql_name(), cost_of(rows.value().byte_count() / kBytesPerRead));
    co_return probe->answer(*question, *query, rows.value());
}

Task<Status> ExpiryProber::search(PageProbe* probe, Endpoint node) {
    std::int64_t now = 0;
    for (bool is_first = true;; is_first = false) {
        if (now == 0 && probe->needs_time()) {
            if (!lead_) AWAIT_OK(read_clock());
            now = work_.wall_seconds() + *lead_;
        }
        const auto questions = probe->questions(now);
        std::vector<std::pair<const PageProbe::Question*, const ProbeQuery*>> queries;
        for (const auto& question : questions) {
            for (const auto& query : question.queries) queries.emplace_back(&question, &query);
        }
        // Only the exact times are costly. The first reads say what is permanent.
        if (queries.empty() || (!is_first && !may_go_on(queries.size()))) co_return ok();
        // A node that fails costs one timeout, and not one for each read.
        for (const auto some : queries | std::views::chunk(kReadsAtOnce)) {
            std::vector<Task<Status>> reads;
            for (const auto& [question, query] : some) reads.push_back(read(probe, node, question, query));
            AWAIT_OK(all_succeed(std::move(reads)));
        }
    }
}

Task<Result<std::vector<PageProbe::Open>>> ExpiryProber::ask_quorum(const ProbedPage* page, std::size_t first) {
    const auto& nodes = page->replicas.nodes;
    const PageProbe unasked(*shape_, page->rows, page->wanted);
    std::vector<Ending> agreed(unasked.endings().size(), {Ending::Fate::absent});
    Error failure{Errc::unavailable, "too few of its replicas are known"};
    for (std::size_t asked = 0, answered = 0; answered < std::max<std::size_t>(page->replicas.quorum, 1);) {
        if (asked == nodes.size()) co_return fail(std::move(failure));
        std::vector probes(std::clamp<std::size_t>(page->replicas.quorum - answered, 1, nodes.size() - asked), unasked);
        std::vector<Task<Status>> searches;
        searches.reserve(probes.size());
        for (auto& one : probes) searches.push_back(search(&one, nodes[(first + asked++) % nodes.size()]));
        auto results = co_await when_all(std::move(searches));
        for (std::size_t i = 0; i < probes.size(); ++i) {
            if (!results[i]) {
                failure = std::move(results[i]).error();
                continue;
            }
            ++answered;
            std::ranges::transform(agreed, probes[i].endings(), agreed.begin(), agreed_ending);
        }
    }
    co_return unasked.write_to_rows(agreed, lead_.value_or(0));
}

Task<Status> ExpiryProber::read_again(ProbedPage* page) {
    std::vector<RowKey> keys;
    keys.reserve(page->wanted.size());
    for (const auto row : page->wanted) keys.push_back(*page->rows[row].key);
    auto density = Density::dense;
    AWAIT_VALUE(const auto later, read_neighbours(shape_, &work_.from, std::move(keys), std::nullopt, &density));
    for (std::size_t i = 0; i < later.size(); ++i)
        end_what_is_gone(*shape_, *page->rows[page->wanted[i]].image, later[i], work_.wall_seconds());
    std::erase_if(page->wanted, [&](std::size_t row) { return !hides_an_expiry(*shape_, page->rows[row]); });
    co_return ok();
}

Task<Status> ExpiryProber::probe(ProbedPage* page) {
    std::vector<PageProbe::Open> open;
    for (std::size_t disputes = 0, failures = 0; !page->wanted.empty();) {
        if (page->replicas.nodes.empty()) give_up({Errc::unavailable, "its replicas are not known"});
        if (work_.options.probes->has_given_up(shape_->cql_name())) {
            const PageProbe unasked(*shape_, page->rows, page->wanted);
            open = unasked.write_to_rows(unasked.endings(), 0);
            break;
        }
        auto asked = co_await ask_quorum(page, disputes + failures);
        if (asked) {
            open = std::move(asked).value();
            page->wanted.assign_range(open | std::views::transform(&PageProbe::Open::row));
            if (open.empty() || is_over_budget_ || ++disputes == kDisputes) break;
        } else {
            const auto& error = asked.error();
            const bool may_pass = classify(error) == Failure::passing && !replicas_fail(error);
            // HeldRepair releases the hold before it tries again.
            if (error.code == Errc::cancelled || (may_pass && work_.options.under_hold)) co_return fail(error);
            // Ordinary reads have succeeded between these failures.
            if (!may_pass || ++failures == kFailures) {
                give_up(error);
                continue;
            }
            co_await sleep(static_cast<int>(failures) * Millis(200), &work_.stop);
        }
        open.clear();
        AWAIT_OK(read_again(page));
    }
    for (const auto& one : open) {
        auto& rows = one.has_open_elements                 ? undated.elements
                     : one.marker == Ending::Fate::undated ? undated.markers
                                                           : undated.unread;
        rows.push_back(page->rows[one.row]);
    }
    co_return ok();
}

}  // namespace

bool reads_ahead(const GuardedSession& session) {
    return !session.is_scylla() && session.protocol() >= cql::ProtocolVersion::v5;
}

Task<Result<UndatedRows>> probe_expiries(Work* work, ShapePtr shape, std::vector<RowRef> rows, Between between) {
    const auto hides = [&](const RowRef& row) { return hides_an_expiry(*shape, row); };
    if (std::ranges::none_of(rows, hides)) co_return UndatedRows();
    constexpr std::int64_t kRowsPerRead = 8;
    work->options.probes->spend(shape->cql_name(), -std::ssize(rows) / kRowsPerRead);
    std::ranges::sort(rows,
                      [&](const RowRef& a, const RowRef& b) { return std::is_lt(shape->compare(*a.key, *b.key)); });
    std::vector<ProbedPage> pages;
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const auto& key = *rows[i].key;
        bool follows = i > 0 && between != Between::anything && rows[i - 1].key->partition == key.partition;
        if (!follows) {
            auto replicas = work->pair.from.local_replicas(shape->table().keyspace, key.token);
            follows = i > 0 && between == Between::nothing && replicas.nodes == pages.back().replicas.nodes;
            if (!follows) pages.push_back({std::span(rows).subspan(i, 0), std::move(replicas)});
        }
        auto& page = pages.back();
        if (hides(rows[i])) page.wanted.push_back(page.rows.size());
        page.rows = {page.rows.data(), page.rows.size() + 1};
    }
    ExpiryProber prober(*work, shape);
    constexpr std::size_t kPagesAtOnce = 16;
    for (const auto some : pages | std::views::chunk(kPagesAtOnce)) {
        std::vector<Task<Status>> probes;
        for (auto& page : some) probes.push_back(prober.probe(&page));
        AWAIT_OK(all_succeed(std::move(probes)));
    }
    co_return std::move(prober.undated);
}

}  // namespace penumbra::sync
