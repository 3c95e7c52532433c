#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "sync/rows/report.h"
#include "sync/rows/table_shape.h"
#include "sync/rows/treatment.h"

namespace penumbra::sync {

/// One way in which the shadow's row is not the primary's. The pointers are into the compared images.
struct CellDifference {
    DifferenceKind kind = DifferenceKind::value;
    const CellImage* primary = nullptr;
    const CellImage* shadow = nullptr;
    const WholeImage* primary_whole = nullptr;
    const WholeImage* shadow_whole = nullptr;

    bool is_whole() const { return primary_whole != nullptr || shadow_whole != nullptr; }
    bool is_row() const { return kind == DifferenceKind::missing || kind == DifferenceKind::extra; }
    /// The shadow's cell wins over the primary's by its time, or would keep winning a tie: writing the primary's cell
    /// again as it is changes nothing.
    bool is_conflict() const;
};

struct DiffLimits {
    std::int64_t now_seconds = 0;
    /// Expiry instants nearer than this are equal, and a cell that ends within it may be there or not.
    std::int64_t tolerance_seconds = 5;
    /// Microseconds. A repair cannot lower a time on the shadow, so an equal cell that is later there is no difference
    /// up to this time. Beyond it, the cell would win over the clients' next writes.
    std::optional<std::int64_t> later_until = std::nullopt;
    /// Microseconds. The primary was the shadow until then, so the same holds for its cells up to this time. It
    /// includes the lead of the fastest client's clock.
    std::optional<std::int64_t> switched_at = std::nullopt;
    /// Is raised to the expiry of each cell that only one cluster has, and that ends too soon to count. May be null.
    std::int64_t* ignored_until = nullptr;
    /// Microseconds. A cluster hid the times of elements until it was upgraded then, so nothing could keep them equal.
    /// The timestamps of elements up to this time are not compared.
    std::optional<std::int64_t> hidden_until = std::nullopt;
    /// The cluster on which such elements got their TTL from the operator's rule. They may expire later there.
    enum class Ruled : std::uint8_t { neither, primary, shadow } ruled = Ruled::neither;
};

/// The row's list or counter in that column, or null.
const WholeImage* whole_of(const RowImage& row, std::size_t column);

/// What differs. An image is null where the cluster has no such row; one without cells is a row that is its key alone.
/// A row that one side lacks is one difference, of kind missing or extra. Times are compared where both clusters show
/// them. Of lists only values and expiries: one that had to be written whole has other write times for good.
std::vector<CellDifference> compare_rows(const TableShape& shape, const RowImage* primary, const RowImage* shadow,
                                         DiffLimits limits);

/// Whether a repair would remove a value of the shadow, replace a later one, lower a counter or remove list elements.
bool takes_from_shadow(const TableShape& shape, const CellDifference& difference);

Drift drift_of(const TableShape& shape, const CellDifference& difference);
/// The column of a difference, or those of `lone_row` if only one cluster has the row. A key-only row has none.
std::set<std::string> columns_of(const TableShape& shape, const CellDifference& difference, const RowImage& lone_row);

}  // namespace penumbra::sync
