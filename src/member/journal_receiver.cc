#include "member/journal_receiver.h"

#include <algorithm>

#include <fmt/format.h>

#include "sync/evidence/written_rows.h"
#include "sync/rows/schema_check.h"

namespace penumbra::member {

using fleet::FormerJournal;
using fleet::MemberId;
using routing::ScopeId;

Backlog::Context backlog_context(const fleet::Member& member, MemberId from,
                                 const std::vector<control::Migration>& migrations, routing::Phase default_phase,
                                 cql::SchemaPtr schema) {
    const auto by_id = std::make_shared<std::map<ScopeId, control::Migration>>();
    for (const auto& migration : migrations) by_id->emplace(migration.id, migration);
    (*by_id)[routing::kDefaultScope].phase = default_phase;
    Backlog::Context context;
    context.migration = [by_id](ScopeId id) { return by_id->contains(id) ? &by_id->at(id) : nullptr; };
    context.is_awaited = std::ranges::any_of(member.record().journals, [from](const auto& entry) {
        return entry.second.member == from && entry.second.state != FormerJournal::State::lost;
    });
    // A logged batch over both primaries is in the default scope, and is announced by the scopes of its rows.
    context.may_replay = [&member, from, is_awaited = context.is_awaited](ScopeId id) {
        return member.may_replay(from, id) || (is_awaited && id == routing::kDefaultScope);
    };
    context.schema = std::move(schema);
    return context;
}

JournalReceiver::JournalReceiver(Membership& membership, Backlog& backlog, control::Coordinator& coordinator)
    : membership_(membership),
      backlog_(backlog),
      coordinator_(coordinator),
      term_(membership.member().record().term),
      waiting_since_(Shard::here().now()) {}

Task<Status> JournalReceiver::start() {
    const auto record = membership_.member().stored().record;
    fleet::Scopes lost;
    sync::TableKeys lost_tables;
    for (const auto& [term, journal] : record->journals) {
        if (journal.state == FormerJournal::State::interrupted) {
            doubt(scopes_of(journal), tables_of(journal).open, [](sync::Extent rows) {
                return control::event::WriterDied{"a leader was lost while it was writing", std::move(rows)};
            });
        } else if (journal.state == FormerJournal::State::lost) {
            lost.merge(scopes_of(journal));
            lost_tables.merge(tables_of(journal).open);
        }
    }
    auto done = co_await doubt_lost(lost, lost_tables);
    if (done) gate_.spawn(run());
    co_return done;
}

void JournalReceiver::doubt(const fleet::Scopes& scopes, const sync::TableKeys& tables,
                            const std::function<control::Event(sync::Extent)>& event_of) {
    auto& book = coordinator_.book();
    const sync::WrittenRows written(control::known_tables(book.tables(), coordinator_.surroundings().schemas()), {},
                                    tables);
    for (const auto scope : scopes) {
        if (const auto* migration = book.find(scope)) book.note(scope, event_of(written.of(scope, migration->scope)));
    }
}

Task<Status> JournalReceiver::doubt_follower(fleet::Scopes ids) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::unavailable, "the leader is stopping");
    ids.merge(sync::AnnouncedTables().encode());
    const FormerJournal written{.member = fleet::kNobody, .scopes = std::move(ids)};
    doubt(scopes_of(written), tables_of(written).open, [](sync::Extent rows) {
        return control::event::WriterDied{"a follower was lost while it was writing", std::move(rows)};
    });
    auto stored = co_await coordinator_.book().flush();
    co_return stored;
}

Task<void> JournalReceiver::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

fleet::Scopes JournalReceiver::awaited_from(MemberId member) const {
    fleet::Scopes scopes;
    for (const auto& [term, journal] : membership_.member().record().journals) {
        if (journal.member == member && journal.state != FormerJournal::State::lost) scopes.merge(scopes_of(journal));
    }
    return scopes;
}

Result<std::optional<BacklogItems>> JournalReceiver::assemble(MemberId from, BytesView part) {
    Reader in(part);
    TRY(const auto term, in.u64());
    TRY(const auto size, in.u32());
    TRY(const auto offset, in.u32());
    auto& batch = parts_[from];
    if (offset == 0) batch.clear();
    if (term != term_.value() || offset != batch.size()) return fail(Errc::conflict, "the leader has changed");
    const auto bytes = in.rest();
    batch.insert(batch.end(), bytes.begin(), bytes.end());
    if (batch.size() < size) return std::optional<BacklogItems>();
    TRY(auto items, decode_backlog(parts_.extract(from).mapped()));
    return std::optional(std::move(items));
}

Task<Status> JournalReceiver::receive(MemberId from, Bytes part) {
    const auto hold = gate_.try_hold();
    if (!hold) co_return fail(Errc::unavailable, "the leader is stopping");
    CO_TRY(const auto items, assemble(from, part));
    if (!items) co_return ok();
    const auto turn = co_await turns_.take(SIZE_MAX);
    // Other members hand over follow-ups at any time.
    const bool is_awaited = !awaited_from(from).empty();
    auto storing = items->empty() ? close(from) : add(from, &*items);
    auto stored = co_await std::move(storing);
    if (is_awaited && (stored || items->empty())) waiting_since_ = Shard::here().now();
    co_return stored;
}

Task<Status> JournalReceiver::add(MemberId from, const BacklogItems* items) {
    const auto& with = coordinator_.surroundings();
    auto context =
        backlog_context(membership_.member(), from, coordinator_.list(), coordinator_.options().default_phase,
                        with.source.schema() ? with.source.schema() : with.target.schema());
    if (ended_.contains(from)) context.may_replay = [](ScopeId) { return false; };
    for (const auto& item : *items) {
        if (item.kind != BacklogItem::Kind::pending || !context.may_replay(ScopeId(item.entry.scope))) continue;
        auto& youngest = handovers_[from][item.entry.scope];
        youngest = std::max(youngest, item.entry.appended_at);
    }
    auto done = co_await backlog_.add(items, &context);
    // The sender deletes the batch, so our successor has to know that we hold it.
    if (done) done = co_await membership_.announce_pending();
    co_return done;
}

Task<Status> JournalReceiver::conclude(MemberId from, fleet::Scopes scopes) {
    const auto check_no_failover = [&]() -> Status {
        if (std::ranges::none_of(scopes, [this](ScopeId id) { return coordinator_.is_failing_over(id); })) return ok();
        return fail(Errc::unavailable, "a failover is in progress");
    };
    auto done = check_no_failover();
    if (done) done = co_await backlog_.restore_order(handovers_[from]);
    // A full journal gets room only from the replay, which waits for the end of the handover.
    if (!done && done.error().code == Errc::overloaded) {
        for (const auto scope : scopes)
            coordinator_.book().note(scope,
                                     control::event::WritesLost{"the journal was full during a change of leader"});
        done = ok();
    }
    if (done) handovers_.erase(from);
    if (done) done = co_await membership_.announce_pending();
    if (done) done = check_no_failover();
    // After a failover without this journal, its writes are pending for the new primary.
    if (done && !scopes.empty())
        done = co_await coordinator_.failover().start(coordinator_.options().default_phase, scopes);
    co_return done;
}

Task<Status> JournalReceiver::close(MemberId from) {
    if (closed_.contains(from)) co_return ok();
    const auto scopes = ended_.contains(from) ? fleet::Scopes() : awaited_from(from);
    AWAIT_OK(conclude(from, scopes));
    if (membership_.member().record().term != term_) co_return fail(Errc::conflict, "the leader has changed");
    ended_.insert(from);
    closed_.insert(from);
    membership_.input([from](fleet::Member& member, SteadyTime now) { member.journal_received(from, now); });
    log_.info("took over the journal of a former leader",
              {kv("proxy", fmt::format("{:08x}", from.value())), kv("scopes", scopes.size())});
    co_return ok();
}

Task<Status> JournalReceiver::doubt_lost(fleet::Scopes scopes, sync::TableKeys tables) {
    const auto& options = coordinator_.options();
    // The default scope has no verify, so its tables are resynced.
    if (scopes.contains(routing::kDefaultScope) && routing::is_shadowed(options.default_phase)) {
        const auto primary = routing::primary_of(options.default_phase);
        const auto& with = coordinator_.surroundings();
        const auto schema = with.cluster(primary).schema() ? with.cluster(primary).schema()
                                                           : with.cluster(routing::other(primary)).schema();
        if (!schema) co_return fail(Errc::unavailable, "the schema is not loaded");
        BacklogItems requests;
        for (const auto* table : sync::tables_in_scope(*schema, {}, options.tenant_column)) {
            requests.push_back({BacklogItem::Kind::pending,
                                {{},
                                 sync::write_stream(routing::other(primary)),
                                 routing::kDefaultScope.value(),
                                 Shard::here().clock().wall_micros()}});
            sync::encode_owed_resync({table->keyspace, table->name, {}}, requests.back().payload);
        }
        AWAIT_OK(backlog_.add(&requests, nullptr));
        AWAIT_OK(membership_.announce_pending());
    }
    doubt(scopes, tables, [](sync::Extent rows) { return control::event::JournalLost{std::move(rows)}; });
    auto stored = co_await coordinator_.book().flush();
    co_return stored;
}

Task<Status> JournalReceiver::give_up(MemberId of) {
    const auto scopes = awaited_from(of);
    const auto tables = membership_.awaited_tables();
    AWAIT_OK(doubt_lost(scopes, tables));
    AWAIT_OK(conclude(of, scopes));
    ended_.insert(of);
    membership_.input([of](fleet::Member& member, SteadyTime now) { member.journal_lost(of, now); });
    if (!scopes.empty())
        log_.warn("gave up waiting for the journal of a former leader; its migrations will be verified and repaired",
                  {kv("proxy", fmt::format("{:08x}", of.value())), kv("scopes", scopes.size())});
    co_return ok();
}

Task<Status> JournalReceiver::poll() {
    const auto turn = co_await turns_.take(SIZE_MAX);
    const auto record = membership_.member().stored().record;
    if (record->term != term_) co_return ok();
    // Without both clusters no verify can replace a journal, so waiting costs nothing.
    const auto& with = coordinator_.surroundings();
    const bool lacked_cluster = std::exchange(lacks_cluster_, !with.source.is_up() || !with.target.is_up());
    if (lacked_cluster) waiting_since_ = Shard::here().now();
    for (const auto& [term, journal] : record->journals) {
        if (journal.member == membership_.member().self()) {
            AWAIT_OK(close(journal.member));
        } else if (give_up_at(journal).passed(Shard::here().now())) {
            AWAIT_OK(give_up(journal.member));
        }
    }
    if (const auto ids = verified(); !ids.empty() && membership_.store_is_ok())
        membership_.input([&](fleet::Member& member, SteadyTime now) { member.verified(ids, now); });
    co_return ok();
}

fleet::Scopes JournalReceiver::verified() const {
    fleet::Scopes ids;
    for (const auto& [term, journal] : membership_.member().stored().record->journals) {
        if (journal.state == FormerJournal::State::lost) ids.insert(journal.scopes.begin(), journal.scopes.end());
    }
    const auto is_in_doubt = [this](ScopeId scope) {
        const auto* migration = coordinator_.book().find(scope);
        return migration != nullptr && migration->sync.is_in_doubt();
    };
    // The next leader doubts the remaining scopes again, and needs the tables for that.
    if (std::erase_if(ids, is_in_doubt) > 0) std::erase_if(ids, sync::AnnouncedTables::is_id);
    return ids;
}

Deadline JournalReceiver::give_up_at(const FormerJournal& journal) const {
    if (lacks_cluster_ || journal.state == FormerJournal::State::lost || ended_.contains(journal.member))
        return Deadline::never();
    return {waiting_since_ + (journal.state == FormerJournal::State::orderly ? kRestartPatience : kPatience)};
}

Deadline JournalReceiver::next_poll() const {
    const auto record = membership_.member().stored().record;
    if (record->term != term_) return Deadline::never();
    // The member is told again until etcd has accepted it.
    if (!verified().empty()) return {Shard::here().now()};
    Deadline next;
    for (const auto& [term, journal] : record->journals) next = next.or_sooner(give_up_at(journal));
    return next;
}

Task<void> JournalReceiver::run() {
    // The first one is notified with each revision of the fleet's record.
    const std::array notifiers{&membership_.may_resync_changed(), &coordinator_.book().changed(),
                               coordinator_.surroundings().evidence.clusters_changed.get()};
    for (bool has_failed = false; !stop_.requested();) {
        const auto seen = Notifier::version_of(notifiers);
        const auto polled = co_await poll();
        if (!std::exchange(has_failed, !polled) && !polled)
            log_.warn("cannot finish the handover of a former leader's journal; retrying",
                      {kv("error", polled.error())});
        co_await sleep(Millis(500), &stop_);  // between attempts, and the changes of a wave share one
        if (polled) co_await Notifier::wait_for_any(notifiers, seen, next_poll(), &stop_);
    }
}

}  // namespace penumbra::member
