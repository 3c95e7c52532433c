#include "sim/store/result_set.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cql/types/scalars.h"
#include "cql/types/value.h"

namespace penumbra::sim {

std::optional<std::size_t> ResultSet::column(std::string_view name) const {
    for (std::size_t i = 0; i < columns.size(); ++i) {
        if (columns[i].name == name) return i;
    }
    return std::nullopt;
}

bool ResultSet::applied() const {
    return column("[applied]") != 0U || rows.front().front() == cql::encode_boolean(true);
}

std::string ResultSet::print(const ResultRow& row) const {
    std::vector<std::string> literals;
    for (std::size_t i = 0; i < row.size(); ++i) {
        const auto& type = *columns[i].type;
        auto literal = cql::to_literal(type, cql::view_of(row[i]));
        // The list that ttl() returns for a collection contains nulls, so it has no literal.
        literals.push_back(literal ? std::move(literal).value() : cql::to_text(type, cql::view_of(row[i])));
    }
    return fmt::format("({})", fmt::join(literals, ", "));
}

std::string ResultSet::print() const {
    std::string text;
    for (const auto& row : rows) text += (text.empty() ? "" : " ") + print(row);
    return text;
}

}  // namespace penumbra::sim
