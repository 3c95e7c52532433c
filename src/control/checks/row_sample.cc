#include "control/checks/row_sample.h"

#include <algorithm>
#include <limits>
#include <optional>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/capacities.h"
#include "base/inject.h"
#include "runtime/async.h"
#include "sync/io/requester.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kMostLookups = 256;
constexpr std::size_t kMostValues = 32;
constexpr auto kNoStamp = std::numeric_limits<std::int64_t>::min();
constexpr auto kWholeRing = std::numeric_limits<std::int64_t>::max();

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

/// Reads the samples of one table.
class StampReader {
  public:
    explicit StampReader(const cql::Table& table) : table_(table) {
        std::vector<std::string> keys;
        for (const auto* key : table.partition_key()) keys.push_back(cql::quote_identifier(key->name));
        select_ = fmt::format("SELECT token({})", fmt::join(keys, ", "));
        where_ = fmt::format(" WHERE {} = ?", fmt::join(keys, " = ? AND "));
        for (const auto& column : table.columns) {
            const auto name = cql::quote_identifier(column.name);
            const bool is_key =
                column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
            if (is_key || table.is_counter) {
                select_ += ", " + name;
            } else if (!column.type->is_multi_cell() && !column.type->is_collection()) {
                select_ += fmt::format(", WRITETIME({})", name);
            } else {
                continue;
            }
            selected_.push_back(&column);
        }
        select_ += " FROM " + table.cql_name();
    }

    /// Reads the table, or one partition, until `budget` rows are used up. Returns the token below which no row is
    /// missing.
    Task<Result<std::int64_t>> read(cluster::Session* session, const RowSample::Key* partition, std::size_t* budget,
                                    RowSample* sample) const {
        const auto text = partition ? select_ + where_ : select_;
        std::vector<cql::Cell> values;
        if (partition) values.assign(partition->begin(), partition->end());
        for (Bytes position;;) {
            auto options = page_options();
            options.paging_state = std::move(position);
            AWAIT_VALUE(const auto rows, session->execute(text, values, options));
            CO_TRY(auto* last, add(rows, *sample));
            *budget -= std::min(*budget, rows.size());
            if (!rows.paging_state()) co_return kWholeRing;
            if (*budget == 0 && last) {
                last->is_cut = true;
                co_return last->token;
            }
            position = *rows.paging_state();
        }
    }

    /// Empty if the cell is gone.
    Task<Result<Bytes>> read_value(cluster::Session* session, const LaterWrites::Cell* cell) const {
        const auto* column = selected_.at(cell->column - 1);
        std::vector<cql::Cell> values(cell->partition.begin(), cell->partition.end());
        auto text = fmt::format("SELECT {} FROM {}{}", cql::quote_identifier(column->name), table_.cql_name(), where_);
        for (std::size_t at = 0; at < cell->row.size() && column->kind == cql::ColumnKind::regular; ++at) {
            text += fmt::format(" AND {} = ?", cql::quote_identifier(table_.clustering().at(at)->name));
            values.emplace_back(cell->row[at]);
        }
        const auto options = page_options();
        AWAIT_VALUE(const auto rows, session->execute(text + " LIMIT 1", values, options));
        co_return rows.empty() || !rows.cell(0, 0).has_value() ? Bytes() : copy_of(rows.cell(0, 0).bytes());
    }

  private:
    static cluster::QueryOptions page_options() {
        cluster::QueryOptions options;
        options.page_size = static_cast<std::int32_t>(capacities().first_look_rows / 8 + 1);
        options.by = Deadline::in(Shard::here().clock(), Seconds(5));
        return options;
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
            for (auto at = clustering_end; at < rows.columns().size(); ++at) {
                if (is_number(row[at])) stamps[at] = number_at(at);
            }
        }
        return partition;
    }

    const cql::Table& table_;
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

Task<Result<TargetRows>> find_later_write(cluster::Session* source, cluster::Session* target, cql::Table table,
                                          routing::TenantColumns columns) {
    const StampReader reader(table);
    RowSample on_source, on_target;
    const auto most_rows = capacities().first_look_rows;
    auto budget = most_rows;
    AWAIT_VALUE(const auto target_horizon, reader.read(target, nullptr, &budget, &on_target));
    if (on_target.partitions.empty()) co_return TargetRows::not_later;
    budget = most_rows;
    AWAIT_VALUE(const auto source_horizon, reader.read(source, nullptr, &budget, &on_source));
    // The target may have only a few partitions of a large source.
    bool is_whole = target_horizon == kWholeRing;
    budget = most_rows;
    std::size_t lookups = 0;
    for (const auto& [key, partition] : on_target.partitions) {
        const bool is_read = partition.token < source_horizon;
        is_whole &= is_read || (budget > 0 && ++lookups <= kMostLookups);
        if (is_read || is_whole) on_source.partitions.try_emplace(key);
        if (is_read || !is_whole) continue;
        on_source.partitions.at(key).is_cut = false;
        AWAIT_VALUE(const auto horizon, reader.read(source, &key, &budget, &on_source));
        is_whole = horizon == kWholeRing;
    }
    const auto found = later_writes(table, columns.of(table), on_source, on_target);
    if (found.is_certain) co_return TargetRows::later;
    // One at a time, because a value may be large.
    auto cell = found.rewritten.begin();
    for (std::size_t count = 0; count < kMostValues && cell != found.rewritten.end(); ++count, ++cell) {
        AWAIT_VALUE(const auto earlier, reader.read_value(source, &cell->second));
        AWAIT_VALUE(const auto later, reader.read_value(target, &cell->second));
        if (earlier != later) co_return TargetRows::later;
    }
    co_return is_whole || INJECT("control.look_at_first_rows_only") ? TargetRows::not_later : TargetRows::too_many;
}

}  // namespace penumbra::control
