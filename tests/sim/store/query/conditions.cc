#include "sim/store/query/conditions.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <utility>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sim/store/data/elements.h"
#include "sim/store/errors.h"

namespace penumbra::sim {

namespace {

using cql::Cell;
using cql::ColumnKind;
using cql::Condition;
using cql::Operator;

Result<bool> compare(const cql::DataType& type, Operator op, const Cell& current, Cell wanted) {
    const bool is_equality = op == Operator::eq || op == Operator::ne;
    // A collection that is not frozen is null when it is empty.
    if (wanted && type.is_multi_cell() && type.is_collection() && split(type, *wanted).empty()) {
        if (!is_equality) return unsupported("an ordered comparison with an empty collection");
        wanted.reset();
    }
    if (!wanted && !is_equality) return invalid("Invalid comparison with null for operator {}", cql::to_string(op));
    if (!wanted || !current) return is_equality && (wanted == current) == (op == Operator::eq);
    const auto order = cql::compare_values(type, *current, *wanted);
    if (is_equality) return (order == 0) == (op == Operator::eq);
    if (order == 0) return op == Operator::le || op == Operator::ge;
    return (order < 0) == (op == Operator::lt || op == Operator::le);
}

Result<bool> holds(const ColumnCondition& condition, const Table& table, const LiveRow& row, const Scope& scope) {
    auto current = row.values[condition.column];
    if (condition.key) {
        const auto& type = *table.columns[condition.column].type;
        TRY(const auto key, scope.require(*condition.key));
        if (type.kind == cql::TypeKind::list && (key.empty() || load_be<std::int32_t>(key.data()) < 0))
            return invalid("Invalid negative list index");
        current = element_at(type, current, key);
    }
    TRY(const auto wanted, scope.evaluate(condition.value));
    if (condition.op != Operator::in) return compare(*condition.type, condition.op, current, wanted);
    if (!wanted) return invalid("Invalid null list in IN condition");
    for (const auto& one : split(*condition.value.type, *wanted)) {
        TRY(const bool is_equal, compare(*condition.type, Operator::eq, current, one));
        if (is_equal) return true;
    }
    return false;
}

/// What the conditions refer to.
struct Subjects {
    std::map<std::optional<Clustering>, Condition> rows;  ///< nothing stands for the static row
    std::vector<std::size_t> columns;                     ///< in the order of the text
    bool asks_existence = false;

    bool names_rows() const { return rows.rbegin()->first.has_value(); }
    Status add(const std::optional<Clustering>& row, Condition condition) {
        if (rows.try_emplace(row, condition).first->second == condition) return ok();
        return invalid("Cannot mix IF conditions, IF EXISTS and IF NOT EXISTS for the same row");
    }
};

Result<Subjects> subjects_of(std::span<const ConditionalPart> parts) {
    Subjects subjects;
    for (const auto& [plan, scope, row] : parts) {
        if (plan->condition == Condition::if_exists || plan->condition == Condition::if_not_exists) {
            subjects.asks_existence = true;
            TRY(subjects.add(row, plan->condition));
        }
        for (const auto& condition : plan->conditions) {
            const bool is_static = plan->table->columns[condition.column].kind == ColumnKind::static_;
            TRY(subjects.add(is_static ? std::nullopt : row, Condition::if_columns));
            if (std::ranges::count(subjects.columns, condition.column) == 0)
                subjects.columns.push_back(condition.column);
        }
    }
    return subjects;
}

Result<bool> all_hold(std::span<const ConditionalPart> parts, const LiveRows& live, const std::vector<LiveRow>& rows) {
    bool all = true;
    for (const auto& part : parts) {
        const auto found = std::ranges::find_if(rows, [&](const auto& row) { return *row.clustering == part.row; });
        const bool exists = part.row ? found != rows.end() : live.has_statics();
        if (part.plan->condition == (exists ? Condition::if_not_exists : Condition::if_exists)) all = false;
        for (const auto& condition : part.plan->conditions) {
            TRY(const bool one,
                holds(condition, *part.plan->table, found != rows.end() ? *found : live.static_row(), part.scope));
            all = all && one;
        }
    }
    return all;
}

/// Cassandra reads a static column only if a condition names it, or if a statement with a condition writes any static
/// column. It reads the regular columns only if a statement names a row. The others are null in its answer.
std::vector<ResultRow> fetched_values(std::span<const ConditionalPart> parts, const Subjects& subjects,
                                      const LiveRows& live, const std::vector<LiveRow>& rows) {
    const auto& table = *parts.front().plan->table;
    const bool reads_statics = std::ranges::any_of(
        parts, [](const auto& part) { return part.plan->is_conditional() && part.plan->writes(ColumnKind::static_); });
    const bool reads_regulars = table.clustering_size == 0 || std::ranges::any_of(parts, [](const auto& part) {
                                    return !part.plan->where.clustering.empty();
                                });
    const auto fetched = [&](ResultRow values) {
        for (auto i = table.key_size(); i < values.size(); ++i) {
            const bool is_read = table.columns[i].kind == ColumnKind::static_ ? reads_statics : reads_regulars;
            if (!is_read && std::ranges::count(subjects.columns, i) == 0) values[i].reset();
        }
        return values;
    };
    std::vector<ResultRow> found;
    for (const auto& row : rows) {
        if (reads_regulars || row.has_marker) found.push_back(fetched(row.values));
    }
    // With conditions on the static row alone, it reads the first row, to tell whether the partition exists.
    if (!subjects.names_rows() && found.size() > 1) found.resize(1);
    auto statics = fetched(live.static_row().values);
    const auto has_value = [](const Cell& cell) { return cell.has_value(); };
    if (found.empty() && std::ranges::any_of(std::span(statics).subspan(table.key_size()), has_value))
        found.push_back(std::move(statics));
    return found;
}

}  // namespace

Result<ResultSet> check_conditions(std::span<const ConditionalPart> parts, const PartitionKey& key, InBatch in_batch) {
    const auto& table = *parts.front().plan->table;
    const auto& context = parts.front().scope.context;
    TRY(const auto subjects, subjects_of(parts));
    const RowFilter wanted = [&](const Clustering& row) {
        return !subjects.names_rows() || subjects.rows.contains(row);
    };
    TRY(auto partition, context.storage.read(table, key, wanted));
    const LiveRows live(table, key, std::move(partition), context.options.seconds());
    const auto rows = live.rows(wanted);

    TRY(const bool applied, all_hold(parts, live, rows));
    const Cell verdict = cql::encode_boolean(applied);
    ResultSet result{table.keyspace, table.name, {{"[applied]", cql::scalar(cql::TypeKind::boolean)}}, {}, {}};
    const auto current = applied ? std::vector<ResultRow>() : fetched_values(parts, subjects, live, rows);
    if (current.empty()) {
        result.rows.push_back({verdict});
        return result;
    }
    const auto leading = subjects.asks_existence    ? table.columns.size()
                         : in_batch == InBatch::yes ? table.key_size()
                                                    : 0;
    std::vector<std::size_t> shown(leading);
    std::iota(shown.begin(), shown.end(), 0);
    if (!subjects.asks_existence) shown.insert(shown.end(), subjects.columns.begin(), subjects.columns.end());
    for (const auto index : shown) result.columns.push_back({table.columns[index].name, table.columns[index].type});
    for (const auto& values : current) {
        auto& row = result.rows.emplace_back(1, verdict);
        for (const auto index : shown) row.push_back(values[index]);
    }
    return result;
}

}  // namespace penumbra::sim
