#include "member/backlog.h"

#include <algorithm>

#include "fleet/wire.h"
#include "sync/pending/payload.h"
#include "sync/replay/resync_checkpoints.h"

namespace penumbra::member {

using Kind = BacklogItem::Kind;
using routing::ScopeId;

namespace {

constexpr std::size_t kBatchItems = 4096;
constexpr std::size_t kBatchBytes = 1 << 20;
constexpr std::string_view kRetried = "retried";

BacklogItem item_of(const schema::OwedSchemaChange& change) {
    BacklogItem item{Kind::schema_change,
                     {journal::EntryId(change.id), static_cast<std::uint8_t>(change.to), 0, change.at},
                     {},
                     change.error};
    Writer out(item.payload);
    sync::write_run(out, to_string(change.state));
    sync::write_run(out, change.statement);
    sync::write_run(out, change.keyspace);
    sync::write_run(out, BytesView(change.primary_table.bytes));
    sync::write_run(out, BytesView(change.other_table.bytes));
    sync::write_run(out, change.creator);
    return item;
}

Result<schema::OwedSchemaChange> change_of(const BacklogItem& item) {
    schema::OwedSchemaChange change;
    change.to = static_cast<routing::Side>(item.entry.stream);
    change.at = item.entry.appended_at;
    change.error = item.reason;
    Reader in(item.payload);
    TRY(const auto state, sync::read_text(in));
    TRY(change.state, schema::parse_owed_state(state));
    TRY(change.statement, sync::read_text(in));
    TRY(change.keyspace, sync::read_text(in));
    for (auto* table : {&change.primary_table, &change.other_table}) {
        TRY(const auto bytes, sync::read_run(in));
        TRY(*table, cql::Uuid::from_bytes(bytes));
    }
    TRY(change.creator, sync::read_text(in));
    return change;
}

std::vector<sync::OwedResync> rows_of(const sync::Owed& write) {
    if (const auto* statement = std::get_if<sync::OwedStatement>(&write)) return statement->rows;
    return {std::get<sync::OwedResync>(write)};
}

/// The statements of an entry's effect, or else the entry itself.
std::vector<sync::Owed> statements_of(const sync::Owed& write, BytesView payload) {
    const auto effect = sync::decode_effect(payload);
    if (!effect || !effect.value() || effect.value()->writes.empty()) return {write};
    std::vector<sync::Owed> statements;
    for (const auto& one : effect.value()->writes)
        statements.push_back(one.frame.empty() ? sync::Owed(one.row)
                                               : sync::OwedStatement{.rows = {one.row}, .frame = one.frame});
    return statements;
}

bool is_for_whole_table(BytesView payload) {
    if (!sync::is_resync_payload(sync::split_head(payload).rest)) return false;
    const auto write = sync::decode_owed(payload);
    const auto* request = write ? std::get_if<sync::OwedResync>(&write.value()) : nullptr;
    return request && request->partition_key.empty() && !request->range;
}

}  // namespace

Bytes encode(const BacklogItems& items) {
    Bytes bytes;
    fleet::WireWriter<fleet::WireLayout> wire(bytes);
    for (const auto& [kind, entry, payload, reason] : items) {
        const std::uint8_t stream =
            kind == Kind::late_write ? sync::write_stream(sync::side_of_stream(entry.stream)) : entry.stream;
        const bool is_retried = kind == Kind::pending && entry.is_retried;
        wire(kind, stream, entry.scope, entry.appended_at, payload, is_retried ? std::string(kRetried) : reason);
    }
    return bytes;
}

Result<BacklogItems> decode_backlog(BytesView bytes) {
    BacklogItems items;
    Reader in(bytes);
    for (fleet::WireReader<fleet::WireLayout> wire(in); !in.done();) {
        auto& [kind, entry, payload, reason] = items.emplace_back();
        wire(kind, entry.stream);
        wire.require(kind <= Kind::pending && entry.stream <= (kind == Kind::record ? sync::AtRiskLog::kStream : 1),
                     "another proxy sent a journal item of unknown kind");
        wire(entry.scope, entry.appended_at, payload, reason);
        TRY(wire.status());
        entry.is_retried = kind == Kind::pending && !reason.empty();
    }
    return items;
}

journal::Journal& Backlog::journal_of(const BacklogItem& item) const {
    return item.kind == Kind::record ? stores_.records : stores_.journal;
}

fleet::Scopes Backlog::scopes(const fleet::Scopes& shadowed) const {
    auto all = shadowed;
    all.insert(routing::kDefaultScope);
    fleet::Scopes found;
    for (const auto side : routing::kSides) {
        const auto is_pending = [](const auto& change) {
            return change.state == schema::OwedSchemaChange::State::owed || change.is_role_change();
        };
        if (std::ranges::any_of(stores_.schema_changes.list(side), is_pending)) return all;
        const auto stream = static_cast<std::uint8_t>(side);
        for (const auto id : all) {
            if (stores_.journal.owed_of(stream, id.value()).entries + stores_.ranges.unwritten(stream, id) > 0 ||
                stores_.journal.owed_of(sync::follow_up_stream(side), id.value()).entries > 0)
                found.insert(id);
        }
    }
    return found;
}

bool Backlog::is_empty() const {
    const auto has_changes = [this](routing::Side side) { return !stores_.schema_changes.list(side).empty(); };
    return stores_.journal.owed_entries() + stores_.records.owed_entries() + stores_.ranges.unwritten() == 0 &&
           std::ranges::none_of(routing::kSides, has_changes);
}

Task<Result<BacklogItems>> Backlog::load(BacklogItems items) {
    return reader_.run([this, items = std::move(items)]() mutable -> Result<BacklogItems> {
        BacklogItems loaded;
        std::size_t bytes = 0;
        for (auto& item : items) {
            if (item.payload.empty()) {
                if (bytes >= kBatchBytes) break;
                TRY(item.payload, journal_of(item).read(item.entry.id));
                bytes += item.payload.size();
            }
            loaded.push_back(std::move(item));
        }
        return loaded;
    });
}

Task<Status> Backlog::load_spilled() {
    return reader_.run([&journal = stores_.journal]() -> Status {
        for (std::uint8_t stream = 0; stream <= sync::follow_up_stream(routing::Side::target); ++stream) {
            while (journal.can_load(stream)) {
                TRY(journal.load(stream));
            }
        }
        return ok();
    });
}

BacklogItems Backlog::preceding_items() {
    BacklogItems items;
    if (!are_removals_read_) {
        for (const auto& [object, at] : stores_.schema_changes.removals()) {
            items.push_back({Kind::late_write, {{}, 0, BacklogItem::kRemovalScope, at}});
            sync::encode_owed_resync({object.keyspace, object.name}, items.back().payload);
        }
    }
    for (const auto side : routing::kSides) {
        for (const auto& change : stores_.schema_changes.list(side)) {
            if (!change.in_flight) items.push_back(item_of(change));
        }
    }
    // The next leader gives the orders other ids, so their checkpoints are of no use there.
    for (const auto side : routing::kSides) {
        const auto stream = sync::ResyncCheckpoints::kFirstStream + static_cast<int>(side);
        for (const auto& entry : stores_.records.owed(static_cast<std::uint8_t>(stream), SIZE_MAX))
            stores_.records.discard(entry.id);
    }
    for (const auto& entry : stores_.records.owed(sync::AtRiskLog::kStream, kBatchItems))
        items.push_back({Kind::record, entry});
    for (const auto side : routing::kSides) {
        for (const auto& entry : stores_.records.owed(static_cast<std::uint8_t>(side), SIZE_MAX)) {
            if (stores_.journal.owed_entries() == 0) {
                stores_.records.discard(entry.id);
            } else if (entry.id > records_read_[entry.stream]) {
                items.push_back({Kind::record, entry});
            }
        }
    }
    return items;
}

Task<Result<BacklogItems>> Backlog::read() {
    auto items = preceding_items();
    if (!items.empty()) {
        auto loaded = co_await load(std::move(items));
        co_return loaded;
    }
    AWAIT_OK(load_spilled());
    for (const auto side : routing::kSides) {
        for (const auto& entry : stores_.journal.owed(sync::follow_up_stream(side), kBatchItems))
            items.push_back({Kind::late_write, entry});
    }
    for (const auto& one : stores_.journal.set_aside_entries(std::nullopt, kBatchItems))
        items.push_back({Kind::rejected, one.entry, {}, one.reason});
    for (const auto side : routing::kSides) {
        for (const auto& entry : stores_.journal.owed(static_cast<std::uint8_t>(side), kBatchItems))
            items.push_back({Kind::pending, entry});
    }
    auto loaded = co_await load(std::move(items));
    co_return loaded;
}

Task<void> Backlog::remove(const BacklogItems* items) {
    for (const auto& item : *items) {
        if (item.kind == Kind::schema_change) {
            co_await stores_.schema_changes.settle(item.entry.id.value());
        } else if (item.kind == Kind::late_write && item.entry.scope == BacklogItem::kRemovalScope) {
            are_removals_read_ = true;
        } else if (item.kind == Kind::rejected) {
            stores_.journal.drop_set_aside(item.entry.id);
        } else if (item.kind == Kind::record && item.entry.stream != sync::AtRiskLog::kStream) {
            records_read_[item.entry.stream] = item.entry.id;
        } else {
            journal_of(item).discard(item.entry);
        }
    }
    // A range that has left this journal must not stand for the writes of a later term.
    stores_.ranges.forget_settled();
}

Task<Status> Backlog::append(const BacklogItem* item) {
    using enum journal::Journal::Stays;
    auto& journal = journal_of(*item);
    const OneShot<Result<journal::EntryId>> durable;
    journal.append(
        item->entry.stream, item->entry.scope, item->payload,
        [durable](Result<journal::EntryId> entry) { durable.set(std::move(entry)); },
        item->kind == Kind::pending && is_for_whole_table(item->payload) ? behind_older : until_settled,
        item->entry.appended_at);
    AWAIT_VALUE(const auto id, durable);
    if (item->kind == Kind::rejected) {
        journal.set_aside(id, item->reason);
    } else if (item->entry.is_retried) {
        journal.set_aside(id, std::string(kRetried));
        journal.retry_set_aside(id);
    } else {
        journal.release(id);
    }
    co_return ok();
}

Task<Status> Backlog::add(const BacklogItems* items, const Context* context) {
    if (context) table_resyncs_.clear();
    std::vector<Task<Status>> appends;
    for (const auto& item : *items) {
        if (item.kind == Kind::late_write) {
            appends.push_back(add_late_write(&item, context));
            continue;
        }
        if (item.kind != Kind::schema_change) {
            appends.push_back(context && item.kind != Kind::record ? add_one(&item, context) : append(&item));
            continue;
        }
        auto decoded = change_of(item);
        CO_TRY(auto change, std::move(decoded));
        // In this state a change is made only if the other cluster's schema still shows it.
        if (!context->is_awaited) change.state = schema::OwedSchemaChange::State::asked;
        AWAIT_OK(stores_.schema_changes.adopt(std::move(change)));
    }
    const auto results = co_await when_all(std::move(appends));
    for (const auto& result : results) {
        CO_TRY(result);
    }
    co_return ok();
}

bool Backlog::is_superseded(const BacklogItem& item) {
    // Both order a resync of the table on the shadow, which stays pending while a journal is awaited.
    const auto [known, is_new] = table_resyncs_.try_emplace(item.entry.scope);
    auto& ordered_at = known->second;
    if (is_new) {
        for (const auto& entry : stores_.journal.owed_by_scope(item.entry.stream ^ 1, item.entry.scope)) {
            if ((entry.tags & sync::tag::kAtRisk) == 0) continue;
            const auto payload = stores_.journal.read(entry.id);
            if (!payload || !is_for_whole_table(payload.value())) continue;
            const auto table = rows_of(sync::decode_owed(payload.value()).value()).front();
            ordered_at[{table.keyspace, table.table, {}}] = entry.appended_at;
        }
    }
    const auto write = sync::decode_owed(item.payload);
    return write && std::ranges::any_of(rows_of(write.value()), [&](const auto& row) {
               return ordered_at[{row.keyspace, row.table, {}}] > item.entry.appended_at;
           });
}

Task<Status> Backlog::add_late_write(const BacklogItem* item, const Context* context) {
    CO_TRY(const auto write, sync::decode_owed(item->payload));
    const ScopeId scope(item->entry.scope);
    const auto* migration = context->migration(scope);
    if (item->entry.scope == BacklogItem::kRemovalScope) {
        const auto table = rows_of(write).front();
        const schema::Removal removal{{table.keyspace, table.table}, item->entry.appended_at};
        AWAIT_OK(stores_.schema_changes.adopt(removal));
    } else if (scope == sync::FollowUps::kUnshadowed || (migration && routing::is_shadowed(migration->phase))) {
        co_await stores_.follow_ups.adopt(item->entry, item->payload);
    }
    co_return ok();
}

Task<Status> Backlog::add_one(const BacklogItem* item, const Context* context) {
    const ScopeId scope(item->entry.scope);
    const auto* migration = context->migration(scope);
    // Its migration was cancelled or completed.
    if (!migration || (scope != routing::kDefaultScope && !routing::is_shadowed(migration->phase))) co_return ok();
    const bool is_for_primary = item->entry.stream == static_cast<std::uint8_t>(routing::primary_of(migration->phase));
    Status done = ok();
    if (context->may_replay(scope) && (!is_for_primary || item->kind == Kind::rejected || !is_superseded(*item))) {
        done = co_await append(item);
    } else {
        done = co_await replace_by_resync(item, context);
    }
    co_return done;
}

Task<Status> Backlog::replace_by_resync(const BacklogItem* item, const Context* context) {
    const auto& migration = *context->migration(ScopeId(item->entry.scope));
    const auto primary = routing::primary_of(migration.phase);
    const auto write = sync::decode_owed(item->payload);
    const auto* statement = write ? std::get_if<sync::OwedStatement>(&write.value()) : nullptr;
    BacklogItems replacements;
    if (!write || (statement && !statement->source_frame.empty())) {
        replacements.push_back({Kind::rejected, item->entry, item->payload,
                                write ? "the logged batch is from a former leader's journal that arrived too late, so "
                                        "a replay could restore deleted data"
                                      : to_string(write.error())});
    } else if (item->entry.stream == static_cast<std::uint8_t>(primary) &&
               (migration.sync.failed_over_at || migration.sync.is_in_doubt())) {
        // A resync would delete the write from the one cluster that has it.
        std::vector<sync::AtRiskWrite> rows;
        for (const auto& one : statements_of(write.value(), item->payload))
            std::ranges::move(
                sync::at_risk_rows(
                    &one, context->schema.get(),
                    {migration.id,
                     primary,
                     item->entry.appended_at,
                     {},
                     {},
                     "may be missing: the former leader's journal arrived after the primary had changed"}),
                std::back_inserter(rows));
        sync::AtRiskLog at_risk(stores_.records);
        for (const auto& row : rows) {
            AWAIT_OK(at_risk.add(row));
        }
    } else {
        // A reversed request saves what it removes.
        const auto effect = sync::decode_effect(item->payload);
        const bool has_failed = effect && sync::is_unacknowledged(write.value(), effect.value());
        const auto failed_at = has_failed ? item->entry.appended_at : 0;
        // The request explains no more than the entry did. The shadow gets a confirmed statement after the primary.
        auto footprint = sync::Footprint::decode(item->payload).value_or(sync::Footprint());
        footprint.may_be_on_shadow &= !statement || statement->for_both || statement->adds_to_lists;
        if (item->entry.stream == static_cast<std::uint8_t>(primary)) footprint = footprint.reversed();
        for (const auto& row : rows_of(write.value())) {
            replacements.push_back({Kind::pending, item->entry, sync::encode_reversed(row, failed_at, footprint)});
            replacements.back().entry.stream = static_cast<std::uint8_t>(routing::other(primary));
        }
    }
    auto done = co_await add(&replacements, nullptr);
    co_return done;
}

Task<Status> Backlog::move_to_end(std::vector<journal::EntryInfo> entries, const Context* context) {
    for (std::span left(entries); !left.empty();) {
        BacklogItems wanted;
        for (const auto& entry : left.first(std::min(left.size(), kBatchItems)))
            wanted.push_back({Kind::pending, entry});
        AWAIT_VALUE(const auto items, load(std::move(wanted)));
        AWAIT_OK(add(&items, context));
        co_await remove(&items);
        left = left.subspan(items.size());
    }
    co_return ok();
}

Task<Status> Backlog::review(journal::EntryId until, const Context* context) {
    // A failover or an operator retries rejected statements, so they become resyncs too.
    for (const auto& [entry, reason, at] : stores_.journal.set_aside_entries(std::nullopt, SIZE_MAX)) {
        const auto* migration = context->migration(ScopeId(entry.scope));
        if (entry.id < until && migration && !context->may_replay(migration->id))
            stores_.journal.retry_set_aside(entry.id);
    }
    for (const auto side : routing::kSides) {
        auto changes = stores_.schema_changes.list(side);
        for (auto& change : changes) {
            if (context->is_awaited || change.in_flight) continue;
            change.state = schema::OwedSchemaChange::State::asked;
            co_await stores_.schema_changes.update(change);
        }
    }
    for (;;) {
        AWAIT_OK(load_spilled());
        std::vector<journal::EntryInfo> stale;
        for (const auto side : routing::kSides) {
            for (const auto& entry : stores_.journal.owed(static_cast<std::uint8_t>(side), SIZE_MAX)) {
                if (entry.id < until && !context->may_replay(ScopeId(entry.scope))) stale.push_back(entry);
            }
        }
        if (stale.empty()) co_return ok();
        AWAIT_OK(move_to_end(std::move(stale), context));
    }
}

Task<Status> Backlog::move_younger(std::uint8_t stream, Handover* handover, journal::Page::Position* from) {
    const auto end = stores_.journal.next_id();
    Handover moved;
    for (std::optional position(*from); position;) {
        *from = *position;
        auto reading = reader_.run([this, stream, at = *position] { return stores_.journal.scan(stream, at); });
        AWAIT_VALUE(auto page, std::move(reading));
        position = page.next;
        BacklogItems items;
        for (auto& [entry, payload] : page.entries) {
            if (entry.id >= end) position.reset();
            const auto youngest = handover->find(entry.scope);
            if (entry.id >= end || youngest == handover->end() || entry.appended_at <= youngest->second) continue;
            moved[entry.scope] = std::max(moved[entry.scope], entry.appended_at);
            items.push_back({Kind::pending, entry, std::move(payload)});
        }
        AWAIT_OK(add(&items, nullptr));
        co_await remove(&items);
    }
    *handover = std::move(moved);
    co_return ok();
}

Task<Status> Backlog::restore_order(Handover handover) {
    // Clients append during a pass, so each further pass has only their entries to move.
    constexpr int kPasses = 3;
    for (const auto side : routing::kSides) {
        auto left = handover;
        journal::Page::Position from;
        for (int pass = 0; pass < kPasses && !left.empty(); ++pass)
            AWAIT_OK(move_younger(sync::write_stream(side), &left, &from));
    }
    co_return ok();
}

}  // namespace penumbra::member
