#include "proxy/request/demands.h"

#include <algorithm>

#include "cql/types/elements.h"
#include "proxy/plan/shape_hash.h"

namespace penumbra::proxy {

namespace {

/// Collects the demands of one statement on its table.
class DemandFinder {
  public:
    DemandFinder(const ValueFinder& finder, const cql::ValuesView& values, const cql::Table& table, Amounts& out)
        : finder_(finder), values_(values), table_(table), out_(out) {}

    void add_read(const cql::Statement& select, const cql::ParametersView& parameters) {
        add(Measure::read_level, static_cast<std::uint64_t>(parameters.consistency));
        // A server does not page a read whose LIMIT fits one page.
        const auto page_size = parameters.page_size.value_or(0);
        if (page_size > 0 && (limit_of(select) > page_size || select.aggregates || !select.group_by.empty()))
            add(Measure::page_size, static_cast<std::uint64_t>(page_size));
        add_keys(Measure::partition_keys, select, table_.partition_key());
        add_keys(Measure::clustering_keys, select, table_.clustering());
        if (select.allow_filtering) add(Measure::filtering, 1);
        if (!select.group_by.empty()) add(Measure::group_by, 1);
        const auto is_restricted = [&](const auto* column) { return select.restriction_on(column->name) != nullptr; };
        const auto is_used = [&](const cql::Index& index) {
            return std::ranges::any_of(select.where, [&](const cql::Restriction& one) {
                return index.target == one.column || index.target.ends_with("(" + std::string(one.column) + ")");
            });
        };
        if (std::ranges::any_of(table_.indexes, is_used) && !std::ranges::all_of(table_.partition_key(), is_restricted))
            add(Measure::index_over_partitions, 1);
    }

    void add_write(const cql::Statement& write, const cql::ParametersView& parameters) {
        add(Measure::write_level, static_cast<std::uint64_t>(parameters.consistency));
        // Cassandra checks the serial level of every write.
        add(Measure::write_level,
            static_cast<std::uint64_t>(parameters.serial_consistency.value_or(cql::Consistency::serial)));
        if (write.with.timestamp) add(Measure::own_timestamp, 1);
        for (const auto& assignment : write.assignments) add_assignment(assignment);
        for (const auto& deletion : write.deletions) {
            if (deletion.kind == cql::Deletion::Kind::element && is_unfrozen_list(table_.column(deletion.column)))
                add(Measure::list_read_before_write, 1);
        }
    }

  private:
    void add(Measure measure, std::uint64_t amount) { out_.emplace_back(measure, amount); }

    std::int32_t limit_of(const cql::Statement& select) const {
        if (!select.limit) return INT32_MAX;
        const auto source = finder_.term(select.limit, *cql::scalar(cql::TypeKind::int_), "[limit]");
        const auto bound = source ? source->in(values_) : std::nullopt;
        const auto limit = Reader(bound.value_or(BytesView())).i32();
        return limit ? limit.value() : INT32_MAX;
    }

    void add_keys(Measure measure, const cql::Statement& select, const std::vector<const cql::ColumnDef*>& columns) {
        std::uint64_t product = 1;
        for (const auto* column : columns) {
            const auto list = finder_.in_list(select, *column);
            Tenants listed;
            if (list && list->append_to(values_, listed))
                product = std::min<std::uint64_t>(product * listed.size(), UINT32_MAX);
        }
        if (product > 1) add(measure, product);
    }

    void add_assignment(const cql::Assignment& assignment) {
        using Kind = cql::AssignmentKind;
        const auto* column = table_.column(assignment.column);
        if (!column) return;
        const auto kind = assignment.kind;
        if ((kind == Kind::put_element || kind == Kind::subtract) && is_unfrozen_list(column))
            add(Measure::list_read_before_write, 1);
        if (kind == Kind::subtract || kind == Kind::expression || kind == Kind::put_field) return;
        const bool is_element = kind == Kind::put_element && !column->type->elements.empty();
        const auto& type = is_element ? *column->type->elements.back() : *column->type;
        const auto source = finder_.term(assignment.value, type, column->name);
        if (const auto value = source ? source->in(values_) : std::nullopt) add_value(type, *value, is_element);
    }

    void add_value(const cql::DataType& type, BytesView value, bool is_element) {
        const bool is_map = type.kind == cql::TypeKind::map;
        if (is_element || (!is_map && type.kind != cql::TypeKind::set && type.kind != cql::TypeKind::list))
            return add(Measure::value_bytes, value.size());
        std::uint64_t count = 0, bytes = 0, longest = 0;
        cql::Elements elements(type, value);
        for (cql::Element element;; ++count) {
            const auto more = elements.next(element);
            if (!more || !more.value()) break;
            bytes += element.value.bytes().size();
            longest = std::max<std::uint64_t>(longest, element.value.bytes().size());
        }
        add(Measure::value_bytes, type.frozen ? value.size() : longest);
        add(Measure::collection_bytes, bytes);
        add(Measure::collection_items, is_map ? count / 2 : count);
    }

    const ValueFinder& finder_;
    const cql::ValuesView& values_;
    const cql::Table& table_;
    Amounts& out_;
};

}  // namespace

Amounts demands_of(const ClientRequest& request, const Piece& piece, const cql::Statement& whole,
                   const PlanPart& part) {
    Amounts found;
    const auto* table = piece.plan->table_of(part);
    if (!table || routing::is_system_keyspace(part.keyspace)) return found;
    const ValueFinder finder(whole, piece.plan->repeated_names.get());
    DemandFinder demands(finder, piece.values, *table, found);
    for (const auto& statement : whole.parts()) {
        if (shape_hash(statement, part.keyspace) != part.shape) continue;
        if (statement.kind == cql::StatementKind::select) {
            demands.add_read(statement, request.parameters);
        } else {
            demands.add_write(statement, request.parameters);
        }
    }
    if (whole.kind == cql::StatementKind::batch && whole.with.timestamp) found.emplace_back(Measure::own_timestamp, 1);
    return found;
}

}  // namespace penumbra::proxy
