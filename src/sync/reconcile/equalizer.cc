#include "sync/reconcile/equalizer.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "cql/types/token.h"
#include "cql/types/value.h"
#include "sync/evidence/shadow_values.h"
#include "sync/pending/coverage.h"

namespace penumbra::sync {

namespace {

/// As long as servers themselves try.
constexpr Nanos kHeldRequest = Seconds(5);

std::vector<const CellImage*> all_cells(const RowImage& row) {
    std::vector<const CellImage*> cells;
    for (const auto& cell : row.cells) cells.push_back(&cell);
    return cells;
}

/// A verify ignores a cell that is about to expire. A resync must not: the cell may be a lock that was just taken or
/// released. It ignores only cells that have expired.
DiffLimits limits_for(Fix fix, const WorkOptions& options, DiffLimits limits) {
    const bool is_verify = fix != Fix::repair || options.newer_since;
    if (!is_verify) limits.now_seconds -= limits.tolerance_seconds;
    return limits;
}

OwedResync covered_row(const TableShape& shape, const RowKey& key) {
    return {.keyspace = shape.table().keyspace,
            .table = shape.table().name,
            .partition_key = key.partition,
            .clustering = key.clustering};
}

std::string whole_text(const TableShape& shape, const WholeImage* whole) {
    if (whole == nullptr) return "";
    auto text = cql::to_text(*shape.column(whole->column).type, BytesView(whole->value));
    return text.size() > 200 ? text.substr(0, 200) + "…" : text;
}

}  // namespace

/// The same run with other options. Its report is a part of that one.
struct Equalizer::UnderHold {
    UnderHold(const Work& run, Seconds tolerance, Fix fix)
        : work(run.pair, options_of(run.options), run.stop), equalizer(work, tolerance, fix) {}
    static WorkOptions options_of(WorkOptions options) {
        options.under_hold = true;
        options.request_timeout = std::min(options.request_timeout, kHeldRequest);
        options.done.clear();
        return options;
    }
    Work work;
    Equalizer equalizer;
};

Equalizer::Equalizer(Work& work, Seconds tolerance, Fix fix)
    : work_(work), markers_(work), tolerance_(tolerance.count()), fix_(fix) {}
Equalizer::~Equalizer() = default;

std::vector<cql::Token> Equalizer::partitions_of(const std::vector<Suspect>& suspects) {
    std::vector<cql::Token> partitions;
    for (const auto& suspect : suspects) partitions.push_back(cql::murmur3_token(suspect.key.partition));
    return partitions;
}

Task<Status> Equalizer::hold_once(PlacePtr place, ShapePtr shape, Suspects suspects, Held held) {
    if (idle_holders_.empty()) idle_holders_.push_back(std::make_unique<UnderHold>(work_, Seconds(tolerance_), fix_));
    auto holder = std::move(idle_holders_.back());
    idle_holders_.pop_back();
    holder->work.options.hold = place;
    std::function<Task<Status>()> body = [equalizer = &holder->equalizer, shape, suspects, held] {
        equalizer->held_at_ = next_effect_sequence();
        return held(equalizer, shape, suspects);
    };
    auto done = co_await work_.under_hold(std::move(place), body);
    work_.report.add(std::exchange(holder->work.report, {}));
    idle_holders_.push_back(std::move(holder));
    co_return done;
}

Task<Status> Equalizer::hold(ShapePtr shape, Suspects suspects, Held held) {
    constexpr std::size_t kExpiries = 10;
    const bool is_job = work_.options.note != nullptr;
    WaitNote::Wait wait(work_.options.note);
    for (std::size_t failures = 0, expiries = 0;;) {
        const auto place =
            std::make_shared<const Place>(shape->table().keyspace, shape->table().name, partitions_of(*suspects));
        auto done = co_await hold_once(place, shape, suspects, held);
        if (done || classify(done.error()) != Failure::passing) co_return done;
        if (!place->is_expired()) {
            if (!is_job || ++failures >= work_.options.attempts) co_return done;
        } else if (++expiries >= kExpiries) {
            if (!is_job) co_return done;
            wait.say("rows that clients keep writing take longer than background.max-hold; raise it");
        }
        auto answered = co_await read_both(shape, suspects);
        CO_TRY(std::move(answered));
        if (expiries > 0 && suspects->size() > 1) break;
    }
    // Fewer rows take less time.
    const auto middle = suspects->begin() + std::ssize(*suspects) / 2;
    const auto rest = std::make_shared<std::vector<Suspect>>(middle, suspects->end());
    suspects->erase(middle, suspects->end());
    auto done = co_await hold(shape, suspects, held);
    if (done) done = co_await hold(shape, rest, held);
    std::ranges::move(*rest, std::back_inserter(*suspects));
    co_return done;
}

Task<Status> Equalizer::cover(ShapePtr shape, Suspects suspects, Task<Status> writing) {
    auto* coverage = work_.options.evidence.coverage;
    Coverage::Rows rows{routing::other(work_.pair.primary), work_.pair.scope_id, held_at_};
    if (coverage && coverage->is_needed(rows.shadow, rows.scope)) {
        for (const auto& suspect : *suspects) rows.rows.push_back(covered_row(*shape, suspect.key));
        co_await coverage->begin(rows);
    }
    auto written = co_await std::move(writing);
    if (coverage && written && work_.report.unknown_fate + work_.report.refused == 0) coverage->done(rows);
    co_return written;
}

void Equalizer::cover_equal(const TableShape& shape, const std::vector<Suspect>& suspects) const {
    auto* coverage = work_.options.evidence.coverage;
    Coverage::Rows rows{routing::other(work_.pair.primary), work_.pair.scope_id, held_at_};
    if (!coverage || !coverage->is_needed(rows.shadow, rows.scope)) return;
    for (const auto& suspect : suspects) {
        if (differences_of(shape, suspect).empty()) rows.rows.push_back(covered_row(shape, suspect.key));
    }
    coverage->done(rows);
}

Task<Status> Equalizer::all_of(std::vector<Task<Status>> tasks) {
    auto results = co_await when_all(std::move(tasks));
    co_return first_failure(std::move(results));
}

std::vector<CellDifference> Equalizer::differences_of(const TableShape& shape, const Suspect& suspect) const {
    return compare_rows(shape, suspect.primary ? &*suspect.primary : nullptr,
                        suspect.shadow ? &*suspect.shadow : nullptr, limits_for(fix_, work_.options, limits()));
}

void Equalizer::report(const TableShape& shape, Suspect& suspect, const std::vector<CellDifference>& differences) {
    auto& report = work_.report;
    for (const auto& difference : differences) {
        ++report.differences;
        ++suspect.reported;
        if (difference.is_conflict()) ++report.conflicts;
        if (is_newer(suspect, difference)) ++report.newer_on_shadow;
        if (report.samples.size() >= Report::kMaxSamples) continue;
        Difference sample;
        sample.table = shape.cql_name();
        sample.key = shape.key_text(suspect.key);
        sample.kind = difference.kind;
        sample.is_newer_on_shadow = is_newer(suspect, difference);
        std::string primary, shadow;
        if (difference.is_row()) {
            (difference.kind == DifferenceKind::missing ? primary : shadow) =
                suspect.key.is_static ? "static columns" : "the row";
        } else if (difference.is_whole()) {
            const auto* whole = difference.primary_whole ? difference.primary_whole : difference.shadow_whole;
            sample.column = shape.column(whole->column).name;
            primary = whole_text(shape, difference.primary_whole);
            shadow = whole_text(shape, difference.shadow_whole);
        } else {
            sample.column = shape.cell_name(difference.primary ? *difference.primary : *difference.shadow);
            if (difference.primary) primary = shape.cell_text(*difference.primary);
            if (difference.shadow) shadow = shape.cell_text(*difference.shadow);
        }
        const bool source_is_primary = work_.pair.primary == routing::Side::source;
        sample.source = std::move(source_is_primary ? primary : shadow);
        sample.target = std::move(source_is_primary ? shadow : primary);
        report.add_sample(std::move(sample));
    }
}

// ---- reading

std::optional<cql::Consistency> Equalizer::level_of(const TableShape& shape) const {
    // The difference of two counters is added once and for all: an increment that was acknowledged at ONE and is not on
    // a quorum yet, or one that was not acknowledged and is on some replica only, must be in it.
    if (shape.table().is_counter && fix_ == Fix::repair) return cql::Consistency::all;
    return std::nullopt;
}

Task<Status> Equalizer::read_one(Equalizer* self, ShapePtr shape, Requester* side, ElementTimes times,
                                 const RowKey* key, std::optional<RowImage>* into) {
    const auto level = self->level_of(*shape);
    auto read = co_await read_row(std::move(shape), side, times, *key, level);
    if (!read) co_return fail(std::move(read.error()));
    *into = std::move(read.value());
    co_return ok();
}

Status Equalizer::first_failure(std::vector<Status> results) {
    for (auto& result : results) {
        if (!result) return std::move(result);
    }
    return ok();
}

Task<Status> Equalizer::read_primary(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    for (auto& suspect : *suspects)
        tasks.push_back(read_one(this, shape, &work_.from, work_.from_times, &suspect.key, &suspect.primary));
    auto results = co_await when_all(std::move(tasks));
    co_return first_failure(std::move(results));
}

Task<Status> Equalizer::read_shadow(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    for (auto& suspect : *suspects)
        tasks.push_back(read_one(this, shape, &work_.to, work_.to_times, &suspect.key, &suspect.shadow));
    auto results = co_await when_all(std::move(tasks));
    co_return first_failure(std::move(results));
}

Task<Status> Equalizer::read_both(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    for (auto& suspect : *suspects) {
        tasks.push_back(read_one(this, shape, &work_.from, work_.from_times, &suspect.key, &suspect.primary));
        tasks.push_back(read_one(this, shape, &work_.to, work_.to_times, &suspect.key, &suspect.shadow));
    }
    auto results = co_await when_all(std::move(tasks));
    co_return first_failure(std::move(results));
}

Task<Status> Equalizer::look(ShapePtr shape, Suspects suspects) {
    auto read = co_await read_shadow(shape, suspects);
    CO_TRY(std::move(read));
    for (auto& suspect : *suspects) suspect.earlier = std::move(suspect.shadow);
    auto settled = co_await work_.settle();
    CO_TRY(std::move(settled));
    auto read_again = co_await read_primary(shape, suspects);
    CO_TRY(std::move(read_again));
    auto settled_again = co_await work_.settle();
    CO_TRY(std::move(settled_again));
    auto last = co_await read_shadow(shape, suspects);
    co_return last;
}

Task<Result<std::vector<std::optional<RowImage>>>> Equalizer::primary_again(ShapePtr shape, Suspects suspects) {
    std::vector<std::optional<RowImage>> images(suspects->size());
    std::vector<Task<Status>> tasks;
    for (std::size_t i = 0; i < suspects->size(); ++i)
        tasks.push_back(read_one(this, shape, &work_.from, work_.from_times, &(*suspects)[i].key, &images[i]));
    auto results = co_await when_all(std::move(tasks));
    auto failed = first_failure(std::move(results));
    if (!failed) co_return fail(std::move(failed.error()));
    co_return images;
}

bool Equalizer::same(const TableShape& shape, const std::optional<RowImage>& one,
                     const std::optional<RowImage>& other) const {
    return compare_rows(shape, one ? &*one : nullptr, other ? &*other : nullptr, limits()).empty();
}

/// From here on the primary is read for what is written: see Transit. Nothing within may settle(): a verify waits there
/// for orders, and those wait for what is carried.
Transit::Passage Equalizer::carries(const TableShape& shape, const Suspects& suspects) const {
    if (fix_ != Fix::repair || suspects->empty()) return {};
    auto tokens = TokenRange::of(cql::murmur3_token(suspects->front().key.partition));
    for (const auto& suspect : *suspects) {
        const auto one = TokenRange::of(cql::murmur3_token(suspect.key.partition));
        tokens.start = std::min(tokens.start, one.start);
        tokens.end = std::max(tokens.end, one.end);
    }
    return work_.carries(shape, tokens);
}

// ---- examining

bool Equalizer::is_suspect(const TableShape& shape, const RowItem* primary, const RowItem* shadow,
                           DiffLimits limits) const {
    if (fix_ == Fix::markers) {
        if (primary != nullptr && shadow != nullptr) return false;  // almost every row
        const auto image = [](const RowItem* row) { return row ? std::optional(row->image) : std::nullopt; };
        return markers_.may_have_ended(shape, primary ? primary->key : shadow->key, image(primary), image(shadow));
    }
    // Counters have to be read at one moment: see above.
    if (shape.table().is_counter) return true;
    return !compare_rows(shape, primary ? &primary->image : nullptr, shadow ? &shadow->image : nullptr,
                         limits_for(fix_, work_.options, limits))
                .empty();
}

Task<Status> Equalizer::examine(ShapePtr shape, std::vector<RowKey> keys) {
    if (shape->table().is_counter) {
        auto examined = co_await examine_counters(std::move(shape), std::move(keys));
        co_return examined;
    }
    auto pending = std::make_shared<std::vector<Suspect>>();
    for (auto& key : keys) pending->push_back({std::move(key), {}, {}, {}, 0});
    auto confirmed = std::make_shared<std::vector<Suspect>>();

    for (int look_number = 0; look_number < kLooks && !pending->empty(); ++look_number) {
        auto looked = co_await look(shape, pending);
        CO_TRY(std::move(looked));
        auto moving = std::make_shared<std::vector<Suspect>>();
        auto still = std::make_shared<std::vector<Suspect>>();
        for (auto& suspect : *pending) {
            if (differences_of(*shape, suspect).empty()) {
                ++work_.report.moving;
            } else {
                (same(*shape, suspect.earlier, suspect.shadow) ? still : moving)->push_back(std::move(suspect));
            }
        }
        auto settled = co_await settle_still(shape, still, confirmed, moving);
        CO_TRY(std::move(settled));
        auto awaited = co_await await_ends(shape, moving);
        CO_TRY(std::move(awaited));
        pending = std::move(moving);
    }

    if (fix_ == Fix::markers) co_return ok();  // what moves is looked at next time
    if (fix_ == Fix::repair && !confirmed->empty()) {
        // What a gentle repair made equal is done; the rest needs a hold, together with what never stood still.
        auto looked = co_await look(shape, confirmed);
        CO_TRY(std::move(looked));
        for (auto& suspect : *confirmed) {
            if (differences_of(*shape, suspect).empty()) {
                work_.report.repaired += suspect.reported;
            } else {
                pending->push_back(std::move(suspect));
            }
        }
    }
    for (std::size_t begin = 0; begin < pending->size(); begin += kRowsPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(pending->size(), begin + kRowsPerHold); ++i)
            batch->push_back(std::move((*pending)[i]));
        auto held = co_await hold(shape, batch, repair_held);
        CO_TRY(std::move(held));
    }
    co_return ok();
}

Task<Result<bool>> Equalizer::follow(ShapePtr shape, RowKey key) {
    if (fix_ != Fix::repair || shape->table().is_counter) co_return false;
    auto row = std::make_shared<std::vector<Suspect>>();
    row->push_back({std::move(key), {}, {}, {}, 0});
    const auto& suspect = row->front();
    {
        const auto passage = carries(*shape, row);
        const auto read_at = work_.wall_micros();
        auto read = co_await read_both(shape, row);
        CO_TRY(std::move(read));
        const auto differences = differences_of(*shape, suspect);
        const bool is_behind = std::ranges::all_of(differences, [](const CellDifference& one) {
            return one.is_whole() ||
                   (one.kind != DifferenceKind::extra && one.kind != DifferenceKind::unexpected && !one.is_conflict());
        });
        if (!is_behind) co_return false;
        if (std::ranges::any_of(differences, [](const auto& one) { return !one.is_whole(); })) {
            auto written = co_await repair_gently(shape, row);
            CO_TRY(std::move(written));
            if (work_.outlived_tombstones(*shape, read_at)) co_return false;
            auto read_again = co_await read_shadow(shape, row);
            CO_TRY(std::move(read_again));
        }
    }
    if (suspect.primary) {
        work_.report.rows += suspect.key.is_static ? 0 : 1;
        work_.report.cells += suspect.primary->cells.size() + suspect.primary->wholes.size();
    }
    const auto left = differences_of(*shape, suspect);
    if (left.empty()) co_return true;
    if (!std::ranges::all_of(left, &CellDifference::is_whole)) co_return false;
    auto held = co_await hold(shape, row, repair_held);
    CO_TRY(std::move(held));
    co_return true;
}

Task<Status> Equalizer::leave_out_awaited(ShapePtr shape, Suspects suspects) {
    if (!work_.options.owes_resync) co_return ok();
    const auto differs = [&](const Suspect& suspect) {
        return suspect.reported == 0 && !differences_of(*shape, suspect).empty();
    };
    if (std::ranges::none_of(*suspects, differs)) co_return ok();
    work_.report.moving += std::erase_if(*suspects, [&](const Suspect& suspect) {
        OwedResync partition{shape->table().keyspace, shape->table().name, suspect.key.partition};
        return differs(suspect) && work_.options.owes_resync(partition);
    });
    // An order that was carried out since the reads is owed no more, and what they showed is over.
    auto read = co_await read_both(shape, suspects);
    co_return read;
}

Task<Status> Equalizer::end_markers(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    for (auto& suspect : *suspects) {
        if (markers_.may_have_ended(*shape, suspect.key, suspect.primary, suspect.shadow))
            tasks.push_back(markers_.end(shape, &suspect.key, &suspect.primary, &suspect.shadow));
    }
    if (tasks.empty()) co_return ok();
    auto results = co_await when_all(std::move(tasks));
    auto ended = first_failure(std::move(results));
    CO_TRY(std::move(ended));
    std::erase_if(*suspects, [&](const Suspect& suspect) { return differences_of(*shape, suspect).empty(); });
    co_return ok();
}

void Equalizer::leave_to_end(const Suspects& differing, const Suspects& moving) {
    const bool is_job = work_.options.note != nullptr;
    if (!is_job || work_.patience_for_ends <= Nanos(0)) return;
    std::erase_if(*differing, [&](Suspect& suspect) {
        if (suspect.end != Suspect::End::unknown || !RowMarkers::may_end_soon(suspect.primary, suspect.shadow))
            return false;
        suspect.end = Suspect::End::awaited;
        moving->push_back(std::move(suspect));
        return true;
    });
}

Task<Status> Equalizer::await_ends(ShapePtr shape, Suspects moving) {
    auto ending = std::make_shared<std::vector<Suspect>>();
    std::erase_if(*moving, [&](Suspect& suspect) {
        if (suspect.end != Suspect::End::awaited) return false;
        suspect.end = Suspect::End::did_not_come;
        ending->push_back(std::move(suspect));
        return true;
    });
    constexpr Nanos kLook = Seconds(1);
    for (Nanos waited{0}; waited < Seconds(tolerance_) && !ending->empty(); waited += kLook) {
        work_.patience_for_ends -= kLook;
        co_await sleep(kLook, &work_.stop);
        auto read = co_await read_both(shape, ending);
        CO_TRY(std::move(read));
        work_.report.moving +=
            std::erase_if(*ending, [&](const Suspect& suspect) { return differences_of(*shape, suspect).empty(); });
    }
    std::ranges::move(*ending, std::back_inserter(*moving));
    co_return ok();
}

bool Equalizer::is_undecided(const TableShape& shape, const Suspect& suspect) const {
    if (!work_.options.is_undecided || fix_ != Fix::repair) return false;
    const bool has_surplus = std::ranges::any_of(differences_of(shape, suspect), [](const CellDifference& one) {
        return one.kind == DifferenceKind::extra || one.kind == DifferenceKind::unexpected || one.is_conflict();
    });
    return has_surplus &&
           work_.options.is_undecided({shape.table().keyspace, shape.table().name, suspect.key.partition});
}

Task<Status> Equalizer::leave_late(ShapePtr shape, Suspects still, Suspects moving) {
    if (fix_ != Fix::report || !work_.options.owes_resync || still->empty()) co_return ok();
    const auto leave = [&](auto moves) {
        std::erase_if(*still, [&](Suspect& suspect) {
            if (!moves(suspect)) return false;
            moving->push_back(std::move(suspect));
            return true;
        });
    };
    leave([&](const Suspect& suspect) {
        return work_.options.owes_resync({shape->table().keyspace, shape->table().name, suspect.key.partition});
    });
    // An order that was carried out since the look is owed no more, and the shadow shows it.
    for (auto& suspect : *still) suspect.earlier = std::move(suspect.shadow);
    auto read = co_await read_shadow(shape, still);
    CO_TRY(std::move(read));
    leave([&](const Suspect& suspect) { return !same(*shape, suspect.earlier, suspect.shadow); });
    co_return ok();
}

Task<Status> Equalizer::settle_still(ShapePtr shape, Suspects still, Suspects confirmed, Suspects moving) {
    std::erase_if(*still, [&](Suspect& suspect) {
        if (!is_undecided(*shape, suspect)) return false;
        moving->push_back(std::move(suspect));
        return true;
    });
    auto left = co_await leave_late(shape, still, moving);
    CO_TRY(std::move(left));
    const auto passage = carries(*shape, still);
    auto again = co_await primary_again(shape, still);
    CO_TRY(auto primaries, std::move(again));
    auto differing = std::make_shared<std::vector<Suspect>>();
    for (std::size_t i = 0; i < still->size(); ++i) {
        auto& suspect = (*still)[i];
        if (same(*shape, suspect.primary, primaries[i])) {
            suspect.primary = std::move(primaries[i]);
            differing->push_back(std::move(suspect));
        } else {
            moving->push_back(std::move(suspect));
        }
    }
    auto ended = co_await end_markers(shape, differing);
    CO_TRY(std::move(ended));
    if (fix_ == Fix::markers) co_return ok();
    leave_to_end(differing, moving);
    for (auto& suspect : *differing) report(*shape, suspect, differences_of(*shape, suspect));
    keep_newer(*shape, *differing);
    if (fix_ != Fix::report) {
        auto repaired = co_await repair_gently(shape, differing);
        CO_TRY(std::move(repaired));
    }
    std::ranges::move(*differing, std::back_inserter(*confirmed));
    co_return ok();
}

// ---- repairing

WriteTimes Equalizer::times(const TableShape& shape, const RowKey& key) const {
    const auto& expires = work_.options.key_only_expires;
    return {work_.wall_seconds(), work_.pair.unknown_timestamp, {}, expires ? expires(shape, key) : 0};
}

bool Equalizer::is_newer(const Suspect& suspect, const CellDifference& difference) const {
    const auto& since = work_.options.newer_since;
    return since && suspect.shadow &&
           is_newer_on_shadow(difference, *suspect.shadow, *since, routing::other(work_.pair.primary));
}

void Equalizer::keep_newer(const TableShape& shape, std::vector<Suspect>& suspects) const {
    if (!work_.options.newer_since || work_.options.discards_newer) return;
    std::erase_if(suspects, [&](const Suspect& suspect) {
        return std::ranges::any_of(differences_of(shape, suspect),
                                   [&](const auto& one) { return is_newer(suspect, one); });
    });
}

Task<Status> Equalizer::save_for_undo(ShapePtr shape, Suspects suspects) {
    auto* undo = work_.options.evidence.undo;
    if (!undo) co_return ok();
    std::vector<UndoEntry> entries;
    for (auto& suspect : *suspects) {
        if (!suspect.shadow) continue;
        auto made = undo_entries(*shape, suspect.key, *suspect.shadow, differences_of(*shape, suspect),
                                 routing::other(work_.pair.primary));
        CO_TRY(auto of_row, std::move(made));
        for (auto& entry : of_row) {
            if (suspect.saved.insert(entry.before_using + entry.after_using).second)
                entries.push_back(std::move(entry));
        }
    }
    if (entries.empty()) co_return ok();
    work_.report.saved_for_undo += entries.size();
    // A resync stands for acknowledged writes, often because the disk is full. It must not depend on that disk.
    const auto need = work_.options.note ? UndoLog::Need::required : UndoLog::Need::optional;
    auto saved = co_await undo->save(work_.pair.scope_id, std::move(entries), need);
    if (saved || need == UndoLog::Need::required) co_return saved;
    thread_local LogLimit limit{Seconds(60)};
    std::uint64_t dropped = 0;
    if (limit.pass(Shard::here().now(), dropped))
        Log("sync").warn("a resync continues without saving old values", {kv("error", saved.error())});
    co_return ok();
}

Task<Status> Equalizer::find_expiries(ShapePtr shape, Suspects suspects) {
    const auto writes_elements = [&](const CellDifference& one) {
        return one.kind == DifferenceKind::missing || (one.primary && one.primary->is_element) ||
               (one.primary_whole && work_.options.under_hold);
    };
    std::vector<RowRef> rows;
    for (auto& suspect : *suspects) {
        if (suspect.primary &&
            (!suspect.doubts.empty() || std::ranges::any_of(differences_of(*shape, suspect), writes_elements)))
            rows.push_back({&suspect.key, &*suspect.primary});
    }
    auto found = co_await find_element_expiries(&work_, shape, std::move(rows));
    CO_TRY(std::move(found));
    co_return ok();
}

Task<Status> Equalizer::repair_gently(ShapePtr shape, Suspects suspects) {
    auto saved = co_await save_for_undo(shape, suspects);
    CO_TRY(std::move(saved));
    auto dated = co_await find_expiries(shape, suspects);
    CO_TRY(std::move(dated));
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (auto& suspect : *suspects) {
        const auto& key = suspect.key;
        const auto add = [&](Write write) {
            write.is_checked = true;
            writes->push_back({shape, key, std::move(write)});
        };
        auto own_times = times(*shape, key);
        if (suspect.primary && own_times.key_only_expires == 0)
            own_times.key_only_expires = last_list_expiry(*suspect.primary);
        std::vector<const CellImage*> write, remove;
        for (const auto& difference : differences_of(*shape, suspect)) {
            if (difference.is_whole() || shape->table().is_counter) continue;  // only under a hold
            switch (difference.kind) {
                case DifferenceKind::missing:
                    for (auto& one :
                         plan_writes(*shape, key, all_cells(*suspect.primary), Marker::by_insert, own_times).writes)
                        add(std::move(one));
                    break;
                case DifferenceKind::extra:
                    if (key.is_static) {
                        remove = all_cells(*suspect.shadow);
                    } else {
                        // At the newest time that is seen: it takes the row marker, whose own time nobody can see, and
                        // nothing that a client writes from now on.
                        add(plan_row_delete(*shape, key,
                                            suspect.shadow->newest().value_or(work_.pair.unknown_timestamp)));
                    }
                    break;
                case DifferenceKind::absent:
                    write.push_back(difference.primary);
                    break;
                case DifferenceKind::unexpected:
                    remove.push_back(difference.shadow);
                    break;
                case DifferenceKind::value:
                case DifferenceKind::write_time:
                case DifferenceKind::expiry:
                    if (!difference.is_conflict()) write.push_back(difference.primary);
                    break;
                case DifferenceKind::schema:
                case DifferenceKind::refused:
                case DifferenceKind::unread:
                    break;
            }
        }
        if (!write.empty()) {
            for (auto& one : plan_writes(*shape, key, write, Marker::none, own_times).writes) add(std::move(one));
        }
        for (auto& one : plan_deletes(*shape, key, remove, own_times)) add(std::move(one));
    }
    auto done = co_await work_.to.write_all(std::move(writes));
    co_return done;
}

Task<Status> Equalizer::repair_held(Equalizer* self, ShapePtr shape, Suspects suspects) {
    auto& work = self->work_;
    const auto passage = self->carries(*shape, suspects);
    auto read = co_await self->read_both(shape, suspects);
    CO_TRY(std::move(read));
    auto left_out = co_await self->leave_out_awaited(shape, suspects);
    CO_TRY(std::move(left_out));
    self->cover_equal(*shape, *suspects);
    // Those that are left keep what was reported of them, should all this be done again.
    std::erase_if(*suspects, [&](Suspect& suspect) {
        const auto differences = self->differences_of(*shape, suspect);
        if (differences.empty()) {
            if (suspect.reported == 0) ++work.report.moving;
            work.report.repaired += suspect.reported;
            return true;
        }
        if (suspect.reported == 0) self->report(*shape, suspect, differences);
        return false;
    });
    if (self->fix_ == Fix::report || suspects->empty()) co_return ok();
    // Each round trip counts while clients wait. Lists and counters need none of the steps for cells.
    const bool has_cells = !shape->table().is_counter && std::ranges::any_of(*suspects, [&](const Suspect& suspect) {
        return !std::ranges::all_of(self->differences_of(*shape, suspect), &CellDifference::is_whole);
    });
    if (work.options.is_undecided) {
        // These stay different, and what ordered the repair comes back to them.
        std::erase_if(*suspects, [&](const Suspect& suspect) { return self->is_undecided(*shape, suspect); });
    }
    if (work.options.is_undecided && has_cells) {
        auto read_again = co_await self->read_both(shape, suspects);
        CO_TRY(std::move(read_again));
    }

    self->keep_newer(*shape, *suspects);
    auto gently = co_await self->repair_gently(shape, suspects);
    CO_TRY(std::move(gently));
    if (has_cells) {
        auto read_second = co_await self->read_shadow(shape, suspects);
        CO_TRY(std::move(read_second));
    }
    std::vector<Task<Status>> forcing;
    for (auto& suspect : *suspects) {
        if (!self->differences_of(*shape, suspect).empty()) forcing.push_back(force_one(self, shape, &suspect));
    }
    auto forced = co_await self->cover(shape, suspects, all_of(std::move(forcing)));
    CO_TRY(std::move(forced));
    auto read_last = co_await self->read_both(shape, suspects);
    // An added difference is right whatever clients add meanwhile.
    if (!read_last && work.options.hold->is_expired() && shape->table().is_counter && work.report.unknown_fate == 0) {
        for (const auto& suspect : *suspects) work.report.repaired += suspect.reported;
        co_return ok();
    }
    CO_TRY(std::move(read_last));
    for (auto& suspect : *suspects) {
        if (self->differences_of(*shape, suspect).empty()) work.report.repaired += suspect.reported;
    }
    co_return ok();
}

Task<Status> Equalizer::force_one(Equalizer* self, ShapePtr shape, Suspect* suspect) {
    auto& work = self->work_;
    // First no later than anything that is known of the row: a client's write that waits for the end of the hold may
    // have its timestamp from before, and has to win.
    auto known = work.options.newest_owed();
    for (const auto* row : {&suspect->primary, &suspect->shadow}) {
        if (*row) known = std::max(known, (*row)->newest());
    }
    if (known && !shape->table().is_counter) {
        auto forced = co_await self->force(shape, suspect, *known);
        CO_TRY(std::move(forced));
        auto looked = co_await read_one(self, shape, &work.to, work.to_times, &suspect->key, &suspect->shadow);
        CO_TRY(std::move(looked));
        if (self->differences_of(*shape, *suspect).empty()) co_return ok();
    }
    auto forced = co_await self->force(shape, suspect, work.wall_micros());
    co_return forced;
}

Task<Status> Equalizer::force(ShapePtr shape, Suspect* suspect, std::int64_t now) {
    const auto& key = suspect->key;
    if (shape->table().is_counter) {
        auto done = co_await force_counters(shape, suspect);
        co_return done;
    }
    auto to = std::make_shared<std::vector<KeyedWrite>>();
    auto from = std::make_shared<std::vector<KeyedWrite>>();
    // One cell to both clusters at one time, so that they end up with the same cell.
    const auto raise = [&](const CellImage& cell, std::int64_t at) {
        auto at_that = times(*shape, key);
        at_that.all = std::max(at, cell.written.value_or(at));
        for (auto& one : plan_writes(*shape, key, {&cell}, Marker::none, at_that).writes) {
            to->push_back({shape, key, one});
            // Where the primary does not show the cell's time there is nothing to make equal.
            if (cell.written && work_.options.raise_primary == RaisePrimary::yes)
                from->push_back({shape, key, std::move(one)});
        }
    };
    std::vector<std::pair<const WholeImage*, const WholeImage*>> lists;
    bool surplus = false;
    const auto differences = differences_of(*shape, *suspect);
    for (const auto& difference : differences) {
        if (difference.is_whole()) {
            lists.emplace_back(difference.primary_whole, difference.shadow_whole);
            continue;
        }
        switch (difference.kind) {
            case DifferenceKind::missing: {
                // A deletion stands on the shadow that the primary never saw.
                auto at_now = times(*shape, key);
                at_now.all = now;
                for (auto& one : plan_writes(*shape, key, {}, Marker::by_insert, at_now).writes)
                    to->push_back({shape, key, std::move(one)});
                for (const auto& cell : suspect->primary->cells) raise(cell, now);
                break;
            }
            case DifferenceKind::extra: {
                auto at_now = times(*shape, key);
                at_now.all = now;
                for (auto& one : plan_deletes(*shape, key, all_cells(*suspect->shadow), at_now))
                    to->push_back({shape, key, std::move(one)});
                for (const auto& whole : suspect->shadow->wholes) lists.emplace_back(nullptr, &whole);
                surplus = !key.is_static;
                break;
            }
            case DifferenceKind::absent:
                raise(*difference.primary, now);
                break;
            case DifferenceKind::unexpected: {
                auto at_now = times(*shape, key);
                at_now.all = now;
                for (auto& one : plan_deletes(*shape, key, {difference.shadow}, at_now))
                    to->push_back({shape, key, std::move(one)});
                break;
            }
            case DifferenceKind::write_time:
                // The same value, and the shadow's is the later write of it: no way back for the shadow.
                if (!difference.is_conflict()) {
                    raise(*difference.primary, now);  // a table with CDC has refused the primary's own time
                } else if (work_.options.raise_primary == RaisePrimary::yes) {
                    auto at_shadows = times(*shape, key);
                    at_shadows.all = difference.shadow->written;
                    for (auto& one : plan_writes(*shape, key, {difference.primary}, Marker::none, at_shadows).writes)
                        from->push_back({shape, key, std::move(one)});
                }
                break;
            case DifferenceKind::value:
            case DifferenceKind::expiry:
                raise(*difference.primary, difference.shadow->written && difference.primary->written
                                               ? std::max(*difference.shadow->written, *difference.primary->written) + 1
                                               : now);
                break;
            case DifferenceKind::schema:
            case DifferenceKind::refused:
            case DifferenceKind::unread:
                break;
        }
    }
    // The shadow first: if we end here, the primary's value is on both, and the next repair raises the primary.
    auto written = co_await work_.to.write_all(to);
    CO_TRY(std::move(written));
    auto raised = co_await work_.from.write_all(from);
    CO_TRY(std::move(raised));
    for (const auto& [primary, shadow] : lists) {
        auto done = co_await force_list(shape, suspect, primary, shadow);
        CO_TRY(std::move(done));
    }
    if (surplus) {
        auto removed = co_await remove_bare(shape, suspect, now);
        CO_TRY(std::move(removed));
    }
    co_return ok();
}

/// A row that the primary lost with its last cell has no tombstone there, and a client may write to it with a time from
/// before that: it must not have one here either, but for a marker.
Task<Status> Equalizer::remove_bare(ShapePtr shape, Suspect* suspect, std::int64_t now) {
    auto looked = co_await read_one(this, shape, &work_.to, work_.to_times, &suspect->key, &suspect->shadow);
    CO_TRY(std::move(looked));
    if (!suspect->shadow || !suspect->shadow->cells.empty() || !suspect->shadow->wholes.empty()) co_return ok();
    auto write = plan_row_delete(*shape, suspect->key, now);
    auto removed = co_await work_.to.write(std::move(write));
    co_return removed;
}

}  // namespace penumbra::sync
