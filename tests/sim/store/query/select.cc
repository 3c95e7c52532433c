#include "sim/store/query/select.h"

#include <algorithm>
#include <cctype>
#include <utility>

#include "cql/select/expression.h"
#include "cql/types/value.h"
#include "sim/store/errors.h"
#include "sim/store/query/json.h"
#include "sim/store/query/paging_state.h"
#include "sim/store/query/view_rows.h"

namespace penumbra::sim {

namespace {

using cql::Operator;
using cql::Predicate;

constexpr std::int32_t kUnlimited = INT32_MAX;

Result<std::int32_t> limit_of(const std::optional<Expression>& limit, const Scope& scope) {
    if (!limit || scope.is_unset(*limit)) return kUnlimited;
    TRY(const auto bytes, scope.require(*limit));
    if (bytes.empty() || load_be<std::int32_t>(bytes.data()) <= 0) return invalid("LIMIT must be strictly positive");
    return load_be<std::int32_t>(bytes.data());
}

/// Nothing if no token is in the range.
Result<std::optional<TokenRange>> token_range(const Where& where, const Scope& scope) {
    TRY(const auto predicates, bind_relations(where.token, scope));
    TokenRange range;
    for (const auto& predicate : predicates) {
        const auto& bytes = *predicate.operands[0][0];
        if (bytes.empty()) return unsupported("an empty token");
        const auto token = load_be<std::int64_t>(bytes.data());
        const auto op = predicate.op;
        if (op == Operator::gt && token == INT64_MAX) return std::optional<TokenRange>();
        if (op != Operator::lt && op != Operator::le) range.first = cql::Token(op == Operator::gt ? token + 1 : token);
        // As an upper bound, the least token stands for the end of the ring.
        if (op != Operator::gt && op != Operator::ge && token != INT64_MIN)
            range.last = cql::Token(op == Operator::lt ? token - 1 : token);
    }
    return range.first <= range.last ? std::optional(range) : std::nullopt;
}

/// The number of rows at the front that make one row of the result.
std::size_t first_group(const SelectPlan& plan, std::span<const LiveRow> rows) {
    if (plan.group_size == 0) return plan.aggregates ? rows.size() : 1;
    const auto key_of = [&](const LiveRow& row) { return std::span(row.values).first(plan.group_size); };
    const auto is_other = [&](const LiveRow& row) { return !std::ranges::equal(key_of(row), key_of(rows.front())); };
    return static_cast<std::size_t>(std::ranges::find_if(rows, is_other) - rows.begin());
}

/// One execution of a SELECT: finds the rows of a page.
class PageReader {
  public:
    PageReader(const SelectPlan& plan, const Scope& scope, Storage& storage)
        : plan_(plan), table_(*plan.table), scope_(scope), storage_(storage) {}

    /// Reads at most `page_size` rows of the `limit` that the statement allows. A group counts as one row.
    Result<std::vector<LiveRow>> read(std::int32_t page_size, std::int32_t limit);
    /// Like Cassandra, promises another page whenever this one is full.
    const std::optional<PagingState>& next_page() const { return next_page_; }

  private:
    Status bind_filters();
    Result<std::vector<PartitionKey>> remaining_keys() const;
    Result<std::vector<LiveRow>> matching_rows(const PartitionKey& key) const;
    bool matches(const std::vector<Predicate>& predicates, const cql::MemoryRow& row) const {
        return std::ranges::all_of(predicates, [&](const auto& one) { return one.matches(table_, row); });
    }
    bool resumes(const PartitionKey& key) const { return start_ && start_->key == key; }

    const SelectPlan& plan_;
    const Table& table_;
    const Scope& scope_;
    Storage& storage_;
    std::vector<Predicate> on_clustering_;
    std::vector<Predicate> on_values_;
    std::optional<PagingState> start_;
    std::optional<PagingState> next_page_;
};

Result<std::vector<LiveRow>> PageReader::read(std::int32_t page_size, std::int32_t limit) {
    const auto& context = scope_.context;
    if (context.options.paging_state) {
        TRY(start_, PagingState::decode(*context.options.paging_state, context.paging_format));
    }
    TRY(const auto per_partition, limit_of(plan_.per_partition_limit, scope_));
    TRY(const auto keys, remaining_keys());
    TRY(bind_filters());
    const bool is_one_partition = plan_.where.names_partitions(table_) && plan_.index.empty() && keys.size() == 1;

    std::vector<LiveRow> page;
    auto remaining = start_ ? start_->remaining : limit;
    for (const auto& key : keys) {
        auto in_partition = resumes(key) ? start_->remaining_in_partition : plan_.distinct ? 1 : per_partition;
        TRY(auto rows, matching_rows(key));
        for (std::span rest(rows); !rest.empty() && in_partition > 0;) {
            const auto group = rest.first(first_group(plan_, rest));
            std::ranges::move(group, std::back_inserter(page));
            rest = rest.subspan(group.size());
            --in_partition;
            if (--remaining == 0) return page;
            if (--page_size > 0) continue;
            const auto* last = page.back().clustering;
            if (in_partition > 0 || !is_one_partition)
                next_page_ = {key, last != nullptr ? *last : Clustering(), remaining, in_partition};
            return page;
        }
    }
    return page;
}

Status PageReader::bind_filters() {
    TRY(on_clustering_, bind_relations(plan_.where.clustering, scope_));
    TRY(on_values_, bind_relations(plan_.where.others, scope_));
    if (plan_.where.names_partitions(table_)) return ok();
    TRY(const auto on_key, bind_relations(plan_.where.partition, scope_));
    on_values_.insert(on_values_.end(), on_key.begin(), on_key.end());
    return ok();
}

Result<std::vector<PartitionKey>> PageReader::remaining_keys() const {
    std::vector<PartitionKey> keys;
    TRY(auto range, token_range(plan_.where, scope_));
    if (!range) return keys;
    if (plan_.where.names_partitions(table_)) {
        TRY(keys, partition_keys(table_, plan_.where, scope_));
        std::erase_if(keys, [&](const auto& key) { return key.token < range->first || key.token > range->last; });
        if (start_) keys.erase(keys.begin(), std::ranges::find(keys, start_->key));
        return keys;
    }
    if (start_) range->first = std::max(range->first, start_->key.token);
    TRY(keys, storage_.keys(table_, *range));
    if (start_) std::erase_if(keys, [&](const auto& key) { return key < start_->key; });
    return keys;
}

Result<std::vector<LiveRow>> PageReader::matching_rows(const PartitionKey& key) const {
    const bool is_resumed = resumes(key);
    if (is_resumed && start_->clustering.empty()) return std::vector<LiveRow>();
    cql::MemoryRow probe(table_.key_size());
    const RowFilter wanted = [&](const Clustering& clustering) {
        if (is_resumed) {
            const auto order = compare_rows(table_, clustering, start_->clustering);
            if (plan_.reversed ? order >= 0 : order <= 0) return false;
        }
        if (on_clustering_.empty()) return true;
        for (std::size_t i = 0; i < clustering.size(); ++i) probe[table_.partition_key_size + i] = clustering[i];
        return matches(on_clustering_, probe);
    };
    TRY(auto partition, storage_.read(table_, key, wanted));
    const LiveRows live(table_, key, std::move(partition), scope_.context.options.seconds());
    auto rows = live.rows(wanted);
    // A partition with only static values shows as one row. A relation on a regular column fails on that row.
    if (rows.empty() && live.has_statics() && on_clustering_.empty() && !is_resumed) rows.push_back(live.static_row());
    std::erase_if(rows, [&](const auto& row) { return !matches(on_values_, row.values); });
    if (plan_.reversed) std::ranges::reverse(rows);
    return rows;
}

void sort_across_partitions(const SelectPlan& plan, std::vector<LiveRow>& rows) {
    std::ranges::stable_sort(rows, [&](const LiveRow& a, const LiveRow& b) {
        for (const auto index : plan.sort_by) {
            const auto& column = plan.table->columns[index];
            const auto& left = a.values[index];
            const auto& right = b.values[index];
            if (!left || !right) return plan.reversed ? left.has_value() > right.has_value() : !left && right;
            const auto order = cql::compare_values(*column.type, *left, *right);
            if (order != 0) return (order < 0) == (column.descending == plan.reversed);
        }
        return false;
    });
}

Result<ResultRow> project(const SelectPlan& plan, const Scope& scope) {
    ResultRow row;
    row.reserve(plan.selectors.size());
    for (const auto& selector : plan.selectors) {
        TRY(auto value, scope.evaluate(selector));
        row.push_back(std::move(value));
    }
    if (!plan.json) return row;
    std::string object;
    for (std::size_t i = 0; i < row.size(); ++i) {
        const auto& name = plan.selectors[i].name;
        const bool is_plain = std::ranges::none_of(name, [](unsigned char c) { return std::isupper(c) != 0; });
        object += fmt::format("{}{}: {}", i == 0 ? "" : ", ", cql::json_string(is_plain ? name : '"' + name + '"'),
                              json_of(*plan.selectors[i].type, row[i]));
    }
    return ResultRow{copy_of(bytes_of("{" + object + "}"))};
}

Result<ResultSet> select_from(const SelectPlan& plan, const Context& context, Storage& storage) {
    Scope scope{context, context.options.values};
    ResultSet result{plan.table->keyspace, plan.table->name, plan.columns, {}, {}};
    TRY(const auto limit, limit_of(plan.limit, scope));
    const auto page_size = context.options.page_size > 0 ? context.options.page_size : kUnlimited;
    const bool sorts = !plan.sort_by.empty();
    if (sorts && page_size != kUnlimited && (page_size < limit || plan.aggregates))
        return invalid("Cannot page queries with both ORDER BY and a IN restriction on the partition key");

    PageReader reader(plan, scope, storage);
    const bool has_one_row = plan.aggregates && plan.group_size == 0;
    const bool reads_all = sorts || has_one_row;
    TRY(auto rows, reads_all ? reader.read(kUnlimited, kUnlimited) : reader.read(page_size, limit));
    if (sorts && !has_one_row) {
        sort_across_partitions(plan, rows);
        rows.resize(std::min(rows.size(), static_cast<std::size_t>(limit)));
    }
    if (has_one_row && rows.empty()) {
        TRY(result.rows.emplace_back(), project(plan, scope));
    }
    for (std::span<const LiveRow> rest(rows); !rest.empty(); rest = rest.subspan(scope.group.size())) {
        scope.row = &rest.front();
        scope.group = rest.first(first_group(plan, rest));
        TRY(result.rows.emplace_back(), project(plan, scope));
    }
    if (reader.next_page()) result.paging_state = reader.next_page()->encode(context.paging_format);
    return result;
}

}  // namespace

Result<ResultSet> run_select(const SelectPlan& plan, const Context& context) {
    const auto& table = *plan.table;
    if (!plan.index.empty() && !context.is_built(table.index_created_at.at(plan.index)))
        return refuse(cql::ErrorCode::read_failure, "The secondary index '{}' is not yet available", plan.index);
    if (!table.is_view) return select_from(plan, context, context.storage);
    TRY(auto rows, view_rows(table, context));
    return select_from(plan, context, rows);
}

std::vector<ResultRow> select_all(const Table& table, const PartitionKey& key, const PartitionPtr& partition,
                                  std::int64_t seconds) {
    const LiveRows live(table, key, partition, seconds);
    std::vector<ResultRow> rows;
    for (auto& row : live.rows({})) rows.push_back(std::move(row.values));
    if (rows.empty() && live.has_statics()) rows.push_back(live.static_row().values);
    return rows;
}

}  // namespace penumbra::sim
