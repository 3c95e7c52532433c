#include "sync/rows/clustering_slice.h"

#include <algorithm>

#include "sync/rows/value_cuts.h"

namespace penumbra::sync {

std::string ClusteringSlice::conditions(const TableShape& shape) const {
    const auto name = [&](std::size_t column) { return cql::quote_identifier(shape.clustering()[column].name); };
    std::string out;
    for (std::size_t i = 0; i < fixed.size(); ++i) out += " AND " + name(i) + " = ?";
    if (above) out += " AND " + name(fixed.size()) + " > ?";
    if (until) out += " AND " + name(fixed.size()) + (includes_until ? " <= ?" : " < ?");
    return out;
}

void ClusteringSlice::append_values(std::vector<cql::Cell>& values) const {
    for (const auto& value : fixed) values.emplace_back(value);
    if (above) values.emplace_back(*above);
    if (until) values.emplace_back(*until);
}

std::vector<ClusteringSlice> ClusteringSlice::divide(const TableShape& shape, std::size_t pieces) const {
    std::vector<ClusteringSlice> parts;
    if (fixed.size() == shape.clustering().size()) return parts;
    const auto& column = shape.clustering()[fixed.size()];
    const auto cuts = cut_between(*column.type, above, until, pieces);
    if (cuts.empty()) {
        if (!until || !includes_until || !adjacent(*column.type, above, *until)) return parts;
        // One value of this column is left: what is behind it is told apart by the next.
        ClusteringSlice one{fixed, {}, {}, true};
        one.fixed.push_back(*until);
        if (one.fixed.size() < shape.clustering().size()) return one.divide(shape, pieces);
        return parts;
    }
    auto low = above;
    for (const auto& cut : cuts) {
        parts.push_back({fixed, low, cut, true});
        low = cut;
    }
    parts.push_back({fixed, low, until, includes_until});
    if (column.descending) std::ranges::reverse(parts);
    return parts;
}

std::vector<ClusteringSlice> ClusteringSlice::behind(const TableShape& shape, const std::vector<Bytes>& row) const {
    std::vector<ClusteringSlice> parts;
    for (auto column = std::min(row.size(), shape.clustering().size()); column-- > fixed.size();) {
        ClusteringSlice part;
        part.fixed.assign(row.begin(), row.begin() + static_cast<std::ptrdiff_t>(column));
        const bool bounded = column == fixed.size();  // by what bounds this slice
        if (shape.clustering()[column].descending) {
            part.until = row[column];
            part.includes_until = false;
            if (bounded) part.above = above;
        } else {
            part.above = row[column];
            if (bounded) {
                part.until = until;
                part.includes_until = includes_until;
            }
        }
        parts.push_back(std::move(part));
    }
    return parts;
}

}  // namespace penumbra::sync
