#include "control/store/state_format.h"

#include <atomic>
#include <string>

#include <fmt/format.h>

namespace penumbra::control {

namespace {

constexpr std::string_view kFormatWord = "format_";

std::atomic<StateUpgrade> registered_upgrade = nullptr;

std::string format_text() {
    return fmt::format("{}{}", kFormatWord, kStateFormat);
}

}  // namespace

RowChange format_change() {
    return note_change(kFormatNote, format_text());
}

RowChange unfinished_format_change() {
    return note_change(kFormatNote, format_text() + "_unfinished");
}

Status check_format(std::uint64_t format) {
    if (format <= kStateFormat) return ok();
    return fail(Errc::unsupported, fmt::format("the state was written by a newer penumbra (format {}; this release "
                                               "supports up to {}). Use that release or a later one",
                                               format, kStateFormat));
}

Status check_format(const Rows& rows) {
    const auto note = read_note(rows, kFormatNote);
    if (!note || !note.value().starts_with(kFormatWord)) return ok();
    const auto rest = std::string_view(note.value()).substr(kFormatWord.size());
    return check_format(parse_number(rest.substr(0, rest.find('_'))).value_or(0));
}

Result<bool> needs_upgrade(const Rows& rows) {
    TRY(check_format(rows));
    TRY(const auto note, read_note(rows, kFormatNote));
    return !rows.empty() && note != format_text();
}

void set_state_upgrade(StateUpgrade upgrade) {
    registered_upgrade = upgrade;
}

Result<std::vector<RowChanges>> upgrade_steps(const Rows& rows) {
    TRY(const bool is_needed, needs_upgrade(rows));
    if (!is_needed) return std::vector<RowChanges>();
    const auto upgrade = registered_upgrade.load();
    if (!upgrade) return fail(Errc::unsupported, "the state has an earlier format, and this program cannot upgrade it");
    return upgrade(rows);
}

Result<Rows> upgraded(Rows rows) {
    TRY(const auto steps, upgrade_steps(rows));
    for (const auto& step : steps) apply_changes(step, rows);
    return rows;
}

}  // namespace penumbra::control
