#include "sync/sample/write_audit.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "cql/types/token.h"
#include "sync/io/truncation.h"
#include "sync/reconcile/row_comparer.h"
#include "sync/sample/confirmer.h"

namespace penumbra::sync {

namespace {

/// An older write may have met a restart of a node or a direct change since.
constexpr Nanos kOldestSample = Seconds(10);

/// The row and the statics. A write to a range of rows has only the statics.
Suspects rows_of(const WriteSample& sample, const TableShape& shape) {
    auto rows = std::make_shared<std::vector<Suspect>>();
    const auto& row = sample.row;
    const auto token = cql::murmur3_token(row.partition_key);
    if (shape.has_statics()) rows->emplace_back().key = {token, row.partition_key, true, {}};
    if (row.clustering.size() == shape.clustering().size())
        rows->emplace_back().key = {token, row.partition_key, false, row.clustering};
    return rows;
}

/// The column of a difference that the write accounts for.
std::optional<std::size_t> blamed_column(const WriteSample& sample, const TableShape& shape, const Suspect& row,
                                         const CellDifference& difference) {
    const auto is_written = [&](std::size_t column) {
        return sample.columns.empty() || std::ranges::count(sample.columns, shape.column(column).name) > 0;
    };
    const auto is_newer = [&](const CellImage* cell) { return cell && cell->written > sample.timestamp; };
    if (difference.is_row()) {
        const auto& image = row.primary ? *row.primary : *row.shadow;
        for (const auto& cell : image.cells) {
            if (is_written(cell.column) && !is_newer(&cell)) return cell.column;
        }
        for (const auto& list : image.wholes) {
            if (is_written(list.column)) return list.column;
        }
        return std::nullopt;
    }
    if (difference.is_whole()) {
        const auto column = (difference.primary_whole ? difference.primary_whole : difference.shadow_whole)->column;
        return is_written(column) ? std::optional(column) : std::nullopt;
    }
    const auto& cell = difference.primary ? *difference.primary : *difference.shadow;
    // A copy cannot give every cell its exact times.
    const bool is_of_times = difference.kind == DifferenceKind::write_time || difference.kind == DifferenceKind::expiry;
    if (!is_written(cell.column) || is_newer(difference.primary) || is_newer(difference.shadow) ||
        (is_of_times && cell.written != sample.timestamp))
        return std::nullopt;
    return cell.column;
}

/// Reads the rows, and keeps those with a difference that the write accounts for. Returns an example.
/// Clears WriteSample::may_be_hidden if both clusters have the cell.
Task<Result<std::string>> keep_blamed(RowComparer* comparer, ShapePtr shape, WriteSample* sample, Suspects rows) {
    AWAIT_OK(comparer->read_both(shape, rows));
    std::string example;
    std::erase_if(*rows, [&](const Suspect& row) {
        for (const auto& difference : comparer->differences_of(*shape, row)) {
            const auto column = blamed_column(*sample, *shape, row, difference);
            if (!column) continue;
            if (difference.primary && difference.shadow && difference.primary->written == difference.shadow->written)
                sample->may_be_hidden = false;
            example = fmt::format("column {} of {}: {}", shape->column(*column).name, shape->key_text(row.key),
                                  to_string(difference.kind));
            return false;
        }
        return true;
    });
    co_return example;
}

/// Whether a TRUNCATE on either cluster may have removed the write.
Task<Result<bool>> may_be_truncated(Work* work, const WriteSample* sample) {
    // The write is older than its sample, and the node has its own clock.
    const auto age = Shard::here().now() - sample->taken_at + kExpiryTolerance;
    const auto since = work->wall_micros() / 1000 - std::chrono::duration_cast<Millis>(age).count();
    const std::array<Requester*, 2> sides{&work->to, &work->from};
    for (auto* const side : sides) {
        const SelectOnNode select = [side](std::string text, std::vector<cql::Cell> values) {
            return side->read(std::move(text), std::move(values), {}, 0, cql::Consistency::one);
        };
        AWAIT_VALUE(const auto millis,
                    last_truncation(select, side->session().is_scylla(), sample->row.keyspace, sample->row.table));
        if (millis && *millis >= since) co_return true;
    }
    co_return false;
}

/// Whether a cluster has dropped a column of the table since the write. The other one may not have done so yet.
bool precedes_drop(const WriteSample& sample, const WatchedClusters& clusters) {
    return std::ranges::any_of(routing::kSides, [&](routing::Side side) {
        const auto schema = clusters.of(side).schema();
        const auto* table = schema ? schema->table(sample.row.keyspace, sample.row.table) : nullptr;
        const auto is_later = [&sample](const auto& column) { return column.second >= sample.timestamp / 1000; };
        return table != nullptr && std::ranges::any_of(table->dropped, is_later);
    });
}

}  // namespace

void WriteAudit::start() {
    options_.samples->set_open(true);
    gate_.spawn(run());
}

Task<void> WriteAudit::stop() {
    options_.samples->set_open(false);
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

Task<void> WriteAudit::run() {
    for (;;) {
        auto sample = co_await options_.samples->take(&stop_);
        if (!sample) co_return;
        if (sample->of_read) {
            const auto judged = co_await judge_read(&*sample);
            if (!judged) log_.debug("the rows of a shadow read were not compared", {kv("error", judged.error())});
            options_.samples->finish(WriteSamples::Compared::read);
            continue;
        }
        const auto found = co_await compare(&*sample);
        if (!found) {
            log_.debug("a sampled write was not compared", {kv("error", found.error())});
        } else if (!found.value().empty()) {
            co_await report(&*sample, found.value());
        }
        options_.samples->finish(found ? WriteSamples::Compared::yes : WriteSamples::Compared::no);
    }
}

Task<Result<std::string>> WriteAudit::compare(WriteSample* sample) {
    const auto scope = options_.whole_scope(sample->scope);
    if (!scope || scope->primary != sample->primary || Shard::here().now() - sample->taken_at > kOldestSample)
        co_return fail(Errc::cancelled, "the sample is outdated");
    CO_TRY(const auto shape, clusters_.shape_of(sample->row.keyspace, sample->row.table, *scope));

    WorkOptions options;
    options.attempts = 1;
    options.budgets.push_back(options_.budget);
    if (!sample->is_on_quorum) options.read_consistency = cql::Consistency::all;
    Confirmer confirmer(clusters_, sample->scope, *scope, std::move(options), options_.ask_journal, stop_);
    RowComparer comparer(confirmer.work(), Fix::report);
    const auto rows = rows_of(*sample, *shape);
    auto first = co_await keep_blamed(&comparer, shape, sample, rows);
    if (!first || rows->empty()) co_return first;

    // Another write may be under way. The confirmer tells that from a difference that lasts.
    std::vector<RowKey> keys;
    for (const auto& row : *rows) keys.push_back(row.key);
    AWAIT_VALUE(const auto confirmed, confirmer.confirm(shape, std::move(keys)));
    if (confirmed.differences == 0) co_return std::string();
    // A TRUNCATE hides a write as a tombstone does.
    if (!sample->may_be_hidden) {
        const auto truncated = co_await may_be_truncated(&confirmer.work(), sample);
        if (!truncated) log_.debug("cannot tell whether a TRUNCATE removed a write", {kv("error", truncated.error())});
        sample->may_be_hidden = truncated && truncated.value();
    }
    auto last = co_await keep_blamed(&comparer, shape, sample, rows);
    if (!options_.whole_scope(sample->scope)) co_return fail(Errc::cancelled, "the shadow is no longer verified");
    if (precedes_drop(*sample, clusters_)) co_return fail(Errc::cancelled, "a column was dropped after the write");
    co_return last;
}

Task<Status> WriteAudit::judge_read(const WriteSample* sample) {
    if (Shard::here().now() - sample->taken_at > kOldestSample) co_return fail(Errc::cancelled, "the read is outdated");
    AWAIT_VALUE(const bool differs, options_.compare_partition(sample->scope, sample->row));
    if (differs) {
        const auto appended = co_await options_.resync(*sample);
        CO_TRY(appended);
    }
    ++(differs ? sample->of_read->resynced : sample->of_read->equal);
    co_return ok();
}

Task<void> WriteAudit::report(const WriteSample* sample, std::string example) {
    const auto table = sample->row.keyspace + "." + sample->row.table;
    if (sample->may_be_hidden) {
        log_.warn(
            "a write differs between the clusters because of a client's clock or a TRUNCATE; Penumbra resyncs its row",
            {kv("table", table), kv("statement", sample->statement)});
    } else {
        options_.samples->mark_differing(sample->shape);
        log_.warn("the clusters store different rows for a statement; Penumbra resyncs its writes from now on",
                  {kv("table", table), kv("statement", sample->statement)});
    }
    options_.differs(*sample, example);
    const auto appended = co_await options_.resync(*sample);
    if (!appended)
        log_.warn("cannot journal the repair of a sampled write; run `penumbra verify --repair`",
                  {kv("table", table), kv("error", appended.error())});
}

}  // namespace penumbra::sync
