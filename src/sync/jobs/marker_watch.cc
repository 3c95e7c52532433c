#include "sync/jobs/marker_watch.h"

#include <algorithm>

#include "sync/reconcile/compare.h"
#include "sync/reconcile/equalizer.h"
#include "sync/reconcile/portions.h"
#include "sync/reconcile/work.h"
#include "sync/rows/ring_slice.h"
#include "sync/rows/schema_check.h"

namespace penumbra::sync {

namespace {

constexpr Nanos kIdle = Millis(200);
/// Times what a look took: how long a lane rests after it.
constexpr int kRest = 3;
constexpr Nanos kLongestPause = Seconds(600);

/// Whether rows of the table can be their key alone.
bool has_markers(const cql::Table& table) {
    return !table.is_counter && table.compact == cql::Compact::no;
}

/// By one slice of the ring. A table of a few large partitions is found out by its first look.
Task<Result<bool>> seems_larger(Work* work, ShapePtr shape, std::uint64_t rows) {
    const auto most = static_cast<std::int32_t>(2 * (rows / kRingSlices + 1));
    auto stream = RowStream::over_range(shape, work->from, work->from_times, range_of(RingSlice(0)), most);
    std::int32_t seen = 0;
    for (;;) {
        auto filled = co_await stream.fill();
        CO_TRY(const bool more, std::move(filled));
        if (!more) co_return false;
        stream.take();
        if (++seen >= most) co_return true;
    }
}

}  // namespace

MarkerWatch::MarkerWatch(cluster::Session& source, cluster::Session& target, LiveTraffic& traffic, Transit& transit,
                         MarkerWatchOptions options)
    : source_(source), target_(target), traffic_(traffic), transit_(transit), options_(std::move(options)) {}

void MarkerWatch::start() {
    for (const auto lane : {Lane::small, Lane::large}) gate_.spawn(loop(this, lane));
}

Task<void> MarkerWatch::stop() {
    gate_.close();
    stop_.request();
    co_await gate_.drained();
}

auto MarkerWatch::next(Lane lane, const WatchedScopes& scopes) -> const Place* {
    const auto schema = target_.schema();
    if (!schema) return nullptr;
    const auto now = Shard::here().now();
    const Place* found = nullptr;
    auto longest = now;
    for (const auto& [id, scope] : scopes) {
        if (!scope.source_known_until) continue;
        for (const auto* table : tables_in_scope(*schema, scope.scope, scope.tenant_column)) {
            if (!has_markers(*table)) continue;
            const auto turn = turns_.try_emplace({id, table->keyspace, table->name}).first;
            if (turn->second.lane != lane || turn->second.under_way || turn->second.due > longest) continue;
            found = &turn->first;
            longest = turn->second.due;
        }
    }
    return found;
}

Task<void> MarkerWatch::loop(MarkerWatch* self, Lane lane) {
    while (!self->stop_.requested()) {
        const auto scopes = self->options_.scopes();
        std::erase_if(self->turns_, [&](const auto& turn) {
            return !turn.second.under_way && !scopes.contains(std::get<0>(turn.first));
        });
        const auto* place = self->next(lane, scopes);
        if (place == nullptr) {
            co_await sleep(kIdle, &self->stop_);
            continue;
        }
        const auto began = Shard::here().clock().now();
        co_await self->look(lane, *place, scopes.at(std::get<0>(*place)));
        co_await sleep(kRest * (Shard::here().clock().now() - began), &self->stop_);
    }
}

Task<void> MarkerWatch::look(Lane lane, Place place, ReplayScope scope) {
    auto& turn = turns_.at(place);  // kept while it is under way
    const bool first = turn.due == SteadyTime{};
    turn.under_way = true;
    const auto& [id, keyspace, name] = place;
    WorkOptions options;
    options.attempts = 2;
    options.source_known_until = scope.source_known_until;
    options.oldest_owed = [this, of = id] { return options_.oldest_owed(of); };
    Work work(Pair{target_, source_, traffic_, transit_, id, scope.scope, scope.tenant_column, routing::Side::target,
                   scope.unknown_timestamp},
              options, stop_);
    auto looked = co_await compare(&work, lane, first, keyspace, name);
    if (looked) {
        turn.lane = looked.value();
    } else {
        tell_of_failure(keyspace + "." + name, looked.error());
    }
    if (work.report.markers_ended > 0) {
        if (options_.ended) options_.ended(id, cql::quote_identifier(keyspace) + "." + cql::quote_identifier(name));
        log_.info("rows ended on the target as they had on the source",
                  {kv("table", keyspace + "." + name), kv("rows", work.report.markers_ended)});
    }
    turn.pause =
        work.report.markers_left == 0 ? options_.pause : std::clamp(turn.pause * 2, options_.pause, kLongestPause);
    turn.due = Shard::here().now() + turn.pause;
    turn.under_way = false;
}

void MarkerWatch::tell_of_failure(const std::string& table, const Error& why) {
    std::uint64_t dropped = 0;
    if (stop_.requested() || !failures_.pass(Shard::here().now(), dropped)) return;
    log_.warn("rows that ended on the source may still be on the target; trying on",
              {kv("table", table), kv("error", why), kv("dropped", dropped)});
}

Task<Result<MarkerWatch::Lane>> MarkerWatch::compare(Work* work, Lane lane, bool first, std::string keyspace,
                                                     std::string name) {
    const auto target = target_.schema();
    const auto source = source_.schema();
    const auto* table = target ? target->table(keyspace, name) : nullptr;
    const auto* twin = source ? source->table(keyspace, name) : nullptr;
    if (table == nullptr || twin == nullptr) co_return lane;  // the gates tell of it
    auto made = TableShape::make(*table, *twin, work->pair.scope, work->pair.tenant_column);
    CO_TRY(auto shape, std::move(made));
    if (first && !shape->tenants_are_partitions()) {
        auto seems = co_await seems_larger(work, shape, options_.small);
        CO_TRY(const bool larger, std::move(seems));
        if (larger) co_return Lane::large;
    }
    Plan plan;
    add_portions(shape, {TokenRange{}}, work->options, work->pair.scope, plan);
    Equalizer equalizer(*work, Seconds(5), Fix::markers);
    Pace pace(lane == Lane::large ? options_.rows_per_second : 0);
    std::vector<Work::Unread> unread;
    for (const auto& item : plan.items) {
        const auto page = work->options.page_size;
        std::optional<Bytes> partition;
        if (!item.portion.tenant.empty()) {
            auto of_tenant = shape->partition_of_tenant(item.portion.tenant);
            CO_TRY(partition, std::move(of_tenant));
        }
        const auto stream = [&](Requester& from, ElementTimes times) {
            return partition ? RowStream::over_partition(shape, from, times, *partition, page)
                             : RowStream::over_range(shape, from, times, item.portion.range, page);
        };
        auto compared =
            co_await compare_streams(work, &equalizer, shape, stream(work->from, work->from_times),
                                     stream(work->to, work->to_times), DiffLimits{}, &pace, nullptr, &unread);
        CO_TRY(std::move(compared));
    }
    // Its other rows were compared all the same.
    if (!unread.empty()) tell_of_failure(keyspace + "." + name, unread.front().hole.why);
    co_return work->report.rows > options_.small ? Lane::large : Lane::small;
}

}  // namespace penumbra::sync
