#include <algorithm>
#include <system_error>

#include <fmt/format.h>

#include "control/store/state_parts.h"
#include "control/store/state_tables.h"

/// A state that moves is copied row by row, in as many transactions as that takes. Notes tell how far it is, so that no
/// process ever begins with half of it, or with what another place has:
///
///     1. the destination gets `moving_from`, then the rows      -> the destination does not open
///     2. the source gets `moved_to`, and keeps its rows         -> neither opens
///     3. the destination loses `moving_from`                    -> the destination opens
///
/// A move that was cut off begins again from wherever it was.
namespace penumbra::control {

namespace {

constexpr std::string_view kMovingFrom = "moving_from";
constexpr std::string_view kMovedTo = "moved_to";

constexpr std::size_t kRowsAtOnce = 100;         // etcd takes 128 operations
constexpr std::size_t kBytesAtOnce = 512 << 10;  // and 1.5 MB

}  // namespace

Status StateStore::State::check_not_moved(const StatePlace& place) {
    TRY(const auto from, note(kMovingFrom));
    if (!from.empty()) {
        return fail(Errc::conflict, fmt::format("a move into {0} was cut off: run `penumbra state move --from {1} --to "
                                                "{0}` again",
                                                to_string(place), from));
    }
    TRY(const auto to, note(kMovedTo));
    if (!to.empty()) {
        return fail(Errc::conflict,
                    fmt::format("the state was moved from {0} to {1}: start with --state {1}, or take it "
                                "back by `penumbra state move --from {1} --to {0}`",
                                to_string(place), to));
    }
    if (!place.etcd) return ok();
    const auto file = place.directory / "state.db";
    std::error_code unknown;
    if (!std::filesystem::exists(file, unknown)) return ok();
    TRY(auto left, storage::Database::open_to_read(file));
    // Every state that a process has served from has notes.
    auto query = left.query("SELECT 1 FROM notes WHERE NOT EXISTS (SELECT 1 FROM notes WHERE key = ?)");
    TRY(const bool in_use, query.bind(kMovedTo).step());
    if (!in_use) return ok();
    return fail(Errc::conflict,
                fmt::format("{0} has a state of its own: take it along by `penumbra state move --from {0} "
                            "--to {1}`, or remove {2} if it is of no use",
                            place.directory.string(), to_string(place), file.string()));
}

Status StateStore::State::write_moving(std::string_view key, std::string_view place) {
    TRY(auto transaction, db.begin());
    TRY(write_note(key, place));
    TRY(mark_as_moved(db, !place.empty()));
    return transaction.commit();
}

Result<std::size_t> StateStore::move(const StatePlace& from, const StatePlace& to) {
    if (from.etcd.has_value() == to.etcd.has_value()) {
        return fail(
            Errc::invalid_argument,
            "a state moves between its directory and etcd: one of --from and --to is etcd://HOST/NAME, the other "
            "the directory with the journal");
    }
    std::error_code unknown;
    if (!from.etcd && !std::filesystem::exists(from.directory / "state.db", unknown))
        return fail(Errc::not_found, fmt::format("there is no state in {}", from.directory.string()));
    TRY(const std::shared_ptr<storage::StateDirectory> directory, storage::StateDirectory::open(from.directory));
    TRY(const auto source, State::open(directory, from));
    TRY(const auto target, State::open(directory, to));
    TRY(const auto begun_from, target->note(kMovingFrom));
    const bool goes_on = begun_from == to_string(from);
    TRY(const auto gone_to, source->note(kMovedTo));
    if (!gone_to.empty() && !goes_on)
        return fail(Errc::conflict, fmt::format("the state was moved from {} to {} before", to_string(from), gone_to));
    TRY(const auto half, source->note(kMovingFrom));
    if (!half.empty()) return source->check_not_moved(from).as_failure();
    TRY(const auto left_to, target->note(kMovedTo));
    TRY(const auto there, read_rows(target->db));
    if (!goes_on && left_to.empty() && !there.empty()) {
        return fail(Errc::conflict,
                    fmt::format("{} is not empty: it has a state of {} rows. Give another place; nothing "
                                "was moved",
                                to_string(to), there.size()));
    }

    TRY(const auto rows, read_rows(source->db));
    TRY(target->write_moving(kMovingFrom, to_string(from)));
    TRY(target->keeper->clear());
    TRY(target->write_moving(kMovingFrom, to_string(from)));  // etcd has lost it with all else
    RowWriter writer(target->db);
    for (std::size_t next = 0; next < rows.size();) {
        TRY(auto transaction, target->db.begin());
        std::size_t bytes = 0;
        for (std::size_t step = 0; step < kRowsAtOnce && next < rows.size(); ++step, ++next) {
            bytes += rows[next].json.size();
            if (step > 0 && bytes > kBytesAtOnce) break;
            if (rows[next].key == fmt::format("notes/{}", kMovedTo)) continue;
            TRY(writer.put(rows[next]));
        }
        TRY(transaction.commit());
    }
    TRY(source->write_moving(kMovedTo, to_string(to)));
    TRY(target->write_moving(kMovingFrom, ""));
    return rows.size();
}

}  // namespace penumbra::control
