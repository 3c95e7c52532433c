#pragma once

#include <cstdint>
#include <optional>

#include "control/model/surroundings.h"
#include "control/store/book.h"
#include "metrics/exposition.h"
#include "storage/disk_room.h"

namespace penumbra::control {

/// The epoch, and the phase, pending writes and jobs of the migrations.
void collect_migrations(const Book& book, const OwedWrites& pending, metrics::MetricWriter& out);
/// `quota` is 0 if it is not known.
void collect_journal(const OwedWrites& pending, std::uint64_t quota, const storage::DiskRoom::Look& disk,
                     std::optional<double> covers_seconds, metrics::MetricWriter& out);

}  // namespace penumbra::control
