#include "sync/reconcile/list_repair.h"

#include <algorithm>
#include <utility>

#include "cql/types/value.h"
#include "sync/reconcile/list_changer.h"

namespace penumbra::sync {

namespace {

/// The last ones go above whatever cannot be seen.
constexpr int kListAttempts = 5;

/// Lists that the shadow does not have at all, as almost all of a first copy: a few requests bring them together. What
/// does not do is left to copy_lists_of_row().
Task<Status> copy_new_lists(RowComparer* rows, ShapePtr shape, Suspects suspects) {
    std::vector<std::pair<Suspect*, const WholeImage*>> lists;
    auto writes = std::make_shared<std::vector<KeyedWrite>>();
    const auto& late_list_write = rows->work.options.late_list_write;
    for (auto& suspect : *suspects) {
        // A client's write that is still on its way would add the same elements again.
        if (late_list_write && late_list_write(resync_of(*shape, suspect.key))) continue;
        for (const auto& list : image_or_nothing(suspect.primary).wholes) {
            if (suspect.doubts.contains(list.column) ||
                whole_of(image_or_nothing(suspect.shadow), list.column) != nullptr)
                continue;
            CO_TRY(auto statements, ListChanger(rows->work, shape, suspect.key, list.column, &list).plan_whole());
            if (statements.size() != 1) continue;  // one after the other: the list has their order
            writes->push_back({shape, suspect.key, std::move(statements[0])});
            lists.emplace_back(&suspect, &list);
        }
    }
    if (writes->empty()) co_return ok();
    const auto fates = co_await rows->work.to.write_all_once(writes);
    for (std::size_t i = 0; i < fates.size(); ++i) {
        const auto& [suspect, list] = lists[i];
        if (fates[i] == RowWriter::Fate::unknown) suspect->doubts[list->column] = *(*writes)[i].write.timestamp;
    }
    AWAIT_OK(rows->read_shadow_neighbours(shape, suspects));
    rows->work.report.lists_rewritten += static_cast<std::uint64_t>(std::ranges::count_if(lists, [&](const auto& one) {
        return !one.first->doubts.contains(one.second->column) && has_equal(*shape, *one.first, *one.second);
    }));
    co_return ok();
}

/// A hold does not stop the replay of a write of unknown outcome. Its tombstone may be what hides a list on the shadow,
/// and another attempt would go above it.
Task<Result<bool>> is_overtaken(RowComparer* rows, ShapePtr shape, const RowKey* key, const WholeImage* list) {
    const auto& owes_resync = rows->work.options.owes_resync;
    if (!owes_resync || list == nullptr) co_return false;
    if (owes_resync({shape->table().keyspace, shape->table().name, key->partition})) co_return true;
    const auto again = suspects_of({*key});
    AWAIT_OK(rows->read_both(shape, again));
    const auto* now = whole_of(image_or_nothing(again->front().primary), list->column);
    co_return now == nullptr || now->value != list->value;
}

Task<Status> copy_lists_of_row(RowComparer* rows, ShapePtr shape, Suspect* suspect) {
    for (const auto& list : suspect->primary->wholes) {
        // What is equal now is not, should that come late whose fate is not known.
        if (!suspect->doubts.contains(list.column) && has_equal(*shape, *suspect, list)) continue;
        const auto* other = whole_of(image_or_nothing(suspect->shadow), list.column);
        AWAIT_OK(repair_list(rows, shape, suspect, &list, other, LastLook::none));
    }
    co_return ok();
}

}  // namespace

bool has_equal(const TableShape& shape, const Suspect& suspect, const WholeImage& whole) {
    const auto* other = whole_of(image_or_nothing(suspect.shadow), whole.column);
    return other != nullptr &&
           cql::equal_values(*shape.column(whole.column).type, BytesView(whole.value), BytesView(other->value));
}

/// Element by element: a tombstone over the whole list, or a time that we made up, would win or lose on the shadow
/// alone against what a client writes with timestamps of its own. What is added is sent once, since twice it is
/// doubled. Where the fate of that is unknown it may still come late, and the list is overwritten above it.
Task<Status> repair_list(RowComparer* rows, ShapePtr shape, Suspect* suspect, const WholeImage* primary,
                         const WholeImage* shadow, LastLook last_look) {
    const auto& key = suspect->key;
    const auto column = primary ? primary->column : shadow->column;
    const auto& type = *shape->column(column).type;
    std::optional<WholeImage> seen;
    if (shadow != nullptr) seen = *shadow;
    ListChanger changer(rows->work, shape, key, column, primary);
    std::optional<std::int64_t> may_arrive;
    if (const auto doubt = suspect->doubts.extract(column)) may_arrive = doubt.mapped();
    const auto row = resync_of(*shape, key);
    if (const auto& late_list_write = rows->work.options.late_list_write)
        may_arrive = std::max(may_arrive, late_list_write(row));
    if (may_arrive) changer.set_doubt(*may_arrive);
    for (int attempt = 1; attempt <= kListAttempts; ++attempt) {
        auto done = co_await changer.change(seen ? &*seen : nullptr);
        if (!done && (classify(done.error()) == Failure::fatal || is_withheld(done.error()))) {
            if (const auto doubt = changer.doubt()) suspect->doubts[column] = *doubt;
            co_return done;
        }
        // A place that is no longer there is refused too: a deletion may have been replayed beside us. Look again.
        if (!done && classify(done.error()) != Failure::passing && attempt == kListAttempts) {
            ++rows->work.report.refused;
            rows->work.report.add_sample(
                {shape->cql_name(), shape->key_text(key), shape->column(column).name, DifferenceKind::refused},
                routing::other(rows->work.pair.primary), done.error().what);
            co_return ok();
        }
        std::optional<RowImage> now;
        auto read = co_await rows->read_shadow_row(shape, &key, &now);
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
            ++rows->work.report.lists_rewritten;
            co_return ok();
        }
        seen.reset();
        if (list != nullptr) seen = *list;
        if (changer.doubt()) continue;
        // The tombstone of a client's pending write hides the list. The resync of that write will bring it.
        if (const auto& owes_resync = rows->work.options.owes_resync; owes_resync && primary && owes_resync(row))
            co_return ok();
        AWAIT_VALUE(const bool is_outdated, is_overtaken(rows, shape, &key, primary));
        if (is_outdated) break;
        if (attempt >= ListChanger::kGentleTries && rows->treatment_of(*shape, *suspect) == Treatment::add) {
            ++rows->work.report.newer_on_shadow;
            co_return ok();
        }
    }
    if (last_look == LastLook::by_caller) co_return ok();
    ++rows->work.report.unknown_fate;
    rows->work.report.add_sample(
        {shape->cql_name(), shape->key_text(key), shape->column(column).name, DifferenceKind::value},
        routing::other(rows->work.pair.primary), "the list still differs after it was written several times");
    co_return ok();
}

Task<Status> copy_lists(RowComparer* rows, ShapePtr shape, Suspects suspects) {
    AWAIT_OK(copy_new_lists(rows, shape, suspects));
    std::vector<Task<Status>> tasks;
    for (auto& suspect : *suspects) {
        if (suspect.primary) tasks.push_back(copy_lists_of_row(rows, shape, &suspect));
    }
    co_return co_await all_succeed(std::move(tasks));
}

}  // namespace penumbra::sync
