#include <fmt/format.h>

#include "control/store/etcd_backend.h"
#include "control/store/open_place.h"
#include "control/store/record_rows.h"
#include "control/store/sqlite_backend.h"
#include "control/store/state_format.h"

namespace penumbra::control {

namespace {

/// Notes record the progress, so that no process starts with half a state or with one that has moved away:
///
///     1. the destination gets `moving_from`, then the rows      -> the destination does not open
///     2. the source gets `moved_to`, and keeps its rows         -> neither opens
///     3. the destination loses `moving_from`                    -> the destination opens
Status transfer(RowStore& source, Backend& target, const StatePlace& from, const StatePlace& to, Rows stored,
                Rows rows) {
    rows.erase(std::string(kMovedToNote));
    TRY(begin_replacing(target, to_string(from), std::move(stored), rows));
    TRY(source.backend().write({note_change(kMovedToNote, to_string(to))}));
    if (to.etcd) {
        TRY(save_routing_rows(to.directory, source.routing()));
    } else {
        TRY(remove_routing_copy(to.directory));
    }
    return finish_replacing(target);
}

/// Returns the destination's rows if they may be replaced.
Result<Rows> check_destination(const RowStore& source, Backend& target, const StatePlace& from, const StatePlace& to) {
    TRY(auto stored, target.scan(""));
    TRY(check_format(stored));
    TRY(const auto begun_from, read_note(stored, kMovingFromNote));
    if (begun_from == to_string(from)) return stored;
    TRY(const auto gone_to, read_note(source.routing(), kMovedToNote));
    if (!gone_to.empty())
        return fail(gone_to == to_string(to) ? Errc::already_exists : Errc::conflict,
                    fmt::format("the state was already moved from {} to {}", to_string(from), gone_to));
    if (stored.empty() || stored.contains(kMovedToNote)) return stored;
    return fail(Errc::conflict,
                fmt::format("{} is not empty: it has a state of {} rows. Choose another destination; nothing was moved",
                            to_string(to), stored.size()));
}

}  // namespace

Result<std::size_t> StateStore::move(const StatePlace& from, const StatePlace& to) {
    if (from.etcd.has_value() == to.etcd.has_value()) {
        return fail(Errc::invalid_argument,
                    "a state can move only between its directory and etcd: one of --from and --to must be "
                    "etcd://HOST/NAME, and the other the directory with the journal");
    }
    if (!from.etcd && !SqliteBackend::exists(from.directory))
        return fail(Errc::not_found, fmt::format("there is no state in {}", from.directory.string()));
    TRY(const auto directory, storage::StateDirectory::open(from.directory));
    TRY(const auto source, open_place(from, *directory, OpenFor::moving_out));
    TRY(directory->begin_run());
    std::unique_ptr<Backend> target;
    Rows stored;
    if (to.etcd) {
        TRY(auto remote, EtcdBackend::inspect(*to.etcd, OwnerRole::single, directory.get()));
        TRY(stored, check_destination(*source.rows, *remote, from, to));
        TRY(remote->take());
        // A fleet that used this name earlier has left its phases there.
        TRY(remote->write_key(kFleetRecordKey, std::nullopt));
        target = std::move(remote);
    } else {
        TRY(target, SqliteBackend::open(to.directory));
        TRY(stored, check_destination(*source.rows, *target, from, to));
    }
    TRY(auto rows, source.rows->backend().scan(""));
    const auto count = rows.size();
    TRY(transfer(*source.rows, *target, from, to, std::move(stored), std::move(rows)));
    target->set_recovery_pending(false);  // The rows of a crashed owner are replaced.
    return count;
}

}  // namespace penumbra::control
