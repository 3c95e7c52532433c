#include "control/set_aside.h"

#include <algorithm>
#include <limits>
#include <set>

#include <fmt/format.h>

#include "base/plural.h"
#include "cql/types/token.h"
#include "sync/pending/effect.h"
#include "sync/pending/key_only_inserts.h"

namespace penumbra::control {

namespace {

constexpr std::size_t kAll = std::numeric_limits<std::size_t>::max();

/// On the background shard: reads the disk.
std::vector<SetAsideView> read_views(const journal::Journal& journal, std::vector<SetAsideView> views,
                                     const cql::SchemaPtr& schema) {
    for (auto& view : views) {
        const auto payload = journal.read(view.entry.entry.id);
        if (!payload) {
            view.unreadable = to_string(payload.error());
            continue;
        }
        const auto owed = sync::decode_owed(payload.value());
        auto picture =
            owed ? sync::picture_of(owed.value(), schema.get()) : Result<sync::OwedPicture>(fail(owed.error()));
        if (picture) {
            view.picture = std::move(picture.value());
        } else {
            view.unreadable = to_string(picture.error());
        }
    }
    return views;
}

Result<std::vector<sync::OwedResync>> read_rows(const journal::Journal& journal, journal::EntryId id) {
    TRY(const auto payload, journal.read(id));
    TRY(auto owed, sync::decode_owed(payload));
    if (auto* order = std::get_if<sync::OwedResync>(&owed)) return std::vector{std::move(*order)};
    return std::move(std::get<sync::OwedStatement>(owed).rows);
}

/// The replay would wait a long time for a table that the write's cluster lacks, and then reject the write again.
Task<Status> check_tables_exist(const Surroundings* with, journal::EntryInfo entry, std::vector<sync::OwedResync> rows,
                                Deadline by) {
    const bool is_for_target = entry.stream == sync::write_stream(routing::Side::target);
    const auto side = is_for_target ? routing::Side::target : routing::Side::source;
    const auto is_missing = [&](const sync::OwedResync& row) {
        const auto own = with->cluster(side).schema();
        const auto other = with->cluster(routing::other(side)).schema();
        return own && other && !own->table(row.keyspace, row.table) && other->table(row.keyspace, row.table);
    };
    if (std::ranges::none_of(rows, is_missing)) co_return ok();
    // The operator may have created it a moment ago.
    AWAIT_OK(with->cluster(side).see_schema(by));
    const auto missing = std::ranges::find_if(rows, is_missing);
    if (missing == rows.end()) co_return ok();
    co_return fail(Errc::conflict, fmt::format("the {} lacks {}.{}; `penumbra schema copy` creates it",
                                               routing::to_string(side), missing->keyspace, missing->table));
}

/// A failover takes the resync of a row for an unacknowledged write. It lists a range as at risk.
Task<Result<std::vector<journal::EntryId>>> resync_as_ranges(journal::Journal* journal, journal::EntryInfo entry,
                                                             std::vector<sync::OwedResync> rows) {
    std::vector<journal::EntryId> resyncs;
    for (const auto& row : rows) {
        sync::OwedResync order{row.keyspace, row.table, {}, row.first_read, row.range};
        if (!row.partition_key.empty()) order.range = sync::TokenRange::of(cql::murmur3_token(row.partition_key));
        // After a failure the earlier requests stay, which does no harm.
        AWAIT_VALUE(const auto id, sync::append_resync(journal, entry.stream, entry.scope, order));
        resyncs.push_back(id);
    }
    co_return resyncs;
}

}  // namespace

std::string SetAsideReport::shortfall() const {
    const auto total = plural(done.size() + failed.size() + pending.size(), "write");
    if (!failed.empty()) return fmt::format("{} of {} failed", failed.size(), total);
    return pending.empty() ? "" : fmt::format("the cluster has not accepted {} of {} yet", pending.size(), total);
}

Result<std::optional<routing::ScopeId>> SetAside::scope_of(const std::optional<std::string>& migration) const {
    if (!migration) return std::optional<routing::ScopeId>();
    TRY(const auto found, coordinator_.find(*migration));
    return std::optional(found.id);
}

std::string SetAside::name_of(std::uint32_t scope) const {
    for (const auto& migration : coordinator_.list()) {
        if (migration.id.value() == scope) return migration.name;
    }
    return {};
}

Task<Result<std::vector<SetAsideView>>> SetAside::list(std::optional<std::string> migration, std::size_t limit) {
    CO_TRY(const auto scope, scope_of(migration));
    const auto number = scope ? std::optional(scope->value()) : std::nullopt;
    std::vector<SetAsideView> views;
    for (auto& entry : journal_.set_aside_entries(number, limit)) {
        auto name = name_of(entry.entry.scope);
        views.push_back({std::move(entry), std::move(name), std::nullopt, {}});
    }
    // The types of the source are those that the application's values were bound as, on either side.
    auto schema = coordinator_.surroundings().any_schema();
    auto read = [&journal = journal_, views = std::move(views), schema = std::move(schema)]() mutable {
        return read_views(journal, std::move(views), schema);
    };
    co_return co_await call_on(background_, std::move(read));
}

Task<Result<std::vector<sync::OwedResync>>> SetAside::keep_key_only_inserts(journal::EntryInfo entry) {
    const auto* migration = coordinator_.book().find(routing::ScopeId(entry.scope));
    const bool is_for_shadow = migration != nullptr && routing::is_shadowed(migration->phase) &&
                               sync::write_stream(routing::primary_of(migration->phase)) != entry.stream;
    const auto& with = coordinator_.surroundings();
    auto schema = with.any_schema();
    if (!is_for_shadow || !schema) co_return std::vector<sync::OwedResync>();
    auto read = [&journal = journal_, id = entry.id, schema = std::move(schema), seen = with.evidence.observations] {
        // An unreadable entry has none, so that an operator can drop it.
        const auto payload = journal.read(id);
        return payload ? sync::find_key_only_inserts(payload.value(), *schema, *seen) : sync::KeyOnlyInserts();
    };
    const auto inserts = co_await call_on(background_, std::move(read));
    AWAIT_OK(sync::append_key_only_inserts(&journal_, entry, &inserts, with.evidence.observations.get()));
    co_return std::vector<sync::OwedResync>(inserts.rows.begin(), inserts.rows.end());
}

Task<Result<std::vector<journal::EntryId>>> SetAside::resync_instead(journal::SetAsideEntry entry) {
    const auto id = entry.entry.id;
    auto read = [&journal = journal_, id] { return read_rows(journal, id); };
    auto rows = co_await call_on(background_, std::move(read));
    if (!rows) co_return fail(rows.error());
    if (rows.value().empty())
        co_return fail(Errc::unsupported,
                       "the rows of this write are not known; run `penumbra verify --repair`, then drop it");
    AWAIT_VALUE(auto resyncs, resync_as_ranges(&journal_, entry.entry, std::move(rows).value()));
    // Only now: in between both are owed.
    if (!journal_.drop_set_aside(id)) co_return fail(Errc::not_found, "it is no longer among the rejected writes");
    co_return resyncs;
}

Task<Result<std::vector<journal::EntryId>>> SetAside::act(Action action, journal::SetAsideEntry entry) {
    const auto id = entry.entry.id;
    if (action != Action::drop) {
        auto read = [&journal = journal_, id] { return read_rows(journal, id); };
        // The action itself deals with an entry that cannot be read.
        auto rows = co_await call_on(background_, std::move(read));
        const auto by = Deadline::in(Shard::here().clock(), coordinator_.options().look_timeout);
        if (rows) {
            AWAIT_OK(check_tables_exist(&coordinator_.surroundings(), entry.entry, std::move(*rows), by));
        }
    }
    if (action == Action::resync) {
        AWAIT_OK(keep_key_only_inserts(entry.entry));
        co_return co_await resync_instead(std::move(entry));
    }
    if (action == Action::drop) {
        AWAIT_VALUE(auto kept, keep_key_only_inserts(entry.entry));
        // Resyncs did not wait for the rejected write, so they may have left no tombstone over its rows.
        AWAIT_OK(resync_as_ranges(&journal_, entry.entry, std::move(kept)));
        const routing::ScopeId scope(entry.entry.scope);
        // The entry may be the range that would have sent them.
        coordinator_.surroundings().evidence.observations->lose_unsent_ttls(scope);
        auto& book = coordinator_.book();
        const auto* migration = book.find(scope);
        const bool of_primary =
            migration && sync::write_stream(routing::primary_of(migration->phase)) == entry.entry.stream;
        book.note(scope, event::WritesLost{"a rejected write was dropped", of_primary});
        AWAIT_OK(book.flush());
    }
    const bool there = action == Action::retry ? journal_.retry_set_aside(id) : journal_.drop_set_aside(id);
    if (!there) co_return fail(Errc::not_found, "it is no longer among the rejected writes");
    co_return std::vector<journal::EntryId>(action == Action::retry ? 1 : 0, id);
}

bool SetAside::awaits_replay(const Resent& resent) const {
    // is_owed() does not see a write that only the disk has.
    const bool has_spilled = journal_.owed_of(resent.entry.stream, resent.entry.scope).on_disk > 0;
    return std::ranges::any_of(resent.writes, [&](journal::EntryId id) {
        return (has_spilled || journal_.is_owed(id)) && !journal_.set_aside_entry(id);
    });
}

Task<void> SetAside::report_results(std::vector<Resent> resent, SetAsideReport* report) {
    const auto by = Deadline::in(Shard::here().clock(), coordinator_.options().replay_wait);
    for (const auto& one : resent) {
        const auto has_result = [&] { return !awaits_replay(one); };
        co_await journal_.changed().wait_until(by, has_result);
    }
    for (const auto& one : resent) {
        const auto id = one.entry.id.value();
        std::optional<journal::SetAsideEntry> rejected;
        for (auto write = one.writes.begin(); write != one.writes.end() && !rejected; ++write)
            rejected = journal_.set_aside_entry(*write);
        if (rejected) {
            report->failed.push_back(
                {id, fmt::format("rejected again, as entry {}: {}", rejected->entry.id.value(), rejected->reason)});
        } else {
            (awaits_replay(one) ? report->pending : report->done).push_back(id);
        }
    }
}

Task<Result<SetAsideReport>> SetAside::carry_out(Action action, SetAsideOrder order) {
    static constexpr std::string_view kNames[] = {"set-aside retry", "set-aside resync", "set-aside drop"};
    CO_TRY(const auto scope, scope_of(order.migration));
    const auto number = scope ? std::optional(scope->value()) : std::nullopt;
    std::vector<journal::SetAsideEntry> entries;
    SetAsideReport report;
    if (order.entries.empty()) {
        entries = journal_.set_aside_entries(number, kAll);
    }
    for (const auto id : order.entries) {
        auto entry = journal_.set_aside_entry(journal::EntryId(id));
        if (!entry || (number && entry->entry.scope != *number)) {
            report.failed.push_back({id, "no rejected write has this number"});
        } else {
            entries.push_back(std::move(*entry));
        }
    }
    if (order.dry_run) {
        for (const auto& entry : entries) report.done.push_back(entry.entry.id.value());
        report.left = journal_.set_aside_entries(number, kAll).size();
        co_return report;
    }
    // Before anything happens: what an operator gives up must not be gone without a trace.
    auto audit = done_entry(kNames[static_cast<int>(action)], order.by, order.migration.value_or(""));
    if (scope) audit.migration = name_of(scope->value());
    audit.reason = order.reason;
    std::string ids;
    for (const auto& entry : entries) ids += fmt::format("{}{}", ids.empty() ? "" : ", ", entry.entry.id.value());
    audit.gates.push_back({MoveGate::nothing_set_aside, false, fmt::format("entries {}", ids.empty() ? "none" : ids)});
    audit.outcome = "started";
    auto& book = coordinator_.book();
    AWAIT_VALUE(audit.id, book.on_store(&StateStore::begin_audit, audit));
    // The replay sends retried writes to a primary from the youngest on, so it must see them in that order.
    if (action == Action::retry) std::ranges::sort(entries, std::greater(), [](auto& one) { return one.entry.id; });
    std::vector<Resent> resent;
    for (const auto& entry : entries) {
        auto writes = co_await act(action, entry);
        if (writes) {
            resent.push_back({entry.entry, std::move(*writes)});
        } else {
            report.failed.push_back({entry.entry.id.value(), writes.error().what});
        }
    }
    if (action == Action::retry) std::ranges::reverse(resent);
    // A crash after the response must not bring the entries back as rejected.
    co_await sync::flush(&journal_);
    co_await report_results(std::move(resent), &report);
    report.left = journal_.set_aside_entries(number, kAll).size();
    audit.error = report.shortfall();
    audit.outcome = !report.failed.empty() ? "failed" : report.pending.empty() ? "done" : "pending";
    const auto ended = co_await book.on_store(&StateStore::end_audit, audit);
    if (!ended) log_.error("cannot store the outcome of a command", {kv("error", ended.error())});
    co_return report;
}

Task<Result<SetAsideReport>> SetAside::retry(SetAsideOrder order) {
    return carry_out(Action::retry, std::move(order));
}
Task<Result<SetAsideReport>> SetAside::resync(SetAsideOrder order) {
    return carry_out(Action::resync, std::move(order));
}
Task<Result<SetAsideReport>> SetAside::drop(SetAsideOrder order) {
    return carry_out(Action::drop, std::move(order));
}

}  // namespace penumbra::control
