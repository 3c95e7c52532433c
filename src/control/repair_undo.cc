#include "control/repair_undo.h"

#include <fmt/format.h>

#include "control/model/refusals.h"

namespace penumbra::control {

Task<Result<std::vector<sync::UndoEntry>>> RepairUndo::list(std::string migration, std::int64_t after) {
    auto found = coordinator_.find(migration);
    CO_TRY(const auto known, std::move(found));
    auto entries = co_await log_.list(known.id, after, kPageSize);
    co_return entries;
}

Task<Result<RepairUndo::Outcome>> RepairUndo::apply(Action action, std::string migration,
                                                    std::vector<std::uint64_t> ids, std::string by) {
    const auto turn = co_await commands_.take();
    if (!turn) co_return too_many();
    auto found = coordinator_.find(migration);
    CO_TRY(const auto known, std::move(found));
    Outcome outcome;
    auto applied = co_await apply_to(action, known, std::move(ids), &outcome);
    AuditEntry audit;
    audit.at = Shard::here().clock().wall_micros();
    audit.migration = known.name;
    audit.command = action == Action::restore ? "undo restore" : "undo drop";
    audit.by = std::move(by);
    audit.reason = fmt::format("{} values", outcome.done);
    audit.outcome = applied ? "done" : "failed";
    if (!applied) audit.error = to_string(applied.error().code);  // the message may quote a value
    auto noted = co_await coordinator_.note_in_audit(std::move(audit));
    CO_TRY(std::move(applied));
    CO_TRY(std::move(noted));
    co_return outcome;
}

Task<Status> RepairUndo::apply_to(Action action, Migration migration, std::vector<std::uint64_t> ids,
                                  Outcome* outcome) {
    if (ids.empty() && action == Action::drop) {
        auto removed = co_await log_.remove(migration.id, 0, INT64_MAX);
        CO_TRY(outcome->done, std::move(removed));
        co_return ok();
    }
    std::vector<sync::UndoEntry> entries;
    if (ids.empty()) {
        auto page = co_await log_.list(migration.id, 0, kPageSize);
        CO_TRY(entries, std::move(page));
    }
    const std::set<std::uint64_t> distinct(ids.begin(), ids.end());
    for (const auto id : distinct) {
        auto read = co_await log_.list(migration.id, static_cast<std::int64_t>(id - 1), 1);
        CO_TRY(auto one, std::move(read));
        if (one.empty() || std::cmp_not_equal(one.front().id, id))
            co_return fail(Errc::not_found, fmt::format("{} has no undo entry {}", migration.name, id));
        entries.push_back(std::move(one.front()));
    }
    for (const auto& entry : entries) {
        if (action == Action::restore) {
            auto restored = co_await restore(&migration, &entry);
            if (!restored) co_return fail(std::move(restored).error().in(fmt::format("undo entry {}", entry.id)));
        }
        auto removed = co_await log_.remove(migration.id, entry.id, entry.id);
        CO_TRY(std::move(removed));
        ++outcome->done;
    }
    auto next = co_await log_.list(migration.id, 0, ids.empty() ? 1 : 0);
    CO_TRY(const auto left, std::move(next));
    outcome->has_more = !left.empty();
    co_return ok();
}

Task<Status> RepairUndo::restore(const Migration* migration, const sync::UndoEntry* entry) {
    // A repair overwrites a newer value one microsecond above its timestamp.
    const auto timestamp = std::max(entry->saved_at, std::min(entry->timestamp.value_or(0), INT64_MAX - 2) + 2);
    auto statement = entry->statement(timestamp, Shard::here().clock().wall_micros() / 1'000'000);
    if (statement.empty()) co_return ok();
    const auto primary = routing::primary_of(migration->phase);
    // The resync is pending before the write, so a switch waits for both.
    std::optional<journal::EntryId> resync;
    if (routing::is_shadowed(migration->phase)) {
        Bytes record;
        sync::encode_owed_resync({entry->keyspace, entry->table, entry->partition}, record);
        const OneShot<Result<journal::EntryId>> durable;
        journal_.append(stream_of(routing::other(primary)), migration->id.value(), record,
                        [durable](Result<journal::EntryId> id) { durable.set(std::move(id)); });
        auto appended = co_await durable;
        CO_TRY(resync, std::move(appended));
    }
    auto writing = sessions_[static_cast<std::size_t>(primary)]->execute(std::move(statement), {}, {});
    auto written = co_await std::move(writing);
    if (resync) journal_.release(*resync);
    CO_TRY(std::move(written));
    const auto now = coordinator_.find(migration->name);
    if (!now || now.value().epoch != migration->epoch)
        co_return fail(Errc::conflict, "the phase changed during the restore; repeat the command");
    co_return ok();
}

}  // namespace penumbra::control
