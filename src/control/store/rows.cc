#include "control/store/rows.h"

#include <algorithm>
#include <charconv>

#include "control/store/row_json.h"

namespace penumbra::control {

bool is_routing_row(std::string_view key) {
    return std::ranges::any_of(kRoutingRanges,
                               [key](const KeyRange& range) { return range.from <= key && key < range.to; });
}

bool is_counter(std::string_view key) {
    return key == kEpochNote || key == kVersionNote || key.starts_with(kSequenceRows);
}

std::string row_key(std::string_view prefix, std::uint64_t id) {
    return std::string(prefix) + std::to_string(id);
}

Rows rows_with_prefix(const Rows& rows, std::string_view prefix) {
    const auto first = rows.lower_bound(prefix);
    return Rows(first,
                std::find_if(first, rows.end(), [&](const auto& row) { return !row.first.starts_with(prefix); }));
}

RowChanges difference(const Rows& before, const Rows& after) {
    RowChanges changes;
    for (const auto& [key, value] : before) {
        if (!after.contains(key)) changes.push_back({key, std::nullopt, value});
    }
    for (const auto& [key, value] : after) {
        const auto old = before.find(key);
        if (old == before.end()) {
            changes.push_back({key, value});
        } else if (old->second != value) {
            changes.push_back({key, value, old->second});
        }
    }
    return changes;
}

void apply_changes(const RowChanges& changes, Rows& rows) {
    for (const auto& change : changes) {
        if (change.after) {
            rows[change.key] = *change.after;
        } else {
            rows.erase(change.key);
        }
    }
}

namespace {

constexpr std::size_t kStepRows = 100;         // etcd takes 128 operations
constexpr std::size_t kStepBytes = 512 << 10;  // and 1.5 MB

/// The rollback has to fit too.
std::size_t bytes_of_change(const RowChange& change) {
    return change.key.size() +
           std::max(change.after ? change.after->size() : 0, change.before ? change.before->size() : 0);
}

}  // namespace

bool fills_step(const RowChanges& changes) {
    std::size_t bytes = 0;
    for (const auto& change : changes) bytes += bytes_of_change(change);
    return changes.size() >= kStepRows || bytes >= kStepBytes;
}

std::vector<RowChanges> in_steps(RowChanges changes) {
    std::vector<RowChanges> steps;
    std::size_t bytes = 0;
    for (auto& change : changes) {
        const auto size = bytes_of_change(change);
        if (steps.empty() || steps.back().size() == kStepRows || bytes + size > kStepBytes) {
            steps.emplace_back();
            bytes = 0;
        }
        bytes += size;
        steps.back().push_back(std::move(change));
    }
    return steps;
}

RowChange note_change(std::string_view key, std::string_view text) {
    if (text.empty()) return {std::string(key)};
    return {std::string(key),
            boost::json::serialize(boost::json::object{{"key", key.substr(kNoteRows.size())}, {"value", text}})};
}

void set_note(Rows& rows, std::string_view key, std::string_view text) {
    apply_changes({note_change(key, text)}, rows);
}

Result<std::string> read_note(const Rows& rows, std::string_view key) {
    const auto found = rows.find(key);
    if (found == rows.end()) return std::string();
    return decode_row<std::string>(key, found->second,
                                   [](const boost::json::object& row) { return text_column(row, "value"); });
}

Result<std::map<std::string, std::string>> notes_below(const Rows& rows, std::string_view prefix) {
    std::map<std::string, std::string> notes;
    for (const auto& [key, value] : rows_with_prefix(rows, prefix)) {
        TRY(notes[key.substr(prefix.size())], read_note(rows, key));
    }
    return notes;
}

RowChange number_change(std::string_view key, std::uint64_t number) {
    if (key.starts_with(kNoteRows)) return note_change(key, std::to_string(number));
    return {std::string(key), std::to_string(number)};
}

std::optional<std::uint64_t> parse_number(std::string_view text) {
    std::uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc() && end == text.data() + text.size() ? std::optional(number) : std::nullopt;
}

Result<std::uint64_t> read_number(const Rows& rows, std::string_view key) {
    const auto found = rows.find(key);
    if (found == rows.end()) return std::uint64_t{0};
    auto text = found->second;
    if (key.starts_with(kNoteRows)) {
        TRY(text, read_note(rows, key));
    }
    if (const auto number = parse_number(text)) return *number;
    return fail(
        Errc::corrupt,
        fmt::format("state store: {} is '{}', which is not a number. Restore a backup with `penumbra state restore`",
                    key, text.substr(0, 80)));
}

Status check_complete(const Rows& rows, std::string_view place) {
    TRY(const auto from, read_note(rows, kMovingFromNote));
    if (from.empty()) return ok();
    if (from == "rebuild" || from == "restore") {
        return fail(Errc::conflict,
                    fmt::format("a {1} of {0} has not finished: run `penumbra state {1}` again", place, from));
    }
    return fail(Errc::conflict,
                fmt::format("a move into {0} was interrupted: run `penumbra state move --from {1} --to {0}` again",
                            place, from));
}

Status check_present(const Rows& rows, std::string_view place) {
    TRY(check_complete(rows, place));
    TRY(const auto to, read_note(rows, kMovedToNote));
    if (to.empty()) return ok();
    return fail(Errc::conflict, fmt::format("the state was moved from {0} to {1}: start with --state {1}, or move it "
                                            "back with `penumbra state move --from {1} --to {0}`",
                                            place, to));
}

}  // namespace penumbra::control
