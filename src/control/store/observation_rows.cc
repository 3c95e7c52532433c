#include "control/store/observation_rows.h"

#include <algorithm>
#include <array>
#include <functional>
#include <string>

#include <fmt/format.h>

#include "control/store/records.h"

namespace penumbra::control {

Rows observation_rows(const sync::Observations::Seen& seen) {
    constexpr std::size_t kFirstNoteBytes = 256 << 10, kBytesBesideNames = 100, kFurtherNotes = 64;
    sync::Observations::Seen first;
    std::size_t bytes = 0;
    for (const auto& [one, at] : seen) {
        bytes += kBytesBesideNames + one.keyspace.size() + one.table.size() + one.shape.size();
        if (bytes > kFirstNoteBytes) break;
        first.emplace_hint(first.end(), one, at);
    }
    Rows rows;
    set_note(rows, kObservationsNote, encode_observations(first));
    if (first.size() == seen.size()) return rows;
    std::array<sync::Observations::Seen, kFurtherNotes> parts;
    for (const auto& [one, at] : seen) {
        const auto hash = std::hash<std::string>()(one.keyspace + one.table + one.shape) + one.scope.value();
        parts[hash % kFurtherNotes].emplace(one, at);
    }
    for (std::size_t i = 0; i < parts.size(); ++i)
        set_note(rows, fmt::format("{}:{}", kObservationsNote, i), encode_observations(parts[i]));
    return rows;
}

RowChanges observation_changes(const Rows& stored, const sync::Observations::Seen& seen) {
    auto changes = difference(rows_with_prefix(stored, kObservationsNote), observation_rows(seen));
    // The further notes are written before the first one, and removed after it.
    std::ranges::reverse(changes);
    return changes;
}

Result<sync::Observations::Seen> observations_in(const Rows& rows) {
    TRY(const auto notes, notes_below(rows, kObservationsNote));
    sync::Observations::Seen all;
    for (const auto& [name, text] : notes) {
        TRY(const auto part, decode_observations(text));
        for (const auto& [one, at] : part) all[one] = std::max(all[one], at);
    }
    return all;
}

}  // namespace penumbra::control
