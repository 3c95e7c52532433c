// The part of Equalizer for lists and counters, which are made equal as wholes and under a hold.

#include <algorithm>

#include "cql/types/scalars.h"
#include "cql/types/value.h"
#include "sync/io/neighbours.h"
#include "sync/reconcile/counter_changer.h"
#include "sync/reconcile/equalizer.h"
#include "sync/reconcile/list_changer.h"

namespace penumbra::sync {

namespace {

/// The last ones go above whatever cannot be seen.
constexpr int kListAttempts = 5;

const RowImage kNothing;
const RowImage& image_or_nothing(const std::optional<RowImage>& image) {
    return image ? *image : kNothing;
}

const WholeImage* whole_of(const RowImage& row, std::size_t column) {
    const auto found = std::ranges::find(row.wholes, column, &WholeImage::column);
    return found == row.wholes.end() ? nullptr : &*found;
}

/// Returns false if `earlier` lacks the expiries of one of the lists.
bool take_expiries(const RowImage& earlier, RowImage& row) {
    for (auto& list : row.wholes) {
        const auto* known = whole_of(earlier, list.column);
        if (!known || known->value != list.value || known->expiries.empty()) return false;
    }
    for (auto& list : row.wholes) list.expiries = whole_of(earlier, list.column)->expiries;
    return true;
}

/// Whether the statement may have happened although it failed.
bool fate_unknown(const Error& error) {
    return classify(error) == Failure::passing;
}

}  // namespace

bool Equalizer::has_equal(const TableShape& shape, const Suspect& suspect, const WholeImage& whole) {
    const auto* other = whole_of(image_or_nothing(suspect.shadow), whole.column);
    return other != nullptr &&
           cql::equal_values(*shape.column(whole.column).type, BytesView(whole.value), BytesView(other->value));
}

Task<Status> Equalizer::read_together(Equalizer* self, ShapePtr shape, Suspects suspects, Requester* side,
                                      ElementTimes times, std::optional<RowImage> Suspect::*into) {
    std::vector<RowKey> keys;
    for (const auto& suspect : *suspects) keys.push_back(suspect.key);
    auto read = co_await read_neighbours(shape, side, times, std::move(keys), self->level_of(*shape));
    CO_TRY(auto images, std::move(read));
    for (std::size_t i = 0; i < images.size(); ++i) (*suspects)[i].*into = std::move(images[i]);
    co_return ok();
}

Task<Status> Equalizer::read_neighbouring(ShapePtr shape, Suspects suspects) {
    std::vector<Task<Status>> tasks;
    tasks.push_back(read_together(this, shape, suspects, &work_.from, work_.from_times, &Suspect::primary));
    tasks.push_back(read_together(this, shape, suspects, &work_.to, work_.to_times, &Suspect::shadow));
    auto results = co_await when_all(std::move(tasks));
    co_return first_failure(std::move(results));
}

// ---- comparing counters

Task<Status> Equalizer::keep_differing(Equalizer* self, ShapePtr shape, Suspects suspects) {
    auto read = co_await self->read_neighbouring(shape, suspects);
    CO_TRY(std::move(read));
    self->cover_equal(*shape, *suspects);
    std::erase_if(*suspects, [&](const Suspect& suspect) { return self->differences_of(*shape, suspect).empty(); });
    co_return ok();
}

Task<Status> Equalizer::examine_counters(ShapePtr shape, std::vector<RowKey> keys) {
    const int looks = fix_ == Fix::repair ? 1 : kLooks - 1;
    for (std::size_t begin = 0; begin < keys.size(); begin += kNeighboursPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(keys.size(), begin + kNeighboursPerHold); ++i)
            batch->push_back({std::move(keys[i]), {}, {}, {}, 0});
        for (int look_number = 0; look_number < looks && !batch->empty(); ++look_number) {
            auto compared = co_await hold(shape, batch, keep_differing);
            CO_TRY(std::move(compared));
            if (batch->empty()) break;
            // What the shadow is owed is on its way, and no difference.
            auto settled = co_await work_.settle();
            CO_TRY(std::move(settled));
        }
        if (batch->empty()) continue;
        auto held = co_await hold(shape, batch, repair_held);
        CO_TRY(std::move(held));
    }
    co_return ok();
}

// ---- making them equal

/// Element by element: a tombstone over the whole list, or a time that we made up, would win or lose on the shadow
/// alone against what a client writes with timestamps of its own. What is added is sent once, since twice it is
/// doubled. Where the fate of that is unknown it may still come late, and the list is overwritten above it.
Task<Status> Equalizer::force_list(ShapePtr shape, Suspect* suspect, const WholeImage* primary,
                                   const WholeImage* shadow) {
    const auto& key = suspect->key;
    const auto column = primary ? primary->column : shadow->column;
    const auto& type = *shape->column(column).type;
    std::optional<WholeImage> seen;
    if (shadow != nullptr) seen = *shadow;
    ListChanger changer(work_, shape, key, column, primary);
    if (const auto doubt = suspect->doubts.extract(column)) changer.set_doubt(doubt.mapped());
    for (int attempt = 1; attempt <= kListAttempts; ++attempt) {
        auto done = co_await changer.change(seen ? &*seen : nullptr);
        if (!done && classify(done.error()) == Failure::fatal) co_return done;
        // A place that is no longer there is refused too: a deletion may have been replayed beside us. Look again.
        if (!done && !fate_unknown(done.error()) && attempt == kListAttempts) {
            ++work_.report.refused;
            Difference sample{
                shape->cql_name(), shape->key_text(key), shape->column(column).name, DifferenceKind::refused, "", ""};
            (work_.pair.primary == routing::Side::source ? sample.target : sample.source) = done.error().what;
            work_.report.add_sample(std::move(sample));
            co_return ok();
        }
        std::optional<RowImage> now;
        auto read = co_await read_one(this, shape, &work_.to, work_.to_times, &key, &now);
        if (!read) {
            if (const auto doubt = changer.doubt()) suspect->doubts[column] = *doubt;
            co_return read;
        }
        const auto* list = whole_of(image_or_nothing(now), column);
        const bool equal = list == nullptr || primary == nullptr
                               ? list == primary
                               : cql::equal_values(type, BytesView(primary->value), BytesView(list->value));
        // What is equal now is not, should that come late whose fate we do not know.
        if (equal && done) {
            ++work_.report.lists_rewritten;
            co_return ok();
        }
        seen.reset();
        if (list != nullptr) seen = *list;
    }
    co_return ok();  // the caller's last look counts it
}

Task<Status> Equalizer::force_counters(ShapePtr shape, const Suspect* suspect) {
    const auto& key = suspect->key;
    if (!suspect->primary && !key.is_static) {
        auto write = plan_row_delete(*shape, key, work_.wall_micros());
        auto deleted = co_await work_.to.write(std::move(write));
        co_return deleted;
    }
    const auto& wanted_row = image_or_nothing(suspect->primary);
    std::vector<CounterChange> changes;
    for (const auto& counter : wanted_row.wholes) {
        const auto* other = whole_of(image_or_nothing(suspect->shadow), counter.column);
        auto wanted = cql::decode_bigint(counter.value);
        auto there = other ? cql::decode_bigint(other->value) : Result<std::int64_t>(0);
        CO_TRY(const auto primary, std::move(wanted));
        CO_TRY(const auto shadow, std::move(there));
        // A counter of zero exists only once it was incremented by something.
        if (primary != shadow || other == nullptr) changes.push_back({counter.column, counter_delta(primary, shadow)});
    }
    if (!changes.empty()) {
        auto done = co_await add_to_counters(&work_, shape, &key, &changes);
        if (!done) {
            if (!fate_unknown(done.error()) ||
                surely_not_done(done.error(), cql::WriteKind::counter, work_.to.session()))
                co_return done;
            ++work_.report.unknown_fate;
            Difference sample{shape->cql_name(), shape->key_text(key), "", DifferenceKind::value, "", ""};
            (work_.pair.primary == routing::Side::source ? sample.target : sample.source) =
                "counter update of unknown fate: " + done.error().what;
            work_.report.add_sample(std::move(sample));
            co_return ok();
        }
        ++work_.report.counters_settled;
    }
    for (const auto& counter : image_or_nothing(suspect->shadow).wholes) {
        if (whole_of(wanted_row, counter.column) != nullptr) continue;
        auto write = plan_column_delete(*shape, key, counter.column, work_.wall_micros());
        auto deleted = co_await work_.to.write(std::move(write));
        CO_TRY(std::move(deleted));
    }
    co_return ok();
}

// ---- copying them

Task<Status> Equalizer::bring_wholes(ShapePtr shape, std::vector<RowItem> rows, ExpirySource expiries) {
    for (std::size_t begin = 0; begin < rows.size(); begin += kNeighboursPerHold) {
        auto batch = std::make_shared<std::vector<Suspect>>();
        for (std::size_t i = begin; i < std::min(rows.size(), begin + kNeighboursPerHold); ++i) {
            batch->push_back({std::move(rows[i].key), std::move(rows[i].image), {}, {}, 0});
        }
        if (!shape->table().is_counter) {
            // Most lists are there already (shadowed since, or copied before): only the rest is worth a hold. The two
            // were read one after the other, and a client's write in between may have made them look equal. That write
            // owes a resync of its row, as every write to a list does. A counter update owes nothing.
            auto read = co_await read_together(this, shape, batch, &work_.to, work_.to_times, &Suspect::shadow);
            CO_TRY(std::move(read));
            for (auto& suspect : *batch) {
                if (expiries != ExpirySource::rule || last_list_expiry(*suspect.primary) == 0) continue;
                for (const auto& list : image_or_nothing(suspect.shadow).wholes)
                    suspect.doubts[list.column] = work_.pair.unknown_timestamp;
            }
            std::erase_if(*batch, [&](const Suspect& suspect) {
                return suspect.doubts.empty() &&
                       std::ranges::all_of(suspect.primary->wholes,
                                           [&](const WholeImage& whole) { return has_equal(*shape, suspect, whole); });
            });
        }
        if (batch->empty()) continue;
        auto held = co_await hold(shape, batch, bring_held);
        CO_TRY(std::move(held));
    }
    co_return ok();
}

Task<Status> Equalizer::bring_held(Equalizer* self, ShapePtr shape, Suspects suspects) {
    std::vector<std::optional<RowImage>> scanned;
    for (const auto& suspect : *suspects) scanned.push_back(suspect.primary);
    const auto passage = self->carries(*shape, suspects);
    auto read = co_await self->read_neighbouring(shape, suspects);
    CO_TRY(std::move(read));
    if (!shape->table().is_counter) {
        // The scan found the expiries outside the hold. Only lists that have changed since need another search.
        std::vector<RowRef> changed;
        for (std::size_t i = 0; i < scanned.size(); ++i) {
            auto& suspect = (*suspects)[i];
            if (suspect.primary && !take_expiries(image_or_nothing(scanned[i]), *suspect.primary))
                changed.push_back({&suspect.key, &*suspect.primary});
        }
        auto dated = co_await find_element_expiries(&self->work_, shape, std::move(changed));
        CO_TRY(std::move(dated));
    }
    auto brought = co_await self->cover(shape, suspects, self->bring_all(shape, suspects));
    co_return brought;
}

Task<Status> Equalizer::bring_all(ShapePtr shape, Suspects suspects) {
    if (!shape->table().is_counter) {
        auto brought = co_await bring_new_lists(shape, suspects);
        CO_TRY(std::move(brought));
    }
    std::vector<Task<Status>> bringing;
    for (auto& suspect : *suspects) {
        if (suspect.primary) bringing.push_back(bring_one(this, shape, &suspect));
    }
    auto results = co_await when_all(std::move(bringing));
    co_return first_failure(std::move(results));
}

/// Lists that the shadow does not have at all, as almost all of a first copy: a few requests bring them together. What
/// does not do is left to bring_one().
Task<Status> Equalizer::bring_new_lists(ShapePtr shape, Suspects suspects) {
    std::vector<std::pair<Suspect*, const WholeImage*>> lists;
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    for (auto& suspect : *suspects) {
        for (const auto& list : image_or_nothing(suspect.primary).wholes) {
            if (suspect.doubts.contains(list.column) ||
                whole_of(image_or_nothing(suspect.shadow), list.column) != nullptr)
                continue;
            auto planned = ListChanger(work_, shape, suspect.key, list.column, &list).plan_whole();
            CO_TRY(auto statements, std::move(planned));
            if (statements.size() != 1) continue;  // one after the other: the list has their order
            writes->push_back({shape, suspect.key, std::move(statements[0])});
            lists.emplace_back(&suspect, &list);
        }
    }
    if (writes->empty()) co_return ok();
    const auto fates = co_await work_.to.write_all_once(writes);
    for (std::size_t i = 0; i < fates.size(); ++i) {
        const auto& [suspect, list] = lists[i];
        if (fates[i] == Requester::Fate::unknown) suspect->doubts[list->column] = *(*writes)[i].write.timestamp;
    }
    auto read = co_await read_together(this, shape, suspects, &work_.to, work_.to_times, &Suspect::shadow);
    CO_TRY(std::move(read));
    work_.report.lists_rewritten += static_cast<std::uint64_t>(std::ranges::count_if(lists, [&](const auto& one) {
        return !one.first->doubts.contains(one.second->column) && has_equal(*shape, *one.first, *one.second);
    }));
    co_return ok();
}

Task<Status> Equalizer::bring_one(Equalizer* self, ShapePtr shape, Suspect* suspect) {
    if (shape->table().is_counter) {
        auto done = co_await self->force_counters(shape, suspect);
        co_return done;
    }
    for (const auto& list : suspect->primary->wholes) {
        // What is equal now is not, should that come late whose fate is not known.
        if (!suspect->doubts.contains(list.column) && has_equal(*shape, *suspect, list)) continue;
        const auto* other = whole_of(image_or_nothing(suspect->shadow), list.column);
        auto done = co_await self->force_list(shape, suspect, &list, other);
        CO_TRY(std::move(done));
    }
    co_return ok();
}

}  // namespace penumbra::sync
