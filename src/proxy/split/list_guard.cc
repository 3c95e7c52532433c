#include "proxy/split/list_guard.h"

#include <algorithm>

#include "cql/types/elements.h"
#include "cql/types/value.h"
#include "proxy/plan/json_key.h"
#include "proxy/plan/plan.h"

namespace penumbra::proxy {

namespace {

void add_relation(cql::BoundText& where, const cql::ColumnDef& column, std::string_view op,
                  const cql::BoundText& term) {
    where.text.append(where.text.empty() ? "" : " AND ")
        .append(cql::quote_identifier(column.name))
        .append(op)
        .append(term.text);
    where.values.insert(where.values.end(), term.values.begin(), term.values.end());
}

struct ListGuardBuilder {
    const cql::Statement& write;
    const cql::Table& table;
    const Binder& binder;
    std::vector<Binder::Edit> edits;
    std::deque<Bytes>& storage;
    cql::BoundText where = {};
    std::vector<std::pair<const cql::ColumnDef*, cql::BoundText>> first_elements = {};

    static bool is_key(const cql::ColumnDef& column) {
        return column.kind == cql::ColumnKind::partition_key || column.kind == cql::ColumnKind::clustering;
    }
    cql::BoundText with_text(std::string term, std::string_view value) {
        return {std::move(term), {cql::CellView(storage.emplace_back(copy_of(bytes_of(value))))}};
    }

    bool add_list(const cql::ColumnDef& column, const cql::Term& list) {
        if (list.is(cql::TermKind::null)) return true;
        if (list.is_marker()) {
            const auto value = binder.bind(list.range).values.front().bytes();
            if (value.empty()) return true;
            cql::Element first;
            const auto has_first = cql::Elements(*column.type, value).next(first);
            if (!has_first) return false;
            if (has_first.value()) first_elements.emplace_back(&column, cql::BoundText{"?", {first.value}});
        } else if (!list.is(cql::TermKind::list)) {
            return false;
        } else if (!list.elements.empty()) {
            first_elements.emplace_back(&column, binder.bind(list.elements.front().range));
        }
        edits.push_back({list.range, {"[]", {}}});
        return true;
    }

    bool add_assignments() {
        if (!write.where.empty()) {
            const cql::TextRange range{write.where.front().range.begin, write.where.back().range.end};
            auto inside = edits;
            std::erase_if(inside, [&](const auto& edit) { return edit.range.begin < range.begin; });
            where = binder.bind(range, std::move(inside));
        }
        return std::ranges::all_of(write.assignments, [this](const cql::Assignment& assignment) {
            const auto* column = table.column(assignment.column);
            if (!column) return false;
            if (is_key(*column)) add_relation(where, *column, " = ", binder.bind(assignment.value.range));
            return !is_unfrozen_list(column) || add_list(*column, assignment.value);
        });
    }

    bool add_json() {
        const auto term = binder.bind(write.json.range);
        const auto bytes = write.json.is_marker() ? Result<Bytes>(copy_of(term.values.front().bytes()))
                                                  : cql::from_literal(*cql::scalar(cql::TypeKind::text), term.text);
        if (!bytes) return false;
        std::string object(text_of(bytes.value()));
        for (const auto& column : table.columns) {
            const auto member = json_member(object, column.name).value_or("null");
            if (member == "null") continue;
            if (is_key(column)) add_relation(where, column, " = ", with_text("fromJson(?)", member));
            if (!is_unfrozen_list(&column)) continue;
            const auto first = json_first_element(member);
            if (!first) return false;
            if (!first->empty()) first_elements.emplace_back(&column, with_text("fromJson(?)", *first));
            object.replace(static_cast<std::size_t>(member.data() - object.data()), member.size(), "[]");
        }
        edits.push_back({write.json.range, with_text("?", object)});
        return true;
    }
};

}  // namespace

std::optional<ListGuard> guard_lists(const cql::Statement& write, const cql::Table& table, const Binder& binder,
                                     const std::vector<Binder::Edit>& edits, std::deque<Bytes>& storage) {
    ListGuardBuilder builder{write, table, binder, edits, storage};
    if (std::ranges::any_of(table.columns, [](const auto& column) { return is_unfrozen_list(&column); }) &&
        !(write.json ? builder.add_json() : builder.add_assignments()))
        return std::nullopt;
    ListGuard guard{binder.bind(write.range, std::move(builder.edits)), {}};
    for (const auto& [column, element] : builder.first_elements) {
        auto& probe = guard.probes.emplace_back(builder.where);
        add_relation(probe, *column, " CONTAINS ", element);
        probe.text = "SELECT * FROM " + table.cql_name() + " WHERE " + probe.text + " LIMIT 1 ALLOW FILTERING";
    }
    return guard;
}

}  // namespace penumbra::proxy
