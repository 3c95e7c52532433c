#include "control/store/observation_rows.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>

#include "control/store/records.h"

namespace penumbra::control {

namespace {
constexpr std::string_view kObservationNotes = "notes/observations:";
}

Rows observation_rows(const sync::Observations::Seen& seen) {
    constexpr std::size_t kNotes = 64;
    std::map<std::size_t, sync::Observations::Seen> parts;
    for (const auto& [one, at] : seen) {
        const auto hash = std::hash<std::string>()(one.keyspace + one.table + one.shape) + one.scope.value();
        parts[hash % kNotes].emplace(one, at);
    }
    Rows rows;
    for (const auto& [number, part] : parts)
        set_note(rows, row_key(kObservationNotes, number), encode_observations(part));
    return rows;
}

RowChanges observation_changes(const Rows& stored, const sync::Observations::Seen& seen) {
    auto changes = difference(rows_with_prefix(stored, kObservationNotes), observation_rows(seen));
    std::ranges::reverse(changes);  // Removals come last, because a new observation may replace one in another note.
    return changes;
}

Result<sync::Observations::Seen> observations_in(const Rows& rows) {
    TRY(const auto notes, notes_below(rows, kObservationNotes));
    sync::Observations::Seen all;
    for (const auto& [name, text] : notes) {
        TRY(const auto part, decode_observations(text));
        for (const auto& [one, at] : part) all[one] = std::max(all[one], at);
    }
    return all;
}

}  // namespace penumbra::control
