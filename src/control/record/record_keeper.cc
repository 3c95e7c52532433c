#include "control/record/record_keeper.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "control/model/data_gates.h"
#include "control/model/listing.h"
#include "control/model/unmeasured.h"

namespace penumbra::control {

using routing::Phase;
using routing::Side;

Schemas RecordKeeper::schemas() const {
    return {with_.watch->table(Side::source).cluster().schema(), with_.watch->table(Side::target).cluster().schema()};
}

/// The Book has no tables before the first migration, and a cluster that is down has no schema.
TableRecords RecordKeeper::tables() const {
    auto all = with_.book.tables();
    const auto both = schemas();
    for (const auto& name : user_tables(both)) all[name] = record_of(name, all[name], both, with_.columns, false);
    return all;
}

bool RecordKeeper::can_write(Side side) const {
    const auto& view = with_.watch->view(side);
    return !with_.watch->table(side).cluster().is_down() && !with_.book.cluster(side).is_retired && view.reads > 0 &&
           !view.is_missing && with_.watch->problem(side).empty();
}

void RecordKeeper::next_serial() {
    const auto latest = with_.watch->newest(own().id);
    const auto now = static_cast<std::uint64_t>(Shard::here().clock().wall_micros());
    advance_serial(own(), std::max(now, latest ? latest->head.serial + 1 : 0));
}

Task<Status> RecordKeeper::identify() {
    if (with_.watch == nullptr) co_return ok();
    if (own().id.empty()) own() = {.id = random_token()};
    co_return co_await with_.book.flush();
}

Task<Status> RecordKeeper::begin(std::string force_reason) {
    if (with_.watch == nullptr) co_return ok();
    auto& book = with_.book;
    with_.watch->follow(&own());
    if (with_.watch->take_override()) {
        own().stopped.clear();
        own().is_restored = true;
        book.service.was_restored = true;
        if (with_.default_phase != Phase::target_only) book.service.unconfirmed = {""};
        for (const auto& [id, migration] : book.all())
            book.note(id, event::StateRestored{"the state is older than the clusters' record", false});
    }
    const auto has_begun = [](const auto& one) { return has_ever_begun(one.second); };
    if (!force_reason.empty() && !book.service.was_restored && std::ranges::none_of(book.all(), has_begun)) {
        auto owners = with_.watch->owners_of({});
        std::erase_if(owners, [this](const std::string& state) { return with_.watch->is_running(state); });
        for (const auto& state : owners) AWAIT_OK(take_over_from(state, false));
        if (!owners.empty() || !book.service.unconfirmed.empty()) {
            book.service.unconfirmed.clear();
            for (const auto& [id, migration] : book.all()) book.note(id, event::PhaseConfirmed{});
            AWAIT_OK(store_takeover(force_reason, true));
        }
    }
    // run() tries again.
    if (const auto reviewed = co_await review(); !reviewed)
        log_.warn("cannot compare the state with the clusters' record yet", {kv("error", reviewed.error())});
    co_return ok();
}

Task<void> RecordKeeper::run(StopSignal* stop) {
    if (with_.watch == nullptr) co_return;
    const std::array<const Notifier*, 3> inputs{&with_.book.changed(), &with_.watch->changed(), &change_ended_};
    for (bool is_first = true; !stop->requested(); is_first = false) {
        const auto seen = Notifier::version_of(inputs);
        const auto closed_before = with_.book.service.unconfirmed;
        const bool was_restored = own().is_restored;
        auto done = co_await review();
        if (match_missing() || own().is_restored != was_restored || with_.book.service.unconfirmed != closed_before)
            co_await with_.publish();
        while (!to_learn_.empty() && !stop->requested()) {
            const auto next = to_learn_.extract(to_learn_.begin());
            if (const auto learned = co_await with_.learn(next.key(), next.mapped()); !learned)
                log_.warn("a restored migration cannot take its recorded phase", {kv("error", learned.error())});
        }
        if (done) done = co_await synchronize();
        if (is_first) co_await erase_obsolete_entries();
        if (!done)
            log_.limited(failure_limit_, Shard::here().now())
                .warn("cannot update the clusters' record; retrying", {kv("error", done.error())});
        // A turn may read every migration, so the changes of a wave share one.
        const auto pause = Micros(50) * static_cast<std::int64_t>(with_.book.all().size());
        co_await sleep(done ? Nanos(pause) : RecordWatch::kPollInterval, stop);
        co_await Notifier::wait_for_any(inputs, seen, Deadline::never(), stop);
    }
}

Task<void> RecordKeeper::end() {
    if (with_.watch == nullptr) co_return;
    // The next leader of a fleet does this, and clients wait for it.
    if (with_.fleet == nullptr && inputs_) {
        if (const auto done = co_await synchronize(); !done)
            log_.warn("the clusters' record lacks the last change", {kv("error", done.error())});
    }
    with_.watch->follow(nullptr);
}

Task<Status> RecordKeeper::review() {
    auto& watch = *with_.watch;
    AWAIT_OK(check_serials());
    if (!watch.stopped().empty()) {
        own().stopped = watch.stopped();
        co_return co_await with_.book.flush();
    }
    see_bypasses();
    const auto is_known = [&](Side side) { return watch.view(side).is_current || with_.book.cluster(side).is_retired; };
    has_met_original_ |= own().is_restored && watch.is_running(own().id);
    if (has_met_original_) co_return ok();
    // Otherwise the former proxies may only be cut off from this one, and an operator decides.
    if (own().is_restored && std::ranges::all_of(routing::kSides, is_known)) AWAIT_OK(take_over_backup());
    if (routing::primary_of(with_.default_phase) == Side::target) AWAIT_OK(replace_only_state());
    co_return ok();
}

/// A deposed leader also sees unknown serials, but cannot store its verdict.
Task<Status> RecordKeeper::check_serials() {
    const auto latest = with_.watch->newest(own().id);
    if (!latest || !own().stopped.empty()) co_return ok();
    auto why = with_.fleet != nullptr ? why_superseded(own(), latest->head) : "";
    if (why.empty() && own().serials.empty() && !own().is_restored &&
        latest->head.version() > std::pair(own().generation, own().serial)) {
        AWAIT_VALUE(why, why_behind(*latest));
    }
    if (why.empty()) co_return ok();
    own().stopped = why;
    with_.watch->follow(nullptr);
    auto stored = co_await with_.book.flush();
    if (stored || with_.fleet == nullptr) {
        with_.watch->stop_routing(why);
    } else {
        own().stopped.clear();
    }
    with_.watch->follow(&own());
    co_return stored;
}

Task<Result<std::string>> RecordKeeper::why_behind(RecordWatch::Newest latest) {
    AWAIT_VALUE(const auto recorded, read_body(std::move(latest)));
    const auto moved_of = [](const RecordBody& body) {
        std::map<std::string, Phase> phases;
        for (const auto& [key, scope] : body.scopes) {
            if (routing::primary_of(scope.phase) == Side::target) phases[key] = scope.phase;
        }
        return phases;
    };
    const bool is_equal = moved_of(recorded) == moved_of(body_of(with_.book.pointers(), {}));
    co_return std::string(is_equal ? "" : "the clusters have recorded later phases than this state has");
}

Task<Status> RecordKeeper::replace_only_state() {
    const auto& watch = *with_.watch;
    const auto& view = watch.view(Side::target);
    if (own().serial > 0 || schemas()[0] || !view.is_current) co_return ok();
    std::set<std::string> states;
    for (const auto& head : view.index.heads) {
        if (watch.newest(head.state)->head.successor.empty()) states.insert(head.state);
    }
    if (states.size() != 1) co_return ok();
    bool may_run = false;
    for (const auto& one : view.index.heartbeats) {
        if (one.state != *states.begin()) continue;
        may_run = true;
        has_met_original_ |= first_counts_.try_emplace(one.process, one.count).first->second != one.count;
    }
    if (may_run) co_return ok();
    co_return co_await take_over_from(*states.begin(), false);
}

void RecordKeeper::see_bypasses() {
    bool is_bypassed = false;
    for (const auto side : routing::kSides) {
        const auto& marks = with_.watch->view(side).index.bypasses;
        if (const auto mark = marks.find(own().id); mark != marks.end())
            is_bypassed |= std::exchange(own().bypasses[static_cast<std::size_t>(side)], mark->second) != mark->second;
    }
    if (!is_bypassed) return;
    if (routing::primary_of(with_.default_phase) == Side::source) with_.book.service.has_default_rows[1] = false;
    for (const auto& [id, migration] : with_.book.all()) {
        if (routing::primary_of(migration.phase) == Side::source)
            with_.book.note(id, event::TableChanged{"another state has served its tables without the shadow"});
    }
}

/// Returns whether the rows outside migrations have opened.
bool RecordKeeper::match_missing() {
    auto& missing = own().missing;
    auto& closed = with_.book.service.unconfirmed;
    if (closed.empty()) missing.clear();
    if (missing.empty()) return false;
    for (const auto& [id, migration] : with_.book.all()) {
        if (!migration.sync.is_unconfirmed) missing.erase(scope_key(migration.scope));
    }
    if (!missing.empty()) return false;
    closed.clear();
    // Every moved row has its migration now, so the others have not moved.
    for (const auto& [id, migration] : with_.book.all()) {
        if (migration.sync.is_unconfirmed && migration.phase == Phase::source_only && !to_learn_.contains(id))
            with_.book.note(id, event::PhaseConfirmed{});
    }
    return true;
}

void RecordKeeper::update_body() {
    const auto& book = with_.book;
    Inputs now{book.epoch, schemas(), book.service.unconfirmed};
    if (inputs_ == now) return;
    inputs_ = std::move(now);
    const auto& closed = book.service.unconfirmed;
    const bool is_idle = book.all().empty() && closed.empty() && with_.default_phase == Phase::source_only;
    auto known = is_idle ? TableRecords() : tables();
    body_ = body_of(book.pointers(), known);
    body_.claims.add({}, with_.default_phase, known);
    // The state before this one may have moved these.
    if (!closed.contains(""))
        std::erase_if(known, [&closed](const auto& one) { return !closed.contains(one.first.first); });
    body_.claims.add({}, Phase::target_only, known);
}

RecordHead RecordKeeper::head_for(Side side, bool is_complete) const {
    return {.state = own().id,
            .generation = own().generation,
            .serial = own().serial,
            .source = with_.watch->source_mark(side),
            .is_complete = is_complete,
            .has_default_on_target = routing::primary_of(with_.default_phase) == Side::target};
}

Task<Result<RecordBody>> RecordKeeper::read_body(RecordWatch::Newest entry) {
    AWAIT_VALUE(const auto rows, with_.watch->table(entry.side).read(entry.head.part()));
    co_return RecordBody::decode(rows);
}

Task<Status> RecordKeeper::load_written(Side side) {
    auto& written = written_[static_cast<std::size_t>(side)];
    const auto& view = with_.watch->view(side);
    const auto wanted = head_for(side, false);
    const auto listed = std::ranges::find(view.index.heads, wanted.item(), &RecordHead::item);
    const auto head = listed == view.index.heads.end() ? RecordHead() : *listed;
    // Somebody may have emptied the table, or rebuilt the cluster.
    if (written && (view.reads < written->read_by || head == written->head)) co_return ok();
    written.reset();
    AWAIT_VALUE(auto body, read_body({wanted, side}));
    if (own().serial == wanted.serial) written = {head, std::move(body)};
    co_return ok();
}

Task<Status> RecordKeeper::synchronize() {
    const auto is_twin = [this](const Heartbeat& peer) {
        return peer.state == own().id && peer.generation == own().generation && !peer.is_restored;
    };
    // A new serial would stop the other copy of this state, which may be the one that applications use.
    const auto must_wait = [&] {
        return changes_ > 0 || own().is_restored || !with_.watch->stopped().empty() ||
               std::ranges::any_of(with_.watch->peers(), is_twin);
    };
    if (must_wait()) co_return ok();
    update_body();
    if (own().serial == 0 && own().generation == 0 && body_ == RecordBody()) co_return ok();
    std::vector<Side> sides;
    Status done = ok();
    for (const auto side : routing::kSides) {
        if (!can_write(side)) continue;
        if (auto loaded = co_await load_written(side); !loaded) done = std::move(loaded);
        if (written_[static_cast<std::size_t>(side)]) sides.push_back(side);
    }
    if (must_wait()) co_return done;
    update_body();
    const auto is_unconfirmed = [](const auto& one) { return one.second.sync.is_unconfirmed; };
    const bool is_complete =
        with_.book.service.unconfirmed.empty() && std::ranges::none_of(with_.book.all(), is_unconfirmed);
    const auto is_current = [&](Side side) {
        const auto& written = written_[static_cast<std::size_t>(side)];
        return written && !own().serials.empty() && written->head == head_for(side, is_complete) &&
               written->body == body_;
    };
    if (std::ranges::all_of(sides, is_current)) co_return done;
    const auto results = co_await write_version(sides, is_complete, true);
    for (const auto& result : results) CO_TRY(result);
    co_return done;
}

Task<std::vector<Status>> RecordKeeper::write_version(std::vector<Side> sides, bool is_complete, bool with_scopes) {
    if (sides.empty()) co_return std::vector<Status>();
    next_serial();
    std::vector<Task<Status>> writes;
    writes.reserve(sides.size());
    for (const auto side : sides)
        writes.push_back(write_to(side, head_for(side, is_complete), body_.claims,
                                  with_scopes ? std::optional(body_.scopes) : std::nullopt));
    // After a crash, this state must know every serial that a cluster has.
    if (const auto stored = co_await with_.book.flush(); !stored) co_return std::vector(sides.size(), stored);
    co_return co_await when_all(std::move(writes));
}

Task<Status> RecordKeeper::write_to(Side side, RecordHead head, TableClaims claims,
                                    std::optional<std::map<std::string, RecordedScope>> scopes) {
    auto& written = written_[static_cast<std::size_t>(side)];
    auto before = std::exchange(written, std::nullopt);
    // A later version has overtaken this one.
    if (scopes && !before) co_return ok();
    RecordTable::Changes changes;
    if (!before || before->body.claims != claims) changes.emplace(TableClaims::kItem, to_record_value(claims));
    if (scopes) {
        for (const auto& [key, scope] : *scopes) {
            const auto known = before->body.scopes.extract(key);
            if (!known || known.mapped() != scope) changes.emplace(key, to_record_value(scope));
        }
        for (const auto& [key, scope] : before->body.scopes) changes.emplace(key, std::nullopt);
        before->body.scopes = std::move(*scopes);
    }
    auto& table = with_.watch->table(side);
    AWAIT_OK(table.write(head.part(), std::move(changes), head.serial));
    const RecordTable::Changes entry{{head.item(), to_record_value(head)}};
    AWAIT_OK(table.write(std::string(RecordIndex::kPart), entry, head.serial));
    // A read that is under way may lack this version.
    if (before && own().serial == head.serial)
        written = {
            std::move(head), {std::move(claims), std::move(before->body.scopes)}, with_.watch->view(side).reads + 2};
    co_return ok();
}

Task<std::optional<GateResult>> RecordKeeper::closed_gate(routing::Scope scope, Move move) {
    if (with_.watch == nullptr || move.to < move.from) co_return std::nullopt;
    auto& watch = *with_.watch;
    const auto closed = [](std::string why) { return GateResult{MoveGate::record, false, std::move(why)}; };
    co_await watch.refresh(true);
    // Any other state closes the tables before they are shadowed, which then harms no application.
    const auto second = co_await watch.await_peers([&](const Heartbeat& peer) {
        const cluster::ClientName name{peer.user, peer.host, "Penumbra"};
        return peer.state == own().id || watch.shares_address(peer) ||
               (peer.has_clients && !is_expected(name, with_.expected_clients));
    });
    if (!second.empty()) {
        const auto& peer = second.front();
        const bool can_vouch = peer.state != own().id && !watch.shares_address(peer);
        co_return closed(fmt::format(
            "a second state of Penumbra is running for this source, at {}. Stop it, or run all proxies as one fleet "
            "with the state in etcd{}",
            peer.place,
            can_vouch ? fmt::format(". If it serves other tables, list {} in expected-clients", peer.host) : ""));
    }
    if (auto why = watch.closure_of(scope); !why.empty()) co_return closed(std::move(why));
    for (const auto side : routing::kSides) {
        // Another gate reports a cluster that is down, and `complete` does not require the source.
        if (watch.table(side).cluster().is_down() || with_.book.cluster(side).is_retired ||
            (move.ends_shadowing() && side == Side::source))
            continue;
        if (const auto& why = watch.view(side).read_problem; is_unmeasured(why)) co_return closed(why);
        if (auto why = watch.problem(side); !why.empty()) co_return closed(std::move(why));
        if (!can_write(side))
            co_return closed(
                without_answer(fmt::format("{} on the {}", watch.table(side).name(), routing::to_string(side)),
                               {Errc::unavailable, "it has not been read yet"}));
    }
    co_return std::nullopt;
}

Task<Result<RecordKeeper::Change>> RecordKeeper::announce(std::vector<routing::ScopeId> ids, Phase to,
                                                          Urgency urgency) {
    if (with_.watch == nullptr) co_return Change();
    auto& watch = *with_.watch;
    AWAIT_OK(check_serials());
    if (!watch.stopped().empty())
        co_return fail(Errc::conflict,
                       fmt::format("this proxy has stopped, because {}; see `penumbra status`", watch.stopped()));
    const auto closed_before = with_.book.service.unconfirmed;
    const bool was_restored = own().is_restored;
    if (was_restored) AWAIT_OK(take_over_backup());
    // A backup of an earlier release has no id.
    if (with_.book.service.was_restored && urgency == Urgency::failover) AWAIT_OK(replace_only_state());
    std::vector<Migration> changed;
    std::set<std::string> owners, shadowers;
    bool begins_shadowing = false, advances = false;
    for (const auto id : ids) {
        const auto* migration = with_.book.find(id);
        if (migration == nullptr) continue;
        advances |= to > migration->phase;
        begins_shadowing |= Move{migration->phase, to}.begins_shadowing();
        if (migration->sync.is_unconfirmed || to > migration->phase) owners.merge(watch.owners_of(migration->scope));
        if (migration->sync.is_unconfirmed || Move{migration->phase, to}.begins_shadowing()) {
            for (const auto& [state, has_moved] : watch.shadowers_of(migration->scope))
                (has_moved ? owners : shadowers).insert(state);
        }
        changed.push_back({.id = id, .scope = migration->scope, .phase = to});
    }
    owners.erase(own().id);
    if (!owners.empty()) co_await watch.refresh();
    for (const auto& state : owners) {
        const auto running =
            co_await watch.await_peers([&state](const Heartbeat& peer) { return peer.state == state; });
        if (!running.empty() || urgency == Urgency::planned)
            co_return fail(Errc::conflict,
                           "another state routes these tables; see `penumbra status`. If it is lost, --force takes its "
                           "tables over");
        AWAIT_OK(take_over_from(state, true));
    }
    // If one of them returned, it would replay its journal into rows that are no longer its own.
    for (const auto& state : shadowers) AWAIT_OK(take_over_from(state, false));
    if (was_restored || with_.book.service.unconfirmed != closed_before) co_await with_.publish();

    // During a wave the tables only accumulate, so a change costs nothing for each other migration.
    if (!inputs_ || (changes_ == 0 && (was_restored || !owners.empty()))) update_body();
    ++changes_;
    const Change change(this, [](RecordKeeper* self) {
        --self->changes_;
        std::get<routing::Epoch>(*self->inputs_) = routing::Epoch(0);
        self->change_ended_.notify();
    });
    std::vector<const Migration*> pointers;
    pointers.reserve(changed.size());
    for (const auto& migration : changed) pointers.push_back(&migration);
    body_.claims.merge(body_of(pointers, tables()).claims);

    const auto primary = routing::primary_of(to);
    std::vector<Side> sides;
    for (const auto side : routing::kSides) {
        if (can_write(side) && (side == primary || urgency != Urgency::failover)) sides.push_back(side);
    }
    const auto results = co_await write_version(sides, false, false);
    for (std::size_t at = 0; at < sides.size(); ++at) {
        if (results[at]) continue;
        auto error =
            results[at].error().in(fmt::format("the {} has not recorded the change", routing::to_string(sides[at])));
        // A way back claims no table, and a restored state reads both clusters, so either one may record it.
        const bool is_required = advances
                                     ? sides[at] == primary || begins_shadowing
                                     : std::ranges::none_of(results, [](const Status& one) { return one.has_value(); });
        if (urgency == Urgency::planned && is_required) co_return fail(std::move(error).in("nothing changed"));
        log_.warn("a change goes on without the record, which follows later", {kv("error", error)});
    }
    // The other states close these tables before a copy can miss their writes. A replaced proxy stops.
    const auto must_know = [&](const Heartbeat& peer) {
        return begins_shadowing || (was_restored && peer.state == own().id);
    };
    if (std::ranges::any_of(watch.peers(), must_know)) {
        co_await watch.refresh();
        co_await watch.await_peers(must_know, 3);
    }
    co_return change;
}

Task<Status> RecordKeeper::take_over_backup() {
    const auto turn = co_await taking_over_.take(SIZE_MAX);
    if (!own().is_restored) co_return ok();
    auto& watch = *with_.watch;
    const auto latest = watch.newest(own().id);
    const auto is_current = [&watch](Side side) { return watch.view(side).is_current; };
    const auto has_begun = [](const auto& one) { return one.second.phase != Phase::source_only; };
    if (latest && !own().is_imposed && is_current(latest->side)) {
        AWAIT_VALUE(const auto body, read_body(*latest));
        adopt_phases(latest->head, body);
    } else if (!latest && own().serial == 0 && std::ranges::all_of(routing::kSides, is_current) &&
               std::ranges::none_of(with_.book.all(), has_begun)) {
        // A state writes no entry before its first move.
        adopt_phases({.is_complete = true}, {});
    }
    const auto seen = std::max(own().generation, latest ? latest->head.generation : 0);
    own().generation = std::max(seen + 1, Shard::here().clock().wall_micros());
    own().is_restored = own().is_imposed = false;
    written_ = {};
    co_return co_await store_takeover("the restored state routes the clusters", false);
}

void RecordKeeper::adopt_phases(const RecordHead& head, const RecordBody& body) {
    auto& book = with_.book;
    const auto is_read = [&](Side side) { return with_.watch->view(side).is_current || book.cluster(side).is_retired; };
    if (head.has_default_on_target != (routing::primary_of(with_.default_phase) == Side::target)) return;
    // A change of the primary may be recorded only on the new one. The start of a shadowing is recorded on both.
    const bool has_both = std::ranges::all_of(routing::kSides, is_read);
    std::map<std::string, std::string> missing;
    for (const auto& [key, scope] : body.scopes) {
        if (routing::primary_of(scope.phase) == Side::target || !is_read(Side::target))
            missing[key] = to_record_value(scope);
    }
    const auto may_have_moved = missing;
    for (const auto& [id, migration] : book.all()) missing.erase(scope_key(migration.scope));
    if (book.service.unconfirmed.contains("")) {
        auto closed = body.claims.moved_keyspaces;
        if (!is_read(Side::target))
            closed.insert(body.claims.shadowed_keyspaces.begin(), body.claims.shadowed_keyspaces.end());
        if (head.is_complete && missing.empty()) closed.clear();
        book.service.unconfirmed = std::move(closed);
        own().missing = head.is_complete && !missing.empty() ? may_have_moved : decltype(missing)();
    }
    if (!head.is_complete) return;
    for (const auto& [id, migration] : book.all()) {
        const auto recorded = body.scopes.find(scope_key(migration.scope));
        // Without a row it is in source_only, unless it was edited and has moved under another key.
        if (!migration.sync.is_unconfirmed || (recorded == body.scopes.end() ? !missing.empty() : !has_both)) continue;
        const auto phase = recorded == body.scopes.end() ? Phase::source_only : recorded->second.phase;
        if (phase == migration.phase) {
            book.note(id, event::PhaseConfirmed{});
        } else if (has_both) {
            to_learn_[id] = phase;
        }
    }
}

Task<Status> RecordKeeper::take_over_from(std::string state, bool closes_rows) {
    const auto turn = co_await taking_over_.take(SIZE_MAX);
    auto& watch = *with_.watch;
    const auto latest = watch.newest(state);
    if (!latest || !latest->head.successor.empty()) co_return ok();
    auto& book = with_.book;
    if (closes_rows) {
        AWAIT_VALUE(const auto body, read_body(*latest));
        const auto& keyspaces = body.claims.moved_keyspaces;
        const bool knows_all = latest->head.is_complete && !latest->head.has_default_on_target &&
                               (book.service.unconfirmed.empty() || !own().missing.empty());
        for (const auto& [key, scope] : body.scopes) {
            if (routing::primary_of(scope.phase) == Side::target) own().missing[key] = to_record_value(scope);
        }
        if (!knows_all) own().missing.clear();
        book.service.unconfirmed.insert(keyspaces.begin(), keyspaces.end());
        for (const auto& [id, migration] : book.all()) {
            if (migration.phase == Phase::source_only && watch.owners_of(migration.scope).contains(state))
                book.note(id, event::StateRestored{"another state had moved its tables", false});
        }
    }
    next_serial();
    AWAIT_OK(book.flush());
    log_.warn("this state replaces one that has stopped", {kv("state", state)});
    if (closes_rows) {
        AWAIT_OK(store_takeover("this state routes the tables of a lost one", true));
        co_await with_.publish();
    }
    RecordHead head{.state = state,
                    .generation = std::max(latest->head.generation + 1, Shard::here().clock().wall_micros()),
                    .serial = own().serial,
                    .successor = own().id};
    for (const auto side : routing::kSides) {
        head.source = {side == Side::source, latest->head.source.hosts};
        const RecordTable::Changes entry{{head.item(), to_record_value(head)}};
        if (can_write(side)) AWAIT_OK(watch.table(side).write(std::string(RecordIndex::kPart), entry, head.serial));
    }
    co_await watch.refresh();
    co_return ok();
}

Task<Status> RecordKeeper::store_takeover(std::string reason, bool is_forced) {
    AWAIT_OK(with_.book.flush());
    log_.warn("this state has taken over", {kv("reason", reason)});
    auto entry = done_entry("take over", {});
    entry.reason = std::move(reason);
    entry.forced = is_forced;
    AWAIT_OK(with_.book.on_store(&StateStore::begin_audit, entry));
    co_return ok();
}

/// Every proxy reads the heads of all states, so those whose tables are gone must not stay for ever.
Task<void> RecordKeeper::erase_obsolete_entries() {
    auto& watch = *with_.watch;
    for (const auto side : routing::kSides) {
        for (const auto& head : std::vector(watch.view(side).index.heads)) {
            if (head.state == own().id || !can_write(side) || !watch.is_obsolete(head.state)) continue;
            if (const auto erased = co_await watch.table(side).erase_entry(head); !erased) {
                log_.warn("cannot delete an obsolete entry of the record", {kv("error", erased.error())});
                co_return;
            }
        }
    }
}

std::vector<std::string> RecordKeeper::problems() const {
    if (with_.watch == nullptr) return {};
    auto found = with_.watch->problems();
    if (own().is_restored && has_met_original_)
        found.emplace_back(
            "this state is a backup of one that was running. To replace that one, stop it and restart this proxy");
    std::vector<std::string> missing;
    for (const auto& [key, text] : own().missing) {
        const auto space = text.find(' ');
        missing.push_back(fmt::format("`{}` in {}", text.substr(space + 1), text.substr(0, space)));
    }
    if (!missing.empty()) {
        found.push_back(
            fmt::format("these migrations of the clusters' record are not confirmed here: {}. Create those that are "
                        "missing, and name each phase with `penumbra switch NAME --to PHASE --force --reason TEXT`. "
                        "The other rows of their keyspaces open then",
                        first_names(missing, 5)));
    }
    return found;
}

}  // namespace penumbra::control
