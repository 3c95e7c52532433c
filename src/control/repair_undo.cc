#include "control/repair_undo.h"

#include <fmt/format.h>

#include "base/inject.h"
#include "control/model/refusals.h"
#include "sync/evidence/undo_check.h"
#include "sync/pending/effect.h"

namespace penumbra::control {

Task<Result<std::vector<sync::UndoEntry>>> RepairUndo::list(std::string migration, std::int64_t after) {
    CO_TRY(const auto known, coordinator_.find(migration));
    co_return co_await log_.list(known.id, after, kPageSize);
}

Task<Result<RepairUndo::Outcome>> RepairUndo::apply(Action action, std::string migration, Selection selection,
                                                    std::string by) {
    const auto turn = co_await commands_.take();
    if (!turn) co_return too_many();
    CO_TRY(const auto known, coordinator_.find(migration));
    Outcome outcome;
    auto applied = co_await apply_to(action, known, std::move(selection), &outcome);
    auto audit = done_entry(action == Action::restore ? "undo restore" : "undo drop", std::move(by), known.name);
    audit.reason = fmt::format("{} values", outcome.done);
    if (!applied) {
        audit.outcome = "failed";
        audit.error = to_string(applied.error().code);  // the message may quote a value
    } else if (outcome.kept > 0) {
        audit.outcome = "failed";
        audit.error = fmt::format("the undo log has kept {} values", outcome.kept);
    }
    auto noted = co_await coordinator_.note_in_audit(std::move(audit));
    CO_TRY(std::move(applied));
    CO_TRY(std::move(noted));
    co_return outcome;
}

Task<Result<std::vector<sync::UndoEntry>>> RepairUndo::named(const Migration* migration,
                                                             std::vector<std::uint64_t> ids) {
    std::vector<sync::UndoEntry> entries;
    const std::set<std::uint64_t> distinct(ids.begin(), ids.end());
    for (const auto id : distinct) {
        AWAIT_VALUE(auto one, log_.list(migration->id, static_cast<std::int64_t>(id - 1), 1));
        if (one.empty() || std::cmp_not_equal(one.front().id, id))
            co_return fail(Errc::not_found, fmt::format("{} has no undo entry {}", migration->name, id));
        entries.push_back(std::move(one.front()));
    }
    co_return entries;
}

Task<Result<std::uint64_t>> RepairUndo::count(std::string migration, Selection selection) {
    CO_TRY(const auto known, coordinator_.find(migration));
    if (!selection.ids.empty()) {
        AWAIT_VALUE(const auto entries, named(&known, selection.ids));
        co_return std::uint64_t{entries.size()};
    }
    for (std::uint64_t total = 0;;) {
        AWAIT_VALUE(const auto page, log_.list(known.id, selection.after, kPageSize));
        if (page.empty()) co_return total;
        total += page.size();
        selection.after = page.back().id;
    }
}

Task<Status> RepairUndo::apply_to(Action action, Migration migration, Selection selection, Outcome* outcome) {
    const auto& ids = selection.ids;
    if (ids.empty() && action == Action::drop) {
        AWAIT_VALUE(outcome->done, log_.remove(migration.id, std::min(selection.after, INT64_MAX - 1) + 1, INT64_MAX));
        co_return ok();
    }
    auto reading = ids.empty() ? log_.list(migration.id, selection.after, kPageSize) : named(&migration, ids);
    AWAIT_VALUE(const auto entries, std::move(reading));
    truncations_.reset();
    for (const auto& entry : entries) {
        if (action == Action::restore) {
            auto restored = co_await restore(&migration, &entry, ids.empty() ? Chosen::with_all : Chosen::by_id);
            if (!restored) co_return fail(std::move(restored).error().in(fmt::format("undo entry {}", entry.id)));
            if (!restored.value()) {
                ++outcome->kept;
                continue;
            }
        }
        AWAIT_OK(log_.remove(migration.id, entry.id, entry.id));
        ++outcome->done;
    }
    if (!ids.empty() || entries.empty()) co_return ok();
    AWAIT_VALUE(const auto left, log_.list(migration.id, entries.back().id, 1));
    if (!left.empty()) outcome->next = entries.back().id;
    co_return ok();
}

Task<Result<bool>> RepairUndo::restore(const Migration* migration, const sync::UndoEntry* entry, Chosen chosen) {
    using Kind = sync::UndoCheck::Kind;
    const auto side = routing::primary_of(migration->phase);
    // A value of the target, or one that was saved before this shadowing, may stem from an earlier attempt. A copied
    // value may have expired. Any tombstone of the primary then has to win.
    const auto shadow_since = migration->shadow_since.value_or(0);
    const auto copied = observations_.copied_side(migration->id, shadow_since);
    const bool is_earlier = entry->saved_at < shadow_since;
    const bool may_be_stale = entry->cluster == routing::Side::target || is_earlier || entry->cluster == copied;
    auto hidden_time =
        may_be_stale && chosen == Chosen::with_all ? 0 : std::min(unknown_timestamp(*migration), entry->saved_at);
    if (entry->is_absence) {
        // The row of an earlier attempt may have been written again with an old timestamp.
        if (chosen == Chosen::with_all && is_earlier) co_return false;
        hidden_time = entry->saved_at;
    }
    auto statement =
        entry->statement(sync::restore_timestamp(*entry, hidden_time), Shard::here().clock().wall_micros() / 1'000'000);
    if (statement.empty()) co_return true;  // it has expired
    // A deletion that reached this cluster as a repair has its own tombstone on the former primary alone.
    if (chosen == Chosen::with_all && entry->cluster == side && !INJECT("control.undo_deletions")) co_return false;
    // A copy carries no tombstones, so its cluster lacks the deletions from before the shadowing.
    if (chosen == Chosen::with_all && is_earlier && side == copied) co_return false;
    const auto primary = primary_of(*migration);
    const auto schema = primary.schema();
    if (!schema) co_return fail(Errc::unavailable, "the schema of the primary is not loaded yet");
    const auto* table = schema->table(entry->keyspace, entry->table);
    if (table == nullptr) co_return false;
    if (chosen == Chosen::with_all) {
        // The id is that of the table on the cluster that the repair read.
        const bool is_recreated =
            entry->cluster != side && !entry->table_id.empty() && entry->table_id != to_string(table->id);
        if (is_recreated) co_return false;
        // An original value has outlasted every TRUNCATE from before the shadowing, such as the target's after a trial.
        AWAIT_VALUE(const bool is_deleted, was_emptied(primary, entry, may_be_stale ? 0 : shadow_since));
        if (is_deleted) co_return false;
    }
    const auto made = sync::UndoCheck::make(*entry, *table);
    if (!made) co_return false;
    const auto& check = made.value();
    // A negative change is usually what the shadow had missed. It would take acknowledged increments back.
    if (check.kind() == Kind::counter && check.delta() <= 0 && chosen == Chosen::with_all) co_return false;
    if (entry->includes_pending && chosen == Chosen::with_all) co_return false;
    if (check.kind() == Kind::list) {
        AWAIT_VALUE(const auto before, primary.select(check.select(), {}, {}));
        CO_TRY(const bool is_there, check.is_shown(before));
        if (is_there) co_return true;  // a second write would double its elements
        if (!entry->timestamp && !sync::UndoCheck::is_null(before)) co_return false;
    }
    AWAIT_OK(write(migration, entry, std::move(statement)));
    auto read = co_await primary.select(check.select(), {}, {});
    if (!read && check.kind() == Kind::counter) co_return true;  // a second restore would count it twice
    CO_TRY(const auto after, std::move(read));
    co_return check.is_shown(after);
}

Task<Result<bool>> RepairUndo::was_emptied(sync::GuardedSession primary, const sync::UndoEntry* entry,
                                           std::int64_t not_before) {
    // A timestamp from the future does not tell when its value was written.
    const bool is_postdated = entry->timestamp > entry->saved_at;
    const auto written_at = std::max(not_before, is_postdated ? 0 : entry->timestamp.value_or(0));
    if (changes_.was_emptied_since(entry->keyspace, entry->table, written_at)) co_return true;
    const sync::SelectOnNode select = [primary](std::string text, std::vector<cql::Cell> values) {
        cluster::QueryOptions options;
        options.consistency = cql::Consistency::one;
        return primary.select(std::move(text), std::move(values), options);
    };
    AWAIT_VALUE(const auto millis, sync::last_truncation(select, primary.is_scylla(), entry->keyspace, entry->table));
    // Any node shows a recent TRUNCATE. An earlier one may be older than that node.
    if (!truncations_) co_await truncations_.emplace().ask_all_nodes(primary);
    const auto latest = std::max(millis.value_or(0), truncations_->of(primary, entry->keyspace, entry->table));
    co_return latest > 0 && latest >= written_at / 1000;
}

Task<Status> RepairUndo::write(const Migration* migration, const sync::UndoEntry* entry, std::string statement) {
    const auto primary = routing::primary_of(migration->phase);
    // The resync is pending before the write, so a switch waits for both.
    std::optional<journal::EntryId> resync;
    if (routing::is_shadowed(migration->phase)) {
        Bytes record;
        sync::encode_owed_resync({entry->keyspace, entry->table, entry->partition}, record);
        AWAIT_VALUE(resync, sync::append_entry(&journal_, sync::write_stream(routing::other(primary)),
                                               migration->id.value(), record));
    }
    auto permitted = guard_.permit(sync::WritePurpose::restore(migration->id, primary),
                                   sync::WrittenRow{entry->keyspace, entry->table, entry->partition});
    if (!permitted) {
        if (resync) journal_.settle(*resync);
        co_return fail(std::move(permitted.error()));
    }
    auto writing = primary_of(*migration).write(std::move(permitted.value()), std::move(statement), {}, {});
    auto written = co_await std::move(writing);
    if (resync) journal_.release(*resync);
    CO_TRY(std::move(written));
    const auto now = coordinator_.find(migration->name);
    if (!now || now.value().epoch != migration->epoch)
        co_return fail(Errc::conflict, "the phase changed during the restore; repeat the command");
    co_return ok();
}

}  // namespace penumbra::control
