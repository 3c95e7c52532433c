#pragma once

#include <cstdint>

#include "journal/index.h"
#include "journal/lane.h"

namespace penumbra::journal {

/// Adds `moved` records to `batch` for the rejected entries that keep too many segments on disk. It takes the oldest
/// segments first, and about 16 MB a call. The writer must write the batch before it takes further notes, so that a
/// note about a later retry or drop stands behind the copy.
void copy_rejected(Index& index, std::uint8_t stream, std::uint64_t segment_bytes, Batch& batch);

}  // namespace penumbra::journal
