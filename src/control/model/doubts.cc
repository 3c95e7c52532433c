#include "control/model/doubts.h"

#include <algorithm>
#include <tuple>

#include "base/capacities.h"

namespace penumbra::control {

void Doubts::add(Doubt doubt) {
    if (doubt.rows.empty()) return;
    const auto kind_of = [](const Doubt& one) {
        return std::tuple(one.cause, one.is_sample, one.precedes_verify, one.is_of_replicas, one.is_of_old_rows,
                          one.needs_operator, one.is_of_clients);
    };
    const auto place = std::ranges::lower_bound(list_, kind_of(doubt), {}, kind_of);
    if (place == list_.end() || kind_of(*place) != kind_of(doubt)) {
        list_.insert(place, std::move(doubt));
        return;
    }
    // A union copies every table, and a sample may report each of them for each migration.
    if (!(doubt.rows - place->rows).empty()) {
        const auto both = place->rows | doubt.rows;
        place->rows = both.widened(capacities().doubt_ranges);
        if (place->rows != both) count_exceeded(Capacity::doubt_ranges);
    }
    if (doubt.since >= place->since) place->why = std::move(doubt.why);
    place->since = std::min(place->since, doubt.since);
}

const Doubt* Doubts::find(std::initializer_list<Doubt::Cause> causes) const {
    const auto found = std::ranges::find_first_of(list_, causes, {}, &Doubt::cause);
    return found == list_.end() ? nullptr : &*found;
}

const Doubt* Doubts::open() const {
    const auto found = std::ranges::find_if(
        list_, [](const Doubt& one) { return one.cause != Doubt::Cause::differs && !one.needs_operator; });
    return found == list_.end() ? nullptr : &*found;
}

sync::Extent Doubts::rows() const {
    sync::Extent all;
    for (const auto& doubt : list_) all = all | doubt.rows;
    return all;
}

sync::Extent Doubts::rows(std::initializer_list<Doubt::Cause> causes) const {
    sync::Extent some;
    for (const auto& doubt : list_) {
        if (std::ranges::count(causes, doubt.cause) > 0) some = some | doubt.rows;
    }
    return some;
}

}  // namespace penumbra::control
