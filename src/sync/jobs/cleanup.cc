#include "sync/jobs/cleanup.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cql/types/scalars.h"
#include "sync/reconcile/future_cells.h"
#include "sync/rows/row_writes.h"
#include "sync/rows/schema_check.h"
#include "sync/scan/scan.h"

namespace penumbra::sync {

namespace {

/// One read of a split that deletes what it finds.
class DeletePass {
  public:
    /// Without a timestamp it deletes row by row, each at a time that wins over its cells.
    DeletePass(SplitRun* run, std::optional<std::int64_t> timestamp) : run_(run), timestamp_(timestamp) {}

    /// Returns whether it found a row.
    Task<Result<bool>> run();

  private:
    Task<Status> reset_counters(const RowItem* row);
    bool must_keep(const RowItem& row) const;
    void add(const RowItem& row);
    void end_partition();
    Task<Status> flush();

    SplitRun* const run_;
    Work& work_ = run_->work;
    const ShapePtr shape_ = run_->split.shape;
    const std::optional<std::int64_t> timestamp_;
    RowWriter writer_{work_.pair.from, WritePurpose::cleanup(work_.pair.scope_id, work_.pair.primary), work_.options,
                      work_.stop, work_.report};
    std::optional<RowKey> partition_;  ///< is deleted after its last row was read
    std::vector<KeyedWrite> deletes_;
    std::uint64_t rows_ = 0;  ///< since the last flush
};

Task<Result<bool>> DeletePass::run() {
    constexpr std::uint64_t kRowsPerFlush = 128;
    auto reader = run_->read_primary();
    bool has_found = false;
    for (;;) {
        AWAIT_VALUE(const bool has_more, reader.fill());
        if (!has_more) break;
        const auto row = reader.take();
        if (row.key.is_static && shape_->shares_partitions()) continue;  // the other tenants read them too
        if (!timestamp_ && must_keep(row)) continue;
        has_found = true;
        auto done = co_await reset_counters(&row);
        add(row);
        if (done && rows_ >= kRowsPerFlush) done = co_await flush();
        CO_TRY(std::move(done));
    }
    end_partition();
    AWAIT_OK(flush());
    if (!has_found) run_->close(reader, work_.pair.primary);
    co_return has_found;
}

/// Cassandra's counter cache keeps the value of a deleted counter, and the next increment would start from it.
Task<Status> DeletePass::reset_counters(const RowItem* row) {
    if (!shape_->table().is_counter || work_.pair.from.is_scylla()) co_return ok();
    std::vector<CounterChange> changes;
    for (const auto& counter : row->image.wholes) {
        CO_TRY(const auto value, cql::decode_bigint(counter.value));
        const auto negated = static_cast<std::int64_t>(0 - static_cast<std::uint64_t>(value));
        if (value != 0) changes.push_back({counter.column, negated});
    }
    if (changes.empty()) co_return ok();
    KeyedWrite write{shape_, row->key, plan_counter_change(*shape_, row->key, changes)};
    co_return co_await writer_.write_once(std::move(write), cql::WriteKind::counter);
}

/// A tenant may return to the target, where a tombstone from the future would hide its row.
bool DeletePass::must_keep(const RowItem& row) const {
    return work_.pair.primary == routing::Side::target && row.image.newest() > work_.wall_micros() + kMaxClockLead;
}

void DeletePass::add(const RowItem& row) {
    rows_ += row.key.is_static ? 0 : 1;
    if (timestamp_ && !shape_->shares_partitions()) {
        if (partition_ && partition_->partition != row.key.partition) end_partition();
        if (!partition_) partition_ = row.key;
        return;
    }
    const auto at = timestamp_.value_or(std::max(work_.wall_micros(), row.image.newest().value_or(0)));
    if (!row.key.is_static) {
        deletes_.push_back({shape_, row.key, plan_row_delete(*shape_, row.key, at)});
        return;
    }
    for (std::size_t column = 0; column < shape_->columns().size(); ++column) {
        if (shape_->column(column).kind == cql::ColumnKind::static_)
            deletes_.push_back({shape_, row.key, plan_column_delete(*shape_, row.key, column, at)});
    }
}

void DeletePass::end_partition() {
    if (!partition_) return;
    // The reset of a counter is newer than the cleanup's timestamp.
    const auto at = shape_->table().is_counter ? std::optional(work_.wall_micros()) : timestamp_;
    Write write{"DELETE FROM " + shape_->cql_name() + shape_->where(true),
                shape_->key_values(partition_->partition, {}), at};
    deletes_.push_back({shape_, std::move(*partition_), std::move(write)});
    partition_.reset();
}

Task<Status> DeletePass::flush() {
    auto writes = std::make_shared<std::vector<KeyedWrite>>(std::exchange(deletes_, {}));
    auto written = co_await writer_.write_all(std::move(writes));
    const auto rows = std::exchange(rows_, 0);
    // A later pass finds rows that the first one has counted.
    if (written && timestamp_) run_->count(rows);
    co_return written;
}

Task<Status> clean_split(SplitRun* run, std::int64_t timestamp) {
    constexpr int kMaxPasses = 4;
    for (int number = 0; number < kMaxPasses; ++number) {
        DeletePass pass(run, number == 0 ? std::optional(timestamp) : std::nullopt);
        AWAIT_VALUE(const bool has_found, pass.run());
        if (!has_found) co_return ok();
    }
    co_return fail(Errc::conflict,
                   fmt::format("{}: rows remain after their deletion. A client may write to the {} directly",
                               run->split.shape->cql_name(), routing::to_string(run->work.pair.primary)));
}

}  // namespace

Cleanup::Cleanup(Pair pair, WorkOptions options, ScanOptions scan, std::int64_t timestamp)
    : pair_(std::move(pair)), options_(std::move(options)), scan_(std::move(scan)), timestamp_(timestamp) {
    options_.note = meter_.note();
}

Task<Result<Report>> Cleanup::run(StopSignal& stop) {
    Work work(pair_, options_, stop);
    AWAIT_OK(work.know_schemas());
    const auto schema = pair_.from.schema();
    std::vector<ShapePtr> shapes;
    for (const auto* table : tables_in_scope(*schema, pair_.scope, pair_.tenant_column)) {
        CO_TRY(auto shape, TableShape::make(*table, *table, pair_.scope, pair_.tenant_column));
        shapes.push_back(std::move(shape));
    }
    const auto handler = [timestamp = timestamp_](SplitRun* split) { return clean_split(split, timestamp); };
    Scan scan(work, scan_, Reads::primary, handler, &meter_);
    AWAIT_OK(scan.run(std::move(shapes)));
    co_return std::move(work.report);
}

}  // namespace penumbra::sync
