#include "sync/reconcile/element_expiry.h"

#include <algorithm>
#include <compare>
#include <functional>

#include "cql/types/elements.h"
#include "sync/reconcile/fragment_reader.h"
#include "sync/reconcile/row_markers.h"
#include "sync/rows/element_lookup.h"
#include "sync/rows/page_probe.h"
#include "sync/rows/row_fragments.h"

namespace penumbra::sync {

namespace {

Task<Status> look_up_all(Work* work, std::vector<ElementLookup> lookups);

Task<Status> look_up(Work* work, ElementLookup* lookup) {
    for (Bytes paging_state; lookup->rows_left() > 0;) {
        const auto rows = std::min(static_cast<std::int32_t>(lookup->rows_left()), work->options.page_size + 1);
        AWAIT_VALUE(const auto page, work->from.read(lookup->text(), lookup->values(), paging_state, rows));
        CO_TRY(lookup->take(page, work->wall_seconds()));
        paging_state = page.paging_state().value_or(Bytes());
    }
    co_return co_await look_up_all(work, lookup->rest());
}

Task<Status> look_up_all(Work* work, std::vector<ElementLookup> lookups) {
    constexpr std::size_t kLookupsAtOnce = 16;
    for (std::size_t next = 0; next < lookups.size();) {
        std::vector<Task<Status>> reads;
        while (next < lookups.size() && reads.size() < kLookupsAtOnce) reads.push_back(look_up(work, &lookups[next++]));
        AWAIT_OK(all_succeed(std::move(reads)));
    }
    co_return ok();
}

bool shows_single_elements(const GuardedSession& session) {
    const auto schema = session.schema();
    return schema && schema->features().contains(cql::feature::kElementTimes);
}

/// Every node supports a feature before the cluster enables it, which also requires that all are up.
bool awaits_upgrade(const Error& error) {
    return error.code == Errc::server && error.what.contains("until all nodes in the cluster are upgraded");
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

bool has_ttl(const RowImage& row) {
    const auto has_expiring_element = [](const WholeImage& list) {
        return std::ranges::any_of(list.times, &WholeImage::Times::expires);
    };
    return std::ranges::any_of(row.cells, &CellImage::expires) || std::ranges::any_of(row.wholes, has_expiring_element);
}

void note_on_shadow(const Work& work, const cql::Table& table, Observation::Kind (*kind_on)(routing::Side)) {
    work.options.evidence.observations->add(
        {kind_on(routing::other(work.pair.primary)), table.keyspace, table.name, {}, work.pair.scope_id},
        work.wall_micros());
}

/// A statement that shows a TTL may come later, so the gate asks for those itself.
void note_missing_ttls(const Work& work, const cql::Table& table, bool has_expiring_cell) {
    const bool is_suspect = has_expiring_cell || may_have_element_ttls(*work.options.evidence.observations, table);
    note_on_shadow(work, table, is_suspect ? Observation::unknown_ttl_on : Observation::assumed_no_ttl_on);
}

bool has_elements(const RowRef& row) {
    return !row.image->wholes.empty() || std::ranges::any_of(row.image->cells, &CellImage::is_element);
}

void note_guessed_timestamps(const Work& work, const cql::Table& table, std::span<const RowRef> rows) {
    note_on_shadow(work, table, Observation::guessed_timestamps_on);
    for (const auto& row : rows) work.note_guess(*row.key, work.pair.unknown_timestamp);
}

/// `is_suspect`: the server was asked, and did not say that the elements stay.
Result<ExpirySource> infer_expiries(const Work& work, const TableShape& shape, std::span<const RowRef> rows,
                                    bool is_suspect) {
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
    is_suspect |= std::ranges::any_of(rows, [](const RowRef& row) { return has_ttl(*row.image); });
    note_missing_ttls(work, table, is_suspect);
    return ExpirySource::none;
}

/// Notes what `rows` show about the table's markers, and chooses those of the undated ones among them.
void infer_markers(const Work& work, const cql::Table& table, std::span<const RowRef> rows,
                   const UndatedRows& undated) {
    const auto& evidence = work.options.evidence;
    const auto now = work.wall_seconds();
    const auto is_bare = [](const RowRef& row) { return is_key_only(*row.key, *row.image); };
    const auto has_open = [&](const auto& matches) {
        return std::ranges::any_of(undated.markers, matches) || std::ranges::any_of(undated.unread, matches);
    };
    // RowMarkers guesses an open key-only row, and ends it with its original.
    if (has_open(is_bare) ||
        std::ranges::any_of(rows, [now](const RowRef& row) { return row.image->marker_expires > now; }))
        evidence.observations->add({Observation::Kind::marker_ttl, table.keyspace, table.name}, work.wall_micros());
    if (!has_open(std::not_fn(is_bare))) return;
    const auto rule = evidence.ttl_rules->find(table.keyspace, table.name);
    if (!rule) note_on_shadow(work, table, Observation::unknown_ttl_on);
    if (rule && rule->kind == TtlRule::Kind::row) return;
    const auto expires = rule && rule->kind == TtlRule::Kind::fixed ? now + rule->seconds : 0;
    for (const auto& row : undated.markers) {
        if (!is_bare(row) && row.image->is_outlived_by(expires)) row.image->marker_expires = expires;
    }
}

Task<Result<ExpirySource>> find_by_probes(Work* work, ShapePtr shape, std::vector<RowRef> rows, Between between) {
    AWAIT_VALUE(const auto undated, probe_expiries(work, shape, rows, between));
    infer_markers(*work, shape->table(), rows, undated);
    std::erase_if(rows, std::not_fn(has_elements));
    if (work->from.times() == ElementTimes::shown || rows.empty()) co_return ExpirySource::server;
    note_guessed_timestamps(*work, shape->table(), rows);
    if (undated.elements.empty()) co_return ExpirySource::probe;
    CO_TRY(const auto source, infer_expiries(*work, *shape, undated.elements, true));
    co_return source == ExpirySource::none ? ExpirySource::probe : source;
}

/// Returns the rows that keep an element without times.
Task<Result<std::vector<RowRef>>> ask_scylla(Work* work, ShapePtr shape, std::vector<RowRef> rows) {
    std::erase_if(rows, [&](const RowRef& row) { return !hides_an_expiry(*shape, row); });
    std::ranges::sort(rows,
                      [&](const RowRef& a, const RowRef& b) { return std::is_lt(shape->compare(*a.key, *b.key)); });
    if (shows_single_elements(work->pair.from)) {
        std::vector<RowElements> elements;
        for (const auto& row : rows) {
            if (has_elements(row)) add_elements(*row.key, *row.image, elements);
        }
        const auto looked_up = co_await look_up_all(work, ElementLookup::plan(*shape, elements));
        if (!looked_up && !awaits_upgrade(looked_up.error())) co_return fail(looked_up.error());
        // WRITETIME takes no element of a list, and no marker.
        std::erase_if(rows, [&](const RowRef& row) { return !hides_an_expiry(*shape, row); });
    }
    if (shows_fragments(work->pair.from.schema(), shape->table())) {
        AWAIT_VALUE(const auto undated, date_by_fragments(work, shape, rows));
        infer_markers(*work, shape->table(), rows, undated);
        co_return undated.elements;
    }
    std::erase_if(rows, [](const RowRef& row) { return !has_hidden_elements(*row.image); });
    co_return rows;
}

}  // namespace

Task<Result<ExpirySource>> find_expiries(Work* work, ShapePtr shape, std::vector<RowRef> rows, Between between) {
    if (shape->table().is_counter) co_return ExpirySource::server;
    const bool probes = work->options.evidence.probes_ttls;
    if (probes && reads_ahead(work->pair.from))
        co_return co_await find_by_probes(work, std::move(shape), std::move(rows), between);
    if (work->from.times() == ElementTimes::shown) co_return ExpirySource::server;
    if (probes && work->pair.from.is_scylla()) {
        AWAIT_VALUE(rows, ask_scylla(work, shape, std::move(rows)));
    } else {
        std::erase_if(rows, std::not_fn(has_elements));
    }
    if (rows.empty()) co_return ExpirySource::server;
    note_guessed_timestamps(*work, shape->table(), rows);
    co_return infer_expiries(*work, *shape, rows, false);
}

bool shows_markers(const Evidence& evidence, const GuardedSession& session, const cql::Table& table) {
    return evidence.probes_ttls &&
           (session.is_scylla() ? shows_fragments(session.schema(), table) : reads_ahead(session));
}

bool may_have_element_ttls(const Observations& observations, const cql::Table& table) {
    return table.default_ttl > 0 ||
           observations.contains({Observation::Kind::default_ttl, table.keyspace, table.name}) ||
           observations.contains({Observation::Kind::collection_ttl, table.keyspace, table.name});
}

void note_preloaded_elements(const Work& work, const cql::Table& table) {
    const bool shows_times = work.from.times() == ElementTimes::shown && work.to.times() == ElementTimes::shown;
    if (!work.options.is_preloaded || shows_times) return;
    if (std::ranges::any_of(table.columns, [](const auto& column) { return column.type->is_multi_cell(); }))
        note_missing_ttls(work, table, false);
}

bool suggests_element_ttl(const TableShape& shape, const RowImage& primary, const RowImage& shadow) {
    if (shape.table().is_counter || shape.table().default_ttl > 0) return false;
    const bool has_collection = !primary.wholes.empty() || std::ranges::any_of(primary.cells, &CellImage::is_element);
    return has_collection && (has_ttl(primary) || has_ttl(shadow));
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
