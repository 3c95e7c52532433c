#pragma once

#include "sync/io/work.h"

namespace penumbra::sync {

/// A timestamp is from the future if it is further ahead of the clock than this, in microseconds.
constexpr std::int64_t kMaxClockLead = Micros(Seconds(10)).count();

/// Counts the cells of a primary's row that are from the future, and records their table for the gate clocks_agree.
/// Only jobs count.
void note_future_cells(Work& work, const TableShape& shape, const RowImage& row, std::int64_t now_seconds);

}  // namespace penumbra::sync
