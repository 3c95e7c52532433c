#include "sync/jobs/watch_pass.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include <fmt/format.h>

#include "base/log.h"
#include "sync/reconcile/row_comparer.h"
#include "sync/scan/scan.h"
#include "sync/throttle/page_size.h"

namespace penumbra::sync {

namespace {

/// Seconds between two reads of a row whose end no read shows. Two of them fit into the promised minute.
constexpr std::int64_t kReadAgain = 30;

Checkpoint::TableName keyspace_and_table(const TableShape& shape) {
    return {shape.table().keyspace, shape.table().name};
}

bool loses_cells(const Evidence& evidence, const Checkpoint::TableName& name) {
    return evidence.observations->contains({Observation::Kind::cell_removal, name.first, name.second});
}

/// Whether a write of a dead process may have reached the row on only one cluster.
bool may_have_crashed_write(const WatchedScopes& scopes, routing::ScopeId id, const TableShape& shape,
                            const RowKey& key) {
    const auto scope = scopes.find(id);
    if (scope == scopes.end() || scope->second.crashed_at == 0) return false;
    const auto has_row = [&](const Extent& doubt) { return doubt.contains(keyspace_and_table(shape), key.token); };
    return std::ranges::any_of(scope->second.doubts, has_row);
}

using HasPending = decltype(WorkOptions::has_pending);

/// The watch learns of a new primary up to a second late, so a row waits for its pending writes to both clusters.
HasPending either(HasPending one, HasPending other) {
    return [one = std::move(one), other = std::move(other)](const OwedResync& row, std::int64_t appended_by) {
        return one(row, appended_by) || other(row, appended_by);
    };
}

std::size_t value_bytes(const RowImage& row) {
    std::size_t bytes = 0;
    for (const auto& cell : row.cells) bytes += cell.element.size() + cell.value.size();
    for (const auto& list : row.wholes) bytes += list.value.size();
    return bytes;
}

/// When the last cell of the row may have expired. Nothing if one of them stays.
std::optional<std::int64_t> last_expiry(const Evidence& evidence, const TableShape& shape, const RowImage& row) {
    const auto now = wall_seconds();
    std::int64_t last = now;
    bool stays = false, is_hidden = false;
    const auto note = [&](std::int64_t expires) {
        stays |= expires == 0;
        last = std::max(last, expires);
    };
    for (const auto& cell : row.cells) {
        is_hidden |= !cell.written;
        if (cell.written) note(cell.expires);
    }
    for (const auto& list : row.wholes) {
        is_hidden |= list.times.empty();
        for (const auto& element : list.times) note(element.expires);
    }
    if (is_hidden && !stays) {
        const auto is_seen = [&](Observation::Kind kind) {
            return evidence.observations->contains({kind, shape.table().keyspace, shape.table().name});
        };
        const bool may_expire = is_seen(Observation::Kind::collection_ttl) || is_seen(Observation::Kind::default_ttl);
        note(may_expire ? now + kReadAgain : 0);
    }
    return stays ? std::nullopt : std::optional(last + 1);
}

}  // namespace

routing::Side WatchPass::copied_side(routing::ScopeId id, const ReplayScope& scope) const {
    return options_.evidence.observations->copied_side(id, scope.shadow_since);
}

std::vector<ScopeGroup> WatchPass::groups_to_scan(const cql::Table& table) const {
    WatchedScopes scanned;
    // A scan reads the primary of its group.
    for (const auto& [id, result] : checks_) {
        auto& scope = scanned[id] = scopes_.at(id);
        scope.primary = copied_side(id, scope);
    }
    return groups_of(table, scanned, [](routing::ScopeId) { return true; });
}

WorkOptions WatchPass::work_options() const {
    WorkOptions options;
    options.attempts = 2;
    options.evidence = options_.evidence;
    options.budgets.push_back(options_.budget);
    return options;
}

Result<ShapePtr> WatchPass::shape_of(const ReplayScope& scope, const cql::Table& source,
                                     const cql::Table& target) const {
    const bool is_forward = scope.primary == routing::Side::source;
    return TableShape::make(is_forward ? source : target, is_forward ? target : source, scope.scope,
                            scope.tenant_column);
}

void WatchPass::enlist(routing::ScopeId id, const ReplayScope& scope, const cql::Table& table, bool is_swept) {
    // Only the end of a row requires the proof, so one scan for cell removals serves all migrations.
    if (!scope.is_proven && (!is_swept || id == routing::kDefaultScope)) return;
    const Checkpoint::TableName name(table.keyspace, table.name);
    if (!scope.scope.moves(table, scope.tenant_column)) {
        // A batch is recorded for each of its scopes.
        if (kind_ == Kind::removals) options_.evidence.cell_removals->take_rows(id, name, INT64_MAX, SIZE_MAX);
        return;
    }
    auto& record = *options_.evidence.key_only_rows;
    if (kind_ == Kind::recorded_rows && !record.has_keys(id, name)) return;
    if (kind_ == Kind::listing) {
        const bool is_unlisted = record.is_unlisted(id, name);
        if (!is_unlisted && !is_swept) return;
        findings_.has_unlisted_scope |= is_unlisted;
        record.begin_listing(id, name);
    }
    checks_[id].began_at = Shard::here().clock().wall_micros();
}

Task<bool> WatchPass::await_pending(StopSignal* stop) {
    constexpr Nanos kPatience = Seconds(15);  // longer than the resync of a counter
    const auto by = Deadline::in(Shard::here().clock(), kPatience);
    for (const auto& [id, result] : checks_) {
        const auto scope = scopes_.find(id);
        if (scope == scopes_.end()) continue;
        WorkOptions journal;
        options_.ask_journal(id, routing::other(scope->second.primary), journal);
        const auto is_replayed = [&journal, began = result.began_at] {
            const auto oldest = journal.oldest_owed();
            return oldest == 0 || oldest > began;
        };
        if (is_replayed()) continue;
        const bool in_time = co_await journal.replayed->wait_until(by, is_replayed, stop);
        if (!in_time) co_return false;
    }
    co_return true;
}

Task<Status> WatchPass::run(Checkpoint::TableName name, StopSignal* stop) {
    const auto source_schema = clusters_.source.schema();
    const auto target_schema = clusters_.target.schema();
    const auto* source = source_schema ? source_schema->table(name.first, name.second) : nullptr;
    const auto* target = target_schema ? target_schema->table(name.first, name.second) : nullptr;
    const auto method = kind_ == Kind::listing ? KeyOnlyRows::Method::scan : KeyOnlyRows::Method::keys;
    if (source == nullptr || target == nullptr) {
        const auto side = routing::to_string(source == nullptr ? routing::Side::source : routing::Side::target);
        const auto obstacle = fmt::format("the {} is down or lacks the table", side);
        for (const auto& scope : scopes_)
            options_.evidence.key_only_rows->note(scope.first, name, method, {0, obstacle});
        co_return ok();
    }
    auto& removals = *options_.evidence.cell_removals;
    const bool is_swept = kind_ == Kind::listing && removals.take_scan(name, wall_seconds());
    for (const auto& [id, scope] : scopes_) enlist(id, scope, *target, is_swept);
    // The scan would see a cell whose removal is pending.
    bool sees_removals = true;
    if (is_swept) sees_removals = co_await await_pending(stop);
    std::erase_if(checks_, [this](const auto& one) { return !scopes_.contains(one.first); });
    Status all = ok();
    if (kind_ == Kind::recorded_rows) {
        all = co_await check_recorded(source, target, stop);
    } else if (kind_ == Kind::removals) {
        all = co_await check_removals(source, target, stop);
    } else {
        const auto groups = groups_to_scan(*target);
        for (const auto& group : groups) {
            auto scanned = co_await scan(&group, source, target, stop);
            if (all) all = std::move(scanned);
        }
    }
    if (ended_ > 0) {
        Log("sync").info("removed copied rows that had expired on the other cluster",
                         {kv("table", target->cql_name()), kv("rows", ended_)});
    }
    if (is_swept && (!all || !sees_removals || stop->requested())) removals.add_scan(name, wall_seconds());
    if (stop->requested() || kind_ == Kind::removals) co_return all;
    for (auto& [id, result] : checks_) {
        if (!all && method == KeyOnlyRows::Method::scan) result.obstacle = all.error().what;
        options_.evidence.key_only_rows->note(id, name, method, std::move(result));
        note_guesses_over(id, name);
    }
    co_return all;
}

void WatchPass::note_guesses_over(routing::ScopeId id, const Checkpoint::TableName& name) const {
    const auto& evidence = options_.evidence;
    const auto& rows = *evidence.key_only_rows;
    const auto erase_if = [&](Observation::Kind kind, const auto& is_over) {
        const Observation guessed{kind, name.first, name.second, {}, id};
        if (id == routing::kDefaultScope || !evidence.observations->contains(guessed) || !is_over()) return;
        evidence.observations->erase(guessed);
        // A job on another shard may just have added one.
        if (!is_over()) evidence.observations->add(guessed, Shard::here().clock().wall_micros());
    };
    for (const auto side : routing::kSides)
        erase_if(Observation::guessed_markers_on(side), [&] { return !rows.may_have_guesses(id, name, side); });
    // No scan tells such a row from the others, so every recorded row counts.
    erase_if(Observation::Kind::guessed_markers_on_both, [&] { return !rows.may_have_rows(id, name); });
}

Task<Status> WatchPass::check_recorded(const cql::Table* source, const cql::Table* target, StopSignal* stop) {
    std::vector<Task<Status>> tasks;
    for (auto& [id, result] : checks_) {
        const auto& scope = scopes_.at(id);
        const auto shape = shape_of(scope, *source, *target);
        if (!shape) {
            result.obstacle = shape.error().what;
            continue;
        }
        auto keys = options_.evidence.key_only_rows->keys(id, *shape.value(), copied_side(id, scope));
        for (const auto on : routing::kSides)
            add_batches(&WatchPass::check, shape.value(), id, on, std::move(keys[static_cast<std::size_t>(on)]), stop,
                        tasks);
    }
    co_return co_await all_succeed(std::move(tasks));
}

Task<Status> WatchPass::check_removals(const cql::Table* source, const cql::Table* target, StopSignal* stop) {
    const Checkpoint::TableName name(target->keyspace, target->name);
    auto began = wall_seconds();
    for (bool has_more = true; has_more && !stop->requested();) {
        began = std::min(began, wall_seconds());  // A row that is added again must be due later.
        std::vector<Task<Status>> tasks;
        for (const auto& [id, result] : checks_) {
            const auto scope = scopes_.find(id);
            if (scope == scopes_.end() || !scope->second.is_proven) continue;
            auto keys = options_.evidence.cell_removals->take_rows(id, name, began, kKeysPerBatch * kBatchesAtOnce);
            if (keys.empty()) continue;
            const auto shape = shape_of(scope->second, *source, *target);
            if (!shape) {
                options_.evidence.cell_removals->add_scan(name, began);
                continue;
            }
            // A write of several scopes is recorded for each, and the table may have been created again.
            std::erase_if(keys, [&table = *shape.value()](const RowKey& key) {
                return key.clustering.size() != table.clustering().size() ||
                       table.is_foreign(key.partition, key.clustering);
            });
            add_batches(&WatchPass::read_removed, shape.value(), id, copied_side(id, scope->second), std::move(keys),
                        stop, tasks);
        }
        has_more = !tasks.empty();
        AWAIT_OK(all_succeed(std::move(tasks)));
    }
    co_return ok();
}

Task<Status> WatchPass::read_removed(ShapePtr shape, Work* work, routing::Side on, std::vector<RowKey> keys) {
    const auto& evidence = options_.evidence;
    const auto id = work->pair.scope_id;
    const auto name = keyspace_and_table(*shape);
    const auto read_later = [&](const RowKey& key) {
        evidence.cell_removals->add_row(id, name, key, wall_seconds() + 1, wall_seconds());
    };
    // The removal may not have reached the cluster yet.
    std::erase_if(keys, [&, &options = work->options](const RowKey& key) {
        const auto row = resync_of(*shape, key);
        const bool is_open = (options.has_pending && options.has_pending(row, INT64_MAX)) ||
                             (options.has_follow_up && options.has_follow_up(row));
        if (!is_open) return false;
        read_later(key);
        return true;
    });
    auto* const copy = &work->on(on);
    // The cells that stay may be large, so a batch is read in parts of about a megabyte.
    constexpr std::int32_t kFirstPart = 16;
    PageSize size(kKeysPerBatch, kFirstPart);
    std::vector<RowKey> key_only;
    for (auto next = keys.begin(); next != keys.end();) {
        const auto end = next + std::min<std::ptrdiff_t>(size.rows(), keys.end() - next);
        const std::vector<RowKey> part(next, end);
        co_await copy->reserve(part.size());
        const auto read = co_await read_neighbours(shape, copy, part, std::nullopt, &density_);
        copy->release(part.size());
        if (!read) {
            if (classify(read.error()) == Failure::passing) {
                std::ranges::for_each(keys, read_later);
            } else {
                evidence.cell_removals->add_scan(name, wall_seconds());
            }
            co_return fail(read.error());
        }
        std::size_t bytes = 0;
        for (const auto& row : read.value()) {
            const auto& key = *next++;
            if (!row) continue;
            bytes += value_bytes(*row);
            if (is_key_only(key, *row)) {
                key_only.push_back(key);
            } else if (const auto due = last_expiry(evidence, *shape, *row)) {
                evidence.cell_removals->add_row(id, name, key, *due, wall_seconds());
            }
        }
        size.came(part.size(), bytes);
    }
    if (key_only.empty()) co_return ok();
    // The next check of the recorded keys may be a minute away.
    record_key_only(evidence, id, *shape, key_only);
    co_return co_await check(std::move(shape), work, on, std::move(key_only));
}

Task<Status> WatchPass::scan(const ScopeGroup* group, const cql::Table* source, const cql::Table* target,
                             StopSignal* stop) {
    // A range read asks every node, also of an empty table.
    constexpr std::uint64_t kScanCostInRows = 250;
    co_await options_.budget->reserve(group->primary, kScanCostInRows, stop);
    const ReplayScope all{group->scope, group->tenant_column, 0, group->primary};
    CO_TRY(auto shape, shape_of(all, *source, *target));
    Work work(clusters_.pair_of(routing::kDefaultScope, all), work_options(), *stop);
    const auto handler = [this, group](SplitRun* run) { return search(run, group); };
    Scan rows(work, {.scanner = options_.scanner}, Reads::primary, handler);
    std::vector<ShapePtr> shapes(1, shape);
    co_return co_await rows.run(std::move(shapes));
}

Task<Status> WatchPass::search(SplitRun* run, const ScopeGroup* group) {
    auto& work = run->work;
    const auto& shape = run->split.shape;
    const auto& evidence = options_.evidence;
    const auto name = keyspace_and_table(*shape);
    const bool records_expiries = loses_cells(evidence, name);
    auto reader = run->read_primary();
    for (bool has_more = true; has_more;) {
        std::vector<RowKey> keys;
        while (keys.size() < kKeysPerBatch * kBatchesAtOnce) {
            if (!reader.has_row()) {
                AWAIT_VALUE(has_more, reader.fill());
                if (!has_more) break;
            }
            auto row = reader.take();
            if (is_key_only(row.key, row.image)) {
                keys.push_back(std::move(row.key));
            } else if (records_expiries && !row.key.is_static) {
                if (const auto due = last_expiry(evidence, *shape, row.image))
                    evidence.cell_removals->add_row(group->scope_of(*shape, row.key), name, row.key, *due,
                                                    wall_seconds());
            }
        }
        std::vector<Task<Status>> tasks;
        for (auto& [id, own] : group->by_scope(*shape, std::move(keys))) {
            // A scan cannot tell the copied rows from later ones.
            std::optional<KeyOnlyRows::Guess> guess;
            if (evidence.key_only_rows->is_unlisted(id, name) &&
                evidence.observations->holds_for(Observation::guessed_markers_on(group->primary), name.first,
                                                 name.second, id))
                guess = {group->primary};
            auto left_out = record_key_only(evidence, id, *shape, std::move(own), guess);
            add_batches(&WatchPass::check, shape, id, group->primary, std::move(left_out), &work.stop, tasks);
        }
        AWAIT_OK(all_succeed(std::move(tasks)));
    }
    run->close(reader, work.pair.primary);
    co_return ok();
}

void WatchPass::add_batches(Step step, const ShapePtr& shape, routing::ScopeId id, routing::Side on,
                            std::vector<RowKey> keys, StopSignal* stop, std::vector<Task<Status>>& tasks) {
    for (std::size_t begin = 0; begin < keys.size(); begin += kKeysPerBatch) {
        const auto some = std::span(keys).subspan(begin, std::min(kKeysPerBatch, keys.size() - begin));
        std::vector<RowKey> batch(std::make_move_iterator(some.begin()), std::make_move_iterator(some.end()));
        tasks.push_back(run_batch(step, shape, id, on, std::move(batch), stop));
    }
}

Task<Status> WatchPass::run_batch(Step step, ShapePtr shape, routing::ScopeId id, routing::Side on,
                                  std::vector<RowKey> keys, StopSignal* stop) {
    co_await batches_.take(1);
    Status checked = ok();
    if (const auto found = scopes_.find(id); found != scopes_.end() && found->second.is_proven && !stop->requested()) {
        const auto& scope = found->second;
        auto options = work_options();
        options.budgets.push_back(options_.scanner->budget());
        options.writes_in_flight = kKeysPerBatch;
        options_.ask_journal(id, routing::other(scope.primary), options);
        if (options.has_pending) {
            WorkOptions reversed;
            options_.ask_journal(id, scope.primary, reversed);
            options.has_pending = either(std::move(options.has_pending), std::move(reversed.has_pending));
        }
        Work work(clusters_.pair_of(id, scope), std::move(options), *stop);
        std::ranges::sort(keys, [&](const RowKey& a, const RowKey& b) { return std::is_lt(shape->compare(a, b)); });
        checked = co_await (this->*step)(std::move(shape), &work, on, std::move(keys));
        if (!checked) checks_[id].obstacle = checked.error().what;
    } else if (kind_ == Kind::removals) {
        for (auto& key : keys)
            options_.evidence.cell_removals->add_row(id, keyspace_and_table(*shape), std::move(key), wall_seconds() + 1,
                                                     wall_seconds());
    }
    batches_.give(1);
    co_return checked;
}

Task<Status> WatchPass::check(ShapePtr shape, Work* work, routing::Side on, std::vector<RowKey> keys) {
    auto* const original = &work->on(routing::other(on));
    const auto id = work->pair.scope_id;

    // A retry may end the rejection while these rows are read.
    const bool had_rejected = has_rejected(id, on);
    co_await original->reserve(keys.size());
    auto read = co_await read_neighbours(shape, original, keys, std::nullopt, &density_);
    original->release(keys.size());
    CO_TRY(const auto originals, std::move(read));
    std::vector<RowKey> absent;
    for (std::size_t i = 0; i < keys.size(); ++i) {
        if (!originals[i]) absent.push_back(std::move(keys[i]));
    }
    if (absent.empty()) co_return ok();

    // The idle budget limits the search. A row ends only once.
    std::erase(work->options.budgets, options_.budget);
    AWAIT_VALUE(const auto copies, read_neighbours(shape, &work->on(on), absent, std::nullopt, &density_));
    std::vector<RowKey> expired, gone;
    for (std::size_t i = 0; i < absent.size(); ++i) {
        if (copies[i] && !is_key_only(absent[i], *copies[i])) continue;
        (copies[i] ? expired : gone).push_back(std::move(absent[i]));
    }
    options_.evidence.key_only_rows->remove(id, *shape, gone);
    const auto count = expired.size();
    findings_.has_expired_rows |= count > 0;
    RowMarkers markers(*work);
    const auto ends = co_await markers.end(shape, std::move(expired), on);
    checks_[id].rows += ends ? ends.value().waiting.size() : count;
    if (!ends) co_return fail(ends.error());
    if (!ends.value().waiting.empty()) checks_[id].obstacle = ends.value().obstacle;
    co_return co_await take_ends(shape, work, on, &ends.value(), had_rejected || has_rejected(id, on));
}

bool WatchPass::has_rejected(routing::ScopeId id, routing::Side on) const {
    return options_.has_rejected && options_.has_rejected(id, on);
}

Task<Status> WatchPass::take_ends(ShapePtr shape, Work* work, routing::Side on, const RowMarkers::Ends* ends,
                                  bool had_rejected) {
    const auto id = work->pair.scope_id;
    const auto& table = shape->table();
    auto& record = *options_.evidence.key_only_rows;
    auto& observations = *options_.evidence.observations;
    const auto is_guess = [&](const RowKey& key) { return record.guess_of(id, *shape, key).has_value(); };
    const auto may_have_lost_delete = [&](const RowKey& key) {
        return on != work->pair.primary &&
               options_.evidence.losses->may_have_lost(on, id, keyspace_and_table(*shape), key.token);
    };
    // A DELETE that timed out, was rejected or was in flight at a crash may have reached only one cluster.
    const auto shows_ttl = [&](const RowKey& key) {
        const auto& has_follow_up = work->options.has_follow_up;
        return is_guess(key) && !had_rejected && !(has_follow_up && has_follow_up(resync_of(*shape, key))) &&
               !may_have_crashed_write(scopes_, id, *shape, key) && !may_have_lost_delete(key);
    };
    const bool has_removals = loses_cells(options_.evidence, keyspace_and_table(*shape));
    if (has_removals) {
        if (!ends->ended.empty()) options_.ended(id, shape->cql_name());
    } else if (std::ranges::any_of(ends->ended, shows_ttl)) {
        observations.add({Observation::Kind::marker_ttl, table.keyspace, table.name}, work->wall_micros());
    }
    ended_ += ends->ended.size();
    record.remove(id, *shape, ends->ended);

    // A repair may have left these out: see RowMarkers::has_probably_expired().
    // In an unlisted table, that includes the rows whose keys did not fit into the record.
    const bool is_any_guess =
        record.is_unlisted(id, keyspace_and_table(*shape)) &&
        observations.holds_for(Observation::guessed_markers_on(on), table.keyspace, table.name, id);
    std::vector<OwedResync> missing;
    for (const auto& key : ends->newer) {
        if (on == work->pair.primary && (is_any_guess || is_guess(key))) missing.push_back(resync_of(*shape, key));
        // A resync may have written the marker a moment ago.
        if (on != work->pair.primary && has_removals)
            options_.evidence.cell_removals->add_row(id, keyspace_and_table(*shape), key, wall_seconds() + kReadAgain,
                                                     wall_seconds());
    }
    record.remove(id, *shape, ends->newer);
    for (auto& row : missing) AWAIT_OK(options_.resync(id, routing::other(on), std::move(row)));
    co_return ok();
}

}  // namespace penumbra::sync
