#include "control/checks/row_sample.h"

#include <algorithm>
#include <limits>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/log.h"
#include "control/tenants/key_pager.h"
#include "cql/types/elements.h"
#include "runtime/async.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kSampledRows = 5000;
constexpr std::size_t kRowsOfPartition = 50;
constexpr std::size_t kSampledLookups = 32;
/// Cassandra loads a value to return its write time, and limits no page by bytes. Large pages would exhaust its heap.
constexpr std::int32_t kLargeRowsInFlight = 64;
/// Each step of a look stops after this time.
constexpr Seconds kStepTime{1};
constexpr Seconds kRequestTimeout{5};
constexpr auto kNoStamp = std::numeric_limits<std::int64_t>::min();

Deadline step_deadline() {
    return Deadline::in(Shard::here().clock(), kStepTime);
}

std::int64_t newest_stamp(const RowSample::Stamps& stamps) {
    auto newest = kNoStamp;
    for (const auto& [column, stamp] : stamps) newest = std::max(newest, stamp);
    return newest;
}

std::int64_t newest_stamp(const RowSample::Partition& partition) {
    auto newest = kNoStamp;
    for (const auto& [key, stamps] : partition.rows) newest = std::max(newest, newest_stamp(stamps));
    return newest;
}

/// The source may have deleted a row or a cell since a snapshot. That one is older than the tenant's last write.
void add_later_writes(const RowSample::Key& partition, const RowSample::Partition& source,
                      const RowSample::Partition& target, std::int64_t last_on_source, bool has_times,
                      LaterWrites& found) {
    auto last_shared = kNoStamp;
    for (const auto& [key, stamps] : target.rows) {
        const auto twin = source.rows.find(key);
        if (twin == source.rows.end()) {
            found.is_certain |= has_times && !stamps.empty() ? newest_stamp(stamps) > last_on_source : !source.is_cut;
            continue;
        }
        for (const auto& [column, stamp] : stamps) {
            const auto known = twin->second.find(column);
            if (known == twin->second.end()) {
                found.is_certain |= stamp > last_on_source;
            } else if (stamp == known->second) {
                last_shared = std::max(last_shared, stamp);
            } else if (stamp > known->second) {
                found.is_certain |= !has_times;
                found.rewritten.emplace(stamp, LaterWrites::Cell{partition, key, column});
            }
        }
    }
    // A snapshot has every row that is as old as its own, so the target has deleted this one.
    const auto is_deleted = [&](const auto& row) {
        return !target.rows.contains(row.first) && !row.second.empty() && newest_stamp(row.second) <= last_shared;
    };
    found.is_certain |= has_times && !target.is_cut && std::ranges::any_of(source.rows, is_deleted);
}

/// Reads the samples of one table on one cluster.
class StampReader {
  public:
    StampReader(cluster::Session* session, const cql::Table& table) : session_(session), table_(table) {
        select_ = fmt::format("SELECT token({})", partition_key_names(table));
        where_ = " WHERE " + partition_key_condition(table);
        for (const auto& column : table.columns) {
            const auto name = cql::quote_identifier(column.name);
            const bool is_key =
                column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
            if (is_key || table.is_counter) {
                select_ += ", " + name;
            } else if (!column.type->is_multi_cell() && !column.type->is_collection()) {
                select_ += fmt::format(", WRITETIME({})", name);
                may_be_large_ |= cql::fixed_size(*column.type) == 0;
            } else {
                continue;
            }
            selected_.push_back(&column);
        }
        select_ += " FROM " + table.cql_name();
    }

    std::size_t partitions_at_once() const { return may_be_large_ ? 1 : kSampledLookups; }

    /// The first rows in token order. Returns the token below which no partition is missing.
    Task<Result<std::int64_t>> read_first(RowSample* sample) const {
        const auto until = step_deadline();
        const std::vector<cql::Cell> none;
        auto text = select_ + fmt::format(" PER PARTITION LIMIT {}", kRowsOfPartition);
        auto rows = co_await session_->execute(text, none, page_options({}));
        // Cassandra before 3.6 has no PER PARTITION LIMIT.
        if (!rows && sync::classify(rows.error()) != sync::Failure::passing) {
            text = select_;
            rows = co_await session_->execute(text, none, page_options({}));
        }
        RowSample::Partition* last = nullptr;
        for (std::size_t count = 0;;) {
            CO_TRY(rows);
            CO_TRY(auto* added, add(rows.value(), *sample));
            if (added != nullptr) last = added;
            count += rows.value().size();
            if (!rows.value().paging_state()) co_return std::numeric_limits<std::int64_t>::max();
            if (count >= kSampledRows || until.passed(Shard::here().now())) break;
            const auto next = page_options(*rows.value().paging_state());
            rows = co_await session_->execute(text, none, next);
        }
        if (last == nullptr) co_return std::numeric_limits<std::int64_t>::min();
        last->is_cut = true;
        co_return last->token;
    }

    /// Reads on through the table, and adds the rows that were written last.
    Task<Result<std::vector<LaterWrites::Cell>>> read_newest(RowSample* sample) const {
        const auto until = step_deadline();
        std::multimap<std::int64_t, std::pair<LaterWrites::Cell, RowSample::Partition>> newest;
        Bytes paging_state;
        const std::vector<cql::Cell> none;
        do {
            const auto options = page_options(std::move(paging_state));
            AWAIT_VALUE(const auto rows, session_->execute(select_, none, options));
            paging_state = rows.paging_state().value_or(Bytes());
            RowSample page;
            CO_TRY(add(rows, page));
            for (const auto& [key, partition] : page.partitions) {
                const auto stamp_of = [](const auto& row) { return newest_stamp(row.second); };
                const auto& row = *std::ranges::max_element(partition.rows, {}, stamp_of);
                newest.emplace(stamp_of(row), std::pair(LaterWrites::Cell{key, row.first},
                                                        RowSample::Partition{{row}, partition.token}));
                if (newest.size() > kSampledLookups) newest.erase(newest.begin());
            }
        } while (!paging_state.empty() && !until.passed(Shard::here().now()));
        if (!paging_state.empty()) {
            Log("control").warn(
                "the state is new, and the target has a table that is too large to check for tenants that have moved. "
                "If a state was lost, restore its backup",
                {kv("table", table_.cql_name())});
        }
        std::vector<LaterWrites::Cell> added;
        for (auto& [stamp, found] : newest) {
            if (stamp == kNoStamp) continue;
            auto& partition = sample->partitions[found.first.partition];
            partition.rows.merge(found.second.rows);
            partition.token = found.second.token;
            partition.is_cut = true;
            added.push_back(std::move(found.first));
        }
        co_return added;
    }

    Task<Status> read_row(const LaterWrites::Cell* row, RowSample* sample) const {
        std::vector<cql::Cell> values;
        const auto text = select_ + where_of(*row, true, values);
        AWAIT_VALUE(const auto rows, session_->execute(text + " LIMIT 1", values, request_options()));
        CO_TRY(add(rows, *sample));
        co_return ok();
    }

    /// The first and the last rows of a partition. New rows of a time series are at one of its ends.
    Task<Status> read_ends(RowSample::Key key, RowSample* sample) const {
        auto& partition = sample->partitions[key];
        const std::vector<cql::Cell> values(key.begin(), key.end());
        const auto limit = fmt::format(" LIMIT {}", kRowsOfPartition);
        AWAIT_VALUE(const auto head, session_->execute(select_ + where_ + limit, values, request_options()));
        CO_TRY(add(head, *sample));
        partition.is_cut = head.size() == kRowsOfPartition;
        if (!partition.is_cut) co_return ok();
        const auto* first = table_.clustering().front();
        const auto order =
            fmt::format(" ORDER BY {} {}", cql::quote_identifier(first->name), first->descending ? "ASC" : "DESC");
        AWAIT_VALUE(const auto tail, session_->execute(select_ + where_ + order + limit, values, request_options()));
        CO_TRY(add(tail, *sample));
        co_return ok();
    }

    /// Empty if the cell is gone.
    Task<Result<Bytes>> read_value(const LaterWrites::Cell* cell) const {
        const auto* column = selected_.at(cell->column - 1);
        std::vector<cql::Cell> values;
        const auto text = fmt::format("SELECT {} FROM {}{}", cql::quote_identifier(column->name), table_.cql_name(),
                                      where_of(*cell, column->kind == cql::ColumnKind::regular, values));
        AWAIT_VALUE(const auto rows, session_->execute(text + " LIMIT 1", values, request_options()));
        co_return rows.empty() || !rows.cell(0, 0).has_value() ? Bytes() : copy_of(rows.cell(0, 0).bytes());
    }

  private:
    static cluster::QueryOptions request_options() {
        cluster::QueryOptions options;
        options.by = Deadline::in(Shard::here().clock(), kRequestTimeout);
        return options;
    }

    cluster::QueryOptions page_options(Bytes paging_state) const {
        auto options = request_options();
        options.page_size = may_be_large_ && !session_->is_scylla() ? kLargeRowsInFlight : std::int32_t{kSampledRows};
        options.paging_state = std::move(paging_state);
        return options;
    }

    std::string where_of(const LaterWrites::Cell& cell, bool names_row, std::vector<cql::Cell>& values) const {
        auto text = where_;
        values.assign(cell.partition.begin(), cell.partition.end());
        for (std::size_t at = 0; at < cell.row.size() && names_row; ++at) {
            text += fmt::format(" AND {} = ?", cql::quote_identifier(table_.clustering().at(at)->name));
            values.emplace_back(cell.row[at]);
        }
        return text;
    }

    /// Returns the partition of the last row, or null.
    Result<RowSample::Partition*> add(const cql::Rows& rows, RowSample& sample) const {
        const auto key_end = 1 + table_.partition_key().size();
        const auto clustering_end = key_end + table_.clustering().size();
        const auto is_number = [](const cql::CellView& cell) { return cell.has_value() && cell.bytes().size() == 8; };
        RowSample::Partition* partition = nullptr;
        for (const auto row : rows) {
            if (rows.columns().size() < clustering_end || !is_number(row[std::size_t{0}]))
                return fail(Errc::malformed, "the node returned other columns than expected");
            const auto number_at = [&row](std::size_t at) {
                return static_cast<std::int64_t>(load_be<std::uint64_t>(row[at].bytes().data()));
            };
            RowSample::Key key, clustering;
            for (std::size_t at = 1; at < clustering_end; ++at) {
                if (row[at].has_value()) (at < key_end ? key : clustering).push_back(copy_of(row[at].bytes()));
            }
            partition = &sample.partitions[key];
            partition->token = number_at(0);
            auto& stamps = partition->rows[clustering];
            partition->is_cut |= partition->rows.size() >= kRowsOfPartition;
            for (auto at = clustering_end; at < rows.columns().size(); ++at) {
                if (is_number(row[at])) stamps[at] = number_at(at);
            }
        }
        return partition;
    }

    cluster::Session* session_;
    const cql::Table& table_;
    bool may_be_large_ = false;
    std::string select_, where_;
    std::vector<const cql::ColumnDef*> selected_;  ///< after the token
};

}  // namespace

LaterWrites later_writes(const cql::Table& table, const routing::TenantKey& tenant, const RowSample& source,
                         const RowSample& target) {
    const auto tenant_of = [&tenant](const RowSample::Key& key) {
        return tenant.is_in_partition_key()
                   ? copy_of(tenant.tenant_in(key.at(static_cast<std::size_t>(tenant.column->position))))
                   : Bytes();
    };
    std::map<Bytes, std::int64_t> last_on_source;
    for (const auto& [key, partition] : source.partitions) {
        auto& last = last_on_source.try_emplace(tenant_of(key), kNoStamp).first->second;
        if (!table.is_counter) last = std::max(last, newest_stamp(partition));
    }
    LaterWrites found;
    for (const auto& [key, partition] : target.partitions) {
        if (const auto twin = source.partitions.find(key); twin != source.partitions.end())
            add_later_writes(key, twin->second, partition, last_on_source.at(tenant_of(key)), !table.is_counter, found);
    }
    return found;
}

namespace {

/// What has been read of one table.
struct TableLook {
    const StampReader source, target;
    const cql::Table& table;
    routing::TenantKey tenant;
    RowSample on_source = {}, on_target = {};
    std::int64_t horizon = 0;  ///< of the source: see StampReader::read_first()
    std::vector<LaterWrites::Cell> newest = {};
};

/// Reads from the source what it needs to judge the rows of the target.
Task<Result<bool>> shows_later_write(TableLook* look) {
    auto& [source, target, table, tenant, on_source, on_target, horizon, newest] = *look;
    std::multimap<std::int64_t, RowSample::Key, std::greater<>> open;  // the last written first
    for (const auto& [key, partition] : on_target.partitions) {
        const bool is_known = partition.token < horizon && !on_source.partitions[key].is_cut;
        if (!is_known || partition.is_cut) open.emplace(newest_stamp(partition), key);
    }
    while (open.size() > kSampledLookups) open.erase(std::prev(open.end()));
    const auto until = step_deadline();
    for (auto next = open.begin(); next != open.end() && !until.passed(Shard::here().now());) {
        std::vector<Task<Status>> reads;
        for (; next != open.end() && reads.size() < 2 * source.partitions_at_once(); ++next) {
            reads.push_back(source.read_ends(next->second, &on_source));
            reads.push_back(target.read_ends(next->second, &on_target));
        }
        AWAIT_OK(sync::all_succeed(std::move(reads)));
    }
    std::vector<Task<Status>> lookups;
    for (const auto& row : newest) {
        if (on_source.partitions.contains(row.partition)) lookups.push_back(source.read_row(&row, &on_source));
    }
    AWAIT_OK(sync::all_succeed(std::move(lookups)));
    const auto found = later_writes(table, tenant, on_source, on_target);
    if (found.is_certain) co_return true;
    // One at a time, because a value may be large.
    auto cell = found.rewritten.begin();
    for (std::size_t count = 0; count < kSampledLookups && cell != found.rewritten.end(); ++count, ++cell) {
        std::vector<Task<Result<Bytes>>> both;
        both.push_back(source.read_value(&cell->second));
        both.push_back(target.read_value(&cell->second));
        const auto values = co_await when_all(std::move(both));
        CO_TRY(values[0]);
        CO_TRY(values[1]);
        if (values[0].value() != values[1].value()) co_return true;
    }
    co_return false;
}

}  // namespace

Task<Result<bool>> find_later_write(cluster::Session* source, cluster::Session* target,
                                    std::array<cql::Table, 2> tables, routing::TenantColumns columns) {
    const auto& table = columns.of(tables[0]).is_in_partition_key() ? tables[0] : tables[1];
    TableLook look{{source, tables[0]}, {target, tables[1]}, table, columns.of(table)};
    AWAIT_VALUE(const auto target_horizon, look.target.read_first(&look.on_target));
    if (look.on_target.partitions.empty()) co_return false;
    const bool is_whole =
        target_horizon == std::numeric_limits<std::int64_t>::max() &&
        std::ranges::none_of(look.on_target.partitions, [](const auto& one) { return one.second.is_cut; });
    AWAIT_VALUE(look.horizon, look.source.read_first(&look.on_source));
    auto found = co_await shows_later_write(&look);
    if (!found || found.value() || is_whole || table.is_counter) co_return found;
    // A tenant that has moved may have changed only a few rows. Those are the newest of the target.
    AWAIT_VALUE(look.newest, look.target.read_newest(&look.on_target));
    found = co_await shows_later_write(&look);
    co_return found;
}

}  // namespace penumbra::control
