#include "sim/store/query/write.h"

#include <algorithm>
#include <utility>

#include "sim/store/errors.h"
#include "sim/store/query/conditions.h"
#include "sim/store/query/json.h"
#include "sim/store/query/row_writer.h"

namespace penumbra::sim {

namespace {

using cql::Operator;

constexpr std::int32_t kMaxTtl = 20 * 365 * 86'400;

Result<std::int64_t> timestamp_of(const Expression* timestamp, const Scope& scope, std::int64_t otherwise) {
    if (timestamp == nullptr || scope.is_unset(*timestamp)) return otherwise;
    TRY(const auto bytes, scope.require(*timestamp));
    if (bytes.empty() || load_be<std::int64_t>(bytes.data()) == Tombstone::kNone) return invalid("Invalid timestamp");
    return load_be<std::int64_t>(bytes.data());
}

Result<std::int32_t> ttl_of(const WritePlan& plan, const Scope& scope) {
    auto ttl = plan.table->default_ttl;
    if (plan.ttl && !scope.is_unset(*plan.ttl)) {
        TRY(const auto bytes, scope.evaluate(*plan.ttl));
        ttl = bytes && !bytes->empty() ? load_be<std::int32_t>(bytes->data()) : 0;
    }
    if (ttl < 0 || ttl > kMaxTtl) return invalid("A TTL must be between 0 and {}, but was {}", kMaxTtl, ttl);
    if (scope.context.options.seconds() + ttl >= INT32_MAX)
        return invalid("A ttl of {} seconds exceeds the maximum supported expiration date of 2038-01-19", ttl);
    return ttl;
}

/// The values of one statement, and the rows and ranges that it names in each of its partitions.
struct Targets {
    std::vector<cql::CellView> values;
    JsonRow json;  ///< owns some of `values`
    std::vector<PartitionKey> keys;
    std::vector<cql::Predicate> on_clustering;
    std::vector<Clustering> prefixes;
};

Status bind_json(const WritePlan& plan, const Context& context, Targets& targets) {
    const Scope scope{context, targets.values};
    TRY(const auto document, scope.require(*plan.json));
    TRY(targets.json, row_from_json(*plan.table, text_of(document)));
    for (std::size_t i = 0; i < targets.json.values.size(); ++i) {
        const bool is_unset = !targets.json.is_given[i] && plan.json_default == cql::JsonDefault::unset;
        targets.values.push_back(is_unset ? cql::CellView::unset() : cql::view_of(targets.json.values[i]));
    }
    return ok();
}

Status bind_write(const BoundWrite& write, const Context& context, Targets& targets) {
    const auto& plan = *write.plan;
    targets.values.assign(write.values.begin(), write.values.end());
    if (plan.json) {
        TRY(bind_json(plan, context, targets));
    }
    const Scope scope{context, targets.values};
    TRY(targets.keys, partition_keys(*plan.table, plan.where, scope));
    TRY(targets.on_clustering, bind_relations(plan.where.clustering, scope));
    targets.prefixes = combinations(*plan.table, targets.on_clustering);
    return ok();
}

void delete_rows(const Table& table, const Targets& targets, const Clustering& prefix, Tombstone tombstone,
                 Partition& update) {
    RangeTombstone range{{prefix}, {prefix}};
    for (const auto& predicate : targets.on_clustering) {
        const auto op = predicate.op;
        if (op == Operator::eq || op == Operator::in) continue;
        auto& bound = op == Operator::gt || op == Operator::ge ? range.lower : range.upper;
        for (const auto& value : predicate.operands[0]) bound.prefix.push_back(*value);
        bound.inclusive = op == Operator::ge || op == Operator::le;
    }
    auto& place = targets.on_clustering.empty()            ? update.tombstone
                  : prefix.size() == table.clustering_size ? update.rows[prefix].tombstone
                                                           : update.ranges[range];
    place = std::max(place, tombstone);
}

Partition& update_of(std::vector<Mutation>& mutations, const TablePtr& table, const PartitionKey& key) {
    for (auto& mutation : mutations) {
        if (mutation.table->id == table->id && mutation.key == key) return mutation.update;
    }
    mutations.push_back({table, key, {}});
    return mutations.back().update;
}

/// Paxos dates every deletion of a conditional write one microsecond before the values. Within a row, the statements of
/// a batch have been merged before that. So a deletion of the row beats a value, but a deletion of a range does not.
void backdate_deletions(const Table& table, Partition& update, std::int64_t timestamp) {
    const auto backdate = [&](Tombstone& tombstone) {
        if (tombstone) tombstone.timestamp = timestamp - 1;
    };
    const auto backdate_row = [&](StoredRow& row) {
        backdate(row.tombstone);
        for (auto& [name, column] : row.columns) {
            backdate(column.tombstone);
            for (auto& [path, cell] : column.cells) cell.timestamp = cell.value ? timestamp : timestamp - 1;
        }
    };
    backdate(update.tombstone);
    for (auto& entry : update.ranges) backdate(entry.second);
    merge(table, update, std::exchange(update, {}));
    backdate_row(update.statics);
    for (auto& entry : update.rows) backdate_row(entry.second);
}

Status add_write(const WritePlan& plan, const Targets& targets, const Scope& scope, std::int64_t default_timestamp,
                 std::vector<Mutation>& mutations) {
    const auto& table = *plan.table;
    TRY(const auto timestamp, timestamp_of(plan.timestamp ? &*plan.timestamp : nullptr, scope, default_timestamp));
    TRY(const auto ttl, ttl_of(plan, scope));
    for (const auto& key : targets.keys) {
        const RowWriter writer(table, key, scope, timestamp, ttl);
        for (const auto& clustering : targets.prefixes) {
            auto& update = update_of(mutations, plan.table, key);
            if (plan.deletes_rows()) delete_rows(table, targets, clustering, writer.tombstone(), update);
            if (plan.kind == cql::StatementKind::insert && !plan.only_statics)
                merge_marker(update.rows[clustering], writer.cell(Bytes()));
            for (const auto& operation : plan.operations) {
                TRY(writer.apply(operation, clustering, update));
            }
        }
    }
    return ok();
}

Result<ResultSet> check_request(const WriteRequest& request, const std::vector<Targets>& targets,
                                const Context& context) {
    std::vector<ConditionalPart> parts;
    for (std::size_t i = 0; i < targets.size(); ++i) {
        const auto* plan = request.writes[i].plan;
        if (std::ranges::any_of(plan->where.partition, &Relation::is_real_in) ||
            std::ranges::any_of(plan->where.clustering, &Relation::is_real_in)) {
            if (request.batch) return unsupported("IN in a conditional batch");
            return invalid("IN is not supported with conditional updates");
        }
        if (targets[i].keys != targets[0].keys) return invalid("Batch with conditions cannot span multiple partitions");
        parts.push_back({plan, {context, targets[i].values}, std::nullopt});
        if (plan->is_conditional() && !plan->only_statics) parts.back().row = targets[i].prefixes.front();
    }
    return check_conditions(parts, targets[0].keys[0], request.batch ? InBatch::yes : InBatch::no);
}

}  // namespace

bool WriteRequest::is_conditional() const {
    return std::ranges::any_of(writes, [](const auto& write) { return write.plan->is_conditional(); });
}

Status check_batch(const WriteRequest& request) {
    if (!request.batch) return ok();
    const bool is_conditional = request.is_conditional();
    for (const auto& write : request.writes) {
        const auto& table = *write.plan->table;
        const auto& first = *request.writes.front().plan->table;
        if (table.is_counter != first.is_counter ||
            request.batch == (table.is_counter ? cql::BatchKind::logged : cql::BatchKind::counter))
            return invalid("Counter and non-counter mutations need batches of their own kinds");
        if (request.batch_timestamp != nullptr && (is_conditional || table.is_counter || write.plan->timestamp))
            return invalid("Cannot provide a custom timestamp for this BATCH");
        if (is_conditional && table.id != first.id) return invalid("Batch with conditions cannot span multiple tables");
    }
    return ok();
}

Result<WriteOutcome> run_write(const WriteRequest& request, const Context& context) {
    TRY(check_batch(request));
    const auto& options = context.options;
    std::vector<Targets> targets(request.writes.size());
    for (std::size_t i = 0; i < targets.size(); ++i) {
        TRY(bind_write(request.writes[i], context, targets[i]));
    }
    WriteOutcome outcome;
    const auto server_time = [&](const Bytes* key) {
        return options.date_write ? options.date_write(key) : options.now;
    };
    TRY(auto timestamp, timestamp_of(request.batch_timestamp, {context, options.values},
                                     options.timestamp ? *options.timestamp : server_time(nullptr)));
    if (request.is_conditional()) {
        TRY(outcome.result, check_request(request, targets, context));
        if (!outcome.result.applied()) return outcome;
        timestamp = server_time(&targets[0].keys[0].bytes);  // the Paxos ballot replaces the client's timestamp
    }
    for (std::size_t i = 0; i < targets.size(); ++i) {
        const auto* plan = request.writes[i].plan;
        if (request.is_conditional() && plan->timestamp) return unsupported("USING TIMESTAMP in a conditional batch");
        TRY(add_write(*plan, targets[i], {context, targets[i].values}, timestamp, outcome.mutations));
    }
    if (request.is_conditional())
        backdate_deletions(*outcome.mutations[0].table, outcome.mutations[0].update, timestamp);
    return outcome;
}

}  // namespace penumbra::sim
