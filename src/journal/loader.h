#pragma once

#include <cstdint>
#include <vector>

#include "base/clock.h"
#include "journal/index.h"

namespace penumbra::journal {

// Both functions read a chunk without the index's mutex, and then compare it with the index as it is by then. Spills,
// forgets and other loads may therefore happen during the read.

/// See Journal::load().
Status load_spilled(Index& index, const Clock& clock, std::uint8_t stream, std::vector<std::uint32_t>* scopes);
/// See Journal::scan().
Result<Page> scan_released(Index& index, std::uint8_t stream, Page::Position from);

/// The tags of a spilled entry of `run`. A damaged payload gets all tags that it may have had.
Tags tags_in_run(const SpillRun& run, std::optional<Tags> of_payload);

}  // namespace penumbra::journal
