#include "sync/reconcile/list_changer.h"

#include <algorithm>

#include "cql/types/elements.h"
#include "cql/types/value.h"
#include "sync/io/write_batch.h"

namespace penumbra::sync {

namespace {

/// A write that a switch holds may be this much older than a guess, although its client's clock is right.
constexpr std::int64_t kHeldBeforeGuess = 100'000;

Result<std::vector<BytesView>> elements_of(const cql::DataType& type, const WholeImage* list) {
    std::vector<BytesView> out;
    if (list == nullptr) return out;
    cql::Elements elements(type, list->value);
    for (cql::Element element;;) {
        TRY(const bool more, elements.next(element));
        if (!more) return out;
        if (!element.value.has_value()) return fail(Errc::malformed, "a list contains a null");
        out.push_back(element.value.bytes());
    }
}

}  // namespace

ListSteps list_steps(const cql::DataType& element_type, const std::vector<BytesView>& wanted,
                     const std::vector<BytesView>& there) {
    const auto most = std::min(wanted.size(), there.size());
    const auto same = [&](BytesView a, BytesView b) { return cql::equal_values(element_type, a, b); };
    std::size_t head = 0, end = 0;
    while (head < most && same(wanted[head], there[head])) ++head;
    while (end < most && same(wanted[wanted.size() - 1 - end], there[there.size() - 1 - end])) ++end;
    // Only removed from: both parts stay.
    if (wanted.size() < there.size() && head + end >= wanted.size())
        return {head, there.size() - wanted.size(), 0, 0, ListWrite::append};
    if (head >= end) return {head, there.size() - head, head, wanted.size() - head, ListWrite::append};
    return {0, there.size() - end, 0, wanted.size() - end, ListWrite::prepend};
}

Task<Status> ListChanger::send(std::vector<Write> writes) {
    std::vector<KeyedWrite> keyed;
    keyed.reserve(writes.size());
    for (auto& write : writes) keyed.push_back({shape_, key_, std::move(write)});
    for (auto rest = std::span(keyed); !rest.empty();) {
        const auto some = rest.first(WriteBatch::count_in_partition(rest, work_.wall_micros()));
        rest = rest.subspan(some.size());
        for (const auto& one : some) newest_sent_ = std::max(newest_sent_, one.write.timestamp.value_or(0));
        work_.raise_floor(key_, newest_sent_);
        auto done = co_await work_.to.write_once(some, cql::WriteKind::plain);
        if (!done && is_too_old_for_cdc(done.error())) {
            // ScyllaDB orders elements by their timestamps, so each one is later than the one before.
            for (auto& one : some) one.write.timestamp = newest_sent_ = std::max(newest_sent_ + 1, work_.wall_micros());
            done = co_await work_.to.write_once(some, cql::WriteKind::plain);
        }
        in_doubt_ |= !done && classify(done.error()) == Failure::passing;
        CO_TRY(std::move(done));
    }
    co_return ok();
}

std::vector<ListChanger::Times> ListChanger::times_of(const std::vector<BytesView>& elements, std::size_t first,
                                                      const WholeImage* there) {
    const auto& type = *shape_->column(column_).type;
    std::vector<BytesView> gone;
    if (there != nullptr && !there->times.empty()) {
        auto known = elements_of(type, there);
        if (known && known.value().size() == there->times.size()) gone = std::move(known.value());
    }
    std::vector<Times> times;
    for (std::size_t i = 0; i < elements.size(); ++i) {
        if (first + i < primary_->times.size()) {
            times.push_back(primary_->times[first + i]);
            continue;
        }
        const auto same = std::ranges::find_if(
            gone, [&](BytesView one) { return cql::equal_values(*type.elements[0], one, elements[i]); });
        if (const auto known = time_of_write(elements[i])) {
            times.push_back({*known, 0});
        } else if (same != gone.end()) {
            times.push_back(there->times[static_cast<std::size_t>(same - gone.begin())]);
        } else {
            const auto here = work_.options.list_times.otherwise();
            const auto elsewhere = further_ ? further_->otherwise() : std::nullopt;
            const auto guess = std::max(here, elsewhere);
            times.push_back({guess.value_or(work_.pair.unknown_timestamp), 0});
            // The element may be much older. After a switch, it would survive the overwrite of a slow client.
            if (guess) {
                const auto& pair = work_.pair;
                const bool is_held = pair.traffic.is_held(pair.scope_id);
                work_.options.evidence.floors->add_stray(routing::other(pair.primary), key_.token,
                                                         *guess - (is_held ? kHeldBeforeGuess : 0),
                                                         work_.wall_micros());
            }
        }
        if (first + i < primary_->expiries.size()) times.back().expires = primary_->expiries[first + i];
    }
    return times;
}

std::optional<std::int64_t> ListChanger::time_of_write(BytesView element) {
    if (const auto known = work_.options.list_times.of(element)) return known;
    if (!work_.options.further_list_times) return std::nullopt;
    if (!further_) further_ = work_.options.further_list_times();
    return further_->of(element);
}

std::int64_t ListChanger::time_of_deletion(const WholeImage& there) const {
    // A deletion by index that arrives late removes whichever older element is then at that index. It is therefore
    // ahead of the clock only after a deletion at the current time has left elements behind.
    if (there.times.empty()) return has_deleted_ ? work_.latest_clock() : work_.wall_micros();
    return std::ranges::max(there.times, {}, &Times::written).written;
}

Result<std::vector<Write>> ListChanger::plan(const std::vector<BytesView>& elements, std::vector<Times> times,
                                             ListWrite how, std::int64_t after) const {
    const auto& type = *shape_->column(column_).type;
    WholeImage part;
    part.column = column_;
    cql::ElementsBuilder builder(type);
    for (const auto element : elements) builder.add(element);
    part.value = std::move(builder).finish();
    part.times = std::move(times);
    TRY(auto runs, list_runs(*shape_, part, work_.pair.unknown_timestamp));
    if (how == ListWrite::prepend) std::ranges::reverse(runs);
    const WriteTimes when{work_.wall_seconds(), work_.pair.unknown_timestamp, {}};
    std::vector<Write> writes;
    for (auto& run : runs) {
        if (run.expires != 0 && run.expires <= when.now_seconds) continue;
        // ScyllaDB makes an element's position from its timestamp. Runs of one timestamp would overwrite each other.
        if (work_.pair.to.is_scylla()) after = run.written = std::max(run.written, after + 1);
        writes.push_back(plan_list_write(*shape_, key_, column_, run, how, when));
        if (how == ListWrite::overwrite) how = ListWrite::append;
    }
    return writes;
}

Result<std::vector<Write>> ListChanger::plan_whole() {
    TRY(const auto wanted, elements_of(*shape_->column(column_).type, primary_));
    return plan(wanted, times_of(wanted, 0, nullptr), ListWrite::append);
}

Task<Status> ListChanger::add(std::vector<BytesView> elements, std::vector<Times> times, ListWrite how,
                              std::int64_t after) {
    CO_TRY(auto writes, plan(elements, std::move(times), how, after));
    co_return co_await send(std::move(writes));
}

Task<Status> ListChanger::change(const WholeImage* there) {
    ++tries_;
    const auto& type = *shape_->column(column_).type;
    CO_TRY(auto wanted, elements_of(type, primary_));
    CO_TRY(const auto elements, elements_of(type, there));

    if (in_doubt_) {
        // What we sent before may come late: below the tombstone of an overwrite above it, it does nothing.
        in_doubt_ = false;
        auto at = newest_sent_;
        if (there != nullptr) {
            for (const auto& life : there->times) at = std::max(at, life.written);
        }
        if (primary_ == nullptr) {
            std::vector<Write> deletion(1, plan_column_delete(*shape_, key_, column_, at + 1));
            co_return co_await send(std::move(deletion));
        }
        auto times = times_of(wanted, 0, there);
        for (auto& life : times) life.written = at + 1;
        co_return co_await add(std::move(wanted), std::move(times), ListWrite::overwrite);
    }

    const auto steps = list_steps(*type.elements[0], wanted, elements);
    if (steps.remove_count > 0) {
        auto deletes =
            plan_list_deletes(*shape_, key_, column_, steps.remove_first, steps.remove_count, time_of_deletion(*there));
        const auto newest_before = newest_sent_;
        auto done = co_await send(std::move(deletes));
        // Later elements must not inherit the lead: they would survive the client's next overwrite or deletion.
        if (there->times.empty())
            newest_sent_ = in_doubt_ ? std::max(newest_before, work_.wall_micros()) : newest_before;
        CO_TRY(std::move(done));
        has_deleted_ = true;
    }
    if (steps.add_count == 0) co_return ok();
    const auto begin = wanted.begin() + static_cast<std::ptrdiff_t>(steps.add_first);
    std::vector<BytesView> missing(begin, begin + static_cast<std::ptrdiff_t>(steps.add_count));
    auto times = times_of(missing, steps.add_first, there);
    if (tries_ > kGentleTries) {
        // A deletion stands there that nobody shows: just above what we know, then above what is owed, and at last
        // above everything.
        auto least = newest_sent_ + 1;
        if (tries_ == 4) least = std::max(least, work_.options.newest_owed().value_or(least));
        if (tries_ > 4) least = work_.wall_micros();
        for (auto& life : times) life.written = std::max(life.written, least);
    }
    auto after = INT64_MIN;
    for (std::size_t i = 0; there != nullptr && i < there->times.size(); ++i) {
        const bool stays = i < steps.remove_first || i >= steps.remove_first + steps.remove_count;
        if (stays) after = std::max(after, there->times[i].written);
    }
    co_return co_await add(std::move(missing), std::move(times), steps.how, after);
}

}  // namespace penumbra::sync
