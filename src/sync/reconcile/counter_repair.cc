#include "sync/reconcile/counter_repair.h"

#include <utility>

#include "cql/types/scalars.h"
#include "sync/reconcile/counter_changer.h"

namespace penumbra::sync {

Task<Status> repair_counters(Work* work, ShapePtr shape, const Suspect* suspect) {
    const auto& key = suspect->key;
    if (!suspect->primary && !key.is_static) {
        KeyedWrite write{shape, key, plan_row_delete(*shape, key, work->wall_micros())};
        co_return co_await work->to.write(std::move(write));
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
        auto done = co_await add_to_counters(work, shape, &key, &changes);
        if (!done) {
            if (classify(done.error()) != Failure::passing ||
                surely_not_done(done.error(), cql::WriteKind::counter, work->to.session()))
                co_return done;
            ++work->report.unknown_fate;
            work->report.add_sample({shape->cql_name(), shape->key_text(key), "", DifferenceKind::value},
                                    routing::other(work->pair.primary),
                                    "counter update with unknown outcome: " + done.error().what);
            co_return ok();
        }
        ++work->report.counters_settled;
    }
    for (const auto& counter : image_or_nothing(suspect->shadow).wholes) {
        if (whole_of(wanted_row, counter.column) != nullptr) continue;
        KeyedWrite write{shape, key, plan_column_delete(*shape, key, counter.column, work->wall_micros())};
        AWAIT_OK(work->to.write(std::move(write)));
    }
    co_return ok();
}

}  // namespace penumbra::sync
