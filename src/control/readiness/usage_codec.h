#pragma once

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "proxy/stats/usage.h"

/// The text form of a UsageRecord: lists of entries in JSON, with times of the wall clock. Each text can be decoded
/// alone.
namespace penumbra::control {

inline constexpr std::size_t kUsageNotes = 64;

/// For the state store: at most kUsageNotes texts by name and one for the gaps, without logins. An entry always goes
/// into the same text, and times are rounded up to the hour, so few texts change. A text of
/// Capacities::stored_usage_bytes keeps its newest entries, and gaps stand for the others.
std::map<std::string, std::string> usage_notes(const proxy::UsageRecord& record, const Clock& clock);
/// For the leader of a fleet: all entries, with passwords. A text exceeds 56 KiB only if it has a single entry.
std::vector<std::string> usage_messages(const proxy::UsageRecord& record, const Clock& clock);
/// The entries become younger by `pause`.
Result<proxy::UsageRecord> decode_usage(std::string_view name, std::string_view text, const Clock& clock,
                                        Seconds pause = Seconds(0));

/// A text without entries that has the present time, rounded up to the hour.
std::string usage_time_note(const Clock& clock);
/// The whole hours since that time.
Result<Seconds> pause_since(std::string_view name, std::string_view time_note, const Clock& clock);

}  // namespace penumbra::control
