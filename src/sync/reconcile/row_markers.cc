#include "sync/reconcile/row_markers.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <ranges>

#include <fmt/format.h>

#include "sync/evidence/shadow_values.h"
#include "sync/io/row_stream.h"
#include "sync/io/truncation.h"
#include "sync/reconcile/element_expiry.h"
#include "sync/reconcile/row_comparer.h"
#include "sync/rows/row_writes.h"

namespace penumbra::sync {

namespace {

/// A client's write of a moment ago may carry the time of a clock that is behind.
constexpr std::int64_t kStillMoving = 10'000'000;
constexpr std::size_t kLastAttempt = marker_times(0).size() - 1;

/// Returns whether a deletion may have the timestamp at which shadowing began. A job waits for that: the row may be
/// left from an earlier move, and a switch may follow the verify at once.
Task<bool> outwait_guesses(Work* work) {
    const auto left = [work] { return Micros(work->pair.unknown_timestamp + kStillMoving - work->wall_micros()); };
    if (left() > Micros(0) && work->is_job()) co_await sleep(std::min(left(), Micros(kStillMoving)), &work->stop);
    co_return left() <= Micros(0);
}

bool is_bare(const std::optional<RowImage>& row) {
    return row && row->cells.empty() && row->wholes.empty();
}

/// Moves the keys whose index matches.
void move_keys(std::vector<RowKey>& from, std::vector<RowKey>& to, const auto& matches) {
    auto all = std::exchange(from, {});
    for (std::size_t i = 0; i < all.size(); ++i) (matches(i, all[i]) ? to : from).push_back(std::move(all[i]));
}

void postpone_all(std::vector<RowKey>& keys, RowMarkers::Ends& ends, std::string obstacle) {
    std::ranges::move(keys, std::back_inserter(ends.waiting));
    keys.clear();
    ends.obstacle = std::move(obstacle);
}

using MarkerExpiries = std::map<RowKey, std::int64_t, KeyOnlyRows::KeyOrder>;

Task<Status> write_markers(Work& work, const ShapePtr& shape, const std::vector<RowKey>& keys,
                           const MarkerExpiries& expiries, std::int64_t at) {
    WriteTimes times{work.wall_seconds(), work.pair.unknown_timestamp, at};
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (const auto& key : keys) {
        work.note_guess(key, at);
        const auto known = expiries.find(key);
        times.marker_expires = known == expiries.end() ? 0 : known->second;
        for (auto& write : plan_writes(*shape, key, {}, Marker::by_insert, times).writes)
            writes->push_back({shape, key, std::move(write)});
    }
    return work.to.write_all(std::move(writes));
}

/// TimeWindowCompactionStrategy is made for rows that expire.
bool suggests_marker_ttl(const Observations& observations, const cql::Table& table) {
    const auto compaction = table.options.find("compaction");
    return table.default_ttl > 0 ||
           observations.contains({Observation::Kind::default_ttl, table.keyspace, table.name}) ||
           (compaction != table.options.end() && compaction->second.find("TimeWindow") != std::string::npos);
}

}  // namespace

std::vector<RowKey> record_key_only(const Evidence& evidence, routing::ScopeId scope, const TableShape& shape,
                                    std::vector<RowKey> keys, std::optional<KeyOnlyRows::Guess> guess) {
    const auto& table = shape.table();
    if (keys.empty() || table.is_counter || table.compact != cql::Compact::no) return {};
    const auto now = Shard::here().clock().wall_micros();
    auto& observations = *evidence.observations;
    auto left_out = evidence.key_only_rows->add(scope, shape, std::move(keys), now, guess);
    observations.add({Observation::Kind::key_only_rows, table.keyspace, table.name}, now);
    if (!guess) return left_out;
    observations.add({Observation::guessed_markers_on(guess->side), table.keyspace, table.name, {}, scope}, now);
    if (suggests_marker_ttl(observations, table))
        observations.add({Observation::Kind::marker_ttl, table.keyspace, table.name}, now);
    return left_out;
}

bool RowMarkers::may_be_guess(const TableShape& shape, const RowKey& key, routing::Side side) const {
    const auto& evidence = work_.options.evidence;
    const auto& table = shape.table();
    const auto id = work_.pair.scope_id;
    if (const auto guess = evidence.key_only_rows->guess_of(id, shape, key)) return guess->side == side;
    return side == work_.options.copied_side && evidence.key_only_rows->is_unlisted(id, {table.keyspace, table.name}) &&
           evidence.observations->holds_for(Observation::guessed_markers_on(side), table.keyspace, table.name, id);
}

void RowMarkers::record_guesses(const TableShape& shape, std::vector<RowKey> keys, std::int64_t timestamp) const {
    const auto& evidence = work_.options.evidence;
    const auto primary = work_.pair.primary;
    const auto lacks_original = [&](const RowKey& key) {
        return work_.options.may_have_copied_primary || may_be_guess(shape, key, primary);
    };
    const bool is_on_both = std::ranges::any_of(keys, lacks_original);
    record_key_only(evidence, work_.pair.scope_id, shape, std::move(keys),
                    KeyOnlyRows::Guess{routing::other(primary), timestamp});
    if (!is_on_both) return;
    const auto& table = shape.table();
    evidence.observations->add(
        {Observation::Kind::guessed_markers_on_both, table.keyspace, table.name, {}, work_.pair.scope_id},
        work_.wall_micros());
}

bool RowMarkers::is_read(const TableShape& shape, const RowKey& key, const RowImage& row) const {
    if (!row.marker_expires) return false;
    // A guess on the primary looks permanent.
    return *row.marker_expires != 0 ||
           !(work_.options.may_have_copied_primary || may_be_guess(shape, key, work_.pair.primary));
}

bool RowMarkers::may_have_guesses(const TableShape& shape) const {
    const auto& options = work_.options;
    const auto& table = shape.table();
    const auto& seen = *options.evidence.observations;
    const auto has_guesses = [&](routing::Side side) {
        return seen.holds_for(Observation::guessed_markers_on(side), table.keyspace, table.name, work_.pair.scope_id) ||
               !shows_markers(options.evidence, work_.on(side).session(), table);
    };
    return options.is_preloaded || options.may_have_copied_primary ||
           std::ranges::any_of(routing::kSides, has_guesses) ||
           seen.contains({Observation::Kind::cell_removal, table.keyspace, table.name});
}

std::optional<routing::Side> RowMarkers::may_have_ended(const TableShape& shape, const RowKey& key,
                                                        const std::optional<RowImage>& primary,
                                                        const std::optional<RowImage>& shadow) const {
    const auto& options = work_.options;
    if (!options.copied_side || key.is_static || shape.table().is_counter || !may_end_soon(primary, shadow))
        return std::nullopt;
    const auto side = primary ? work_.pair.primary : routing::other(work_.pair.primary);
    using enum WorkOptions::Expiry;
    if (!primary && options.expiry == of_guesses) return std::nullopt;
    if (options.key_only_expires && options.key_only_expires(shape, key) != 0) return std::nullopt;
    const bool takes_any_copy = options.expiry == anywhere || (options.expiry == on_primary && primary);
    const bool may_end = may_be_guess(shape, key, side) || (takes_any_copy && side == options.copied_side);
    return may_end ? std::optional(side) : std::nullopt;
}

Task<Result<bool>> RowMarkers::may_have_outlived(ShapePtr shape, const RowKey* key, routing::Side on,
                                                 routing::Side copied_side) {
    if (on != copied_side && !may_be_guess(*shape, *key, on)) co_return false;
    on_ = on;
    co_return co_await other_remembers(std::move(shape));
}

bool RowMarkers::has_probably_expired(const TableShape& shape, const RowKey& key, routing::Side on) const {
    const Observation expires{Observation::Kind::marker_ttl, shape.table().keyspace, shape.table().name};
    return may_be_guess(shape, key, on) && work_.options.evidence.observations->contains(expires);
}

bool RowMarkers::may_end_soon(const std::optional<RowImage>& primary, const std::optional<RowImage>& shadow) {
    return (is_bare(primary) && !shadow) || (is_bare(shadow) && !primary);
}

Task<Result<std::vector<RowKey>>> RowMarkers::missing(ShapePtr shape, std::vector<RowKey> keys) {
    std::vector<RowKey> out;
    for (std::size_t begin = 0; begin < keys.size(); begin += work_.options.writes_in_flight) {
        const auto count = std::min(work_.options.writes_in_flight, keys.size() - begin);
        std::vector<std::optional<RowImage>> rows(count);
        std::vector<Task<Status>> reads;
        reads.reserve(count);
        for (std::size_t i = 0; i < count; ++i)
            reads.push_back(read_row(shape, &work_.to, &keys[begin + i], &rows[i], std::nullopt));
        AWAIT_OK(all_succeed(std::move(reads)));
        for (std::size_t i = 0; i < count; ++i) {
            if (!rows[i]) out.push_back(std::move(keys[begin + i]));
        }
    }
    co_return out;
}

Task<Status> RowMarkers::begin(ShapePtr shape, std::vector<RowItem> rows) {
    std::vector<RowKey> keys;
    MarkerExpiries expiries;
    for (auto& row : rows) {
        if (is_read(*shape, row.key, row.image)) {
            expiries.emplace(std::move(row.key), *row.image.marker_expires);
        } else {
            keys.push_back(std::move(row.key));
        }
    }
    // A missing original may have expired. The search or a verify decides that, and a repeated copy ends no doubt.
    std::erase_if(keys, [&](const RowKey& key) {
        return work_.options.repeats_copy && has_probably_expired(*shape, key, work_.pair.primary);
    });
    // A copy after a switch must not replace an original by its guess, which lacks the TTL.
    std::vector<RowKey> guesses;
    move_keys(keys, guesses,
              [&](std::size_t /*index*/, const RowKey& key) { return may_be_guess(*shape, key, work_.pair.primary); });
    AWAIT_VALUE(guesses, missing(shape, std::move(guesses)));
    std::ranges::move(guesses, std::back_inserter(keys));
    record_guesses(*shape, keys);
    keys.append_range(std::views::keys(expiries));
    // A marker from files or from an earlier move would hide a lower one, and end the row by a TTL that may be out of
    // date.
    const auto highest = work_.pair.unknown_timestamp;
    if (work_.options.is_preloaded) {
        AWAIT_OK(write_markers(work_, shape, keys, expiries, highest));
        co_return ok();
    }
    if (work_.options.evidence.observations->contains(
            {Observation::Kind::marker_ttl, shape->table().keyspace, shape->table().name})) {
        AWAIT_VALUE(auto absent, missing(shape, keys));
        std::vector<RowKey> present;
        for (auto next = absent.begin(); auto& key : keys) {
            if (next != absent.end() && std::is_eq(shape->compare(*next, key))) {
                ++next;
            } else {
                present.push_back(std::move(key));
            }
        }
        AWAIT_OK(write_markers(work_, shape, present, expiries, highest));
        keys = std::move(absent);
    }
    for (const auto at : marker_times(highest)) {
        if (keys.empty()) co_return ok();
        AWAIT_OK(write_markers(work_, shape, keys, expiries, at));
        AWAIT_VALUE(keys, missing(shape, std::move(keys)));
    }
    co_return ok();  // what is still missing was deleted since: the clients' deletion is on both clusters
}

Task<Status> RowMarkers::fill_gaps(ShapePtr shape, const std::vector<RowItem>* rows) {
    for (auto row = rows->begin(); row != rows->end();) {
        std::vector<Task<Status>> tasks;
        for (; row != rows->end() && tasks.size() < work_.options.writes_in_flight; ++row) {
            const auto& cells = row->image.cells;
            const auto earliest = std::ranges::min_element(
                cells, {}, [](const CellImage& cell) { return cell.written.value_or(INT64_MAX); });
            if (!row->key.is_static && earliest != cells.end() && earliest->written > work_.pair.unknown_timestamp)
                tasks.push_back(fill_gap(shape, &*row, &*earliest));
        }
        AWAIT_OK(all_succeed(std::move(tasks)));
    }
    co_return ok();
}

Task<Status> RowMarkers::fill_gap(ShapePtr shape, const RowItem* row, const CellImage* earliest) {
    const auto* key = &row->key;
    std::optional<RowImage> shadow;
    AWAIT_OK(read_row(shape, &work_.to, key, &shadow, std::nullopt));
    // A marker with a TTL must not replace one that the shadow may have without.
    if (shadow && (shadow->newest() >= earliest->written || earliest->expires != 0)) co_return ok();
    WriteTimes times{work_.wall_seconds(), work_.pair.unknown_timestamp};
    times.marker_expires = row->image.marker_expires;
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (auto& write : plan_writes(*shape, *key, {earliest}, Marker::by_insert, times).writes)
        writes->push_back({shape, *key, std::move(write)});
    co_return co_await work_.to.write_all(std::move(writes));
}

std::int64_t RowMarkers::deletion_time(const TableShape& shape, const RowKey& key, std::size_t attempt) const {
    const auto guess = work_.options.evidence.key_only_rows->guess_of(work_.pair.scope_id, shape, key);
    auto until = work_.wall_micros() - kStillMoving;
    // No marker of a copy is later, and every marker of a shadowed client write is.
    if (is_on_primary()) until = std::min(until, work_.pair.unknown_timestamp);
    if (guess && guess->side == on_) until = std::max(until, guess->timestamp);
    return marker_times(until)[attempt];
}

Task<Result<RowMarkers::Ends>> RowMarkers::end(ShapePtr shape, std::vector<RowKey> keys, routing::Side on) {
    on_ = on;
    Ends ends;
    if (is_on_primary() && !may_have_guesses(*shape)) {
        ends.newer = std::move(keys);
        co_return ends;
    }
    leave_interrupted(*shape, keys, ends);
    bool is_saved = false;
    bool reaches_every_guess = true;
    // A row that survives a deletion may have been inserted again, so each timestamp needs new evidence.
    for (std::size_t attempt = 0; attempt <= kLastAttempt && !keys.empty(); ++attempt) {
        if (attempt == kLastAttempt) reaches_every_guess = co_await outwait_guesses(&work_);
        for (const auto& key : keys) {
            if (const auto at = deletion_time(*shape, key, attempt); at > work_.pair.unknown_timestamp)
                work_.raise_floor(key, at);
        }
        AWAIT_OK(await_writes(shape, &keys, &ends));
        const auto read_at = work_.wall_micros();
        AWAIT_OK(confirm_absence(shape, &keys, &ends));
        if (attempt == 0 && !keys.empty()) {
            AWAIT_OK(confirm_presence(shape, &keys, &ends));
        }
        if (keys.empty()) break;
        AWAIT_VALUE(const auto purpose, authorize(shape, read_at, &keys, &ends));
        if (!purpose) break;
        if (!std::exchange(is_saved, true)) {
            AWAIT_OK(save_for_undo(shape, &keys));
        }
        AWAIT_OK(delete_at(shape, *purpose, attempt, &keys, &ends));
    }
    // A marker that the copy wrote over a tombstone is as young as the shadowing, and outlasts an earlier deletion.
    if (!reaches_every_guess && !keys.empty()) postpone_all(keys, ends, "shadowing has just begun");
    ends.newer = std::move(keys);
    work_.report.markers_ended += ends.ended.size();
    work_.report.markers_left += ends.newer.size() + ends.waiting.size();
    co_return ends;
}

/// A DELETE that was in flight at a crash may have reached only the shadow. Ending the copied rows would apply a part
/// of it to the primary. The verify after the crash restores the rows on the shadow instead.
void RowMarkers::leave_interrupted(const TableShape& shape, std::vector<RowKey>& keys, Ends& ends) const {
    const auto& evidence = work_.options.evidence;
    const Extent::TableName name(shape.table().keyspace, shape.table().name);
    const auto is_seen = [&](Observation::Kind kind) {
        return evidence.observations->contains({kind, name.first, name.second});
    };
    const bool has_rows_that_end = is_seen(Observation::Kind::marker_ttl) || is_seen(Observation::Kind::cell_removal);
    if (!is_on_primary() || has_rows_that_end) return;
    std::vector<RowKey> interrupted;
    move_keys(keys, interrupted, [&](std::size_t, const RowKey& key) {
        return evidence.losses->was_interrupted(work_.pair.scope_id, name, key.token);
    });
    if (!interrupted.empty()) postpone_all(interrupted, ends, "a DELETE may have been in flight at a crash");
}

/// Afterwards, each write that one cluster has shown of the remaining keys is on the other too.
Task<Status> RowMarkers::await_writes(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends) {
    constexpr Nanos kPatience = Seconds(1);
    std::vector<Place::Part> partitions;
    partitions.reserve(keys->size());
    for (const auto& key : *keys) partitions.push_back({key.token});
    const auto& table = shape->table();
    const auto place = std::make_shared<const Place>(table.keyspace, table.name, std::move(partitions));
    AWAIT_OK(work_.settle_requests(place));
    const auto& options = work_.options;
    if (!options.has_pending) co_return ok();
    const auto appended_by = work_.wall_micros();
    const auto is_pending = [&](const RowKey& key) { return options.has_pending(resync_of(*shape, key), appended_by); };
    const auto by = Deadline::in(Shard::here().clock(), kPatience);
    auto awaited = keys->begin();
    while (options.replayed != nullptr && !work_.stop.requested() && !by.passed(Shard::here().clock().now())) {
        const auto seen = options.replayed->version();
        awaited = std::find_if(awaited, keys->end(), is_pending);
        if (awaited == keys->end()) co_return ok();
        co_await options.replayed->wait(seen, by, &work_.stop);
    }
    std::vector<RowKey> pending;
    move_keys(*keys, pending, [&](std::size_t, const RowKey& key) { return is_pending(key); });
    if (!pending.empty()) postpone_all(pending, *ends, "their writes are pending");
    co_return ok();
}

Task<Status> RowMarkers::confirm_absence(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends) {
    AWAIT_VALUE(const auto rows,
                read_neighbours(shape, &work_.on(routing::other(on_)), *keys, std::nullopt, &density_));
    move_keys(*keys, ends->changed, [&](std::size_t i, const RowKey&) { return rows[i].has_value(); });
    co_return ok();
}

/// A client's DELETE reaches the clusters one after the other. That is no expiry.
Task<Status> RowMarkers::confirm_presence(ShapePtr shape, std::vector<RowKey>* keys, Ends* ends) {
    AWAIT_VALUE(const auto rows, read_neighbours(shape, &work_.on(on_), *keys, std::nullopt, &density_));
    move_keys(*keys, ends->changed, [&](std::size_t i, const RowKey&) { return !is_bare(rows[i]); });
    co_return ok();
}

Task<Result<std::optional<WritePurpose>>> RowMarkers::authorize(ShapePtr shape, std::int64_t read_at,
                                                                std::vector<RowKey>* keys, Ends* ends) {
    std::optional purpose = WritePurpose::repair(work_.pair.scope_id, on_);
    if (is_on_primary() || work_.options.expiry != WorkOptions::Expiry::anywhere) {
        const auto other = routing::to_string(routing::other(on_));
        AWAIT_VALUE(const bool remembers, other_remembers(shape));
        if (!remembers) {
            ends->is_truncated = true;
            postpone_all(*keys, *ends, fmt::format("the table was truncated only on the {}", other));
            co_return std::nullopt;
        }
        const auto expiry = co_await work_.options.evidence.guard->expiry(work_.pair.scope_id, on_, read_at);
        if (!expiry) {
            postpone_all(*keys, *ends, fmt::format("the {} is not verified", other));
            co_return std::nullopt;
        }
        // A deletion for the shadow can remove a client's marker, so it must not reach a cluster that has taken over.
        if (is_on_primary()) purpose = expiry;
    }
    const RowWriter writer(work_.on(on_).session(), *purpose, work_.options, work_.stop, work_.report);
    move_keys(*keys, ends->waiting, [&](std::size_t, const RowKey& key) {
        const bool is_trusted = work_.options.evidence.losses->is_checked(work_.pair.primary, shape->table().keyspace,
                                                                          TokenRange::of(key.token)) &&
                                work_.limit_of(*shape, key) == Treatment::overwrite;
        const auto allowed = is_trusted ? writer.may_write(*shape, key) : Status(fail(held_back(work_.pair.primary)));
        if (!allowed) ends->obstacle = allowed.error().what;
        return !allowed;
    });
    if (keys->empty()) purpose.reset();
    co_return purpose;
}

Task<Status> RowMarkers::delete_at(ShapePtr shape, WritePurpose purpose, std::size_t attempt, std::vector<RowKey>* keys,
                                   Ends* ends) {
    RowWriter writer(work_.on(on_).session(), purpose, work_.options, work_.stop, work_.report);
    if (is_on_primary()) writer.ask(work_.options.all_replicas);
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (const auto& key : *keys) {
        const auto at = deletion_time(*shape, key, attempt);
        if (attempt == kLastAttempt) work_.options.evidence.floors->add_stray(on_, key.token, at, work_.wall_micros());
        writes->push_back({shape, key, plan_row_delete(*shape, key, at)});
    }
    const auto refused_before = work_.report.refused;
    AWAIT_OK(writer.write_all(std::move(writes), RowWriter::Together::yes));
    AWAIT_VALUE(const auto rows, read_neighbours(shape, &writer, *keys, std::nullopt, &density_));
    auto deleted = std::exchange(*keys, {});
    for (std::size_t i = 0; i < deleted.size(); ++i)
        (!rows[i] ? ends->ended : is_bare(rows[i]) ? *keys : ends->changed).push_back(std::move(deleted[i]));
    if (work_.report.refused > refused_before)
        postpone_all(*keys, *ends, fmt::format("the {} rejects their deletion", routing::to_string(on_)));
    co_return ok();
}

Task<Status> RowMarkers::save_for_undo(ShapePtr shape, const std::vector<RowKey>* keys) {
    auto* undo = work_.options.evidence.undo;
    if (!undo) co_return ok();
    const std::vector<CellDifference> whole_row(1, {DifferenceKind::extra});
    std::vector<UndoEntry> entries;
    for (const auto& key : *keys) {
        auto made = undo_entries(*shape, key, {}, whole_row, on_);
        CO_TRY(auto of_row, std::move(made));
        std::ranges::move(of_row, std::back_inserter(entries));
    }
    auto saved = co_await undo->save(work_.pair.scope_id, std::move(entries), UndoLog::Need::expendable);
    CO_TRY(std::move(saved));
    work_.report.saved_for_undo += keys->size();
    co_return ok();
}

Task<Result<bool>> RowMarkers::other_remembers(ShapePtr shape) {
    const std::pair name(on_, shape->cql_name());
    if (const auto known = remembers_.find(name); known != remembers_.end()) co_return known->second;
    AWAIT_VALUE(const auto other, truncated_at(&work_.on(routing::other(on_)), shape));
    const auto& pair = work_.pair;
    const auto since = std::max(pair.unknown_timestamp, pair.all_read_since);
    bool remembers = !other || *other < since / 1000;
    if (!remembers) {
        AWAIT_VALUE(const auto own, truncated_at(&work_.on(on_), shape));
        remembers = own && *own > *other - kOneTruncate;
    }
    remembers_[name] = remembers;
    co_return remembers;
}

Task<Result<std::optional<std::int64_t>>> RowMarkers::truncated_at(Requester* side, const ShapePtr& shape) {
    const auto select = [side](std::string text, std::vector<cql::Cell> values) {
        return side->read(std::move(text), std::move(values), {}, 0, cql::Consistency::one);
    };
    const auto& table = shape->table();
    AWAIT_VALUE(const auto of_node, last_truncation(select, side->session().is_scylla(), table.keyspace, table.name));
    KnownTruncations known;
    co_await known.ask_all_nodes(side->session());
    const auto of_any = known.of(side->session(), table.keyspace, table.name);
    co_return of_any > of_node.value_or(0) ? std::optional(of_any) : of_node;
}

}  // namespace penumbra::sync
