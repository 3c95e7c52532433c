#include "sync/replay/promoter.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "base/redact.h"
#include "sync/io/requester.h"

namespace penumbra::sync {

/// One pass over the entries that are pending when it begins.
class Promoter::Pass {
  public:
    Pass(Promoter& promoter, routing::ScopeId scope, routing::Side primary, std::function<bool()> is_wanted,
         Promotion& result)
        : with_(promoter.with_),
          in_flight_(promoter.in_flight_),
          scope_(scope),
          primary_(primary),
          session_(with_.sessions[static_cast<std::size_t>(primary)]),
          is_wanted_(std::move(is_wanted)),
          result_(result) {}

    Task<Status> run(std::vector<journal::EntryInfo> entries);
    /// Lists the plain writes that the new primary has rejected. They stay rejected, so that they can be retried.
    Task<Status> list_rejected();

  private:
    /// The list and counter changes of one partition, by sequence and position. Copies of an entry fall together.
    using Deltas = std::map<std::pair<std::int64_t, std::size_t>, journal::EntryId>;
    template <class Item>
    using Step = Task<Status> (Pass::*)(const Item*);

    template <class Items>
    Task<Status> for_each(const Items* items, Step<typename Items::value_type> step);
    template <class Iterator, class Item>
    Task<Status> work_through(Iterator* next, Iterator end, Step<Item> step);

    Task<Status> apply_entry(const journal::EntryInfo* entry);
    Task<Status> apply_statement(const journal::EntryInfo* entry, const OwedStatement* statement);
    Task<Status> apply_deltas(const std::pair<const OwedResync, Deltas>* partition);
    Task<Status> apply_write(const Effect* effect, const EffectWrite* write);
    Task<Status> reverse(const OwedResync* row);
    /// `entry` tells the sender of a statement that has no acceptance.
    Task<Status> send(const OwedStatement* statement, std::int64_t written_at, EffectWrite::Kind kind,
                      journal::EntryId entry = {});
    Task<Status> list(const Owed* write, std::int64_t written_at, std::string reason);
    std::string doubt_of(const Effect& effect, const EffectWrite& write) const;
    std::string age_doubt(const std::vector<OwedResync>& rows, std::int64_t written_at) const;
    std::uint8_t former_stream() const { return static_cast<std::uint8_t>(routing::other(primary_)); }

    const Dependencies& with_;
    Permits& in_flight_;
    const routing::ScopeId scope_;
    const routing::Side primary_;
    const GuardedSession session_;
    const std::function<bool()> is_wanted_;
    Promotion& result_;
    Log log_{"sync"};
    Coverage::Snapshot coverage_;
    std::map<OwedResync, Deltas> deltas_;
    std::map<OwedResync, std::int64_t> delivered_;  ///< by row: the last list change that went to the shadow directly
    std::set<OwedResync> reversed_;
    std::map<OwedResync, std::int64_t> failed_at_;  ///< by partition: the time of an unacknowledged write
    std::set<journal::EntryId> kept_;
    std::int64_t visible_until_ = 0;  ///< see send_pending()
};

template <class Iterator, class Item>
Task<Status> Promoter::Pass::work_through(Iterator* next, Iterator end, Step<Item> step) {
    while (*next != end) {
        const auto* item = &*(*next)++;
        AWAIT_OK((this->*step)(item));
    }
    co_return ok();
}

template <class Items>
Task<Status> Promoter::Pass::for_each(const Items* items, Step<typename Items::value_type> step) {
    constexpr std::size_t kWorkers = 64;
    auto next = items->begin();
    std::vector<Task<Status>> workers;
    while (workers.size() < std::min(kWorkers, items->size()))
        workers.push_back(work_through(&next, items->end(), step));
    const auto results = co_await when_all(std::move(workers));
    for (const auto& result : results) {
        CO_TRY(result);
    }
    co_return ok();
}

Task<Status> Promoter::Pass::run(std::vector<journal::EntryInfo> entries) {
    auto done = co_await for_each(&entries, &Pass::apply_entry);
    CO_TRY(done);
    std::int64_t oldest = INT64_MAX;
    for (const auto& [partition, deltas] : deltas_) oldest = std::min(oldest, deltas.begin()->first.first);
    coverage_ = co_await with_.coverage.take(primary_, scope_, oldest);
    done = co_await for_each(&deltas_, &Pass::apply_deltas);
    if (done) done = co_await for_each(&reversed_, &Pass::reverse);
    CO_TRY(done);
    // Clients must not read a write that has expired.
    const Micros visible_for(visible_until_ - Shard::here().clock().wall_micros());
    if (visible_for > Micros(0)) co_await sleep(std::min<Nanos>(visible_for, Seconds(1)));
    if (!is_wanted_()) co_return fail(Errc::cancelled, "stopped");
    for (const auto& entry : entries) {
        if (!kept_.contains(entry.id)) with_.journal.settle(entry.id);
    }
    result_.entries += entries.size();
    co_return ok();
}

Task<Status> Promoter::Pass::apply_entry(const journal::EntryInfo* entry) {
    auto payload = with_.journal.read(entry->id);
    if (!payload && payload.error().code == Errc::not_found) co_return ok();
    const auto pending = payload ? decode_owed(payload.value()) : Result<Owed>(fail(payload.error()));
    const auto decoded =
        pending ? decode_effect(payload.value()) : Result<std::optional<Effect>>(fail(pending.error()));
    if (!decoded) {
        with_.journal.set_aside(entry->id, to_string(decoded.error()));
        kept_.insert(entry->id);
        co_return ok();
    }
    const auto& effect = decoded.value();
    const auto* statement = std::get_if<OwedStatement>(&pending.value());
    const auto rows = statement ? statement->rows : std::vector{std::get<OwedResync>(pending.value())};
    for (const auto& row : rows) {
        if (is_unacknowledged(pending.value(), effect))
            failed_at_[{row.keyspace, row.table, row.partition_key}] = entry->appended_at;
    }
    Status done = ok();
    if (effect) {
        reversed_.insert(rows.begin(), rows.end());
        for (auto row : rows) {
            if (effect->state != Effect::State::delivered) break;
            row.first_read.reset();
            delivered_[row] = std::max(delivered_[row], effect->sequence);
        }
        for (std::size_t i = 0; i < effect->writes.size() && done; ++i) {
            const auto& write = effect->writes[i];
            if (write.kind == EffectWrite::Kind::idempotent) {
                done = co_await apply_write(&*effect, &write);
            } else {
                deltas_[{write.row.keyspace, write.row.table, write.row.partition_key}][{effect->sequence, i}] =
                    entry->id;
            }
        }
    } else if (statement && !statement->source_frame.empty()) {
        kept_.insert(entry->id);  // a batch over both primaries, which the replay completes
    } else if (statement && !statement->adds_to_lists) {
        done = co_await apply_statement(entry, statement);
        // The former primary did not confirm it, and may still apply it or never.
        if (done && statement->for_both) {
            // It keeps its age, from which the replay computes what is left of a TTL.
            const OneShot<Result<journal::EntryId>> durable;
            with_.journal.append(
                former_stream(), scope_.value(), payload.value(),
                [durable](Result<journal::EntryId> id) { durable.set(std::move(id)); },
                journal::Journal::Stays::until_settled, entry->appended_at);
            const auto moved = co_await durable;
            if (moved) with_.retries.senders->move(entry->id, moved.value());
            if (moved) with_.journal.release(moved.value());
            if (!moved) reversed_.insert(rows.begin(), rows.end());
        }
    } else if (statement || rows.front().partition_key.empty()) {
        result_.has_gaps = true;
        done = co_await list(&pending.value(), entry->appended_at, "these rows had to be read from the lost cluster");
    } else {
        reversed_.insert(rows.front());  // its write was not acknowledged
    }
    co_return done;
}

Task<Status> Promoter::Pass::apply_statement(const journal::EntryInfo* entry, const OwedStatement* statement) {
    auto done = co_await send(statement, entry->appended_at, EffectWrite::Kind::idempotent, entry->id);
    if (!done && done.error().code != Errc::cancelled) {
        if (statement->for_both) co_return ok();  // not acknowledged
        with_.journal.set_aside(entry->id, to_string(done.error()));
        kept_.insert(entry->id);
        co_return ok();
    }
    auto doubt = entry->is_retried ? "applied after it was rejected: it may have restored deleted data"
                                   : age_doubt(statement->rows, entry->appended_at);
    if (done && !doubt.empty()) {
        reversed_.insert(statement->rows.begin(), statement->rows.end());
        const Owed write = *statement;
        done = co_await list(&write, entry->appended_at, std::move(doubt));
    }
    co_return done;
}

Task<Status> Promoter::Pass::apply_deltas(const std::pair<const OwedResync, Deltas>* partition) {
    for (const auto& [position, id] : partition->second) {
        const auto payload = with_.journal.read(id);
        CO_TRY(payload);
        const auto decoded = decode_effect(payload.value());
        CO_TRY(decoded);
        const auto& effect = decoded.value();
        ASSERT(effect.has_value());
        AWAIT_OK(apply_write(&*effect, &effect->writes[position.second]));
    }
    co_return ok();
}

std::string Promoter::Pass::age_doubt(const std::vector<OwedResync>& rows, std::int64_t written_at) const {
    const auto schema = session_.schema();
    const auto age = Micros(Shard::here().clock().wall_micros() - written_at);
    for (const auto& row : rows) {
        const auto* table = schema ? schema->table(row.keyspace, row.table) : nullptr;
        if (table && age >= Seconds(table->gc_grace_seconds))
            return "applied after gc_grace_seconds: it may have restored deleted data";
        if (with_.was_emptied_since && with_.was_emptied_since(row.keyspace, row.table, written_at))
            return "applied after a TRUNCATE or DROP: it may have restored deleted data";
    }
    return {};
}

/// Why a write that was applied may not have had its original result.
std::string Promoter::Pass::doubt_of(const Effect& effect, const EffectWrite& write) const {
    if (effect.state == Effect::State::approximate)
        return "applied, but its values or its order may differ from the original";
    if (write.kind == EffectWrite::Kind::list) {
        for (const auto& row : {write.row, OwedResync{write.row.keyspace, write.row.table, write.row.partition_key}}) {
            const auto later = delivered_.find(row);
            if (later != delivered_.end() && later->second > effect.sequence)
                return "applied after a later change of the list: the order of elements may differ";
        }
    }
    return age_doubt({write.row}, effect.sequence);
}

Task<Status> Promoter::Pass::apply_write(const Effect* effect, const EffectWrite* write) {
    using enum Coverage::Verdict;
    auto verdict = write->kind == EffectWrite::Kind::idempotent ? missing : coverage_.of(*write, effect->sequence);
    if (verdict == missing && write->kind != EffectWrite::Kind::idempotent && effect->state == Effect::State::in_doubt)
        verdict = in_doubt;
    OwedStatement whole{.rows = {write->row}, .frame = write->frame, .acceptance = effect->acceptance};
    std::string doubt;
    bool is_applied = false;
    if (effect->state == Effect::State::delivered) {
        doubt =
            "it may have had another result on the former primary: a refusal, an old timestamp, or another order of "
            "list elements";
    } else if (write->frame.empty()) {
        doubt = "not applied: the statement could not be parsed";
    } else if (verdict == missing) {
        const auto sent = co_await send(&whole, effect->sequence, write->kind);
        is_applied = sent.has_value();
        doubt = sent ? doubt_of(*effect, *write) : "the new primary did not confirm it: " + sent.error().what;
    } else if (verdict == in_doubt || (write->kind == EffectWrite::Kind::list && write->without_lists.empty())) {
        doubt = "not sent again: the new primary may have it already";
    }
    if (!is_applied && !write->without_lists.empty()) {
        const OwedStatement rest{.frame = write->without_lists, .acceptance = effect->acceptance};
        const auto sent = co_await send(&rest, effect->sequence, EffectWrite::Kind::idempotent);
        if (!sent && doubt.empty()) doubt = "the new primary did not confirm it: " + sent.error().what;
    }
    if (!is_wanted_()) co_return fail(Errc::cancelled, "stopped");
    if (doubt.empty()) co_return ok();
    const auto listed = write->frame.empty() ? Owed(write->row) : Owed(std::move(whole));
    auto done = co_await list(&listed, effect->sequence, std::move(doubt));
    co_return done;
}

Task<Status> Promoter::Pass::send(const OwedStatement* statement, std::int64_t written_at, EffectWrite::Kind kind,
                                  journal::EntryId entry) {
    constexpr Nanos kTimeout = Seconds(5);
    constexpr int kMaxFailures = 5;
    const auto counted = kind == EffectWrite::Kind::counter ? cql::WriteKind::counter : cql::WriteKind::plain;
    const ClientRetries::Write write{entry, statement, written_at, kTimeout, &visible_until_};
    int failures = 0;
    while (is_wanted_()) {
        co_await in_flight_.take(1);
        const auto sent = co_await with_.retries.send(with_.guard.get(), &session_, primary_, write);
        in_flight_.give(1);
        if (sent) co_return ok();
        const auto& error = sent.error();
        const bool is_unsent = error.code == Errc::unavailable || surely_not_done(error, counted, session_);
        if (!is_unsent) {
            if (classify(error) != Failure::passing || kind != EffectWrite::Kind::idempotent) co_return fail(error);
            if (error.code == Errc::server && !is_late(error) && ++failures == kMaxFailures) co_return fail(error);
        }
        co_await sleep(Millis(100));
    }
    co_return fail(Errc::cancelled, "stopped");
}

Task<Status> Promoter::Pass::list(const Owed* write, std::int64_t written_at, std::string reason) {
    const auto schema = session_.schema();
    const auto rows = at_risk_rows(write, schema.get(), {scope_, primary_, written_at, {}, {}, reason});
    ++result_.at_risk;
    for (const auto& listed : rows) {
        const auto added = co_await with_.at_risk.add(listed);
        // A full disk must not keep the tenant without a database.
        if (!added)
            log_.error("cannot record an at-risk write",
                       {kv("table", listed.table), kv("reason", without_values(reason)), kv("error", added.error())});
        result_.has_gaps |= !added;
    }
    co_return ok();
}

Task<Status> Promoter::Pass::reverse(const OwedResync* row) {
    const auto failed = failed_at_.find({row->keyspace, row->table, row->partition_key});
    auto payload = encode_reversed(*row, failed == failed_at_.end() ? 0 : failed->second);
    const auto entry = co_await append_released(&with_.journal, former_stream(), scope_.value(), std::move(payload));
    if (entry) co_return ok();
    const OneShot<Status> durable;
    with_.ranges.order(former_stream(), scope_, row->keyspace, row->table, std::nullopt,
                       [durable](Status how) { durable.set(std::move(how)); });
    const auto ordered = co_await durable;
    result_.has_gaps |= !ordered;
    co_return ok();
}

Task<Status> Promoter::Pass::list_rejected() {
    const auto rejected = with_.journal.set_aside_entries(scope_.value(), SIZE_MAX);
    for (const auto& one : rejected) {
        if (one.entry.stream == former_stream()) continue;
        const auto payload = with_.journal.read(one.entry.id);
        const auto write = payload ? decode_owed(payload.value()) : Result<Owed>(fail(payload.error()));
        AWAIT_OK(list(write ? &write.value() : nullptr, one.entry.appended_at,
                      "rejected by the new primary: " + one.reason));
    }
    co_return ok();
}

Task<Result<Promotion>> Promoter::run(routing::ScopeId scope, routing::Side primary, std::function<bool()> is_wanted) {
    const auto stream = static_cast<std::uint8_t>(primary);
    Promotion result{.has_gaps = with_.ranges.unwritten(stream, scope) > 0};
    with_.ranges.forget(scope);
    for (const auto& rejected : with_.journal.set_aside_entries(scope.value(), SIZE_MAX)) {
        if (rejected.entry.stream == stream) with_.journal.retry_set_aside(rejected.entry.id);
    }
    // Nothing signals the end of a schema change to this shard.
    while (with_.journal.owed_of(stream, scope.value()).entries > 0 && with_.awaits_schema(primary) && is_wanted())
        co_await sleep(Millis(20));
    Pass pass(*this, scope, primary, std::move(is_wanted), result);
    auto done = co_await pass.run(with_.journal.owed_by_scope(stream, scope.value()));
    if (done) done = co_await pass.list_rejected();
    CO_TRY(std::move(done));
    with_.journal.seal(stream, scope.value());
    // A restart that found these entries again would list every counter and list change as at risk.
    if (result.entries > 0) co_await flush(&with_.journal);
    co_return result;
}

}  // namespace penumbra::sync
