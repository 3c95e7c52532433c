#include "sync/reconcile/compare.h"

#include <utility>

namespace penumbra::sync {

namespace {
constexpr std::size_t kSuspectsAtOnce = 64;
}

Task<Status> compare_streams(Work* work, Equalizer* equalizer, ShapePtr shape, RowStream primary, RowStream shadow,
                             DiffLimits tolerance, Pace* pace, ProgressMeter* meter,
                             std::vector<Work::Unread>* unread) {
    std::vector<RowKey> suspects;
    std::uint64_t unpaced = 0;
    auto* table = meter ? &meter->table(shape->cql_name()) : nullptr;
    auto limits = tolerance;
    limits.now_seconds = work->wall_seconds();
    for (;;) {
        // What is asked of clocks, meters and coroutines is asked once a page.
        if (!primary.has_row() || !shadow.has_row()) {
            if (!primary.has_row() && unpaced > 0) {
                if (meter) meter->rows(*table, unpaced);
                co_await pace->take(std::exchange(unpaced, 0), &work->stop);
            }
            auto more_primary = co_await primary.fill();
            CO_TRY(const bool has_primary, std::move(more_primary));
            auto more_shadow = co_await shadow.fill();
            CO_TRY(const bool has_shadow, std::move(more_shadow));
            if (!has_primary && !has_shadow) break;
            limits.now_seconds = work->wall_seconds();
        }

        auto order = std::weak_ordering::equivalent;
        if (!shadow.has_row()) {
            order = std::weak_ordering::less;
        } else if (!primary.has_row()) {
            order = std::weak_ordering::greater;
        } else {
            order = shape->compare(primary.front().key, shadow.front().key);
        }
        const RowItem* p = order <= 0 ? &primary.front() : nullptr;
        const RowItem* s = order >= 0 ? &shadow.front() : nullptr;
        const bool in_hole = (p == nullptr && primary.has_hole_at(s->key.token)) ||
                             (s == nullptr && shadow.has_hole_at(p->key.token));
        if (!in_hole && equalizer->is_suspect(*shape, p, s, limits)) suspects.push_back(p ? p->key : s->key);
        if (p != nullptr) {
            if (!p->key.is_static) {
                ++work->report.rows;
                ++unpaced;
            }
            work->report.cells += p->image.cells.size() + p->image.wholes.size();
            primary.take();
        }
        if (s != nullptr) shadow.take();
        if (suspects.size() >= kSuspectsAtOnce) {
            auto batch = std::exchange(suspects, {});
            auto examined = co_await equalizer->examine(shape, std::move(batch));
            CO_TRY(std::move(examined));
            limits.now_seconds = work->wall_seconds();
        }
    }
    if (!suspects.empty()) {
        auto examined = co_await equalizer->examine(shape, std::move(suspects));
        CO_TRY(std::move(examined));
    }
    for (const auto& hole : primary.holes()) unread->push_back({work->pair.primary, hole});
    for (const auto& hole : shadow.holes()) unread->push_back({routing::other(work->pair.primary), hole});
    co_return ok();
}

}  // namespace penumbra::sync
