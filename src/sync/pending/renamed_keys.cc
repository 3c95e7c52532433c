#include "sync/pending/renamed_keys.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "cql/types/token.h"
#include "cql/types/value.h"
#include "sync/pending/owed_edit.h"

namespace penumbra::sync {

namespace {

struct KeyValue {
    const cql::ColumnDef* column;
    BytesView value;
};

/// Empty unless `row` is one row.
std::vector<KeyValue> key_of(const OwedResync& row, const cql::Table& table) {
    const auto partition = table.partition_key();
    const auto clustering = table.clustering();
    const auto components = cql::split_partition_key(row.partition_key, partition.size());
    if (row.partition_key.empty() || !components || row.clustering.size() != clustering.size()) return {};
    std::vector<KeyValue> key;
    key.reserve(partition.size() + clustering.size());
    for (std::size_t i = 0; i < partition.size(); ++i) key.push_back({partition[i], components.value()[i]});
    for (std::size_t i = 0; i < clustering.size(); ++i) key.push_back({clustering[i], row.clustering[i]});
    return key;
}

class KeyNameEdit : public OwedEdit {
  public:
    KeyNameEdit(const cql::FrameView& frame, const std::vector<OwedResync>& rows, const cql::Schema& schema)
        : OwedEdit(frame), rows_(rows), schema_(schema) {}

    std::optional<std::string> apply(std::string_view text, std::string_view keyspace, const cql::ValuesView& values,
                                     const cql::ParametersView& /*parameters*/) override {
        const auto statement = cql::parse(text);
        if (!statement.complete) return std::nullopt;
        NewNames names;
        for (const auto& part : statement.parts()) {
            const auto* table = schema_.table(part.table.qualified() ? part.table.keyspace : keyspace, part.table.name);
            if (part.kind == cql::StatementKind::insert && table != nullptr)
                names.merge(new_names({part, text, values, *table}));
        }
        if (names.empty()) return std::nullopt;
        std::vector<cql::Replacement> replacements;
        for (const auto& [range, name] : names) replacements.push_back({{range.first, range.second}, name});
        has_renamed_ = true;
        return cql::replace(text, replacements);
    }

    bool has_renamed() const { return has_renamed_; }

  private:
    /// By the begin and end of the former name in the text.
    using NewNames = std::map<std::pair<std::uint32_t, std::uint32_t>, std::string>;

    struct Insert {
        const cql::Statement& part;
        std::string_view text;
        const cql::ValuesView& values;
        const cql::Table& table;
    };

    static bool has_value(const Insert& insert, const cql::Term& term, const KeyValue& key) {
        if (term.is_marker()) {
            const auto bound = bound_value(term, insert.values);
            return bound && equal(*bound, key.value);
        }
        const auto literal = cql::from_literal(*key.column->type, term.range.in(insert.text));
        return literal && equal(literal.value(), key.value);
    }

    /// Adds each set of names with which the INSERT writes the row of `key`.
    static void add_fits(const Insert& insert, std::span<const KeyValue> key, const NewNames& chosen,
                         std::set<NewNames>& fits) {
        if (key.empty()) {
            fits.insert(chosen);
            return;
        }
        const auto& name = key.front().column->name;
        const auto& assignments = insert.part.assignments;
        const bool is_named = std::ranges::find(assignments, name, &cql::Assignment::column) != assignments.end();
        for (const auto& one : assignments) {
            const bool may_be_column = is_named ? one.column == name : insert.table.column(one.column) == nullptr;
            if (fits.size() > 1 || !may_be_column || !has_value(insert, one.value, key.front())) continue;
            auto names = chosen;
            if (is_named || names.try_emplace({one.range.begin, one.range.end}, cql::identifier(name)).second)
                add_fits(insert, key.subspan(1), names, fits);
        }
    }

    NewNames new_names(const Insert& insert) const {
        std::set<NewNames> fits;
        for (const auto& row : rows_) {
            if (row.keyspace != insert.table.keyspace || row.table != insert.table.name) continue;
            const auto key = key_of(row, insert.table);
            if (key.empty()) return {};
            add_fits(insert, key, {}, fits);
        }
        return fits.size() == 1 ? *fits.begin() : NewNames();
    }

    const std::vector<OwedResync>& rows_;
    const cql::Schema& schema_;
    bool has_renamed_ = false;
};

}  // namespace

std::optional<OwedStatement> with_renamed_keys(OwedStatement statement, const cql::Schema& schema) {
    const auto frame = cql::view_frame(statement.frame, cql::Direction::request);
    if (!frame) return std::nullopt;
    KeyNameEdit change(frame.value(), statement.rows, schema);
    if (!edit_owed(frame.value(), change, statement) || !change.has_renamed()) return std::nullopt;
    return statement;
}

}  // namespace penumbra::sync
