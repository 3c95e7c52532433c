#include "sync/reconcile/element_expiry.h"

#include <algorithm>

#include "cql/types/elements.h"
#include "sync/reconcile/fragment_reader.h"
#include "sync/rows/element_lookup.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

constexpr std::size_t kRowsPerLookup = 64;

Task<Status> look_up_elements(Work* work, ShapePtr shape, RowRef row) {
    std::vector<CellImage*> elements;
    for (auto& cell : row.image->cells) {
        if (cell.is_element) elements.push_back(&cell);
    }
    const Bytes first_page;
    for (std::span<CellImage* const> left(elements); !left.empty();) {
        const auto some = left.first(elements_per_lookup(left));
        auto lookup = plan_element_lookup(*shape, *row.key, some);
        AWAIT_VALUE(const auto answer,
                    work->from.read(std::move(lookup.text), std::move(lookup.values), first_page, 0));
        CO_TRY(take_element_lookup(*shape, answer, work->wall_seconds(), some));
        left = left.subspan(some.size());
    }
    co_return ok();
}

Task<Status> look_up_rows(Work* work, ShapePtr shape, std::span<const RowRef> rows) {
    while (!rows.empty()) {
        const auto some = rows.first(std::min(rows.size(), kRowsPerLookup));
        std::vector<Task<Status>> lookups;
        for (const auto& row : some) lookups.push_back(look_up_elements(work, shape, row));
        AWAIT_OK(all_succeed(std::move(lookups)));
        rows = rows.subspan(some.size());
    }
    co_return ok();
}

bool shows_single_elements(const GuardedSession& session) {
    const auto schema = session.schema();
    return schema && schema->features().contains(cql::feature::kElementTimes);
}

std::int64_t expiry_by_rule(const TtlRule& rule, const cql::Table& table, const RowImage& row, std::int64_t now) {
    if (rule.kind != TtlRule::Kind::row) return rule.kind == TtlRule::Kind::fixed ? now + rule.seconds : 0;
    std::int64_t last = 0;
    for (const auto& cell : row.cells) {
        if (cell.is_element) continue;
        if (cell.expires == 0) return 0;
        last = std::max(last, cell.expires);
    }
    return last == 0 && table.default_ttl > 0 ? now + table.default_ttl : last;
}

Result<ExpirySource> infer_expiries(const Work& work, const TableShape& shape, std::span<const RowRef> rows) {
    const auto& evidence = work.options.evidence;
    const auto& table = shape.table();
    if (const auto rule = evidence.ttl_rules->find(table.keyspace, table.name)) {
        if (rule->kind == TtlRule::Kind::none) return ExpirySource::none;
        for (const auto& row : rows) {
            const auto expires = expiry_by_rule(*rule, table, *row.image, work.wall_seconds());
            for (auto& cell : row.image->cells) {
                if (lacks_times(cell)) cell.expires = expires;
            }
            for (auto& list : row.image->wholes) {
                TRY(const auto count, cql::element_count(*shape.column(list.column).type, list.value));
                if (list.times.empty()) list.expiries.assign(count, expires);
            }
        }
        return ExpirySource::rule;
    }
    const auto has_ttl = [](const RowRef& row) { return std::ranges::any_of(row.image->cells, &CellImage::expires); };
    if (table.default_ttl > 0 || std::ranges::any_of(rows, has_ttl) ||
        evidence.observations->contains({Observation::Kind::collection_ttl, table.keyspace, table.name})) {
        const auto kind = Observation::unknown_ttl_on(routing::other(work.pair.primary));
        evidence.observations->add({kind, table.keyspace, table.name, {}, work.pair.scope_id}, work.wall_micros());
    }
    return ExpirySource::none;
}

}  // namespace

Task<Result<ExpirySource>> find_element_expiries(Work* work, ShapePtr shape, std::vector<RowRef> rows) {
    if (work->from_times == ElementTimes::shown || shape->table().is_counter) co_return ExpirySource::server;
    std::erase_if(rows, [](const RowRef& row) {
        return row.image->wholes.empty() && std::ranges::none_of(row.image->cells, &CellImage::is_element);
    });
    if (shows_single_elements(work->pair.from)) {
        AWAIT_OK(look_up_rows(work, shape, rows));
        // WRITETIME takes no element of a list.
        std::erase_if(rows, [](const RowRef& row) { return row.image->wholes.empty(); });
    }
    if (work->options.evidence.probes_ttls && shows_fragments(work->pair.from, shape->table())) {
        AWAIT_VALUE(rows, date_by_fragments(work, shape, std::move(rows)));
    }
    if (rows.empty()) co_return ExpirySource::server;
    co_return infer_expiries(*work, *shape, rows);
}

std::int64_t last_list_expiry(const RowImage& row) {
    std::int64_t last = 0;
    for (const auto& list : row.wholes) {
        auto expiries = list.expiries;
        for (const auto& times : list.times) expiries.push_back(times.expires);
        if (expiries.empty() || std::ranges::min(expiries) == 0) return 0;
        last = std::max(last, std::ranges::max(expiries));
    }
    return last;
}

}  // namespace penumbra::sync
