#include <algorithm>
#include <optional>

#include "cql/language/parser.h"
#include "cql/language/rewrite.h"
#include "proxy/exchange/exchange.h"
#include "proxy/plan/server_rules.h"
#include "proxy/plan/shape_hash.h"
#include "proxy/proxy_shard.h"

// Requests whose result depends on the kind of server, or on the cluster that executes them.
namespace penumbra::proxy {

namespace {

/// Nothing if the cluster has not been reached since the start.
std::optional<bool> runs_scylla(ProxyShard& shard, routing::Side side) {
    const auto& topology = shard.pool(side).topology();
    return topology ? std::optional(topology->is_scylla) : std::nullopt;
}

bool has_row_on_target(const PlanPart& part, const cql::ValuesView& values) {
    return std::ranges::any_of(routes_of(part, values), [](const auto& route) {
        return routing::primary_of(route.phase) == routing::Side::target;
    });
}

/// Adds the row, the statement and its columns. Returns false if the partition is not known.
bool describe_write(const Exchange::Piece& piece, const PlanPart& part, sync::WriteSample& sample) {
    sample.row = {part.keyspace, part.table};
    if (!append_partition_key(part, piece.values, sample.row.partition_key)) return false;
    for (const auto column : clustering_key(part, piece.values)) sample.row.clustering.push_back(copy_of(column));
    const auto whole = cql::parse(piece.prepared ? piece.prepared->text->text() : piece.text);
    for (const auto& statement : whole.parts()) {
        if (shape_hash(statement, part.keyspace) != part.shape) continue;
        sample.statement = cql::shape(statement.range.in(whole.text));
        for (const auto& one : statement.assignments) sample.columns.emplace_back(one.column);
        for (const auto& one : statement.deletions) sample.columns.emplace_back(one.column);
        return true;
    }
    return false;
}

}  // namespace

bool Exchange::is_known_to_differ() const {
    const auto& samples = *shard_.context().write_samples;
    return samples.any_differs() && std::ranges::any_of(pieces_, [&](const Piece& piece) {
               return std::ranges::any_of(piece.plan->parts,
                                          [&](const PlanPart& part) { return samples.differs(part.shape); });
           });
}

void Exchange::sample_write() const {
    auto& samples = *shard_.context().write_samples;
    // The rows of the other kinds of write are resynced anyway. No read need see a write at ANY.
    if (!samples.is_open() || mirroring_ == Mirroring::resync || compares_lists_ || scopes_.size() != 1 ||
        parameters_.consistency == cql::Consistency::any)
        return;
    const auto scope = scopes_.front();
    const auto now = Shard::here().now();
    for (const auto& piece : pieces_) {
        if (piece.plan->is_counter) return;
        for (const auto& part : piece.plan->parts) {
            const auto key = part.shape + 2 * std::uint64_t{scope.value()} + static_cast<std::uint64_t>(primary_.side);
            if (!shard_.write_sampler().is_due(key, now)) [[likely]]
                continue;
            if (!shard_.context().whole_shadows->contains(scope)) continue;
            sync::WriteSample sample{scope, primary_.side, {}, part.shape};
            sample.timestamp = oldest_timestamp(*piece.plan, piece.values, std::nullopt)
                                   .value_or(parameters_.timestamp.value_or(timestamp_.value_or(0)));
            sample.is_on_quorum = cql::is_majority(parameters_.consistency) &&
                                  cql::is_majority(level_on(Role::shadow).value_or(parameters_.consistency));
            sample.taken_at = now;
            if (!describe_write(piece, part, sample) || samples.add(std::move(sample)))
                shard_.write_sampler().taken(key, now);
        }
    }
}

bool Exchange::json_differs() const {
    const auto source = runs_scylla(shard_, routing::Side::source);
    const bool are_alike = source && source == runs_scylla(shard_, routing::Side::target);
    return std::ranges::any_of(pieces_, [&](const Piece& piece) {
        const auto writes_statics = [&](const PlanPart& part) { return writes_json_statics(part, piece.values); };
        return binds_server_time(*piece.plan, piece.values) ||
               (!are_alike && std::ranges::any_of(piece.plan->parts, writes_statics));
    });
}

void Exchange::note_json_statics() const {
    const auto source = runs_scylla(shard_, routing::Side::source);
    const auto target = runs_scylla(shard_, routing::Side::target);
    if (opcode_ == cql::Opcode::prepare || !source || !target || source == target) return;
    const auto now = Shard::here().now();
    for (const auto& piece : pieces_) {
        for (const auto& part : piece.plan->parts) {
            const auto key = Incident::key_of(Incident::Kind::differs, routing::Side::target, part.shape);
            if (!writes_json_statics(part, piece.values) || !shard_.usage_filter().is_due(key, now)) continue;
            shard_.context().usage->add_incident(
                {Incident::Kind::differs,
                 routing::Side::target,
                 part.shape,
                 {part.keyspace, part.table},
                 cql::shape(piece.prepared ? piece.prepared->text->text() : piece.text),
                 "ScyllaDB ignores static columns in INSERT JSON, and Cassandra sets or clears them",
                 now});
        }
    }
}

bool Exchange::refuse_unsafe() {
    // An application that came from a ScyllaDB finds what it is used to.
    const bool loses_statics = runs_scylla(shard_, routing::Side::target) == true &&
                               !runs_scylla(shard_, routing::Side::source).value_or(shard_.router()->source_is_done());
    std::string_view why;
    for (const auto& piece : pieces_) {
        if (piece.plan->is_transaction && routing::is_shadowed(phase_)) {
            why =
                "BEGIN TRANSACTION on a table that is being migrated: each cluster would decide the transaction for "
                "itself. The statement was not executed";
        }
        for (const auto& part : piece.plan->parts) {
            if (!loses_statics || !writes_json_statics(part, piece.values) || !has_row_on_target(part, piece.values))
                continue;
            why =
                "INSERT JSON into a table with static columns: ScyllaDB would neither set nor clear them. List the "
                "columns and values instead of JSON, or omit the static columns and add DEFAULT UNSET. The statement "
                "was not executed";
        }
    }
    if (why.empty()) return false;
    if (is_held_) count_hold();
    reply_error(cql::ErrorCode::invalid, why);
    note_answered();
    finish();
    return true;
}

void Exchange::route_estimates() {
    const auto& piece = pieces_.front();
    const auto side = estimating_side(*piece.plan, piece.values);
    if (!side) return;
    const auto& cluster = shard_.context().cluster(*side);
    const auto schema = cluster.schema();
    // ScyllaDB has no table_estimates. An old estimate is better than an error.
    if (cluster.is_connected() && schema && schema->table("system", piece.plan->parts.front().table))
        phase_ = routing::only(*side);
}

}  // namespace penumbra::proxy
