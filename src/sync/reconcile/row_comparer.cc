#include "sync/reconcile/row_comparer.h"

#include <algorithm>
#include <utility>

#include "cql/types/token.h"
#include "cql/types/value.h"
#include "sync/evidence/shadow_values.h"
#include "sync/io/neighbours.h"
#include "sync/pending/item.h"

namespace penumbra::sync {

namespace {

std::string whole_text(const TableShape& shape, const WholeImage* whole) {
    return whole == nullptr ? "" : value_text(*shape.column(whole->column).type, whole->value);
}

/// Whether the primary has dropped the column since that timestamp. A value that it lacks there is no lost write.
/// The shape of a job may be older than the DROP, since it does not change if the column was added again.
bool was_dropped_since(const Work& work, const cql::Table& known, const std::string& column,
                       std::optional<std::int64_t> written) {
    const auto schema = work.pair.from.schema();
    const auto* const latest = schema ? schema->table(known.keyspace, known.name) : nullptr;
    const auto dropped_at = (latest ? *latest : known).dropped_at(column);
    return dropped_at && written <= dropped_at;
}

/// Whether the shadow still lacks a cell that a repair has written with its own timestamp. A later deletion hides it.
bool is_hidden(const Suspect& suspect, const CellDifference& difference) {
    const auto was_written = [&](const CellImage& cell) {
        const auto is_same = [&](const CellImage& one) {
            return one.column == cell.column && one.written == cell.written;
        };
        return cell.written && std::ranges::any_of(suspect.written_cells, is_same);
    };
    if (difference.kind == DifferenceKind::missing) return std::ranges::any_of(suspect.primary->cells, was_written);
    return difference.kind == DifferenceKind::absent && difference.primary && was_written(*difference.primary);
}

/// Sets DiffLimits::hidden_until and DiffLimits::ruled. False if no cluster has hidden times during this shadowing.
bool allow_hidden_times(const Work& work, const cql::Table& table, DiffLimits& limits) {
    const auto& evidence = work.options.evidence;
    const auto until = evidence.observations->element_times_hidden_until();
    if (until <= work.pair.unknown_timestamp) return false;
    limits.hidden_until = std::min(*until, work.latest_clock());
    const auto rule = evidence.ttl_rules->find(table.keyspace, table.name);
    for (const auto side : routing::kSides) {
        if (!rule || rule->kind == TtlRule::Kind::none) break;
        if (evidence.observations->holds_for(Observation::guessed_timestamps_on(side), table.keyspace, table.name,
                                             work.pair.scope_id))
            limits.ruled = side == work.pair.primary ? DiffLimits::Ruled::primary : DiffLimits::Ruled::shadow;
    }
    return true;
}

}  // namespace

Suspects suspects_of(std::vector<RowKey> keys) {
    auto suspects = std::make_shared<std::vector<Suspect>>();
    for (auto& key : keys) suspects->emplace_back().key = std::move(key);
    return suspects;
}

const RowImage& image_or_nothing(const std::optional<RowImage>& image) {
    static const RowImage nothing;
    return image ? *image : nothing;
}

OwedResync resync_of(const TableShape& shape, const RowKey& key) {
    return {.keyspace = shape.table().keyspace,
            .table = shape.table().name,
            .partition_key = key.partition,
            .clustering = key.clustering};
}

std::vector<OwedResync> resyncs_of(const TableShape& shape, const std::vector<Suspect>& suspects) {
    std::vector<OwedResync> rows;
    rows.reserve(suspects.size());
    for (const auto& suspect : suspects) rows.push_back(resync_of(shape, suspect.key));
    return rows;
}

TokenRange token_span(const std::vector<Suspect>& suspects) {
    auto tokens = TokenRange::of(cql::murmur3_token(suspects.front().key.partition));
    for (const auto& suspect : suspects) {
        const auto one = TokenRange::of(cql::murmur3_token(suspect.key.partition));
        tokens.start = std::min(tokens.start, one.start);
        tokens.end = std::max(tokens.end, one.end);
    }
    return tokens;
}

// ---- reading

std::optional<cql::Consistency> RowComparer::level_of(const TableShape& shape) const {
    // The difference of two counters is added once and for all: an increment that was acknowledged at ONE and is not on
    // a quorum yet, or one that was not acknowledged and is on some replica only, must be in it.
    if (shape.table().is_counter && fix == Fix::repair) return cql::Consistency::all;
    return std::nullopt;
}

Task<Status> RowComparer::read(const ShapePtr& shape, std::vector<Suspect>& suspects,
                               std::initializer_list<Requester*> sides) {
    std::vector<Task<Status>> tasks;
    for (auto& suspect : suspects) {
        for (auto* side : sides)
            tasks.push_back(read_row(shape, side, &suspect.key, &image_on(side, suspect), level_of(*shape)));
    }
    return all_succeed(std::move(tasks));
}

Task<Status> RowComparer::read_together(ShapePtr shape, Suspects suspects, Requester* side) {
    std::vector<RowKey> keys;
    for (const auto& suspect : *suspects) keys.push_back(suspect.key);
    auto density = Density::dense;
    AWAIT_VALUE(auto images, read_neighbours(shape, side, std::move(keys), level_of(*shape), &density));
    for (std::size_t i = 0; i < images.size(); ++i) image_on(side, (*suspects)[i]) = std::move(images[i]);
    co_return ok();
}

Task<Status> RowComparer::read_neighbouring(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    tasks.push_back(read_together(shape, suspects, &work.from));
    tasks.push_back(read_together(shape, suspects, &work.to));
    co_return co_await all_succeed(std::move(tasks));
}

Task<Result<std::vector<std::optional<RowImage>>>> RowComparer::primary_again(ShapePtr shape, Suspects suspects) {
    std::vector<std::optional<RowImage>> images(suspects->size());
    std::vector<Task<Status>> tasks;
    tasks.reserve(suspects->size());
    for (std::size_t i = 0; i < suspects->size(); ++i)
        tasks.push_back(read_row(shape, &work.from, &(*suspects)[i].key, &images[i], level_of(*shape)));
    AWAIT_OK(all_succeed(std::move(tasks)));
    co_return images;
}

RangeLock::Guard RowComparer::lock_rows(const TableShape& shape, const Suspects& suspects) const {
    if (fix != Fix::repair || suspects->empty()) return {};
    return work.lock_range(shape, token_span(*suspects));
}

// ---- comparing

std::vector<CellDifference> RowComparer::compare(const TableShape& shape, const RowImage* primary,
                                                 const RowImage* shadow, std::int64_t now) const {
    // A verify ignores a cell that is about to expire. A resync must not: the cell may be a lock that was just taken or
    // released. It ignores only cells that have expired.
    const bool is_verify = fix != Fix::repair || work.options.newer_since;
    auto switched_at = work.options.switched_at;
    // A repair before the switch may have had to write above the tombstone of a clock that is ahead.
    if (switched_at) *switched_at += work.options.evidence.floors->lead(work.wall_micros());
    DiffLimits limits{is_verify ? now : now - tolerance.count(), tolerance.count(), work.latest_clock(), switched_at,
                      &work.report.ignored_until};
    auto differences = compare_rows(shape, primary, shadow, limits);
    // Most rows are equal, and take no lock of the evidence.
    if (differences.empty() || !allow_hidden_times(work, shape.table(), limits)) return differences;
    return compare_rows(shape, primary, shadow, limits);
}

std::vector<CellDifference> RowComparer::differences_of(const TableShape& shape, const Suspect& suspect) const {
    return compare(shape, suspect.primary ? &*suspect.primary : nullptr, suspect.shadow ? &*suspect.shadow : nullptr,
                   work.wall_seconds());
}

bool RowComparer::same(const TableShape& shape, const std::optional<RowImage>& one,
                       const std::optional<RowImage>& other) const {
    return compare_rows(shape, one ? &*one : nullptr, other ? &*other : nullptr,
                        {work.wall_seconds(), tolerance.count()})
        .empty();
}

void RowComparer::report(const TableShape& shape, Suspect& suspect, const std::vector<CellDifference>& differences) {
    if (!differences.empty() && work.options.on_difference) work.options.on_difference();
    auto& report = work.report;
    const bool is_protected = treatment_of(shape, suspect) == Treatment::protect;
    for (const auto& difference : differences) {
        report.count_difference(difference.kind);
        ++suspect.reported;
        if (difference.is_conflict()) ++report.conflicts;
        if (is_newer(shape, suspect, difference)) ++report.newer_on_shadow;
        if (is_protected) {
            ++report.lost_on_primary;
            report.divergence.count(difference.kind);
        }
        if (report.samples.size() >= Report::kMaxSamples) continue;
        Difference sample;
        sample.table = shape.cql_name();
        sample.key = shape.key_text(suspect.key);
        sample.kind = difference.kind;
        sample.is_newer_on_shadow = is_newer(shape, suspect, difference);
        std::string primary, shadow;
        if (difference.is_row()) {
            (difference.kind == DifferenceKind::missing ? primary : shadow) =
                suspect.key.is_static ? "static columns" : "the row";
        } else if (difference.is_whole()) {
            const auto* whole = difference.primary_whole ? difference.primary_whole : difference.shadow_whole;
            sample.column = shape.column(whole->column).name;
            primary = whole_text(shape, difference.primary_whole);
            shadow = whole_text(shape, difference.shadow_whole);
        } else {
            sample.column = shape.cell_name(difference.primary ? *difference.primary : *difference.shadow);
            if (difference.primary) primary = shape.cell_text(*difference.primary);
            if (difference.shadow) shadow = shape.cell_text(*difference.shadow);
        }
        const bool source_is_primary = work.pair.primary == routing::Side::source;
        sample.source = std::move(source_is_primary ? primary : shadow);
        sample.target = std::move(source_is_primary ? shadow : primary);
        report.add_sample(std::move(sample));
    }
}

Task<Status> RowComparer::settle(ShapePtr shape, Suspects suspects) {
    if (suspects->empty()) co_return ok();
    auto rows = resyncs_of(*shape, *suspects);
    auto place = place_of(rows, &shape->table());
    AWAIT_OK(work.settle(std::move(place), std::move(rows)));
    // The schemas look equal if the column was added again, but only one cluster still has its old values.
    const auto& awaits_drop = work.options.awaits_column_drop;
    if (!awaits_drop) co_return ok();
    const auto is_dropped = [&] { return !awaits_drop(shape->table().keyspace, shape->table().name); };
    co_await work.options.schema_changes->wait_until(work.soon(), is_dropped, &work.stop);
    co_return ok();
}

bool RowComparer::is_left_to_replay(const TableShape& shape, const Suspect& suspect) const {
    const auto row = resync_of(shape, suspect.key);
    const auto& options = work.options;
    // The resync would hide a loss, so its entries must be able to explain the differences.
    if (options.pending_drift && work.holds_back(row)) {
        std::map<ColumnSet, Drift> drifts{{kAllColumns, Drift::form}};
        const auto raise = [&](ColumnSet columns, Drift drift) { drifts[columns] = std::max(drifts[columns], drift); };
        std::int64_t written_at = 0;
        for (const auto& one : differences_of(shape, suspect)) {
            const auto written = one.shadow                       ? one.shadow->written
                                 : one.is_row() && suspect.shadow ? suspect.shadow->newest()
                                                                  : std::nullopt;
            // A counter also has the updates from before its timestamp.
            if (!shape.table().is_counter) written_at = std::max(written_at, written.value_or(0));
            const auto drift = is_hidden(suspect, one) ? Drift::either_behind : drift_of(shape, one);
            const auto columns =
                columns_of(shape, one, image_or_nothing(suspect.primary ? suspect.primary : suspect.shadow));
            if (columns.empty()) raise(kAllColumns, drift);
            for (const auto& column : columns) {
                if (!was_dropped_since(work, shape.table(), column,
                                       written ? written : image_or_nothing(suspect.shadow).newest()))
                    raise(column_bit(column), drift);
            }
        }
        return std::ranges::all_of(
            drifts, [&](const auto& one) { return one.second <= options.pending_drift(row, one.first, written_at); });
    }
    return (options.owes_resync && options.owes_resync(row)) || (options.has_follow_up && options.has_follow_up(row));
}

bool RowComparer::is_undecided(const TableShape& shape, const Suspect& suspect) const {
    if (!work.options.is_undecided || fix != Fix::repair) return false;
    const bool has_surplus = std::ranges::any_of(differences_of(shape, suspect), [](const CellDifference& one) {
        return one.kind == DifferenceKind::extra || one.kind == DifferenceKind::unexpected || one.is_conflict();
    });
    return has_surplus &&
           work.options.is_undecided({shape.table().keyspace, shape.table().name, suspect.key.partition});
}

bool RowComparer::is_newer(const TableShape& shape, const Suspect& suspect, const CellDifference& difference) const {
    const auto treatment = treatment_of(shape, suspect);
    if (treatment == Treatment::protect) return false;
    if (treatment == Treatment::add) return takes_from_shadow(shape, difference);
    const auto& since = work.options.newer_since;
    return since && suspect.shadow &&
           is_newer_on_shadow(difference, *suspect.shadow, *since, routing::other(work.pair.primary));
}

Treatment RowComparer::treatment_of(const TableShape& shape, const Suspect& suspect) const {
    return work.is_job() ? std::min(work.options.treatment, work.limit_of(shape, suspect.key)) : work.options.treatment;
}

Task<Status> RowComparer::keep_repairable(ShapePtr shape, Suspects suspects) {
    if (fix != Fix::repair || suspects->empty()) co_return ok();
    const auto loses_values = [&](const Suspect& suspect) {
        return std::ranges::any_of(differences_of(*shape, suspect),
                                   [&](const CellDifference& one) { return takes_from_shadow(*shape, one); });
    };
    // The read may have met new replicas of which no event has told yet. Held clients must not wait for that question.
    if (!work.options.under_hold && std::ranges::any_of(*suspects, loses_values)) {
        AWAIT_OK(work.see_primary_schema());
    }
    AWAIT_OK(work.await_check(shape, token_span(*suspects)));
    const auto is_held = [&](const Suspect& one) { return work.holds_back(resync_of(*shape, one.key)); };
    if (!work.is_job() && std::ranges::any_of(*suspects, is_held)) co_return fail(held_back(work.pair.primary));
    std::erase_if(*suspects, [&](const Suspect& suspect) {
        const auto treatment = treatment_of(*shape, suspect);
        if (treatment == Treatment::protect || treatment == Treatment::overwrite)
            return treatment == Treatment::protect;
        return std::ranges::any_of(differences_of(*shape, suspect),
                                   [&](const auto& one) { return is_newer(*shape, suspect, one); });
    });
    co_return ok();
}

}  // namespace penumbra::sync
