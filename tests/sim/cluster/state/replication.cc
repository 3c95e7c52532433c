#include "sim/cluster/state/replication.h"

#include <algorithm>

#include "base/assert.h"
#include "sim/cluster/state/cluster_state.h"
#include "sim/store/query/select.h"

namespace penumbra::sim {

namespace {

/// `token(k) > ? AND token(k) <= ?` with neighbouring values.
bool has_one_token(const Where& where, std::span<const cql::CellView> values) {
    std::optional<std::uint64_t> after, last;
    for (const auto& relation : where.token) {
        if (relation.value.kind != Expression::Kind::marker) return false;
        const auto& value = values[relation.value.index];
        if (!value.has_value() || value.bytes().size() != sizeof(std::uint64_t)) return false;
        if (relation.op == cql::Operator::gt) after = load_be<std::uint64_t>(value.bytes().data());
        if (relation.op == cql::Operator::le) last = load_be<std::uint64_t>(value.bytes().data());
    }
    return after && last && *after + 1 == *last;
}

}  // namespace

bool Replication::observes(const Endpoint& client) const {
    return observer_.on_change && (!observer_.wants || observer_.wants(client));
}

void Replication::report_read(const Endpoint& client, std::string_view statement, const SelectPlan& plan,
                              std::span<const cql::CellView> values, std::size_t rows) {
    if (!observer_.on_read || (observer_.wants && !observer_.wants(client))) return;
    const auto& table = *plan.table;
    is_reporting_ = true;
    observer_.on_read({client, std::string(statement), table.keyspace, table.name, !plan.where.names_partitions(table),
                       rows, has_one_token(plan.where, values)});
    is_reporting_ = false;
}

void Replication::deliver(const WritePtr& write, std::size_t node, Nanos delay) {
    if (delay == Nanos::zero()) return apply(*write, node, write->sent_at);
    deliveries_.emplace(write->sent_at + delay, Delivery{write, node, false});
}

void Replication::keep_hint(const WritePtr& write, std::size_t node) {
    if (!hint_delay_) return;
    deliveries_.emplace(cluster_.nodes[node].is_up ? write->sent_at + *hint_delay_ : SteadyTime::max(),
                        Delivery{write, node, true});
}

void Replication::release_hints(std::size_t node) {
    const auto due = cluster_.now() + hint_delay_.value_or(Nanos::zero());
    for (auto at = deliveries_.lower_bound(SteadyTime::max()); at != deliveries_.end();) {
        if (at->second.node != node) {
            ++at;
            continue;
        }
        deliveries_.emplace(due, at->second);
        at = deliveries_.erase(at);
    }
}

void Replication::follow_ring(const Ring& before) {
    for (const auto& [due, delivery] : std::exchange(deliveries_, {})) {
        const bool has_left = !cluster_.ring.has(delivery.node);
        if (!has_left) deliveries_.emplace(due, delivery);
        const auto& mutation = delivery.write->mutation;
        if ((has_left && delivery.is_hint) || !cluster_.catalog.table(mutation.table->id)) continue;
        const auto move = cluster_.move_of(*mutation.table, mutation.key.token, before);
        if (!move.losers.empty() && std::ranges::count(move.losers, delivery.node) == 0) continue;
        const auto at = due == SteadyTime::max() ? cluster_.now() : due;
        for (const auto node : move.gainers) deliveries_.emplace(at, Delivery{delivery.write, node, delivery.is_hint});
    }
}

void Replication::apply_due() {
    if (is_reporting_) return;
    while (!deliveries_.empty() && deliveries_.begin()->first <= cluster_.now()) {
        const auto [due, delivery] = *deliveries_.begin();
        deliveries_.erase(deliveries_.begin());
        const auto& node = cluster_.nodes[delivery.node];
        const auto& write = delivery.write;
        // Only the leader of a counter update stores hints, with the shard that it has written.
        if (delivery.is_hint && write->mutation.table->is_counter && !write->has_arrived) continue;
        if (!node.is_up) {
            keep_hint(write, delivery.node);
        } else if (delivery.is_hint && due < node.faults.misses_writes) {
            // Cassandra sends its hints periodically, so a fault that ends early does not delay them.
            deliveries_.emplace(std::min(due + hint_delay_.value_or(Seconds(10)), node.faults.misses_writes), delivery);
        } else if (!delivery.is_hint || due - write->sent_at < Seconds(write->mutation.table->gc_grace_seconds)) {
            // Cassandra drops an older hint, because a tombstone that covers it may have been purged.
            apply(*write, delivery.node, due);
        }
    }
}

std::size_t Replication::pending() const {
    return std::ranges::count_if(
        deliveries_, [](const auto& entry) { return entry.second.write->mutation.table->keyspace != kRecordKeyspace; });
}

void Replication::accept(const WritePtr& write) {
    accepted_[{write->mutation.table->id, write->mutation.key}] = write;
}

void Replication::finish_paxos(const Table& table, const PartitionKey& key, const std::vector<std::size_t>& quorum) {
    // One quorum is enough, because every later quorum overlaps it.
    const auto accepted = accepted_.extract({table.id, key});
    if (!accepted) return;
    for (const auto node : quorum) apply(*accepted.mapped(), node, cluster_.now());
}

void Replication::forget_committed() {
    std::erase_if(accepted_, [this](const auto& accepted) {
        const auto is_its = [&accepted](const auto& delivery) { return delivery.second.write == accepted.second; };
        return std::ranges::none_of(deliveries_, is_its);
    });
}

void Replication::apply(Write& write, std::size_t node, SteadyTime at) {
    auto& [planned, key, update] = write.mutation;
    const auto table = cluster_.catalog.table(planned->keyspace, planned->name);
    if (!table || table->id != planned->id) return;  // dropped meanwhile

    const bool is_first = !std::exchange(write.has_arrived, true);
    std::optional<Change> change;
    if (is_first && write.origin) change = begin_change(Change::Kind::write, *write.origin, *table, {key});
    const auto later = change ? visible_rows(*table, {key}, 1) : ResultSet();
    // Cassandra's leader adds to its own shard of the counter. One shard for all leaders gives the same total.
    if (is_first && table->is_counter) add_counters(update, cluster_.merged_partition(*table, key).get());

    const auto before = cluster_.nodes[node].replica.find(table->id, key);
    if (!write.result || before != write.applied_to) {
        auto after = before ? std::make_shared<Partition>(*before) : std::make_shared<Partition>();
        merge(*table, *after, update);
        write.applied_to = before;
        write.result = std::move(after);
    }
    if (!before || *before != *write.result) put(node, *table, key, write.result, at);
    if (!change) return;
    change->after = visible_rows(*table, {key});
    change->is_fleeting = visible_rows(*table, {key}, 1).rows == later.rows;
    report(*change);
}

void Replication::put(std::size_t node, const Table& table, const PartitionKey& key, PartitionPtr partition,
                      SteadyTime at) {
    auto& replica = cluster_.nodes[node].replica;
    auto& recent = cluster_.nodes[node].recent_writes;
    while (!recent.empty() && recent.front().at + kUndoWindow < at) recent.pop_front();
    recent.push_back({at, table.id, key, replica.find(table.id, key)});
    replica.put(table.id, key, std::move(partition));
}

void Replication::repair(const Table& table, const PartitionKey& key, const Partition& newest,
                         const std::vector<std::size_t>& nodes, const std::optional<Origin>& origin) {
    bool has_repaired = false;
    for (const auto node : nodes) {
        const auto stored = cluster_.nodes[node].replica.find(table.id, key);
        const auto before = stored ? *stored : Partition();
        auto after = std::make_shared<Partition>(before);
        merge(table, *after, newest);
        if (*after == before) continue;
        put(node, table, key, std::move(after), cluster_.now());
        has_repaired = true;
    }
    if (!has_repaired || !origin) return;
    auto change = begin_change(Change::Kind::read_repair, *origin, table, {key});
    change.after = change.before;
    report(change);
}

void Replication::truncate(const Table& table, const std::optional<Origin>& origin) {
    std::optional<Change> change;
    if (origin) change = begin_change(Change::Kind::truncate, *origin, table, cluster_.all_keys(table, {}));
    for (auto& node : cluster_.nodes) node.replica.truncate(table.id);
    cluster_.truncated_at[table.id] = cluster_.next_timestamp();
    // A replica discards the hints from before a truncation, but it still applies a write that arrives late.
    std::erase_if(deliveries_, [&](const auto& entry) {
        return entry.second.is_hint && entry.second.write->mutation.table->id == table.id;
    });
    forget_history(table.id);
    if (!change) return;
    change->after = visible_rows(table, {});
    report(*change);
}

void Replication::lose_last_writes(Nanos window) {
    ASSERT(window <= kUndoWindow);
    const auto since = cluster_.now() - window;
    for (auto& node : cluster_.nodes) {
        for (auto& recent = node.recent_writes; !recent.empty() && recent.back().at >= since; recent.pop_back())
            node.replica.put(recent.back().table, recent.back().key, recent.back().before);
        node.replica.keep_only(cluster_.catalog);
    }
    deliveries_.clear();
    accepted_.clear();
}

void Replication::forget(const cql::Uuid& table) {
    std::erase_if(deliveries_, [&](const auto& entry) { return entry.second.write->mutation.table->id == table; });
    forget_history(table);
}

void Replication::forget_history(const cql::Uuid& table) {
    std::erase_if(accepted_, [&](const auto& entry) { return entry.first.first == table; });
    for (auto& node : cluster_.nodes)
        std::erase_if(node.recent_writes, [&](const auto& undo) { return undo.table == table; });
}

void Replication::report(const Change& change) {
    is_reporting_ = true;
    if (observer_.on_change) observer_.on_change(change);
    is_reporting_ = false;
}

ResultSet Replication::visible_rows(const Table& table, const std::vector<PartitionKey>& keys,
                                    std::int64_t seconds_ahead) const {
    ResultSet result{table.keyspace, table.name, {}, {}, {}};
    for (const auto& column : table.columns) result.columns.push_back({column.name, column.type});
    const auto seconds = cluster_.options.clock->wall_micros() / 1'000'000 + seconds_ahead;
    for (const auto& key : keys)
        std::ranges::move(select_all(table, key, cluster_.merged_partition(table, key), seconds),
                          std::back_inserter(result.rows));
    return result;
}

Change Replication::begin_change(Change::Kind kind, const Origin& origin, const Table& table,
                                 const std::vector<PartitionKey>& keys) const {
    Change change{kind, origin.client, origin.statement, table.keyspace, table.name, {}, visible_rows(table, keys), {}};
    change.user = origin.user;
    if (kind != Change::Kind::truncate) change.partition_key = keys.front().values(table);
    return change;
}

}  // namespace penumbra::sim
